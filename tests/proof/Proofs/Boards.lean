import Boards
import Proofs.Leaders

/-! Lemmas about generations, seats, and quorums of boards. -/

open Classical

variable {Node Command : Type} {first : Configuration Node} {witness : Node → Prop}

theorem generation_mono {p l : Entries Node Command} (h : p <+: l) (n : Node) : generation p n ≤ generation l n :=
  h.sublist.countP_le

theorem generation_raise (q : Entries Node Command) (t : Nat) (b : Board Node) :
    generation (q ++ [⟨t, .command (.raise b)⟩]) b.id = generation q b.id + 1 := by
  simp [generation]

/-- Two quorums of the same voters have a node with a seat in common. Or the second one is a half with a seat that is
    not lost, and the first one has counted an answer without a seat for that node. -/
def Meet (witness : Node → Prop) (lost : Board Node → Nat → Prop) (P Q : Answers Node) : Prop :=
  (∃ n, Seated P n ∧ Seated Q n) ∨ ∃ b g blank, Q b (some g) ∧ ¬ witness b.id ∧ ¬ lost b g ∧ P blank none ∧ blank.id = b.id

theorem halves_meet {before lost : Board Node → Nat → Prop} {voters : List Node} {P Q : Answers Node}
    (x : Majority voters (Seated P) ∨ Half witness before voters P) (y : Majority voters (Seated Q) ∨ Half witness lost voters Q) :
    Meet witness lost P Q := by
  by_cases meet : ∃ n, Seated P n ∧ Seated Q n
  · exact Or.inl meet
  have count := disjoint_counts voters (Seated P) (Seated Q) fun n a b => meet ⟨n, a, b⟩
  unfold Majority at x y
  rcases x with x | x <;> rcases y with y | y
  · omega
  · have := y.isHalf; omega
  · have := x.isHalf; omega
  · obtain ⟨b, g, answer, votes, hasLog, kept⟩ := y.notAllLost
    rcases x.othersAnswered _ votes with seated | isWitness | ⟨blank, a, same⟩
    · exact Or.inl ⟨_, seated, b, g, answer, rfl⟩
    · exact (hasLog isWitness).elim
    · exact Or.inr ⟨b, g, blank, answer, hasLog, kept, a, same⟩

/-- The same holds for configurations of which one follows the other. -/
theorem answers_meet {before lost : Board Node → Nat → Prop} {k k' : Log Node Command} {P Q : Answers Node}
    (near : k' = k ∨ Follows first k k' ∨ Follows first k' k)
    (x : Quorum witness before (latestConfiguration first k) P) (y : Quorum witness lost (latestConfiguration first k') Q) :
    Meet witness lost P Q := by
  have shared : ∀ {old new : Configuration Node} {l l' : Board Node → Nat → Prop} {A B : Answers Node}, old.MayFollow new →
      Quorum witness l old A → Quorum witness l' new B → Majority old.voters (Seated B) ∨ Half witness l' old.voters B := by
    rintro old new l l' A B (⟨_, h⟩ | ⟨_, rfl⟩) a b
    · rcases b.2 with e | b
      · rcases a.1 with a | a <;> rw [← h, e] at a
        · simp [Majority] at a
        · obtain ⟨_, _, _, m, _⟩ := a.notAllLost; cases m
      · exact h ▸ b
    · exact b.1
  rcases near with rfl | ⟨_, _, _, _, e⟩ | ⟨_, _, _, _, e⟩
  · exact halves_meet x.1 y.1
  · exact halves_meet x.1 (shared e x y)
  · exact halves_meet (shared e y x) y.1

/-- Some of what leaders have committed, as in `Leaders.committed`. -/
abbrev Commits (Node Command : Type) := Nat → Entries Node Command → Entries Node Command → Prop

/-- Board `b` is entitled to the generation `g`. It is a founder, or the leader of term `s` has committed the log `r`,
    which ends with the entry for it. -/
def Entitled (known : Commits Node Command) (b : Board Node) (g s : Nat) (r : Entries Node Command) : Prop :=
  generation r b.id = g ∧ (r = [] ∧ b.number = 0 ∧ s = 0 ∨ ∃ q p k, r = q ++ [⟨s, .command (.raise b)⟩] ∧ known s p k ∧ r <+: p)

theorem Entitled.mono {known more : Commits Node Command} (x : ∀ t p k, known t p k → more t p k) {b : Board Node} {g s : Nat}
    {r : Entries Node Command} (h : Entitled known b g s r) : Entitled more b g s r :=
  ⟨h.1, h.2.imp id fun ⟨q, p, k, a, c, d⟩ => ⟨q, p, k, a, x _ _ _ c, d⟩⟩

/-- A log that has all that was committed in that term has the entry. -/
theorem Entitled.within {known : Commits Node Command} {b : Board Node} {g s : Nat} {r c : Entries Node Command}
    (h : Entitled known b g s r) (has : ∀ p k, known s p k → p <+: c) : r <+: c := by
  rcases h.2 with ⟨rfl, _⟩ | ⟨_, p, k, _, a, d⟩
  · exact List.nil_prefix
  · exact d.trans (has p k a)

/-- Each beginning of a log with the entry that names the same generation has the entry, too. -/
theorem Entitled.kept {known : Commits Node Command} {b : Board Node} {g s : Nat} {r l c : Entries Node Command}
    (h : Entitled known b g s r) (has : r <+: c) (part : l <+: c) (same : generation l b.id = g) : r <+: l := by
  rcases List.prefix_or_prefix_of_prefix has part with x | x
  · exact x
  obtain ⟨named, ⟨rfl, _⟩ | ⟨q, _, _, rfl, _⟩⟩ := h
  · exact List.nil_prefix
  rcases prefix_concat x with rfl | x
  · exact List.prefix_rfl
  · have := generation_mono x b.id; rw [generation_raise] at named; omega

/-- Each leader has what was committed in earlier terms. -/
def Complete (w : Leaders Node Command) : Prop :=
  ∀ T p k t, w.committed T p k → T < t → w.leader t ≠ none → p <+: w.electedLog t

theorem Complete.leaderLog {w : Leaders Node Command} (h : Complete w) (o : Orderly first w) {T t : Nat} {p k : Log Node Command}
    (c : w.committed T p k) (later : T ≤ t) (l : w.leader t ≠ none) : p <+: w.leaderLog t := by
  rcases Nat.lt_or_eq_of_le later with lt | rfl
  · exact (h _ _ _ _ c lt l).trans (o.appendOnly t l)
  · exact (o.commits _ _ _ c).2.2.1

theorem Complete.one_line {w : Leaders Node Command} (h : Complete w) (o : Orderly first w) {t u : Nat} {p q k l : Log Node Command}
    (a : w.committed t p k) (b : w.committed u q l) : p <+: q ∨ q <+: p := by
  rcases Nat.le_total t u with le | le
  · have x := o.commits _ _ _ b
    exact List.prefix_or_prefix_of_prefix (h.leaderLog o a le x.1) x.2.2.1
  · have x := o.commits _ _ _ a
    exact List.prefix_or_prefix_of_prefix x.2.2.1 (h.leaderLog o b le x.1)

/-- At most one board is entitled to a generation, although entries of several leaders may name it. -/
theorem Entitled.unique {w : Leaders Node (Action Node Command)} (h : Complete w) (o : Orderly first w) {a b : Board Node}
    {g s s' : Nat} {r r' : Entries Node Command} (x : Entitled w.committed a g s r) (y : Entitled w.committed b g s' r')
    (same : a.id = b.id) : a = b := by
  have : r = r' := by
    obtain ⟨c, rc, rc'⟩ : ∃ c, r <+: c ∧ r' <+: c := by
      rcases x.2 with ⟨rfl, _⟩ | ⟨_, p, _, _, c, d⟩
      · exact ⟨r', List.nil_prefix, List.prefix_rfl⟩
      rcases y.2 with ⟨rfl, _⟩ | ⟨_, p', _, _, c', d'⟩
      · exact ⟨r, List.prefix_rfl, List.nil_prefix⟩
      rcases h.one_line o c c' with z | z
      · exact ⟨p', d.trans z, d'⟩
      · exact ⟨p, d, d'.trans z⟩
    exact anti (x.kept rc rc' (same ▸ y.1)) (y.kept rc' rc (same ▸ x.1))
  subst this
  rcases x.2 with ⟨rfl, n, _⟩ | ⟨q, _, _, rfl, _⟩ <;> rcases y.2 with ⟨e, n', _⟩ | ⟨q', _, _, e, _⟩
  · cases a; cases b; simp_all
  · simp at e
  · simp at e
  · have := (List.append_inj' e rfl).2; simp at this; exact this.2

/-- A committed entry that raises a generation beyond that in the log `p` of a leader comes after `p`. -/
theorem Entitled.after {w : Leaders Node (Action Node Command)} (h : Complete w) (o : Orderly first w) {b : Board Node}
    {g s T : Nat} {r p : Entries Node Command} (x : Entitled w.committed b g s r) (l : w.leader T ≠ none) (pL : p <+: w.leaderLog T)
    (newer : generation p b.id < g) (later : T < s → w.leader s ≠ none → p <+: w.electedLog s) : p <+: r := by
  obtain ⟨rfl, ⟨rfl, _⟩ | ⟨q, p', k, rfl, c, d⟩⟩ := x
  · simp [generation] at newer
  obtain ⟨ls, _, pL', _⟩ := o.commits _ _ _ c
  rcases Nat.lt_or_ge T s with lt | ge
  · exact ((later lt ls).trans (o.leaderLogs s ls q _ (d.trans pL')).2.2.1).trans (List.prefix_append _ _)
  · refine (List.prefix_or_prefix_of_prefix pL (d.trans (h.leaderLog o c ge l))).resolve_right fun z => ?_
    have := generation_mono z b.id; omega
