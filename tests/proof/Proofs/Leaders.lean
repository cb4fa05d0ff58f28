import Leaders
import Proofs.Logs

/-!
Why no committed entry is lost: the steps of the argument in section 5.4.3 of the Raft paper, with
changes of the voters. They need only what `Orderly` says.
-/

open Classical

variable {Node Command : Type}

/-- Each entry of a log is where the leader of its term has put it, after the log with which that
    leader was elected. Terms never decrease. Each configuration follows a committed one. -/
def FromLeaders (first : Configuration Node) (w : Leaders Node Command) (l : Log Node Command) : Prop :=
  ∀ q e, q ++ [e] <+: l → w.leader e.term ≠ none ∧ q ++ [e] <+: w.leaderLog e.term ∧ w.electedLog e.term <+: q ∧
    (∀ f ∈ q, f.term ≤ e.term) ∧
    (e.isConfiguration → ConfigurationCommitted w e.term q ∧ (latestConfiguration first q).MayFollow (latestConfiguration first (q ++ [e])))

/-- A leader between the terms `t` and `b` was elected without `p`. Then `p` was not committed in
    term `t`, and may be lost. -/
def Lacked (w : Leaders Node Command) (t : Nat) (p : Log Node Command) (b : Nat) : Prop :=
  ∃ s, t < s ∧ s < b ∧ w.leader s ≠ none ∧ ¬ p <+: w.electedLog s

/-- What is true of the logs of all leaders, whoever has voted and acknowledged. -/
structure Orderly (first : Configuration Node) (w : Leaders Node Command) : Prop where
  leaderLogs : ∀ t, w.leader t ≠ none → FromLeaders first w (w.leaderLog t)
  leaderTerms : ∀ t, w.leader t ≠ none → ∀ e ∈ w.leaderLog t, e.term ≤ t
  appendOnly : ∀ t, w.leader t ≠ none → w.electedLog t <+: w.leaderLog t
  commits : ∀ t p k, w.committed t p k → w.leader t ≠ none ∧ (∃ q e, p = q ++ [e] ∧ e.term = t) ∧ p <+: w.leaderLog t ∧
    k <+: w.leaderLog t ∧ upToConfiguration k = k ∧ upToConfiguration p <+: k ∧ upToConfiguration (w.electedLog t) <+: k

/-- The end of the usual argument: a voter that has `p` votes only for a candidate that has it. -/
theorem carried (first : Configuration Node) (w : Leaders Node Command) (T t : Nat) (q l c : Log Node Command) (e : Entry Node Command)
    (he : e.term = T) (gl : FromLeaders first w l) (gc : FromLeaders first w c) (tc : ∀ f ∈ c, f.term < t) (up : UpToDate l c)
    (pl : q ++ [e] <+: l) (ih : ∀ s, s < t → T < s → w.leader s ≠ none → q ++ [e] <+: w.electedLog s) : q ++ [e] <+: c := by
  have lne : l ≠ [] := by rintro rfl; simp at pl
  obtain ⟨r, g, rfl, lt⟩ := last_of l lne
  have cne : c ≠ [] := by
    rintro rfl
    rcases up with u | u
    · simp [lastTerm] at u
    · simp at u
  obtain ⟨r', k, rfl, ck⟩ := last_of _ cne
  have gk := gc r' k List.prefix_rfl
  have gg := gl r g List.prefix_rfl
  have ht : e.term ≤ g.term := by
    rcases prefix_concat pl with heq | hpr
    · have := (List.append_inj' heq rfl).2; simp at this; rw [this]; exact Nat.le_refl _
    · exact gg.2.2.2.1 e (hpr.subset (by simp))
  unfold UpToDate at up; rw [lt, ck] at up
  rcases up with u | ⟨u1, u2⟩
  · have hk' : k.term < t := tc k (by simp)
    have := ih k.term hk' (by omega) gk.1
    exact (this.trans gk.2.2.1).trans (List.prefix_append _ _)
  · have a := gg.2.1; have b := gk.2.1
    rw [u1] at a
    exact pl.trans (List.prefix_of_prefix_length_le a b u2)

/-- The newest configuration `k` of some log was appended when the one before it was committed. The
    log `b`, whose newest configuration is `k'`, has what was committed. -/
def After (first : Configuration Node) (w : Leaders Node Command) (k b k' : Log Node Command) : Prop :=
  k = [] ∨ ∃ r f p, k = r ++ [f] ∧ k <+: w.leaderLog f.term ∧ w.committed f.term p (upToConfiguration r) ∧ p <+: r ∧
    (∀ g ∈ r, g.term ≤ f.term) ∧ (latestConfiguration first r).MayFollow (latestConfiguration first k) ∧ p <+: b ∧ upToConfiguration r <+: k'

/-- This holds for the logs of two candidates, if the second one has all that was committed before their term. -/
theorem After.of_complete {first : Configuration Node} {w : Leaders Node Command} {t : Nat} {c d : Log Node Command}
    (gc : FromLeaders first w c) (tc : ∀ e ∈ c, e.term < t) (has : ∀ T p k, w.committed T p k → T < t → p <+: d) :
    After first w (upToConfiguration c) d (upToConfiguration d) := by
  rcases upToConfiguration_cases c with hk | ⟨r, f, hk, hf⟩
  · exact Or.inl hk
  · have kc := upToConfiguration_prefix c
    rw [hk] at kc ⊢
    obtain ⟨_, g2, _, g4, g5⟩ := gc r f kc
    obtain ⟨⟨p, s1, s2, s3⟩, mf⟩ := g5 hf
    have pd := has f.term p _ s1 (tc f (kc.subset (by simp)))
    have u := upToConfiguration_mono (s2.trans pd)
    rw [upToConfiguration_twice] at u
    exact Or.inr ⟨r, f, p, rfl, g2, s1, s3, g4, mf, pd, u⟩

/-- When the configuration at the end of `new` was appended, the latest one was that at the end of
    `old`. -/
def Follows (first : Configuration Node) (old new : Log Node Command) : Prop :=
  ∃ r f, new = r ++ [f] ∧ upToConfiguration r = old ∧ (latestConfiguration first old).MayFollow (latestConfiguration first new)

/-- The members in force in two such logs are the same, or one follows the other. This is why a
    configuration must be committed before the next one. -/
theorem adjacent {first : Configuration Node} {w : Leaders Node Command} (h : Orderly first w)
    {a b k k' : Log Node Command} (ka : k <+: a) (kb : k' <+: b) (kk : upToConfiguration k = k) (kk' : upToConfiguration k' = k')
    (x : After first w k b k') (y : After first w k' a k) : k' = k ∨ Follows first k k' ∨ Follows first k' k := by
  have follows : ∀ {r : Log Node Command} {f : Entry Node Command} {l : Log Node Command}, upToConfiguration r = l → upToConfiguration l = l →
      (latestConfiguration first r).MayFollow (latestConfiguration first (r ++ [f])) → Follows first l (r ++ [f]) := by
    intro r f l e e' mf
    have : latestConfiguration first r = latestConfiguration first l := latestConfiguration_eq first (e.trans e'.symm)
    exact ⟨r, f, rfl, e, this ▸ mf⟩
  rcases x with rfl | ⟨r, f, p, rfl, kL, c, pr, mono, mf, pb, u⟩
  · rcases y with rfl | ⟨r', f', p', rfl, _, _, _, _, mf', _, u'⟩
    · exact Or.inl rfl
    · exact Or.inr (Or.inl (follows (List.prefix_nil.mp u') kk mf'))
  rcases y with rfl | ⟨r', f', p', rfl, kL', c', pr', mono', mf', pa, u'⟩
  · exact Or.inr (Or.inr (follows (List.prefix_nil.mp u) kk' mf))
  -- One of the two configurations is in the log of the other one.
  have line : r ++ [f] <+: r' ++ [f'] ∨ r' ++ [f'] <+: r ++ [f] := by
    rcases Nat.lt_trichotomy f.term f'.term with lt | eq | gt
    · rcases List.prefix_or_prefix_of_prefix ka pa with x | x
      · exact Or.inl (x.trans (pr'.trans (List.prefix_append _ _)))
      · obtain ⟨_, ⟨q, e, rfl, he⟩, _⟩ := h.commits _ _ _ c'
        have : e ∈ r ++ [f] := x.subset (by simp)
        rcases List.mem_append.mp this with y | y
        · have := mono e y; omega
        · simp at y; subst y; omega
    · rw [eq] at kL; exact List.prefix_or_prefix_of_prefix kL kL'
    · rcases List.prefix_or_prefix_of_prefix kb pb with x | x
      · exact Or.inr (x.trans (pr.trans (List.prefix_append _ _)))
      · obtain ⟨_, ⟨q, e, rfl, he⟩, _⟩ := h.commits _ _ _ c
        have : e ∈ r' ++ [f'] := x.subset (by simp)
        rcases List.mem_append.mp this with y | y
        · have := mono' e y; omega
        · simp at y; subst y; omega
  rcases line with x | x
  · rcases prefix_concat x with eq | x
    · exact Or.inl eq.symm
    · have a := upToConfiguration_mono x; rw [kk] at a
      exact Or.inr (Or.inl (follows (anti u' a) kk mf'))
  · rcases prefix_concat x with eq | x
    · exact Or.inl eq
    · have a := upToConfiguration_mono x; rw [kk'] at a
      exact Or.inr (Or.inr (follows (anti u a) kk' mf))

/-- So their quorums have a node in common. -/
theorem neighbours {first : Configuration Node} {k k' : Log Node Command} (next : k' = k ∨ Follows first k k' ∨ Follows first k' k)
    {A B : Node → Prop} (hA : (latestConfiguration first k).Quorum A) (hB : (latestConfiguration first k').Quorum B) : ∃ n, A n ∧ B n := by
  rcases next with e | ⟨_, _, _, _, e⟩ | ⟨_, _, _, _, e⟩
  · exact quorums_meet (Or.inl (by rw [e])) hA hB
  · exact quorums_meet (Or.inr e) hA hB
  · obtain ⟨n, a, b⟩ := quorums_meet (Or.inr e) hB hA; exact ⟨n, b, a⟩

/-- Let the log `c` lack a committed entry. Then it also lacks one that was committed under the same
    configuration as the latest one of `c`, or under the one before or after it. This holds among
    all committed entries, and among those up to known time, which `known` tells. -/
theorem lacking {first : Configuration Node} {w : Leaders Node Command} (h : Orderly first w)
    {known : Nat → Log Node Command → Log Node Command → Prop} (sub : ∀ T p k, known T p k → w.committed T p k)
    (closed : ∀ T p r f, known T p (r ++ [f]) → ∃ p₁, known f.term p₁ (upToConfiguration r) ∧ upToConfiguration r <+: p₁ ∧ p₁ <+: r)
    {t : Nat} {c : Log Node Command} (gc : FromLeaders first w c) (tc : ∀ e ∈ c, e.term < t)
    (earlier : ∀ s, s < t → w.leader s ≠ none → ∀ T p k, w.committed T p k → T < s → p <+: w.electedLog s) :
    ∀ T p k, known T p k → T < t → ¬ p <+: c → ∃ T p k, known T p k ∧ T < t ∧ ¬ p <+: c ∧
      (upToConfiguration c = k ∨ Follows first k (upToConfiguration c) ∨ Follows first (upToConfiguration c) k) := by
  suffices H : ∀ N T p k, k.length = N → known T p k → T < t → ¬ p <+: c → ∃ T p k, known T p k ∧ T < t ∧ ¬ p <+: c ∧
      (upToConfiguration c = k ∨ Follows first k (upToConfiguration c) ∨ Follows first (upToConfiguration c) k) from fun T p k => H k.length T p k rfl
  intro N
  induction N using Nat.strongRecOn with
  | _ N ihN =>
  intro T p k hN hsome hT lacks
  subst hN
  have hcom := sub T p k hsome
  obtain ⟨lT, ⟨q, e, rfl, he⟩, pL, kL, kk, pk, Ek⟩ := h.commits T p k hcom
  have before : (∃ r f, k = r ++ [f] ∧ ∃ p₁, known f.term p₁ (upToConfiguration r) ∧ f.term ≤ T ∧ ¬ p₁ <+: c) ∨ After first w k c (upToConfiguration c) := by
    rcases upToConfiguration_cases k with hk | ⟨r, f, hk, hf⟩
    · exact Or.inr (Or.inl (kk ▸ hk))
    · rw [kk] at hk; subst hk
      obtain ⟨_, g2, _, g4, g5⟩ := h.leaderLogs T lT r f kL
      obtain ⟨p₁, s1, s2, s3⟩ := closed T _ r f hsome
      by_cases p₁c : p₁ <+: c
      · have u := upToConfiguration_mono (s2.trans p₁c)
        rw [upToConfiguration_twice] at u
        exact Or.inr (Or.inr ⟨r, f, p₁, rfl, g2, sub _ _ _ s1, s3, g4, (g5 hf).2, p₁c, u⟩)
      · exact Or.inl ⟨r, f, rfl, p₁, s1, h.leaderTerms T lT f (kL.subset (by simp)), p₁c⟩
  rcases before with ⟨r, f, rfl, p₁, s1, fT, s4⟩ | x
  · have short : (upToConfiguration r).length < (r ++ [f]).length := by
      have := (upToConfiguration_prefix r).length_le; simp; omega
    exact ihN _ short _ _ _ rfl s1 (Nat.lt_of_le_of_lt fT hT) s4
  have y : After first w (upToConfiguration c) (w.leaderLog T) k := by
    generalize hk' : upToConfiguration c = k'
    have k'c : k' <+: c := hk' ▸ upToConfiguration_prefix _
    have k'k' : upToConfiguration k' = k' := by rw [← hk']; exact upToConfiguration_twice _
    rcases upToConfiguration_cases k' with hk0 | ⟨r, f, hk1, hf⟩
    · exact Or.inl (k'k' ▸ hk0)
    · rw [k'k'] at hk1; subst hk1
      obtain ⟨g1, g2, g3, g4, g5⟩ := gc r f k'c
      obtain ⟨⟨p₁, s1, s2, s3⟩, mf⟩ := g5 hf
      have hft : f.term < t := tc f (k'c.subset (by simp))
      have hfT : f.term ≤ T := by
        apply Classical.byContradiction; intro gt
        exact lacks (((earlier f.term hft g1 T _ k hcom (by omega)).trans g3).trans ((List.prefix_append r [f]).trans k'c))
      have inT : p₁ <+: w.leaderLog T ∧ upToConfiguration r <+: k := by
        rcases Nat.lt_or_ge f.term T with lt | ge
        · have has := earlier T hT lT f.term p₁ _ s1 lt
          refine ⟨has.trans (h.appendOnly T lT), ?_⟩
          have := upToConfiguration_mono (s2.trans has)
          rw [upToConfiguration_twice] at this; exact this.trans Ek
        · have eq : f.term = T := Nat.le_antisymm hfT ge
          rw [eq] at g2 s1
          refine ⟨(h.commits _ _ _ s1).2.2.1, ?_⟩
          rcases List.prefix_or_prefix_of_prefix pL g2 with x | x
          · exact absurd (x.trans k'c) lacks
          · exact (upToConfiguration_mono ((List.prefix_append r [f]).trans x)).trans pk
      exact Or.inr ⟨r, f, p₁, rfl, g2, s1, s3, g4, mf, inT.1, inT.2⟩
  exact ⟨T, _, k, hsome, hT, lacks, adjacent h kL (upToConfiguration_prefix c) kk (upToConfiguration_twice c) x y⟩

/-- When a configuration was appended, the one before it was committed. -/
theorem closed {first : Configuration Node} {w : Leaders Node Command} (h : Orderly first w) (T : Nat) (p r : Log Node Command)
    (f : Entry Node Command) (c : w.committed T p (r ++ [f])) : ∃ p₁, w.committed f.term p₁ (upToConfiguration r) ∧ upToConfiguration r <+: p₁ ∧ p₁ <+: r := by
  obtain ⟨lT, _, _, kL, kk, _⟩ := h.commits T p _ c
  refine ((h.leaderLogs T lT r f kL).2.2.2.2 ?_).1
  rw [upToConfiguration_concat] at kk
  by_cases e : f.isConfiguration
  · exact e
  · have := (upToConfiguration_prefix r).length_le; rw [if_neg e] at kk; rw [kk] at this; simp at this; omega

/-- **Log matching**: if two logs have an entry with the same term at the same index, they are the
    same up to it. -/
theorem log_matching {first : Configuration Node} {w : Leaders Node Command} {l l' q q' : Log Node Command} {e e' : Entry Node Command}
    (a : FromLeaders first w l) (b : FromLeaders first w l') (x : q ++ [e] <+: l) (y : q' ++ [e'] <+: l')
    (index : q.length = q'.length) (term : e.term = e'.term) : q ++ [e] = q' ++ [e'] := by
  have x := (a q e x).2.1
  have y := (b q' e' y).2.1
  rw [term] at x
  exact anti (List.prefix_of_prefix_length_le x y (by simp [index])) (List.prefix_of_prefix_length_le y x (by simp [index]))

theorem update_eq {A B : Type} (f : A → B) (a : A) (b : B) : update f a b a = b := by simp [update]
theorem update_ne {A B : Type} (f : A → B) {a x : A} (b : B) (h : x ≠ a) : update f a b x = f x := by simp [update, h]
theorem update_ge {A : Type} (f : A → Nat) (a : A) (b : Nat) (h : f a ≤ b) (x : A) : f x ≤ update f a b x := by
  by_cases hx : x = a
  · subst hx; rw [update_eq]; exact h
  · rw [update_ne f b hx]; exact Nat.le_refl _

/-- What leaders did is never undone. -/
def Grows (w w' : Leaders Node Command) : Prop :=
  (∀ t, w.leader t ≠ none → w'.leader t = w.leader t ∧ w'.electedLog t = w.electedLog t ∧ w.leaderLog t <+: w'.leaderLog t) ∧
  ∀ t p k, w.committed t p k → w'.committed t p k

theorem ConfigurationCommitted.mono {w w' : Leaders Node Command} (x : Grows w w') {t : Nat} {l : Log Node Command} (h : ConfigurationCommitted w t l) : ConfigurationCommitted w' t l :=
  let ⟨p, a, b⟩ := h; ⟨p, x.2 _ _ _ a, b⟩

theorem FromLeaders.mono {first : Configuration Node} {w w' : Leaders Node Command} (x : Grows w w') {l : Log Node Command} (g : FromLeaders first w l) :
    FromLeaders first w' l := by
  intro q e hq
  obtain ⟨a, b, c, d, s⟩ := g q e hq
  obtain ⟨h1, h2, h3⟩ := x.1 _ a
  exact ⟨h1 ▸ a, b.trans h3, h2 ▸ c, d, fun m => ⟨(s m).1.mono x, (s m).2⟩⟩

theorem FromLeaders.pre {first : Configuration Node} {w : Leaders Node Command} {l l' : Log Node Command} (g : FromLeaders first w l) (h : l' <+: l) :
    FromLeaders first w l' := fun q e hq => g q e (hq.trans h)

theorem Lacked.mono {w w' : Leaders Node Command} (x : Grows w w') {t b b' : Nat} {p : Log Node Command} (h : Lacked w t p b) (hb : b ≤ b') : Lacked w' t p b' := by
  obtain ⟨s, h1, h2, h3, h4⟩ := h
  obtain ⟨x1, x2, _⟩ := x.1 _ h3
  exact ⟨s, h1, Nat.lt_of_lt_of_le h2 hb, x1 ▸ h3, by rw [x2]; exact h4⟩

theorem Grows.refl (w : Leaders Node Command) : Grows w w :=
  ⟨fun _ _ => ⟨rfl, rfl, List.prefix_rfl⟩, fun _ _ _ h => h⟩
