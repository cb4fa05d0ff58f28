import Proofs.Quorums

/-! Each step of the rules in `Raft.lean` keeps the invariant of `Quorums.lean`. -/

namespace Raft

open Classical

variable {Node Command : Type} {first : Configuration Node} {witness : Node → Prop}

/-- What is true of the boards stays true when leaders do more. -/
theorem Boards.mono {L L' : Leaders Node (Action Node Command)} {w : Cluster Node Command} (h : Boards first witness L w) (x : Grows L L') :
    Boards first witness L' w := by
  have lacked : ∀ {A : Prop} {s p t}, A ∨ Lacked L s p t → A ∨ Lacked L' s p t := Or.imp id fun k => k.mono x (Nat.le_refl _)
  have same : ∀ {t who}, L.leader t = some who → L'.leader t = some who ∧ L'.electedLog t = L.electedLog t :=
    fun {t _} e => have y := x.1 t (by simp [e]); ⟨y.1.trans e, y.2.1⟩
  refine { h with logs := fun b => (h.logs b).mono x, kept := fun b t p i j => lacked (h.kept b t p i j),
                  candidateKept := fun b t c s p i j k => lacked (h.candidateKept b t c s p i j k),
                  seats := ?_, candidates := ?_, acks := ?_, votes := ?_, resignations := ?_, witnessSeats := ?_, supported := ?_, witnessAcks := ?_ }
  · intro b g i j
    obtain ⟨a, s, r, e, d⟩ := h.seats b g i j
    exact ⟨a, s, r, e.mono x.2, d⟩
  · intro b t c i
    obtain ⟨a, v, f, k, s, r, e, d⟩ := h.candidates b t c i
    exact ⟨a, v, f.mono x, k, s, r, e.mono x.2, d⟩
  · intro b y t p i j
    obtain ⟨a, l, k, m⟩ := h.acks b y t p i j
    exact ⟨a, (x.1 t l).1 ▸ l, k.trans (x.1 t l).2.2, fun g e => let ⟨n, s, r, e, d⟩ := m g e; ⟨n, s, r, e.mono x.2, d⟩⟩
  · intro b g t who c i j
    obtain ⟨a, l, f, u, ⟨s, r, e, d⟩, k⟩ := h.votes b g t who c i j
    exact ⟨a, l, f.mono x, u, ⟨s, r, e.mono x.2, d⟩, fun s p m n => lacked (k s p m n)⟩
  · intro b r k i
    obtain ⟨a, v, f, ⟨s, q, e⟩, kept⟩ := h.resignations b r k i
    refine ⟨a, v, f.mono x, ⟨s, q, e.mono x.2⟩, fun s p owed => lacked (kept s p (owed.imp id fun ⟨e, l, y, ack⟩ => ⟨e, ?_, y, ack⟩))⟩
    exact (x.1 s (h.acks b y s p v ack).2.1).1 ▸ l
  · intro b g i j
    obtain ⟨s, r, e, a, k, d⟩ := h.witnessSeats b g i j
    exact ⟨s, r, e.mono x.2, a, k.imp id fun ⟨who, l, m⟩ => ⟨who, (same l).1, (same l).2 ▸ m⟩, d⟩
  · intro b t who c i
    obtain ⟨a, d, e, f, g, k⟩ := h.supported b t who c i
    exact ⟨a, d, e, f, g, k.imp (fun ⟨l, m⟩ => ⟨(x.1 t l).1 ▸ l, (x.1 t l).2.1 ▸ m⟩) id⟩
  · intro b y t p i j
    obtain ⟨g, a, z, e, f, k, l, m⟩ := h.witnessAcks b y t p i j
    rw [(same l).2]
    exact ⟨g, a, z, e, f, k, (same l).1, m⟩

/-- A step that changes only boards, and takes back nothing that they said. -/
theorem Invariant.board {w w' : Cluster Node Command} (h : Invariant first witness w) (boards : Boards first witness w.toLeaders w')
    (same : w'.toLeaders = w.toLeaders := by rfl) (lost : w'.lost = w.lost := by rfl)
    (candidates : ∀ b t c, w.candidate b t = some c → w'.candidate b t = some c := by exact fun _ _ _ => id)
    (votes : ∀ b x t n c, w.voted b x t n c → w'.voted b x t n c := by intro _ _ _ _ _ v; first | exact v | exact Or.inl v)
    (acks : ∀ b x t p, w.acknowledged b x t p → w'.acknowledged b x t p := by intro _ _ _ _ v; first | exact v | exact Or.inl v) :
    Invariant first witness w' := by
  refine ⟨same ▸ boards, same ▸ h.orderly, same ▸ h.complete, ?_, ?_⟩ <;> rw [same]
  · intro t who l
    obtain ⟨a, Q, before, i, j, k, m, n⟩ := h.won t who l
    exact ⟨a, Q, before, i, candidates _ _ _ j, k, fun _ _ q => votes _ _ _ _ _ (m _ _ q), lost ▸ n⟩
  · exact h.inOrder.mono acks fun _ _ => lost ▸ id

/-- A witness stands for a node in a later term than before. This changes nothing about the earlier ones. -/
theorem Linked.more {before after : Nat → Node → Entries Node Command → Prop} {t : Nat} {who : Node} {c : Entries Node Command}
    {voted voted' : Board Node → Seat → Nat → Node → Entries Node Command → Prop}
    {resigned : Board Node → Nat → Entries Node Command → Prop} (h : Linked resigned voted before t who c)
    (votes : ∀ v x, voted v x t who c → voted' v x t who c) (same : ∀ s n l, s < t → (after s n l ↔ before s n l)) :
    Linked resigned voted' after t who c := by
  intro s₀ n₀ l₀ x y
  obtain ⟨s, n, l, a, b, order, link⟩ := h s₀ n₀ l₀ ((same _ _ _ y).1 x) y
  exact ⟨s, n, l, (same _ _ _ b).2 a, b, order, link.imp id (.imp id (.imp fun _ => .imp id (.imp (votes _ _) id)))⟩

/-- Another board resigns. -/
theorem Linked.resign {supports : Nat → Node → Entries Node Command → Prop} {t : Nat} {who : Node} {c : Entries Node Command}
    {voted : Board Node → Seat → Nat → Node → Entries Node Command → Prop} {before after : Board Node → Nat → Entries Node Command → Prop}
    (h : Linked before voted supports t who c) (more : ∀ b r k, before b r k → after b r k) : Linked after voted supports t who c := by
  intro s₀ n₀ l₀ x y
  obtain ⟨s, n, l, a, b, order, link⟩ := h s₀ n₀ l₀ x y
  exact ⟨s, n, l, a, b, order, link.imp id (.imp id (.imp fun _ => .imp id (.imp id fun ⟨r, k, i, j⟩ => ⟨r, k, more _ _ _ i, j⟩)))⟩

/-- The witness `b` stands for the candidate `a` in term `t`, with the seat `g`. If it `votes`, that counts in the
    election. Otherwise the candidate is the leader already. -/
theorem Boards.support {w : Cluster Node Command} (h : Boards first witness w.toLeaders w) {b a : Board Node} {t g : Nat}
    {c : Entries Node Command} {seat : Board Node → Seat} {voted : Board Node → Seat → Nat → Node → Entries Node Command → Prop}
    (votes : Prop) (isWitness : witness b.id) (isCandidate : w.candidate a t = some c)
    (hasSeat : seat b = some g) (others : ∀ m, m ≠ b → seat m = w.seat m)
    (hasVoted : ∀ m x s n l, voted m x s n l ↔ w.voted m x s n l ∨ votes ∧ m = b ∧ x = some g ∧ s = t ∧ n = a.id ∧ l = c)
    (linked : votes → Linked w.resigned w.voted (w.supports b) t a.id c) (leads : ¬ votes → w.leader t = some a.id ∧ c = w.electedLog t)
    (entitled : w.seat b = some g ∧ w.lastVote b < t ∨ w.seat b = none ∧ ¬ votes ∧ ∃ r, Entitled w.committed b g t r) :
    Boards first witness w.toLeaders { w with
      seat, voted, lastVote := update w.lastVote b t
      supports := fun m s n l => w.supports m s n l ∨ (m = b ∧ s = t ∧ n = a.id ∧ l = c) } := by
  have earlier : ∀ s n l, w.supports b s n l → s < t ∧ w.seat b = some g := by
    intro s n l x; have := h.supported b s n l x; grind
  have stays : ∀ m s n l, w.supports m s n l → seat m = w.seat m := by grind
  have still : ∀ {m s n l}, w.supports m s n l → Linked w.resigned w.voted (w.supports m) s n l →
      Linked w.resigned voted (fun s n l => w.supports m s n l ∨ (m = b ∧ s = t ∧ n = a.id ∧ l = c)) s n l :=
    fun x y => y.more (fun _ _ v => (hasVoted ..).2 (Or.inl v)) (by grind)
  have new : votes → Linked w.resigned voted (fun s n l => w.supports b s n l ∨ (b = b ∧ s = t ∧ n = a.id ∧ l = c)) t a.id c :=
    fun v => (linked v).more (fun _ _ v => (hasVoted ..).2 (Or.inl v)) (by grind)
  have old := fun x s n l v => (earlier _ _ _ (h.witnessVotes b x s n l isWitness v).2.1).1
  refine { h with seats := ?_, votes := ?_, oneVote := ?_, witnessSeats := ?_, supported := ?_, oneSupport := ?_, witnessVotes := ?_, witnessAcks := ?_ }
  · exact fun m x i j => h.seats m x i ((others m (by grind)).symm.trans j)
  · exact fun m x s n l i j => h.votes m x s n l i (((hasVoted ..).1 j).resolve_right (by grind))
  · intro m x y s n n' l l' i j
    have := h.oneVote m x y s n n' l l'; have := (hasVoted ..).1 i; have := (hasVoted ..).1 j
    clear stays still new; grind
  · intro m x i j
    dsimp only at j ⊢
    by_cases e : m = b
    · subst e
      obtain rfl : g = x := by grind
      rw [update_eq]
      rcases entitled with ⟨had, later⟩ | ⟨blank, no, r, e⟩
      · obtain ⟨s, r, e, le, k, d, f⟩ := h.witnessSeats m g i had
        exact ⟨s, r, e, by omega, k.imp id fun ⟨n, l, z⟩ => ⟨n, l, Or.inl z⟩, by grind, by grind⟩
      · have := fun x s n l v => (earlier _ _ _ (h.witnessVotes m x s n l i v).2.1).2
        exact ⟨t, r, e, Nat.le_refl _, Or.inr ⟨_, (leads no).1, Or.inr ⟨rfl, rfl, rfl, (leads no).2.symm⟩⟩, by grind, by grind⟩
    · simpa [update_ne _ _ e, hasVoted, e] using h.witnessSeats m x i (others m e ▸ j)
  · rintro m s n l (x | ⟨rfl, rfl, rfl, rfl⟩) <;> dsimp only
    · obtain ⟨i, j, k, ⟨n', l', d⟩, e, f⟩ := h.supported m s n l x
      refine ⟨i, stays _ _ _ _ x ▸ j, ?_, ?_, e, f.imp id (still x)⟩
      · have := earlier s n l; simp only [update]; grind
      · by_cases e : m = b
        · exact ⟨_, _, Or.inr ⟨e, by simp [update, e], rfl, rfl⟩⟩
        · exact ⟨n', l', Or.inl (by rwa [update_ne _ _ e])⟩
    · rw [update_eq]
      refine ⟨isWitness, by simp [hasSeat], Nat.le_refl _, ⟨_, _, Or.inr ⟨rfl, rfl, rfl, rfl⟩⟩, ⟨a, rfl, isCandidate⟩, ?_⟩
      by_cases v : votes
      · exact Or.inr (new v)
      · exact Or.inl ⟨by simp [(leads v).1], (leads v).2⟩
  · rintro m s n n' l l' (i | ⟨rfl, rfl, rfl, rfl⟩) (j | ⟨e, f, rfl, rfl⟩)
    · exact h.oneSupport _ _ _ _ _ _ i j
    · have := (earlier _ _ _ (e ▸ i)).1; omega
    · have := (earlier _ _ _ j).1; omega
    · exact ⟨rfl, rfl⟩
  · intro m x s n l i j
    rcases (hasVoted ..).1 j with j | ⟨v, rfl, rfl, rfl, rfl, rfl⟩
    · obtain ⟨d, e, f⟩ := h.witnessVotes m x s n l i j
      exact ⟨(stays _ _ _ _ e).trans d, Or.inl e, still e f⟩
    · exact ⟨hasSeat, Or.inr ⟨rfl, rfl, rfl, rfl⟩, new v⟩
  · intro m x s p i j
    obtain ⟨g, a, y, d, e, f, k, l, n, o⟩ := h.witnessAcks m x s p i j
    exact ⟨g, a, y, d, (stays _ _ _ _ n).trans e, f, k, l, Or.inl n, o⟩

/-- A board with a log takes a seat, or gives it up. -/
theorem Boards.reseat {w : Cluster Node Command} (h : Boards first witness w.toLeaders w) {b : Board Node} {x : Seat} (hasLog : ¬ witness b.id)
    (entitled : ∀ g, x = some g → generation (w.log b) b.id = g ∧ ∃ s r, Entitled w.committed b g s r ∧ s ≤ w.followedTerm b ∧ r <+: w.log b) :
    Boards first witness w.toLeaders { w with seat := update w.seat b x } := by
  have same : ∀ m : Board Node, witness m.id → update w.seat b x m = w.seat m := fun m v => update_ne _ _ (by rintro rfl; exact hasLog v)
  refine { h with seats := fun m g i j => ?_, witnessSeats := fun m g i j => h.witnessSeats m g i (same m i ▸ j),
                  supported := fun m t n c i => ?_, witnessVotes := fun m y t n c i j => ?_, witnessAcks := fun m y t p i j => ?_ } <;> dsimp only at *
  · by_cases e : m = b
    · subst e; exact entitled g (by simpa [update] using j)
    · exact h.seats m g i (by simpa [update, e] using j)
  · rw [same m (h.supported m t n c i).1]; exact h.supported m t n c i
  · rw [same m i]; exact h.witnessVotes m y t n c i j
  · rw [same m i]; exact h.witnessAcks m y t p i j

/-- A board enters a later term. -/
theorem Boards.enter {w : Cluster Node Command} (h : Boards first witness w.toLeaders w) {b : Board Node} {t : Nat} (later : w.currentTerm b ≤ t) :
    Boards first witness w.toLeaders { w with currentTerm := update w.currentTerm b t } :=
  have ge := update_ge w.currentTerm b t later
  { h with followed := fun m => Nat.le_trans (h.followed m) (ge m)
           candidates := fun m s c i => (h.candidates m s c i).imp (Nat.le_trans · (ge m)) id
           votes := fun m g s n c i j => (h.votes m g s n c i j).imp (Nat.le_trans · (ge m)) id
           resignations := fun m r k i => (h.resignations m r k i).imp (Nat.le_trans · (ge m)) id }

theorem preserve (w w' : Cluster Node Command) (h : Invariant first witness w) (s : Step first witness w w') :
    Invariant first witness w' := by
  have B := h.boards
  cases s with
  | campaign b t hasLog hasSeat newTerm =>
    have keep : ∀ m s c, w.candidate m s = some c → update2 w.candidate b t (some (w.log b)) m s = some c := by
      intro m s c i
      have := (B.candidates _ _ _ i).1
      rwa [update2, if_neg (by rintro ⟨rfl, rfl⟩; omega)]
    have split : ∀ {m s c}, update2 w.candidate b t (some (w.log b)) m s = some c → w.candidate m s = some c ∨ m = b ∧ s = t ∧ c = w.log b := by
      intro m s c; unfold update2; split <;> simp_all
    have E := B.enter (Nat.le_of_lt newTerm)
    have before := B.followed b
    refine h.board (candidates := keep) { E with candidates := ?_, kept := ?_, candidateKept := ?_, votes := ?_, resignations := ?_, supported := ?_, witnessAcks := ?_ }
    · intro m s c i
      rcases split i with i | ⟨rfl, rfl, rfl⟩
      · exact E.candidates m s c i
      · obtain ⟨g, seat⟩ := Option.ne_none_iff_exists'.mp hasSeat
        obtain ⟨rfl, v, r, e, le, has⟩ := B.seats m g hasLog seat
        exact ⟨by simp [update], hasLog, B.logs m, fun e i => by have := B.logTerms m e i; omega, v, r, e, by omega, has⟩
    · rintro m s p i (j | ⟨c, j, k⟩)
      · exact B.kept m s p i (Or.inl j)
      rcases split j with j | ⟨rfl, _, rfl⟩
      · exact B.kept m s p i (Or.inr ⟨c, j, k⟩)
      · exact Or.inl k
    · intro m u c s p i lt j
      have old : Promised w m s p ∨ m = b ∧ s + 1 = t ∧ p <+: w.log b := by
        rcases j with j | ⟨d, j, k⟩
        · exact Or.inl (Or.inl j)
        · exact (split j).imp (fun j => Or.inr ⟨d, j, k⟩) fun ⟨x, y, z⟩ => ⟨x, y, z ▸ k⟩
      rcases split i with i | ⟨rfl, rfl, rfl⟩ <;> rcases old with j | ⟨e, f, k⟩
      · exact B.candidateKept m u c s p i lt j
      · have := (B.candidates _ _ _ i).1; subst e; omega
      · exact (B.kept m s p hasLog j).imp id fun k => k.mono (Grows.refl _) (by omega)
      · exact Or.inl k
    · intro m g u n c i j
      obtain ⟨le, l, d, e, f, k⟩ := E.votes m g u n c i j
      have := (B.votes m g u n c i j).1
      exact ⟨le, l, d, e, f, fun s p lt promised => k s p lt (promised.imp id fun ⟨c, x, y⟩ =>
        ⟨c, (split x).resolve_right (by rintro ⟨rfl, _, _⟩; omega), y⟩)⟩
    · intro m r k i
      obtain ⟨le, v, f, e, kept⟩ := E.resignations m r k i
      have := (B.resignations m r k i).1
      exact ⟨le, v, f, e, fun s p owed => kept s p (owed.imp (fun ⟨lt, promised⟩ => ⟨lt, promised.imp id fun ⟨c, x, y⟩ =>
        ⟨c, (split x).resolve_right (by rintro ⟨rfl, _, _⟩; omega), y⟩⟩) id)⟩
    · intro m s n c i
      obtain ⟨d, e, f, g, ⟨a, j, k⟩, l⟩ := B.supported m s n c i
      exact ⟨d, e, f, g, ⟨a, j, keep _ _ _ k⟩, l⟩
    · intro m x s p i j
      obtain ⟨g, a, y, d, e, f, k, l, n⟩ := B.witnessAcks m x s p i j
      exact ⟨g, a, y, d, e, f, k, keep _ _ _ l, n⟩
  | vote b who t c hasLog oneVote noLeader noOldTerm upToDate =>
    have E := B.enter noOldTerm
    have old : ∀ {m : Board Node} {A C : Prop}, witness m.id → A ∨ m = b ∧ C → A := fun v x => x.resolve_right fun y => hasLog (y.1 ▸ v)
    refine h.board { E with votes := ?_, oneVote := ?_, witnessSeats := ?_, supported := ?_, witnessVotes := ?_ }
    · rintro m g s n l i (j | ⟨rfl, seat, rfl, rfl, rfl⟩)
      · exact E.votes m g s n l i j
      have seated : w.seat m ≠ none := by simp [← seat]
      obtain ⟨_, v, r, e, le, has⟩ := B.seats m g i seat.symm
      exact ⟨by simp [update], _, B.logs m, upToDate seated, ⟨v, r, e, Nat.lt_of_le_of_lt le (noLeader seated), has⟩,
        fun u p _ promised => (B.kept m u p i promised).imp id fun k => k.mono (Grows.refl _) (noLeader seated)⟩
    · rintro m x y s n n' l l' (i | ⟨rfl, _, rfl, rfl, _⟩) (j | ⟨e, _, f, rfl, _⟩)
      · exact B.oneVote _ _ _ _ _ _ _ _ i j
      · exact oneVote _ _ _ (e ▸ f ▸ i)
      · exact (oneVote _ _ _ j).symm
      · rfl
    · intro m g i j
      obtain ⟨s, r, d, e, f, k, l⟩ := B.witnessSeats m g i j
      exact ⟨s, r, d, e, f, k, fun x u n c v => l x u n c (old i v)⟩
    · intro m s n l i
      obtain ⟨d, e, f, g, j, k⟩ := B.supported m s n l i
      exact ⟨d, e, f, g, j, k.imp id (·.more (fun _ _ => Or.inl) fun _ _ _ _ => Iff.rfl)⟩
    · intro m x s n l i j
      obtain ⟨d, e, k⟩ := B.witnessVotes m x s n l i (old i j)
      exact ⟨d, e, k.more (fun _ _ => Or.inl) fun _ _ _ _ => Iff.rfl⟩
  | elect b t c Q isFirst isCandidate isQuorum votes sameGeneration =>
    have has := h.winnerHas ⟨Q, isCandidate, isQuorum, votes, sameGeneration⟩
    have ne : ∀ s, w.leader s ≠ none → s ≠ t := by rintro s l rfl; exact l isFirst
    have x : Grows w.toLeaders { w.toLeaders with leader := update w.leader t (some b.id), electedLog := update w.electedLog t c, leaderLog := update w.leaderLog t c } :=
      ⟨fun s l => by simp [update_ne _ _ (ne s l)], fun _ _ _ => id⟩
    obtain ⟨_, _, gc, tc, _⟩ := B.candidates _ _ _ isCandidate
    refine ⟨{ B.mono x with }, ⟨fun s l => ?_, fun s l => ?_, fun s l => ?_, fun s p k done => ?_⟩, fun T p k s done lt l => ?_, fun s who l => ?_,
      h.inOrder.mono (fun _ _ _ _ => id) fun _ _ => Or.inl⟩
    case refine_4 =>
      have := h.orderly.commits s p k done
      simpa only [update_ne _ _ (ne s this.1)] using this
    all_goals by_cases e : s = t <;> first | (subst e; simp only [update_eq] at l ⊢) | simp only [update_ne _ _ e] at l ⊢
    · exact gc.mono x
    · exact (h.orderly.leaderLogs s l).mono x
    · exact fun e i => Nat.le_of_lt (tc e i)
    · exact h.orderly.leaderTerms s l
    · exact List.prefix_rfl
    · exact h.orderly.appendOnly s l
    · exact has T p k done lt
    · exact h.complete T p k s done lt l
    · cases l; exact ⟨b, Q, _, rfl, isCandidate, isQuorum, votes, sameGeneration, fun blank _ _ i j k => Or.inr ⟨blank, i, j, k⟩⟩
    · obtain ⟨a, V, before, i, j, k, m, n, o⟩ := h.won s who l
      exact ⟨a, V, before, i, j, k, m, n, fun _ _ _ p q r => Or.inl (o _ _ _ p q r)⟩
  | append t e ownTerm oneChange =>
    have x : Grows w.toLeaders { w.toLeaders with leaderLog := update w.leaderLog t (w.leaderLog t ++ [e]) } :=
      ⟨fun s _ => ⟨rfl, rfl, by by_cases e : s = t <;> simp [update, e]⟩, fun _ _ _ => id⟩
    have o := h.orderly
    refine ⟨{ B.mono x with }, ⟨fun s l => ?_, fun s l f i => ?_, fun s l => (o.appendOnly s l).trans (x.1 s l).2.2, fun s p k done => ?_⟩, h.complete, h.won, h.inOrder⟩
    · have g := (o.leaderLogs s l).mono x
      by_cases same : s = t
      · subst same; simp only [update_eq]
        intro q f hq
        rcases prefix_concat hq with eq | hq
        · obtain ⟨rfl, rfl⟩ : q = w.leaderLog s ∧ f = e := by simpa using eq
          refine ⟨ownTerm ▸ l, ?_, ownTerm ▸ o.appendOnly s l, ownTerm ▸ o.leaderTerms s l, fun m => ⟨ownTerm ▸ (oneChange m).1.mono x, (oneChange m).2⟩⟩
          simp [ownTerm, update]
        · exact g q f hq
      · simp only [update_ne _ _ same]; exact g
    · have := o.leaderTerms s l f
      simp only [update] at i; grind
    · obtain ⟨l, i, j, m, n⟩ := o.commits s p k done
      exact ⟨l, i, j.trans (x.1 s l).2.2, m.trans (x.1 s l).2.2, n⟩
  | appendEntries b t l hasLeader noOldTerm fromLeader keepsMatching keepsGeneration =>
    have E := B.enter noOldTerm
    have before : w.followedTerm b ≤ t := Nat.le_trans (B.followed b) noOldTerm
    refine h.board { E with logs := fun m => ?_, logTerms := fun m => ?_, followed := fun m => ?_, seats := fun m => ?_, kept := fun m => ?_,
                            acks := fun m x s p i j => (B.acks m x s p i j).imp (Nat.le_trans · (update_ge _ b t before m)) id }
    all_goals by_cases e : m = b <;> first | (subst e; simp only [update_eq]) | simp only [update_ne _ _ e]
    · exact fromLeader.elim (· ▸ B.logs m) (h.orderly.leaderLogs t hasLeader).pre
    · exact B.logs m
    · intro e i
      rcases fromLeader with rfl | x
      · exact Nat.le_trans (B.logTerms m e i) before
      · exact h.orderly.leaderTerms t hasLeader e (x.subset i)
    · exact B.logTerms m
    · exact Nat.le_refl _
    · exact B.followed m
    · intro g i j
      obtain ⟨_, s, r, e, le, has⟩ := B.seats m g i j
      exact ⟨keepsGeneration g j, s, r, e, by omega, keepsMatching r has (e.within fun _ _ c => h.complete.leaderLog h.orderly c (by omega) hasLeader)⟩
    · exact B.seats m
    · intro s p i j
      rcases B.kept m s p i j with has | k
      · by_cases x : p <+: w.leaderLog t
        · exact Or.inl (keepsMatching p has x)
        refine Or.inr ⟨t, ?_, by omega, hasLeader, fun y => x (y.trans (h.orderly.appendOnly t hasLeader))⟩
        rcases j with ⟨y, j⟩ | ⟨c, j, _⟩
        · obtain ⟨_, _, k, _⟩ := B.acks m y s p i j
          have : s ≠ t := by rintro rfl; exact x k
          omega
        · have := (B.candidates _ _ _ j).1; omega
      · exact Or.inr (k.mono (Grows.refl _) (by omega))
    · exact B.kept m
  | acknowledge b t p hasLog hasLeader presentTerm follows notResigned isDurable matchesLeader =>
    refine h.board { B with acks := ?_, kept := ?_, candidateKept := ?_, votes := ?_, resignations := ?_, witnessAcks := ?_ }
    · rintro m x s q i (j | ⟨rfl, rfl, rfl, rfl⟩)
      · exact B.acks m x s q i j
      refine ⟨Nat.le_of_eq follows.symm, hasLeader, matchesLeader, fun g seat => ?_⟩
      obtain ⟨named, v, r, e, le, _⟩ := B.seats m g i seat
      exact ⟨named ▸ generation_mono isDurable _, v, r, e, follows ▸ le⟩
    · rintro m s q i (⟨x, j | ⟨rfl, _, _, rfl⟩⟩ | j)
      · exact B.kept m s q i (Or.inl ⟨x, j⟩)
      · exact Or.inl isDurable
      · exact B.kept m s q i (Or.inr j)
    · rintro m u c s q i lt (⟨x, j | ⟨rfl, _, rfl, _⟩⟩ | j)
      · exact B.candidateKept m u c s q i lt (Or.inl ⟨x, j⟩)
      · have := (B.candidates _ _ _ i).1; omega
      · exact B.candidateKept m u c s q i lt (Or.inr j)
    · intro m g u n c i j
      obtain ⟨le, l, d, e, f, k⟩ := B.votes m g u n c i j
      exact ⟨le, l, d, e, f, fun s q lt promised =>
        k s q lt (promised.imp (.imp fun _ ack => ack.resolve_right (by rintro ⟨rfl, _, rfl, _⟩; omega)) id)⟩
    · intro m r k i
      obtain ⟨le, v, f, e, kept⟩ := B.resignations m r k i
      refine ⟨le, v, f, e, fun s q owed => kept s q (owed.imp (fun ⟨lt, promised⟩ => ⟨lt, ?_⟩) fun ⟨eq, l, x, ack⟩ => ⟨eq, l, x, ?_⟩)⟩
      · exact promised.imp (.imp fun _ ack => ack.resolve_right (by rintro ⟨rfl, _, rfl, _⟩; omega)) id
      · exact ack.resolve_right (by rintro ⟨rfl, _, rfl, _⟩; exact notResigned l k (eq ▸ i))
    · intro m x s q i j
      obtain ⟨g, a, y, d, e, f, k, l, n, o⟩ := B.witnessAcks m x s q i (j.resolve_right fun y => hasLog (y.1 ▸ i))
      exact ⟨g, a, y, d, e, f, k, l, n, Or.inl o⟩
  | commit t q e Q hasLeader inLog ownTerm isQuorum acknowledgements =>
    let L := { w.toLeaders with committed := fun s p k => w.committed s p k ∨ (s = t ∧ p = q ++ [e] ∧ k = upToConfiguration (w.leaderLog t)) }
    have x : Grows w.toLeaders L := ⟨fun _ _ => ⟨rfl, rfl, List.prefix_rfl⟩, fun _ _ _ => Or.inl⟩
    have o : Orderly first L := by
      refine ⟨fun s l => (h.orderly.leaderLogs s l).mono x, h.orderly.leaderTerms, h.orderly.appendOnly, ?_⟩
      rintro s p k (done | ⟨rfl, rfl, rfl⟩)
      · exact h.orderly.commits s p k done
      · exact ⟨hasLeader, ⟨q, e, rfl, ownTerm⟩, inLog, upToConfiguration_prefix _, upToConfiguration_twice _, upToConfiguration_mono inLog,
          upToConfiguration_mono (h.orderly.appendOnly _ hasLeader)⟩
    rw [latestConfiguration_eq first (upToConfiguration_twice (w.leaderLog t)).symm] at isQuorum
    refine ⟨{ B.mono x with }, o, ?_, fun s who l => ?_, .more (h.inOrder.mono (fun _ _ _ _ => id) fun _ _ => Or.inl) (fun _ _ _ => Iff.rfl) (closed o) isQuorum
      acknowledgements (fun _ _ i => h.ackEntitled (acknowledgements _ _ i)) fun blank _ _ i j k l => Or.inr ⟨blank, i, j, k, l⟩⟩
    · rintro T p k s (done | ⟨rfl, rfl, rfl⟩)
      · exact h.complete T p k s done
      · exact h.leadersHave o isQuorum acknowledgements s
    · obtain ⟨a, V, before, i, j, k, m, n, o⟩ := h.won s who l
      exact ⟨a, V, before, i, j, k, m, n, fun _ _ _ p q r => Or.inl (o _ _ _ p q r)⟩
  | resign b t k hasLog hasSeat presentTerm ownLog =>
    refine h.board { B with resignations := ?_, supported := fun m s n l i => ?_, witnessVotes := fun m x s n l i j => ?_ }
    · rintro m r l (i | ⟨rfl, rfl, rfl⟩)
      · exact B.resignations m r l i
      obtain ⟨_, s, q, e, _⟩ := B.seats m _ hasLog hasSeat
      refine ⟨Nat.le_of_eq presentTerm.symm, hasLog, ownLog.elim (· ▸ B.logs m) fun y => (h.orderly.leaderLogs r y.1).pre y.2.1, ⟨s, q, e⟩, fun s p owed => ?_⟩
      have followed := B.followed m
      rcases B.kept m s p hasLog (owed.elim (·.2) fun y => Or.inl y.2.2) with has | lacked
      · rcases ownLog with rfl | ⟨hasLeader, _, keeps⟩
        · exact Or.inl has
        by_cases x : p <+: w.leaderLog r
        · exact Or.inl (keeps p has x)
        rcases owed with ⟨lt, _⟩ | ⟨rfl, _, y, ack⟩
        · exact Or.inr ⟨r, lt, by omega, hasLeader, fun y => x (y.trans (h.orderly.appendOnly r hasLeader))⟩
        · exact (x (B.acks m y s p hasLog ack).2.2.1).elim
      · exact Or.inr (lacked.mono (Grows.refl _) (by omega))
    · obtain ⟨d, e, f, g, j, k⟩ := B.supported m s n l i
      exact ⟨d, e, f, g, j, k.imp id (·.resign fun _ _ _ => Or.inl)⟩
    · obtain ⟨d, e, k⟩ := B.witnessVotes m x s n l i j
      exact ⟨d, e, k.resign fun _ _ _ => Or.inl⟩
  | powerCut b l isBeginning keepsAcknowledged keepsCandidate keepsGeneration =>
    refine h.board { B with logs := fun m => ?_, logTerms := fun m => ?_, seats := fun m => ?_, kept := fun m => ?_ }
    all_goals by_cases e : m = b <;> first | (subst e; simp only [update_eq]) | simp only [update_ne _ _ e]
    · exact (B.logs m).pre isBeginning
    · exact B.logs m
    · exact fun e i => B.logTerms m e (isBeginning.subset i)
    · exact B.logTerms m
    · intro g i j
      obtain ⟨_, s, r, e, le, has⟩ := B.seats m g i j
      exact ⟨keepsGeneration g j, s, r, e, le, e.kept has isBeginning (keepsGeneration g j)⟩
    · exact B.seats m
    · exact fun s p i j => (B.kept m s p i j).imp (j.elim (fun ⟨x, j⟩ => keepsAcknowledged x s p j) fun ⟨c, j, k⟩ => keepsCandidate _ c p j k) id
    · exact B.kept m
  | takeSeat b t q e hasLog isCommitted sameLeader sameNonce hasEntry isLatest =>
    obtain ⟨p, k, done, within⟩ := isCommitted
    refine h.board (B.reseat hasLog ?_)
    rintro _ ⟨⟩
    exact ⟨rfl, t, _, ⟨Nat.le_antisymm (generation_mono hasEntry _) isLatest, Or.inr ⟨q, p, k, by rw [← sameLeader, ← sameNonce], done, within⟩⟩,
      sameLeader ▸ B.logTerms b e (hasEntry.subset (by simp)), hasEntry⟩
  | giveUpSeat b hasLog =>
    exact h.board (B.reseat hasLog nofun)
  | witnessVote b a t c isWitness hasSeat isAsked laterTerm upToDate sameGeneration =>
    obtain ⟨g, seat⟩ := Option.ne_none_iff_exists'.mp hasSeat
    refine h.board (B.support True isWitness isAsked seat (fun _ _ => rfl) (by simp [seat]) (fun _ s n l x _ => ?_) (absurd trivial) (Or.inl ⟨seat, laterTerm⟩))
    have allowed : ∀ n l, w.supports b (w.lastVote b) n l → w.lastVote b < lastTerm c ∨ n = a.id ∧ generation l a.id = generation c a.id :=
      fun n l y => (upToDate n l y).elim Or.inl fun e => (sameGeneration l (e ▸ y)).imp id fun z => ⟨e, z⟩
    obtain ⟨_, _, le, ⟨n', l', last⟩, _⟩ := B.supported _ _ _ _ x
    rcases Nat.lt_or_eq_of_le le with lt | rfl
    · exact ⟨_, n', l', last, laterTerm, Or.inl lt, (allowed _ _ last).imp id Or.inl⟩
    · exact ⟨_, n, l, x, laterTerm, Or.inr ⟨rfl, rfl, rfl⟩, (allowed _ _ x).imp id Or.inl⟩
  | witnessFollowsSponsor b a sponsor t c n l g isAsked laterTerm isSupported sameNode sameGeneration hasVoted =>
    obtain ⟨isWitness, hasSeat, _⟩ := B.supported _ _ _ _ isSupported
    obtain ⟨_, seat⟩ := Option.ne_none_iff_exists'.mp hasSeat
    refine h.board (B.support True isWitness isAsked seat (fun _ _ => rfl) (by simp [seat]) (fun _ s _ _ x _ => ?_) (absurd trivial) (Or.inl ⟨seat, laterTerm⟩))
    refine ⟨_, n, l, isSupported, laterTerm, ?_, Or.inr (Or.inr ⟨sponsor, sameNode, Or.inl (sameGeneration ▸ hasVoted)⟩)⟩
    exact (Nat.lt_or_eq_of_le (B.supported _ _ _ _ x).2.2.1).imp id fun (e : s = _) => ⟨e.symm, B.oneSupport _ _ _ _ _ _ isSupported (e ▸ x)⟩
  | witnessFollowsResignation b a former t r c n l k isAsked isSupported hasResigned sameNode sameGeneration afterVote laterTerm upToDate =>
    obtain ⟨isWitness, hasSeat, _⟩ := B.supported _ _ _ _ isSupported
    obtain ⟨_, seat⟩ := Option.ne_none_iff_exists'.mp hasSeat
    have later := Nat.lt_of_le_of_lt afterVote laterTerm
    refine h.board (B.support True isWitness isAsked seat (fun _ _ => rfl) (by simp [seat]) (fun _ s _ _ x _ => ?_) (absurd trivial) (Or.inl ⟨seat, later⟩))
    refine ⟨_, n, l, isSupported, later, ?_, Or.inr (Or.inr ⟨former, sameNode, Or.inr ⟨r, k, hasResigned, sameGeneration, afterVote, laterTerm, upToDate⟩⟩)⟩
    exact (Nat.lt_or_eq_of_le (B.supported _ _ _ _ x).2.2.1).imp id fun (e : s = _) => ⟨e.symm, B.oneSupport _ _ _ _ _ _ isSupported (e ▸ x)⟩
  | witnessJoins b who t isWitness hasSeat isLeader laterTerm =>
    obtain ⟨g, seat⟩ := Option.ne_none_iff_exists'.mp hasSeat
    obtain ⟨a, _, _, rfl, isCandidate, _⟩ := h.won t who isLeader
    exact h.board (B.support False isWitness isCandidate seat (fun _ _ => rfl) (by simp) nofun (fun _ => ⟨isLeader, rfl⟩) (Or.inl ⟨seat, laterTerm⟩))
  | witnessTakesSeat b who t q e isWitness isBlank isLeader isCommitted sameLeader sameNonce =>
    obtain ⟨p, k, done, within⟩ := isCommitted
    obtain ⟨a, _, _, rfl, isCandidate, _⟩ := h.won t who isLeader
    exact h.board (B.support False isWitness isCandidate (update_eq ..) (fun _ => update_ne _ _) (by simp) nofun (fun _ => ⟨isLeader, rfl⟩)
      (Or.inr ⟨isBlank, id, _, rfl, Or.inr ⟨q, p, k, by rw [← sameLeader, ← sameNonce], done, within⟩⟩))
  | witnessAcknowledges b a t p g isLeader isSupported hasSeat sameGeneration hasAcknowledged =>
    have isWitness := (B.supported _ _ _ _ isSupported).1
    have old : ∀ {m : Board Node} {A C : Prop}, ¬ witness m.id → A ∨ m = b ∧ C → A := fun v x => x.resolve_right fun y => v (y.1 ▸ isWitness)
    refine h.board { B with acks := fun m x s q i j => B.acks m x s q i (old i j), votes := ?_, resignations := ?_, witnessAcks := ?_,
                            kept := fun m s q i j => B.kept m s q i (j.imp (.imp fun _ => old i) id),
                            candidateKept := fun m u c s q i lt j => B.candidateKept m u c s q i lt (j.imp (.imp fun _ => old (B.candidates _ _ _ i).2.1) id) }
    · intro m g u n c i j
      obtain ⟨le, l, d, e, f, k⟩ := B.votes m g u n c i j
      exact ⟨le, l, d, e, f, fun s q lt promised => k s q lt (promised.imp (.imp fun _ => old i) id)⟩
    · intro m r k i
      obtain ⟨le, v, f, e, kept⟩ := B.resignations m r k i
      exact ⟨le, v, f, e, fun s q owed => kept s q (owed.imp (.imp id (.imp (.imp fun _ => old v) id)) (.imp id (.imp id (.imp fun _ => old v))))⟩
    · rintro m x s q i (j | ⟨rfl, rfl, rfl, rfl⟩)
      · obtain ⟨g, a, y, d, e, f, k, l, n, o⟩ := B.witnessAcks m x s q i j
        exact ⟨g, a, y, d, e, f, k, l, n, Or.inl o⟩
      · obtain ⟨y, ack⟩ := hasAcknowledged
        exact ⟨g, a, y, rfl, hasSeat, sameGeneration, isLeader.1, isLeader.2, isSupported, Or.inl ack⟩

theorem invariant {w : Cluster Node Command} (r : Reachable first witness w) : Invariant first witness w := by
  induction r with
  | step _ s ih => exact preserve _ _ ih s
  | start =>
    have founder : ∀ (b : Board Node) g, (start (Command := Command)).seat b = some g → g = 0 ∧ Entitled (start (Command := Command)).committed b g 0 [] := by
      intro b g x
      obtain ⟨n, rfl⟩ : b.number = 0 ∧ 0 = g := by simpa [start] using x
      exact ⟨rfl, rfl, Or.inl ⟨rfl, n, rfl⟩⟩
    refine ⟨?_, by constructor <;> simp [start], by simp [Complete, start], by simp [start], .none⟩
    constructor
    case seats => exact fun b g _ x => ⟨(founder b g x).1.symm, 0, [], (founder b g x).2, Nat.le_refl _, List.prefix_rfl⟩
    case witnessSeats => exact fun b g _ x => ⟨0, [], (founder b g x).2, Nat.le_refl _, Or.inl rfl, nofun, nofun⟩
    all_goals simp [FromLeaders, Promised, start]

end Raft
