import Lease

/-! A lease has ended on its holder before another node can be elected. -/

namespace Lease

variable {Voter : Type} {majority quorum : Nat → (Voter → Prop) → Prop} {witness : Nat → Prop} {c : Setup} {r : Run Voter}

/-- A lease that starts at `s` has ended on its holder before the fastest clock shows its timeout. -/
theorem lease_is_short (h : Obeys majority quorum witness c r) {holder : Voter} {t s x : Nat} (sx : s ≤ x)
    (lease : r.clock holder x < r.clock holder s + c.lease t)
    (o : 1000000 * c.unit * c.timeout t < (1000000 + c.drift) * (x - s) + 1000000 * c.unit) : False := by
  have slow := h.notSlow holder s x sx
  have goes := h.forward holder s x sx
  have short := c.short t
  have real := c.real
  generalize hp : 1000000 - c.drift = p at slow short
  generalize hq : 1000000 + c.drift = q at o short
  generalize 1000000 * c.unit = k at slow o
  have pq : p ≤ q := by omega
  have q0 : 0 < q := by omega
  -- In real time, the lease takes less than k * lease / p, and the timeout more than k * (timeout - 1) / q.
  have l : p * (x - s) < k * c.lease t := Nat.lt_of_lt_of_le slow (Nat.mul_le_mul_left k (by omega))
  have l' : q * (p * (x - s)) < q * (k * c.lease t) := Nat.mul_lt_mul_of_pos_left l q0
  have t' : p * (k * c.timeout t) ≤ p * (q * (x - s) + k) := Nat.mul_le_mul_left p (Nat.le_of_lt o)
  have s' : k * ((c.lease t + 1) * q) ≤ k * (c.timeout t * p) := Nat.mul_le_mul_left k short
  have e₁ : p * (k * c.timeout t) = k * (c.timeout t * p) := by ac_rfl
  have e₂ : p * (q * (x - s) + k) = q * (p * (x - s)) + k * p := by rw [Nat.mul_add]; ac_rfl
  have e₃ : k * ((c.lease t + 1) * q) = q * (k * c.lease t) + k * q := by rw [Nat.add_mul, Nat.one_mul, Nat.mul_add]; ac_rfl
  have e₄ : k * p ≤ k * q := Nat.mul_le_mul_left k pq
  omega

/-- A lease that starts at `s` has ended on its holder before a timeout that starts later has ended
    on another node. -/
theorem lease_is_shorter (h : Obeys majority quorum witness c r) {holder other : Voter}
    {t s x a b : Nat} (sx : s ≤ x) (sa : s ≤ a) (ab : a ≤ b) (bx : b ≤ x) (lease : r.clock holder x < r.clock holder s + c.lease t)
    (timeout : r.clock other a + c.timeout t ≤ r.clock other b) : False := by
  refine lease_is_short h sx lease ?_
  have fast := h.notFast other a b ab
  have i := Nat.mul_le_mul_left (1000000 * c.unit) (show c.timeout t ≤ r.clock other b - r.clock other a by omega)
  have j := Nat.mul_le_mul_left (1000000 + c.drift) (show b - a ≤ x - s by omega)
  omega

/-- A board that has taken a seat waits for the timeout of the leader that gave it. -/
theorem seated_waits (h : Obeys majority quorum witness c r) {t a t' v : Nat} {n : Voter} (seated : r.seated t n a) (hv : r.vote t' n v)
    (lt : t < t') (su : ¬ r.successor t') : r.clock n a + c.timeout t ≤ r.clock n v ∨ HasResigned r t t' v :=
  have long := h.newBoardPromises t n a seated (h.newBoardHears t n a seated)
  (h.newBoardWaits t n a t' v seated hv lt su).imp_left fun _ => by omega

/-- If a leader hands over only after its lease has ended, no later leader is elected before. -/
theorem ended_before (h : Obeys majority quorum witness c r) {t s x : Nat} {who : Voter} (lead : r.leader t = some who) (hs : r.lease t s)
    (lease : r.clock who x < r.clock who s + c.lease t) (published : r.clock who x < r.lastEnd t)
    (stays : ∀ b, r.handsOver t b → r.clock who x < r.clock who b) :
    ∀ t', t < t' → r.leader t' ≠ none → r.clock who x < r.clock who (r.elected t') := by
  have later : ∀ {a b}, r.clock who x < r.clock who a → a ≤ b → r.clock who x < r.clock who b :=
    fun done ab => Nat.lt_of_lt_of_le done (h.forward who _ _ ab)
  have over : ∀ {n a b}, s ≤ a → a ≤ b → r.clock n a + c.timeout t ≤ r.clock n b → r.clock who x < r.clock who b := fun sa ab timeout =>
    Nat.lt_of_lt_of_le lease <| Nat.le_of_not_lt fun e => lease_is_shorter h (Nat.le_trans sa ab) sa ab (Nat.le_refl _) e timeout
  intro t'
  induction t' using Nat.strongRecOn with
  | _ t' ih =>
  intro lt lead'
  have resigned : ∀ {a}, HasResigned r t t' a → r.clock who x < r.clock who a := by
    rintro b ⟨u, a, tu, ut, res, ab⟩
    obtain ⟨n, leadU, ea, _, timer⟩ := h.resigns u a res
    rcases Nat.lt_or_eq_of_le tu with tu | rfl
    · exact later (ih u ut tu (by simp [leadU])) (by omega)
    · rw [lead] at leadU; cases leadU; exact later (Nat.lt_of_lt_of_le published timer) ab
  by_cases su : r.successor t'
  · obtain ⟨u, b, rfl, leadU, hands, eb, be⟩ := h.succeeds t' su
    rcases Nat.lt_or_eq_of_le (Nat.le_of_lt_succ lt) with tu | rfl
    · exact later (ih u (by omega) tu leadU) (by omega)
    · exact later (stays b hands) be
  obtain ⟨Q, granted, own, confirmed⟩ := h.granted t s who hs lead
  obtain ⟨who', hw⟩ := Option.ne_none_iff_exists'.mp lead'
  obtain ⟨Q', own', elected, votes⟩ := h.won t' who' hw
  have node : ∀ n d m, r.confirm t s n d → Q' m → r.id n = r.id m → r.clock who x < r.clock who (r.elected t') := by
    intro n d m hd hm sameId
    obtain ⟨v, ve, hv⟩ := votes m hm
    refine later ?_ ve
    by_cases same : n = m
    · subst same
      by_cases e : r.leader t = some n
      · rw [lead] at e; cases e
        exact (h.waitsItself t s who d t' v hd hv lt su lead).elim (Nat.lt_of_lt_of_le lease) resigned
      · exact (h.waits t s n d t' v hd hv lt su e).elim (over (h.after t s n d hd) (h.newest t s n d t' v hd hv lt)) resigned
    obtain ⟨u, a, seated, tu, ut, av, own⟩ := h.replaces t s n d t' m v hd hv lt sameId same hs
    rcases Nat.lt_or_eq_of_le tu with tu | rfl
    · obtain ⟨_, leadU, ea, _⟩ := h.seatsLater u m a seated
      exact later (ih u ut tu (by simp [leadU])) (by omega)
    · exact (seated_waits h seated hv ut su).elim (over (own rfl) av) resigned
  rcases h.changes t s t' hs lt lead' with ⟨i, gi, ei⟩ | ⟨u, i, a, tu, ut, leadU, fin, ng, ae⟩
  · by_cases same : r.leader t = r.leader t'
    · rw [lead, hw] at same; cases same
      exact own.elim fun d hd => node who d who hd own' rfl
    obtain ⟨n, m, hn, hm, sameId⟩ := h.meet i Q Q' (granted i gi) (elected i ei)
    rcases confirmed n hn with ⟨d, hd⟩ | ⟨wn, v, hv⟩
    · exact node n d m hd hm sameId
    obtain ⟨v', ve, hv'⟩ := votes m hm
    rcases h.witnessVotes t t' n m v v' wn sameId hv hv' ve lt same with ⟨u, tu, ut, leadU, eu⟩ | ⟨u, _, a, tu, ut, led, sponsored, ae⟩ | gone
    · exact later (ih u ut tu leadU) eu
    · rw [lead] at led; cases led
      refine later ?_ ae
      rcases h.sponsorWaits t s who u a hs lead sponsored tu with done | ⟨b, hands, ba⟩ | ⟨w, tw, wu, leadW, ew⟩
      · omega
      · exact later (stays b hands) ba
      · exact later (ih w (by omega) tw leadW) ew
    · exact resigned gone
  · obtain ⟨whoU, hu⟩ := Option.ne_none_iff_exists'.mp leadU
    rcases Nat.lt_or_eq_of_le tu with tu | rfl
    · exact later (ih u ut tu leadU) (Nat.le_trans (h.finalWaits u i a whoU fin hu).1 ae)
    · exact later (Nat.lt_of_lt_of_le lease (h.finalWaitsForLease t i a s who fin lead hs ng)) ae

/-- When a later leader is elected, the lease has ended on its holder, or the new leader waits long enough.
    Or the holder has only renewed its term, and remembers the end that it has published. -/
theorem ended (h : Obeys majority quorum witness c r) {t s x : Nat} {who : Voter}
    (w : Promised majority r t s) (lead : r.leader t = some who) (hs : r.lease t s) (sx : s ≤ x) (lease : r.clock who x < r.clock who s + c.lease t)
    (published : r.clock who x < r.lastEnd t) :
    ∀ t', t < t' → r.leader t' ≠ none → s ≤ r.elected t' ∧
      ((r.isCareful t' ∧ c.timeout t ≤ r.wait t' ∨ r.clock who x < r.clock who (r.elected t')) ∨
        r.leader t' = some who ∧ c.timeout t ≤ c.timeout t' ∧ r.clock who x < r.lastEnd t') := by
  have began : ∀ {a}, r.clock who x < r.clock who a → s ≤ a := fun {a} done =>
    Nat.le_of_not_lt fun e => by have := h.forward who a x (by omega); omega
  -- After an election timeout that another node began later, the lease has ended.
  have over : ∀ {n a b}, s ≤ a → a ≤ b → r.clock n a + c.timeout t ≤ r.clock n b → r.clock who x < r.clock who b := fun sa ab timeout =>
    Nat.lt_of_lt_of_le lease <| Nat.le_of_not_lt fun e => lease_is_shorter h (Nat.le_trans sa ab) sa ab (Nat.le_refl _) e timeout
  intro t'
  induction t' using Nat.strongRecOn with
  | _ t' ih =>
  intro lt lead'
  -- It has also ended when a leader in between has waited, unless that is the holder after renewals.
  have waited : ∀ {u n a}, t ≤ u → u < t' → r.leader u = some n → r.elected u ≤ a → HasWaited r u n a →
      r.clock who x < r.clock who a ∨ n = who ∧ c.timeout t ≤ c.timeout u ∧ r.clock who x < r.lastEnd u := by
    intro u n a tu ut leadU ea done
    rcases Nat.lt_or_eq_of_le tu with tu | rfl
    · obtain ⟨se, (⟨careful, enough⟩ | x) | ⟨same, kept⟩⟩ := ih u ut tu (by simp [leadU])
      · exact Or.inl (over (n := n) se ea (by have := done careful; omega))
      · exact Or.inl (Nat.le_trans x (h.forward who _ _ ea))
      · exact Or.inr ⟨Option.some.inj (leadU.symm.trans same), kept⟩
    · exact Or.inr ⟨Option.some.inj (leadU.symm.trans lead), Nat.le_refl _, published⟩
  -- It has ended in any case when that leader has also waited for its timers.
  have off : ∀ {u n a}, t ≤ u → u < t' → r.leader u = some n → r.elected u ≤ a → HasWaited r u n a →
      r.lastEnd u ≤ r.clock n a → r.clock who x < r.clock who a := by
    intro u n a tu ut leadU ea done timer
    rcases waited tu ut leadU ea done with x | ⟨rfl, _, x⟩
    · exact x
    · exact Nat.lt_of_lt_of_le x timer
  have resigned : ∀ {t₁ t₂ b}, t ≤ t₁ → t₂ ≤ t' → HasResigned r t₁ t₂ b → r.clock who x < r.clock who b := by
    rintro t₁ t₂ b _ _ ⟨u, a, tu, ut, res, ab⟩
    obtain ⟨n, leadU, ea, done, timer⟩ := h.resigns u a res
    exact Nat.lt_of_lt_of_le (off (by omega) (by omega) leadU ea done timer) (h.forward who _ _ ab)
  have gone := fun {b} => resigned (b := b) (Nat.le_refl _) (Nat.le_refl _)
  by_cases renewed : r.renewed t'
  · obtain ⟨u, n, rfl, leadU, leadNext, eu, done, timeout, ends⟩ := h.renewal t' renewed
    rcases waited (Nat.le_of_lt_succ lt) (Nat.lt_succ_self u) leadU eu done with x | ⟨rfl, longer, x⟩
    · exact ⟨began x, Or.inl (Or.inr x)⟩
    · refine ⟨?_, Or.inr ⟨leadNext, by omega, by omega⟩⟩
      obtain ⟨_, _, ⟨d, hd⟩, _⟩ := h.granted t s n hs lead
      obtain ⟨_, own, _, votes⟩ := h.won (u + 1) n leadNext
      obtain ⟨v, ve, hv⟩ := votes n own
      have := h.after t s n d hd; have := h.newest t s n d (u + 1) v hd hv lt; omega
  refine And.imp_right Or.inl (?_ : _ ∧ _)
  by_cases released : r.released t'
  · obtain ⟨u, n, rfl, leadU, eu⟩ := h.releasedBy t' released
    have done := off (Nat.le_of_lt_succ lt) (Nat.lt_succ_self u) leadU eu (h.releaseWaits u n released leadU) (h.releaseWaitsForTimer u n released leadU)
    exact ⟨began done, Or.inr done⟩
  have successor : r.successor t' → r.isCareful t' ∧ c.timeout t ≤ r.wait t' ∨ r.clock who x < r.clock who (r.elected t') := by
    intro su
    have careful := (h.successor _ su).resolve_right (not_or.mpr ⟨released, renewed⟩)
    obtain ⟨u, n, rfl, leadU, eu, ⟨short, enough⟩ | ⟨done, timer⟩⟩ := h.handover t' su renewed
    · rcases Nat.lt_or_eq_of_le (Nat.le_of_lt_succ lt) with tu | rfl
      · rcases (ih u (by omega) tu (by simp [leadU])).2 with (⟨_, _⟩ | x) | ⟨_, _, _⟩
        · exact Or.inl ⟨careful, by omega⟩
        · exact Or.inr (Nat.le_trans x (h.forward who _ _ eu))
        · exact Or.inl ⟨careful, by omega⟩
      · exact Or.inl ⟨careful, enough⟩
    · exact Or.inr (off (Nat.le_of_lt_succ lt) (Nat.lt_succ_self u) leadU eu done timer)
  suffices H : s ≤ r.elected t' ∧ (¬ r.successor t' → r.isCareful t' ∧ c.timeout t ≤ r.wait t' ∨ r.clock who x < r.clock who (r.elected t')) from
    ⟨H.1, Classical.byCases successor H.2⟩
  obtain ⟨Q, granted, confirmed⟩ := w
  obtain ⟨who', hw⟩ := Option.ne_none_iff_exists'.mp lead'
  obtain ⟨Q', _, elected, votes⟩ := h.won t' who' hw
  rcases h.changes t s t' hs lt lead' with ⟨i, gi, ei⟩ | ⟨u, i, a, tu, ut, leadU, fin, ng, ae⟩
  · suffices H : ∀ n d m v, r.confirm t s n d → r.vote t' m v → r.id n = r.id m → s ≤ v ∧ (¬ r.successor t' → r.clock who x < r.clock who v) by
      have node : ∀ n d m, r.confirm t s n d → Q' m → r.id n = r.id m →
          s ≤ r.elected t' ∧ (¬ r.successor t' → r.clock who x < r.clock who (r.elected t')) := by
        intro n d m hd hm same
        obtain ⟨v, ve, hv⟩ := votes m hm
        exact (H n d m v hd hv same).imp (Nat.le_trans · ve) fun x su => Nat.le_trans (x su) (h.forward who v _ ve)
      obtain ⟨n, m, hn, hm, sameId⟩ := h.meet i Q Q' (granted i gi) (elected i ei)
      obtain ⟨d, hd⟩ := confirmed n hn
      exact (node n d m hd hm sameId).imp id (Or.inr ∘ ·)
    intro n d m v hd hv sameId
    by_cases same : n = m
    · subst same
      have sd := h.after t s n d hd
      have dv := h.newest t s n d t' v hd hv lt
      refine ⟨Nat.le_trans sd dv, fun su => ?_⟩
      by_cases e : r.leader t = some n
      · rw [lead] at e; cases e
        exact (h.waitsItself t s who d t' v hd hv lt su lead).elim (Nat.lt_of_lt_of_le lease) gone
      · exact (h.waits t s n d t' v hd hv lt su e).elim (over sd dv) gone
    -- Another board votes than the one that has confirmed.
    obtain ⟨u, a, seated, tu, ut, av, own⟩ := h.replaces t s n d t' m v hd hv lt sameId same hs
    have waits := seated_waits h seated hv ut
    rcases Nat.lt_or_eq_of_le tu with tu | rfl
    · obtain ⟨giver, leadU, ea, rule⟩ := h.seatsLater u m a seated
      obtain ⟨se, before⟩ := ih u ut tu (by simp [leadU])
      refine ⟨by omega, fun su => ?_⟩
      have long : c.timeout t ≤ c.timeout u → r.clock who x < r.clock who v := fun longer =>
        (waits su).elim (fun _ => over (n := m) (Nat.le_trans se ea) av (by omega)) (resigned (Nat.le_of_lt tu) (Nat.le_refl _))
      rcases rule with short | done
      · rcases before with (⟨_, enough⟩ | x) | ⟨_, longer, _⟩
        · exact long (by omega)
        · exact Nat.le_trans x (h.forward who _ _ (by omega))
        · exact long longer
      · rcases waited (Nat.le_of_lt tu) ut leadU ea done with x | ⟨_, longer, _⟩
        · exact Nat.le_trans x (h.forward who _ _ av)
        · exact long longer
    · exact ⟨Nat.le_trans (own rfl) av, fun su => (waits su).elim (over (own rfl) av) gone⟩
  · obtain ⟨whoU, hu⟩ := Option.ne_none_iff_exists'.mp leadU
    obtain ⟨ea, careful⟩ := h.finalWaits u i a whoU fin hu
    have done : r.clock who x < r.clock who a := by
      rcases Nat.lt_or_eq_of_le tu with tu | rfl
      · rcases waited (Nat.le_of_lt tu) ut hu ea careful with x | ⟨rfl, _⟩
        · exact x
        · exact (h.finalWaitsForOldLease t u i a s whoU fin tu lead hu hs).elim (Nat.lt_of_lt_of_le lease) (resigned (Nat.le_refl _) (Nat.le_of_lt ut))
      · exact Nat.lt_of_lt_of_le lease <| h.finalWaitsForLease t i a s who fin lead hs ng
    exact ⟨Nat.le_trans (began done) ae, fun _ => Or.inr (Nat.le_trans done (h.forward who a _ ae))⟩

theorem same_later (h : Obeys majority quorum witness c r)
    (w : ∀ t, WaitsForPromises majority c r t) {t t' x : Nat} {who who' : Voter}
    (a : Drives c r t who x) (b : Drives c r t' who' x) (lt : t < t') : who = who' := by
  obtain ⟨lead, s, hs, _, sx, lease, _, published⟩ := a
  obtain ⟨lead', s', _, es', sx', _, careful, _⟩ := b
  have ex := Nat.le_trans es' sx'
  by_cases covered : Promised majority r t s
  case neg =>
    have stays : ∀ b, r.handsOver t b → r.clock who x < r.clock who b := fun b hands => by
      have := (w t s b who hs hands lead).resolve_left covered; omega
    have := ended_before h lead hs lease published stays t' lt (by simp [lead'])
    have := h.forward who _ _ ex; omega
  obtain ⟨se, y⟩ := ended h covered lead hs sx lease published t' lt (by rw [lead']; simp)
  rcases y with (y | y) | ⟨same, _⟩
  · exact (lease_is_shorter (other := who') h sx se ex (Nat.le_refl x) lease (by have := careful y.1; omega)).elim
  · have := h.forward who _ _ ex; omega
  · exact Option.some.inj (same.symm.trans lead')

theorem same_leader {t x : Nat} {who who' : Voter}
    (a : Drives c r t who x) (b : Drives c r t who' x) : who = who' := by
  have := a.1; rw [b.1] at this; cases this; rfl

end Lease
