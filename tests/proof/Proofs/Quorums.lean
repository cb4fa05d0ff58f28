import Raft
import Proofs.Boards

/-!
What is always true under the rules in `Raft.lean`, and why it follows that a quorum of voters knows what a quorum has
acknowledged. The two have a node in common, and there are three cases. The same board has answered for it: this is
ordinary Raft. Or a later board has voted: the entry of its seat comes after what was acknowledged. Or an earlier
board has voted: then the candidate lacks an entry that was committed even sooner, which is the induction.
-/

namespace Raft

open Classical

variable {Node Command : Type} {first : Configuration Node} {witness : Node → Prop}

/-- Board `b` must keep `p`, unless a leader after term `t` lacks it. -/
def Promised (w : Cluster Node Command) (b : Board Node) (t : Nat) (p : Entries Node Command) : Prop :=
  (∃ x, w.acknowledged b x t p) ∨ ∃ c, w.candidate b (t + 1) = some c ∧ p <+: c

/-- The vote of a witness in term `t` was allowed after the one before it. -/
def Linked (resigned : Board Node → Nat → Entries Node Command → Prop) (voted : Board Node → Seat → Nat → Node → Entries Node Command → Prop)
    (supports : Nat → Node → Entries Node Command → Prop) (t : Nat) (who : Node) (c : Entries Node Command) : Prop :=
  ∀ s₀ n₀ l₀, supports s₀ n₀ l₀ → s₀ < t → ∃ s n l, supports s n l ∧ s < t ∧ (s₀ < s ∨ s = s₀ ∧ n = n₀ ∧ l = l₀) ∧
    (s < lastTerm c ∨ n = who ∧ generation l who = generation c who ∨
      ∃ v : Board Node, v.id = n ∧ (voted v (some (generation l n)) t who c ∨
        ∃ r k, resigned v r k ∧ generation k n = generation l n ∧ s ≤ r ∧ r < t ∧ UpToDate k c))

/-- What board `b` had promised when it resigned in term `r`. It may still acknowledge another leader of that term. -/
def Owed (L : Leaders Node (Action Node Command)) (w : Cluster Node Command) (b : Board Node) (r s : Nat) (p : Entries Node Command) : Prop :=
  s < r ∧ Promised w b s p ∨ s = r ∧ L.leader s = some b.id ∧ ∃ x, w.acknowledged b x s p

/-- What is true of each board. `L` is what the leaders did. -/
structure Boards (first : Configuration Node) (witness : Node → Prop) (L : Leaders Node (Action Node Command))
    (w : Cluster Node Command) : Prop where
  logs : ∀ b, FromLeaders first L (w.log b)
  logTerms : ∀ b, ∀ e ∈ w.log b, e.term ≤ w.followedTerm b
  followed : ∀ b, w.followedTerm b ≤ w.currentTerm b
  seats : ∀ b g, ¬ witness b.id → w.seat b = some g → generation (w.log b) b.id = g ∧
    ∃ s r, Entitled L.committed b g s r ∧ s ≤ w.followedTerm b ∧ r <+: w.log b
  candidates : ∀ b t c, w.candidate b t = some c → t ≤ w.currentTerm b ∧ ¬ witness b.id ∧ FromLeaders first L c ∧
    (∀ e ∈ c, e.term < t) ∧ ∃ s r, Entitled L.committed b (generation c b.id) s r ∧ s < t ∧ r <+: c
  acks : ∀ b x t p, ¬ witness b.id → w.acknowledged b x t p → t ≤ w.followedTerm b ∧ L.leader t ≠ none ∧ p <+: L.leaderLog t ∧
    ∀ g, x = some g → generation p b.id ≤ g ∧ ∃ s r, Entitled L.committed b g s r ∧ s ≤ t
  /-- A board still has what it promised, unless a later leader had been elected without it. -/
  kept : ∀ b t p, ¬ witness b.id → Promised w b t p → p <+: w.log b ∨ Lacked L t p (w.followedTerm b + 1)
  /-- So had a candidate, and a voter with a seat. -/
  candidateKept : ∀ b t c s p, w.candidate b t = some c → s < t → Promised w b s p → p <+: c ∨ Lacked L s p t
  votes : ∀ b g t who c, ¬ witness b.id → w.voted b (some g) t who c → t ≤ w.currentTerm b ∧
    ∃ l, FromLeaders first L l ∧ UpToDate l c ∧ (∃ s r, Entitled L.committed b g s r ∧ s < t ∧ r <+: l) ∧
      ∀ s p, s < t → Promised w b s p → p <+: l ∨ Lacked L s p t
  /-- And a board that resigned. -/
  resignations : ∀ b r k, w.resigned b r k → r ≤ w.currentTerm b ∧ ¬ witness b.id ∧ FromLeaders first L k ∧
    (∃ s q, Entitled L.committed b (generation k b.id) s q) ∧ ∀ s p, Owed L w b r s p → p <+: k ∨ Lacked L s p (r + 1)
  oneVote : ∀ b x y t n m c d, w.voted b x t n c → w.voted b y t m d → n = m
  /-- A witness has stood for the leader that gave it its seat, and for nobody before. -/
  witnessSeats : ∀ b g, witness b.id → w.seat b = some g → ∃ s r, Entitled L.committed b g s r ∧ s ≤ w.lastVote b ∧
    (r = [] ∨ ∃ who, L.leader s = some who ∧ w.supports b s who (L.electedLog s)) ∧
    (∀ t n c, w.supports b t n c → s ≤ t) ∧ ∀ x t n c, w.voted b x t n c → s < t
  supported : ∀ b t who c, w.supports b t who c → witness b.id ∧ w.seat b ≠ none ∧ t ≤ w.lastVote b ∧
    (∃ n l, w.supports b (w.lastVote b) n l) ∧ (∃ a : Board Node, a.id = who ∧ w.candidate a t = some c) ∧
    (L.leader t ≠ none ∧ c = L.electedLog t ∨ Linked w.resigned w.voted (w.supports b) t who c)
  oneSupport : ∀ b t n m c d, w.supports b t n c → w.supports b t m d → n = m ∧ c = d
  witnessVotes : ∀ b x t who c, witness b.id → w.voted b x t who c → w.seat b = x ∧ w.supports b t who c ∧ Linked w.resigned w.voted (w.supports b) t who c
  witnessAcks : ∀ b x t p, witness b.id → w.acknowledged b x t p → ∃ g a y, x = some g ∧ w.seat b = some g ∧
    generation (L.electedLog t) b.id ≤ g ∧ L.leader t = some a.id ∧ w.candidate a t = some (L.electedLog t) ∧
    w.supports b t a.id (L.electedLog t) ∧ w.acknowledged a y t p

/-- The commits `known` were made one after the other. Each rests on seats and on a configuration that were committed
    before it. -/
inductive InOrder (first : Configuration Node) (witness : Node → Prop)
    (acknowledged : Board Node → Seat → Nat → Entries Node Command → Prop) (lost : Board Node → Nat → Prop) : Commits Node Command → Prop
  | none : InOrder first witness acknowledged lost fun _ _ _ => False
  | more {known more : Commits Node Command} {T p k before} {Q : Answers Node} : InOrder first witness acknowledged lost known →
    (∀ s q l, more s q l ↔ known s q l ∨ (s = T ∧ q = p ∧ l = k)) →
    (∀ s q r f, more s q (r ++ [f]) → ∃ p₁, more f.term p₁ (upToConfiguration r) ∧ upToConfiguration r <+: p₁ ∧ p₁ <+: r) →
    Quorum witness before (latestConfiguration first k) Q → (∀ b x, Q b x → acknowledged b x T p) →
    (∀ b g, Q b (some g) → ∃ s r, Entitled known b g s r ∧ s ≤ T) →
    (∀ blank b g, Q blank .none → blank.id = b.id → blank ≠ b → g ≤ generation p b.id → lost b g) →
    InOrder first witness acknowledged lost more

theorem InOrder.mono {acked acked' : Board Node → Seat → Nat → Entries Node Command → Prop} {lost lost' : Board Node → Nat → Prop}
    {known : Commits Node Command} (h : InOrder first witness acked lost known) (x : ∀ b s t p, acked b s t p → acked' b s t p)
    (y : ∀ b g, lost b g → lost' b g) : InOrder first witness acked' lost' known := by
  induction h with
  | none => exact .none
  | more _ a b c d e f ih => exact .more ih a b c (fun _ _ q => x _ _ _ _ (d _ _ q)) e fun _ _ _ i j k l => y _ _ (f _ _ _ i j k l)

/-- The votes `Q` have elected node `who` with the log `c`. -/
def Won (first : Configuration Node) (witness : Node → Prop) (w : Cluster Node Command) (t : Nat) (who : Node)
    (c : Entries Node Command) : Prop :=
  ∃ a Q before, a.id = who ∧ w.candidate a t = some c ∧ Quorum witness before (latestConfiguration first c) Q ∧
    (∀ b x, Q b x → w.voted b x t who c) ∧ (∀ b g, Q b (some g) → g = generation c b.id) ∧
    ∀ blank b g, Q blank none → blank.id = b.id → g ≤ generation c b.id → w.lost b g

/-- What is always true. -/
structure Invariant (first : Configuration Node) (witness : Node → Prop) (w : Cluster Node Command) : Prop where
  boards : Boards first witness w.toLeaders w
  orderly : Orderly first w.toLeaders
  complete : Complete w.toLeaders
  won : ∀ t who, w.leader t = some who → Won first witness w t who (w.electedLog t)
  inOrder : InOrder first witness w.acknowledged w.lost w.committed

variable {w : Cluster Node Command}

theorem Invariant.seatEntitled (h : Invariant first witness w) {b : Board Node} {g : Nat} (seat : w.seat b = some g) :
    ∃ s r, Entitled w.committed b g s r := by
  by_cases v : witness b.id
  · exact let ⟨s, r, x, _⟩ := h.boards.witnessSeats b g v seat; ⟨s, r, x⟩
  · exact let ⟨_, s, r, x, _⟩ := h.boards.seats b g v seat; ⟨s, r, x⟩

/-- A board that acknowledges with a seat was entitled to it by that term. -/
theorem Invariant.ackEntitled (h : Invariant first witness w) {b : Board Node} {g t : Nat} {p : Entries Node Command}
    (ack : w.acknowledged b (some g) t p) : ∃ s r, Entitled w.committed b g s r ∧ s ≤ t := by
  by_cases v : witness b.id
  · obtain ⟨_, a, _, e, seat, _, _, _, supports, _⟩ := h.boards.witnessAcks _ _ _ _ v ack
    cases e
    obtain ⟨s, r, x, _, _, y, _⟩ := h.boards.witnessSeats b g v seat
    exact ⟨s, r, x, y _ _ _ supports⟩
  · exact ((h.boards.acks _ _ _ _ v ack).2.2.2 g rfl).2

/-- A board that votes with a seat was entitled to it before that term. -/
theorem Invariant.voteEntitled (h : Invariant first witness w) {b : Board Node} {g t : Nat} {who : Node} {c : Entries Node Command}
    (vote : w.voted b (some g) t who c) : ∃ s r, Entitled w.committed b g s r ∧ s < t := by
  by_cases v : witness b.id
  · obtain ⟨s, r, x, _, _, _, y⟩ := h.boards.witnessSeats b g v (h.boards.witnessVotes _ _ _ _ _ v vote).1
    exact ⟨s, r, x, y _ _ _ _ vote⟩
  · obtain ⟨_, _, _, _, ⟨s, r, x, y, _⟩, _⟩ := h.boards.votes _ _ _ _ _ v vote
    exact ⟨s, r, x, y⟩

/-- Candidates with the same id and generation are the same board. -/
theorem Invariant.sameCandidate (h : Invariant first witness w) {a b : Board Node} {s t : Nat} {c d : Entries Node Command}
    (x : w.candidate a s = some c) (y : w.candidate b t = some d) (same : a.id = b.id) (named : generation c b.id = generation d b.id) : a = b := by
  obtain ⟨_, _, _, _, _, _, x, _⟩ := h.boards.candidates _ _ _ x
  obtain ⟨_, _, _, _, _, _, y, _⟩ := h.boards.candidates _ _ _ y
  rw [same, named] at x
  exact x.unique h.complete h.orderly y same

/-- The leader of term `T` has the log `p`, which ends with an entry of its own. So have all leaders after it and before
    term `u`, in which board `a` is a candidate with the log `c`. -/
structure Between (w : Cluster Node Command) (T : Nat) (p : Entries Node Command) (u : Nat) (a : Board Node) (c : Entries Node Command) : Prop where
  hasLeader : w.leader T ≠ none
  inLog : p <+: w.leaderLog T
  ownTerm : ∃ q e, p = q ++ [e] ∧ e.term = T
  later : T < u
  leaders : ∀ s, s < u → T < s → w.leader s ≠ none → p <+: w.electedLog s
  isCandidate : w.candidate a u = some c

variable {T u : Nat} {p c : Entries Node Command} {a : Board Node}

theorem Between.has (x : Between w T p u a c) {l : Entries Node Command} {s t : Nat} (h : p <+: l ∨ Lacked w.toLeaders s p t)
    (after : T ≤ s) (before : t ≤ u) : p <+: l :=
  h.resolve_right fun ⟨v, h1, h2, h3, h4⟩ => h4 (x.leaders v (by omega) (by omega) h3)

/-- A voter with a log has promised `p`, or has a later seat. Then the candidate has `p`. -/
theorem Between.voter (x : Between w T p u a c) (h : Invariant first witness w) {b : Board Node} {g : Nat} (hasLog : ¬ witness b.id)
    (vote : w.voted b (some g) u a.id c) (knows : generation p b.id < g ∨ ∃ s, T ≤ s ∧ s < u ∧ Promised w b s p) : p <+: c := by
  obtain ⟨_, l, gl, up, ⟨s, r, entitled, su, rl⟩, kept⟩ := h.boards.votes _ _ _ _ _ hasLog vote
  obtain ⟨_, _, gc, tc, _⟩ := h.boards.candidates _ _ _ x.isCandidate
  have has : p <+: l := by
    rcases knows with newer | ⟨s, after, before, promised⟩
    · exact (entitled.after h.complete h.orderly x.hasLeader x.inLog newer (x.leaders s su)).trans rl
    · exact x.has (kept s p before promised) after (Nat.le_refl _)
  obtain ⟨q, e, rfl, he⟩ := x.ownTerm
  exact carried first w.toLeaders T u q l c e he gl gc tc up has x.leaders

/-- A witness has stood for the leader of term `T`, which has acknowledged `p`, or for a later leader. Then each
    candidate that it votes for afterwards has `p`. -/
theorem Between.stoodFor (x : Between w T p u a c) (h : Invariant first witness w) {b leader : Board Node} {y : Seat} {s₀ : Nat} {who : Node}
    (isLeader : w.leader T = some leader.id) (led : w.candidate leader T = some (w.electedLog T)) (ack : w.acknowledged leader y T p)
    (after : T ≤ s₀) (isLeader₀ : w.leader s₀ = some who) (stood : w.supports b s₀ who (w.electedLog s₀)) :
    ∀ t (m : Board Node) d, t ≤ u → s₀ < t → w.candidate m t = some d → Linked w.resigned w.voted (w.supports b) t m.id d → p <+: d := by
  intro t
  induction t using Nat.strongRecOn with
  | _ t ih =>
  intro m d tu st isCandidate linked
  obtain ⟨s, n, l, last, before, order, newer | link⟩ := linked _ _ _ stood st
  · obtain ⟨_, _, gd, td, _⟩ := h.boards.candidates _ _ _ isCandidate
    obtain ⟨r, f, rfl, lf⟩ := last_of d (by rintro rfl; simp [lastTerm] at newer)
    obtain ⟨g1, _, g3, _⟩ := gd r f List.prefix_rfl
    have := td f (by simp)
    exact ((x.leaders f.term (by omega) (by omega) g1).trans g3).trans (List.prefix_append _ _)
  obtain ⟨_, _, _, _, ⟨m', rfl, was⟩, kind⟩ := h.boards.supported _ _ _ _ last
  -- The board that the witness stood for has promised `p`. It is the candidate or its sponsor.
  suffices owed : ∃ s', T ≤ s' ∧ Owed w.toLeaders w m' s s' p by
    obtain ⟨s', after', owed⟩ := owed
    have promised : ∃ s, T ≤ s ∧ s < t ∧ Promised w m' s p :=
      owed.elim (fun y => ⟨s', after', by omega, y.2⟩) fun y => ⟨s', after', by omega, Or.inl y.2.2⟩
    rcases link with ⟨same, named⟩ | ⟨v, same, vote | ⟨r, k, resigned, named, sr, rt, up⟩⟩
    · obtain rfl := h.sameCandidate was isCandidate same named
      obtain ⟨s, after, before, promised⟩ := promised
      exact x.has (h.boards.candidateKept _ _ _ _ _ isCandidate before promised) after tu
    · obtain ⟨_, hasLog, _, _, _, _, i, _⟩ := h.boards.candidates _ _ _ was
      obtain ⟨_, _, j, _⟩ := h.voteEntitled vote
      obtain rfl := j.unique h.complete h.orderly i same
      exact Between.voter ⟨x.hasLeader, x.inLog, x.ownTerm, by omega, fun s _ => x.leaders s (by omega), isCandidate⟩
        h hasLog vote (Or.inr promised)
    · obtain ⟨_, _, _, _, _, _, i, _⟩ := h.boards.candidates _ _ _ was
      obtain ⟨_, _, gk, ⟨_, _, j⟩, kept⟩ := h.boards.resignations _ _ _ resigned
      rw [same, named] at j
      obtain rfl := j.unique h.complete h.orderly i same
      have still : Owed w.toLeaders w v r s' p := by
        rcases owed with ⟨lt, y⟩ | ⟨rfl, y⟩
        · exact Or.inl ⟨by omega, y⟩
        · exact (Nat.lt_or_eq_of_le sr).imp (⟨·, Or.inl y.2⟩) (⟨·, y⟩)
      have has := x.has (kept s' p still) after' (by omega)
      obtain ⟨_, _, gd, td, _⟩ := h.boards.candidates _ _ _ isCandidate
      obtain ⟨q, e, rfl, he⟩ := x.ownTerm
      exact carried first w.toLeaders T t q k d e he gk gd td up has fun s _ => x.leaders s (by omega)
  by_cases first : s = T
  · obtain ⟨_, rfl, rfl⟩ := order.resolve_left (by omega)
    obtain rfl : s₀ = T := by omega
    subst first
    obtain rfl := h.sameCandidate led was (by rw [isLeader] at isLeader₀; exact Option.some.inj isLeader₀) rfl
    exact ⟨_, Nat.le_refl _, Or.inr ⟨rfl, isLeader, y, ack⟩⟩
  have had : p <+: l := by
    rcases order with lt | ⟨rfl, _, rfl⟩
    · rcases kind with ⟨ls, rfl⟩ | linked
      · exact x.leaders s (by omega) (by omega) ls
      · exact ih s before m' l (by omega) lt was linked
    · exact x.leaders s (by omega) (by omega) (by simp [isLeader₀])
  obtain ⟨s, rfl⟩ : ∃ v, s = v + 1 := ⟨s - 1, by omega⟩
  exact ⟨s, by omega, Or.inl ⟨by omega, Or.inr ⟨l, was, had⟩⟩⟩

/-- One board has acknowledged `p`, and the same or a later one with its id has voted. Then the candidate has `p`. -/
theorem Between.common (x : Between w T p u a c) (h : Invariant first witness w) {b v : Board Node} {g g' : Nat}
    (ack : w.acknowledged b (some g) T p) (vote : w.voted v (some g') u a.id c) (same : b.id = v.id) (notOlder : g ≤ g') : p <+: c := by
  have one : g = g' → b = v := by
    rintro rfl
    obtain ⟨_, _, i, _⟩ := h.ackEntitled ack
    obtain ⟨_, _, j, _⟩ := h.voteEntitled vote
    exact i.unique h.complete h.orderly j same
  by_cases isWitness : witness v.id
  · obtain ⟨_, leader, y, e, _, named, isLeader, led, stood, acked⟩ := h.boards.witnessAcks _ _ _ _ (same ▸ isWitness) ack
    cases e
    obtain ⟨seat, _, linked⟩ := h.boards.witnessVotes _ _ _ _ _ isWitness vote
    rcases Nat.lt_or_eq_of_le notOlder with newer | eq
    · obtain ⟨s, r, entitled, _, seated, _, before⟩ := h.boards.witnessSeats v g' isWitness seat
      obtain ⟨who, ls, stood⟩ := seated.resolve_left (by rintro rfl; have := entitled.1; simp [generation] at this; omega)
      refine x.stoodFor h isLeader led acked (Nat.le_of_not_lt fun lt => ?_) ls stood u a c (Nat.le_refl _) (before _ _ _ _ vote) x.isCandidate linked
      have := generation_mono (entitled.within fun _ _ k => h.complete _ _ _ _ k lt x.hasLeader) v.id
      have := entitled.1; rw [same] at named; omega
    · exact x.stoodFor h isLeader led acked (Nat.le_refl _) isLeader stood u a c (Nat.le_refl _) x.later x.isCandidate (one eq ▸ linked)
  · refine x.voter h isWitness vote ?_
    rcases Nat.lt_or_eq_of_le notOlder with newer | eq
    · exact Or.inl (Nat.lt_of_le_of_lt (same ▸ ((h.boards.acks _ _ _ _ (same ▸ isWitness) ack).2.2.2 g rfl).1) newer)
    · exact Or.inr ⟨T, Nat.le_refl _, x.later, Or.inl ⟨_, one eq ▸ ack⟩⟩

/-- A candidate that wins has everything that was committed in earlier terms. By induction on the order of commits. -/
theorem Invariant.winnerHas (h : Invariant first witness w) (wins : Wins first witness w a u c) :
    ∀ T p k, w.committed T p k → T < u → p <+: c := by
  obtain ⟨V, isCandidate, quorum, votes, named⟩ := wins
  obtain ⟨_, _, gc, tc, _⟩ := h.boards.candidates _ _ _ isCandidate
  rw [latestConfiguration_eq first (upToConfiguration_twice c).symm] at quorum
  suffices H : ∀ known, InOrder first witness w.acknowledged w.lost known → (∀ T p k, known T p k → w.committed T p k) →
      ∀ T p k, known T p k → T < u → p <+: c from H _ h.inOrder fun _ _ _ => id
  intro known order
  induction order with
  | none => exact fun _ _ _ _ x => x.elim
  | @more known more T₀ p₀ k₀ before Q _ split closed isQuorum acks seats marks ih =>
  intro sub T p k isKnown later
  have ih := ih fun _ _ _ x => sub _ _ _ ((split _ _ _).2 (Or.inl x))
  apply Classical.byContradiction
  intro lacks
  obtain ⟨T, p, k, isKnown, later, lacks, near⟩ := lacking h.orderly sub closed gc tc
    (fun s _ l T p k x y => h.complete T p k s x y l) T p k isKnown later lacks
  have done := sub _ _ _ isKnown
  obtain ⟨rfl, rfl, rfl⟩ := ((split _ _ _).1 isKnown).resolve_left fun x => lacks (ih _ _ _ x later)
  obtain ⟨lT, own, pL, _⟩ := h.orderly.commits _ _ _ done
  have x : Between w T p u a c := ⟨lT, pL, own, later, fun s _ y l => h.complete _ _ _ s done y l, isCandidate⟩
  apply lacks
  rcases answers_meet near isQuorum quorum with ⟨_, ⟨b, g, ack, rfl⟩, v, g', vote, same⟩ | ⟨v, g, blank, vote, hasLog, kept, ack, same⟩
  · obtain ⟨s, r, entitled, sT⟩ := seats b g ack
    refine x.common h (acks _ _ ack) (votes _ _ vote) same.symm ?_
    rw [named _ _ vote, same, ← entitled.1]
    exact generation_mono (entitled.within fun _ _ y => ih _ _ _ y (by omega)) _
  · refine x.voter h hasLog (votes _ _ vote) ?_
    by_cases e : blank = v
    · exact Or.inr ⟨T, Nat.le_refl _, later, Or.inl ⟨_, e ▸ acks _ _ ack⟩⟩
    · exact Or.inl (Nat.lt_of_not_le fun le => kept (marks _ _ _ ack same e le))

/-- What a quorum has acknowledged is in the logs of the later leaders that were elected before it is committed. `L` is
    what the leaders have done with this commit. -/
theorem Invariant.leadersHave (h : Invariant first witness w) {k : Entries Node Command} {Q : Answers Node}
    (o : Orderly first { w.toLeaders with committed := fun s q l => w.committed s q l ∨ (s = T ∧ q = p ∧ l = k) })
    (isQuorum : Quorum witness w.lost (latestConfiguration first k) Q) (acks : ∀ b x, Q b x → w.acknowledged b x T p) :
    ∀ u, T < u → w.leader u ≠ none → p <+: w.electedLog u := by
  intro u
  induction u using Nat.strongRecOn with
  | _ u ih =>
  intro later lu
  obtain ⟨who, hw⟩ := Option.ne_none_iff_exists'.mp lu
  obtain ⟨a, V, before, rfl, isCandidate, quorum, votes, named, marks⟩ := h.won u who hw
  obtain ⟨_, _, gc, tc, _⟩ := h.boards.candidates _ _ _ isCandidate
  rw [latestConfiguration_eq first (upToConfiguration_twice (w.electedLog u)).symm] at quorum
  apply Classical.byContradiction
  intro lacks
  obtain ⟨T', p', k', done, later', lacks', near⟩ := lacking o (fun _ _ _ => id) (closed o)
    (gc.mono (by exact ⟨fun _ _ => ⟨rfl, rfl, List.prefix_rfl⟩, fun _ _ _ => Or.inl⟩)) tc
    (by rintro s su l T p k (x | ⟨rfl, rfl, rfl⟩) y; exact h.complete T p k s x y l; exact ih s su y l)
    T p k (Or.inr ⟨rfl, rfl, rfl⟩) later lacks
  obtain ⟨lT, own, pL, _⟩ := o.commits _ _ _ done
  obtain ⟨rfl, rfl, rfl⟩ := done.resolve_left fun x => lacks' (h.complete _ _ _ _ x later' lu)
  have x : Between w T' p' u a (w.electedLog u) := ⟨lT, pL, own, later, ih, isCandidate⟩
  have knows : ∀ b g, Q b (some g) → g ≤ generation (w.electedLog u) b.id := by
    intro b g ack
    obtain ⟨s, r, entitled, sT⟩ := h.ackEntitled (acks _ _ ack)
    exact entitled.1 ▸ generation_mono (entitled.within fun _ _ y => h.complete _ _ _ _ y (by omega) lu) _
  rcases answers_meet (near.imp Eq.symm Or.symm) quorum isQuorum with
    ⟨_, ⟨v, g', vote, rfl⟩, b, g, ack, same⟩ | ⟨b, g, blank, ack, _, kept, vote, same⟩
  · exact lacks (x.common h (acks _ _ ack) (votes _ _ vote) same (by rw [named _ _ vote, ← same]; exact knows b g ack))
  · exact kept (marks _ _ _ vote same (knows b g ack))

/-- No board but the leader of a term can win it. -/
theorem Invariant.one_winner (h : Invariant first witness w) {b : Board Node} (leads : Leads w b u) (wins : Wins first witness w a u c) : a = b := by
  have hasC := h.winnerHas wins
  have hasD := fun T p k x y => h.complete T p k u x y (by simp [leads.1])
  obtain ⟨V, isC, quorum, votes, named⟩ := wins
  obtain ⟨_, V', before, _, _, quorum', votes', named', marks⟩ := h.won u _ leads.1
  have isD := leads.2
  generalize w.electedLog u = d at *
  have knows : ∀ {v g s r l}, Entitled w.committed v g s r → s < u → (∀ T p k, w.committed T p k → T < u → p <+: l) → g ≤ generation l v.id :=
    fun x y has => x.1 ▸ generation_mono (x.within fun _ _ z => has _ _ _ z y) _
  have after : ∀ {m c d}, w.candidate m u = some c → (∀ T p k, w.committed T p k → T < u → p <+: d) →
      After first w.toLeaders (upToConfiguration c) d (upToConfiguration d) := by
    intro m c d isCandidate has
    obtain ⟨_, _, gc, tc, _⟩ := h.boards.candidates _ _ _ isCandidate
    exact After.of_complete gc tc has
  have near := adjacent h.orderly (upToConfiguration_prefix d) (upToConfiguration_prefix c) (upToConfiguration_twice d)
    (upToConfiguration_twice c) (after isD hasC) (after isC hasD)
  rw [latestConfiguration_eq first (upToConfiguration_twice _).symm] at quorum quorum'
  have same : a.id = b.id := by
    rcases answers_meet near quorum' quorum with ⟨_, ⟨v', g', vote', rfl⟩, v, g, vote, same⟩ | ⟨v, g, blank, vote, _, kept, vote', same⟩
    · obtain ⟨_, _, x, xs⟩ := h.voteEntitled (votes _ _ vote)
      obtain ⟨_, _, y, ys⟩ := h.voteEntitled (votes' _ _ vote')
      obtain rfl : g = g' := by
        have := knows x xs hasD; have := knows y ys hasC; have := named _ _ vote; have := named' _ _ vote'
        rw [same] at *; omega
      obtain rfl := x.unique h.complete h.orderly y same
      exact h.boards.oneVote _ _ _ _ _ _ _ _ (votes _ _ vote) (votes' _ _ vote')
    · obtain ⟨_, _, x, xs⟩ := h.voteEntitled (votes _ _ vote)
      exact (kept (marks _ _ _ vote' same (knows x xs hasD))).elim
  obtain ⟨_, _, _, _, _, _, x, xs, _⟩ := h.boards.candidates _ _ _ isC
  obtain ⟨_, _, _, _, _, _, y, ys, _⟩ := h.boards.candidates _ _ _ isD
  have := knows x xs hasD; have := knows y ys hasC
  exact h.sameCandidate isC isD same (by rw [same] at *; omega)

end Raft
