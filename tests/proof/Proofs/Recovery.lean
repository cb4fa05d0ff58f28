import Recovery
import Proofs.Leaders

/-! Each step of the rules in `Recovery.lean` keeps an invariant, from which safety follows. -/

namespace Recovery

open Classical

variable {Node Command : Type} {first : Configuration Node}

instance : CoeOut (Cluster Node Command) (Leaders Node Command) := ⟨Cluster.toLeaders⟩

/-- The last entry of `p` is of term `t`. Only such acknowledgements count in term `t`. -/
def Own (t : Nat) (p : Log Node Command) : Prop := ∃ q e, p = q ++ [e] ∧ e.term = t

/-- The candidate `who` cannot win term `t` with the log `c`: each quorum has a node that acknowledged
    a committed entry which `c` lacks, and did not vote for it. -/
def Beaten (first : Configuration Node) (w : Cluster Node Command) (t : Nat) (who : Node) (c : Log Node Command) : Prop :=
  ∃ s p k, ∃ Q : Node → Prop, s < t ∧ w.committed s p k ∧ ¬ p <+: c ∧ (∀ B, (latestConfiguration first c).Quorum B → ∃ m, Q m ∧ B m) ∧
    ∀ m, Q m → w.acknowledged m s p ∧ ∀ l, ¬ w.votedFor m t who c l

/-- What is always true of a vote. -/
def VoteOk (first : Configuration Node) (w : Cluster Node Command) (n : Node) (t : Nat) (who : Node) (c l : Log Node Command) : Prop :=
  FromLeaders first w l ∧ FromLeaders first w c ∧ (∀ e ∈ c, e.term < t) ∧ UpToDate l c ∧ MayLead first w.toLeaders who c ∧
    (Beaten first w t who c ∨ (¬ w.recovering n → t ≤ w.votedTerm n ∨ t ≤ w.followedTerm n) ∧
      ∀ s p, Own s p → s < t → w.acknowledged n s p → p <+: l ∨ Lacked w s p t)

/-- What is always true. The difference to `Raft.lean`: a node need not keep anything while it is
    recovering, and may vote again if its earlier vote is for a candidate that cannot win. -/
structure Invariant (first : Configuration Node) (w : Cluster Node Command) : Prop where
  leaderLogs : ∀ t, w.leader t ≠ none → FromLeaders first w (w.leaderLog t)
  leaderTerms : ∀ t, w.leader t ≠ none → ∀ e ∈ w.leaderLog t, e.term ≤ t
  appendOnly : ∀ t, w.leader t ≠ none → w.electedLog t <+: w.leaderLog t
  leadersVote : ∀ t x, w.leader t = some x → ∀ l, w.electedLog t <+: l → l <+: w.leaderLog t → MayLead first w.toLeaders x l
  logs : ∀ n, FromLeaders first w (w.log n)
  logTerms : ∀ n, ∀ e ∈ w.log n, e.term ≤ w.currentTerm n
  followed : ∀ n, w.followedTerm n ≤ w.currentTerm n
  voted : ∀ n, w.votedTerm n ≤ w.currentTerm n
  candidates : ∀ n t c, w.candidate n t = some c → FromLeaders first w c ∧ (∀ e ∈ c, e.term < t) ∧ MayLead first w.toLeaders n c ∧
    (¬ w.recovering n → t ≤ w.currentTerm n)
  requests : ∀ n t c, w.requested n t c → FromLeaders first w c ∧ (∀ e ∈ c, e.term < t) ∧ MayLead first w.toLeaders n c
  acks : ∀ n t p, w.acknowledged n t p → w.leader t ≠ none ∧ p <+: w.leaderLog t ∧ (¬ w.recovering n → t ≤ w.followedTerm n)
  kept : ∀ n t p, Own t p → ¬ w.recovering n → w.acknowledged n t p → p <+: w.log n ∨ Lacked w t p (w.followedTerm n + 1)
  votes : ∀ n t who c l, w.votedFor n t who c l → VoteOk first w n t who c l
  oneVote : ∀ n t who c l who' c' l', w.votedFor n t who c l → w.votedFor n t who' c' l' → Beaten first w t who c ∨ Beaten first w t who' c' ∨ who = who'
  elected : ∀ t who, w.leader t = some who → Wins first w t who (w.electedLog t)
  commits : ∀ t p k, w.committed t p k → w.leader t ≠ none ∧ (∃ q e, p = q ++ [e] ∧ e.term = t) ∧ p <+: w.leaderLog t ∧
    k <+: w.leaderLog t ∧ upToConfiguration k = k ∧ upToConfiguration p <+: k ∧ upToConfiguration (w.electedLog t) <+: k ∧
    ∃ Q, (latestConfiguration first k).Quorum Q ∧ ∀ n, Q n → w.acknowledged n t p

theorem not_beaten {w : Cluster Node Command} {t : Nat} {who : Node} {c : Log Node Command} (a : Wins first w t who c) : ¬ Beaten first w t who c := by
  rintro ⟨_, _, _, _, _, _, _, hit, no⟩
  obtain ⟨Q, q, _, v⟩ := a
  obtain ⟨m, a, b⟩ := hit Q q
  obtain ⟨l, hl⟩ := v m b
  exact (no m a).2 l hl

theorem Invariant.sound {w : Cluster Node Command} (h : Invariant first w) :
    Sound first w.toLeaders (fun n t p => w.acknowledged n t p ∧ Own t p) (fun n t who c l => w.votedFor n t who c l ∧ ¬ Beaten first w t who c) where
  leaderLogs := h.leaderLogs
  leaderTerms := h.leaderTerms
  appendOnly := h.appendOnly
  oneVote := fun n t who c l who' c' l' a b => by
    rcases h.oneVote _ _ _ _ _ _ _ _ a.1 b.1 with x | x | x
    · exact absurd x a.2
    · exact absurd x b.2
    · exact x
  votes := fun n t who c l a => by
    obtain ⟨gl, gc, tc, up, _, v⟩ := h.votes n t who c l a.1
    rcases v with v | v
    · exact absurd v a.2
    · exact ⟨gl, gc, tc, up, fun s p hs ha => v.2 s p ha.2 hs ha.1⟩
  elected := fun t who a =>
    let b := h.elected t who a
    let ⟨Q, q, _, c⟩ := b
    ⟨Q, q, fun n hn => let ⟨l, hl⟩ := c n hn; ⟨l, hl, not_beaten b⟩⟩
  commits := fun t p k a =>
    let ⟨a, b, c, d, e, f, g, Q, q, i⟩ := h.commits t p k a
    ⟨a, b, c, d, e, f, g, Q, q, fun n hn => ⟨i n hn, b⟩⟩

/-- A log that is as up-to-date as one with a committed entry has that entry, too. -/
theorem passes {w : Cluster Node Command} (h : Invariant first w) {T b : Nat} {p k l c : Log Node Command} (com : w.committed T p k)
    (gl : FromLeaders first w l) (gc : FromLeaders first w c) (up : UpToDate l c) (x : p <+: l ∨ Lacked w T p b) : p <+: c := by
  have all : ∀ s, T < s → w.leader s ≠ none → p <+: w.electedLog s := fun s a b => leader_completeness h.sound com a b
  obtain ⟨_, ⟨q, e, rfl, he⟩, _⟩ := h.commits T p k com
  rcases x with x | ⟨s, h1, _, h3, h4⟩
  · obtain ⟨t, ht⟩ : ∃ t, ∀ f ∈ c, f.term < t := ⟨lastTerm c + 1, by
      rcases List.eq_nil_or_concat c with rfl | ⟨r, g, rfl⟩
      · simp
      · intro f hf
        simp only [List.concat_eq_append] at *
        have := (gc r g List.prefix_rfl).2.2.2.1
        rcases List.mem_append.mp hf with hf | hf
        · have := this f hf; simp [lastTerm]; omega
        · simp at hf; subst hf; simp [lastTerm]⟩
    exact carried first w T t q l c e he gl gc ht up x (fun s _ => all s)
  · exact absurd (all s h1 h3) h4

/-- A candidate that lacks a committed entry cannot win. -/
theorem beaten {w : Cluster Node Command} (h : Invariant first w) {t : Nat} (who : Node) {c : Log Node Command} (gc : FromLeaders first w c) (tc : ∀ e ∈ c, e.term < t)
    {T : Nat} {p k : Log Node Command} (com : w.committed T p k) (hT : T < t) (lacks : ¬ p <+: c) : Beaten first w t who c := by
  apply Classical.byContradiction
  intro no
  obtain ⟨T, p, k, com, hT, lacks, near⟩ := lacking h.sound.orderly (fun _ _ _ => id) (closed h.sound.orderly) gc tc
    (fun s _ hl T p k hc hT => leader_completeness h.sound hc hT hl) T p k com hT lacks
  obtain ⟨_, own, _, _, _, _, _, Q, hQ, ha⟩ := h.commits T p k com
  refine no ⟨T, p, k, Q, hT, com, lacks, fun B hB => neighbours near hQ ?_, fun m hm => ⟨ha m hm, fun l hl => ?_⟩⟩
  · rw [latestConfiguration_eq first (upToConfiguration_twice c)]; exact hB
  · obtain ⟨gl, gc, _, up, _, v⟩ := h.votes m t who c l hl
    rcases v with v | ⟨_, v⟩
    · exact no v
    · exact lacks (passes h com gl gc up (v T p own hT (ha m hm)))

theorem Beaten.mono {w w' : Cluster Node Command} {t : Nat} {who : Node} {c : Log Node Command} (b : Beaten first w t who c)
    (x : ∀ s p k, w.committed s p k → w'.committed s p k) (am : ∀ m s p k, w.committed s p k → w.acknowledged m s p → w'.acknowledged m s p)
    (vs : ∀ m l, w'.votedFor m t who c l → w.votedFor m t who c l ∨ ∀ s p k, s < t → w.committed s p k → w.acknowledged m s p → p <+: c) :
    Beaten first w' t who c := by
  obtain ⟨s, p, k, Q, h1, h2, h3, h4, h5⟩ := b
  refine ⟨s, p, k, Q, h1, x _ _ _ h2, h3, h4, fun m hm => ⟨am _ _ _ _ h2 (h5 m hm).1, fun l hl => ?_⟩⟩
  rcases vs m l hl with v | v
  · exact (h5 m hm).2 l v
  · exact h3 (v s p k h1 h2 (h5 m hm).1)

theorem MayLead.mono {v w : Leaders Node Command} (x : Grows v w) {n : Node} {l : Log Node Command} (a : MayLead first v n l) : MayLead first w n l :=
  a.imp id fun ⟨a, t, s, p, k, b, c, d⟩ => ⟨a, t, s, p, k, b, x.2 _ _ _ c, d⟩

theorem MayLead.same {w : Leaders Node Command} {n : Node} {l l' : Log Node Command} (e : upToConfiguration l = upToConfiguration l') (a : MayLead first w n l) :
    MayLead first w n l' := by
  unfold MayLead Settled at *; rw [← latestConfiguration_eq first e, ← e]; exact a

theorem VoteOk.mono {w w' : Cluster Node Command} {n : Node} {t : Nat} {who : Node} {c l : Log Node Command} (v : VoteOk first w n t who c l)
    (x : Grows w.toLeaders w'.toLeaders) (b : Beaten first w t who c → Beaten first w' t who c)
    (k : ¬ w'.recovering n → ¬ w.recovering n ∧ w.votedTerm n ≤ w'.votedTerm n ∧ w.followedTerm n ≤ w'.followedTerm n)
    (a : ∀ s p, w'.acknowledged n s p → w.acknowledged n s p) : VoteOk first w' n t who c l := by
  obtain ⟨gl, gc, tc, up, ml, v⟩ := v
  refine ⟨gl.mono x, gc.mono x, tc, up, ml.mono x, v.imp b fun v => ⟨fun r => ?_, fun s p o hs ha => (v.2 s p o hs (a s p ha)).imp id fun y => y.mono x (Nat.le_refl _)⟩⟩
  obtain ⟨r, y, z⟩ := k r
  exact (v.1 r).imp (Nat.le_trans · y) (Nat.le_trans · z)

/-- What leaders had done at an earlier time: `v` was then what `w` is now. -/
structure Past (first : Configuration Node) (v w : Leaders Node Command) : Prop where
  grows : Grows v w
  leaderLogs : ∀ t, v.leader t ≠ none → FromLeaders first v (v.leaderLog t)
  appendOnly : ∀ t, v.leader t ≠ none → v.electedLog t <+: v.leaderLog t
  leadersVote : ∀ t x, v.leader t = some x → ∀ l, v.electedLog t <+: l → l <+: v.leaderLog t → MayLead first v x l
  commits : ∀ t p k, v.committed t p k → v.leader t ≠ none ∧ k <+: v.leaderLog t ∧ upToConfiguration k = k

theorem Invariant.past {w : Cluster Node Command} (h : Invariant first w) : Past first w.toLeaders w.toLeaders :=
  ⟨Grows.refl _, h.leaderLogs, h.appendOnly, h.leadersVote, fun t p k a => let ⟨a, _, _, b, c, _⟩ := h.commits t p k a; ⟨a, b, c⟩⟩

/-- What the answers to a request of `n` show of the time `v`, when none had answered. Of a quorum
    that committed an entry, or elected a leader, those that are not recovering say so. -/
structure Shown (first : Configuration Node) (v : Leaders Node Command) (w : Cluster Node Command) (n : Node) (answer : Node → Option (Answer Node Command)) : Prop where
  past : Past first v w.toLeaders
  commits : ∀ t p k, v.committed t p k → ∃ Q, (latestConfiguration first k).Quorum Q ∧
    ∀ m, Q m → w.acknowledged m t p ∧ ∀ a, answer m = some a → ¬ a.isRecovering → p <+: a.log ∨ Lacked w t p (w.currentTerm n + 1)
  leaders : ∀ t x, v.leader t = some x → ∃ Q, (latestConfiguration first (v.electedLog t)).Quorum Q ∧
    ∀ m, Q m → (∃ l, w.votedFor m t x (v.electedLog t) l) ∧ ∀ a, answer m = some a → ¬ a.isRecovering → t ≤ w.currentTerm n

/-- What is true of a node `n` while it is recovering. -/
structure Recovering (first : Configuration Node) (w : Cluster Node Command) (n : Node) : Prop where
  /-- Leaders that have answered count its old acknowledgements only for what they had committed. -/
  counted : ∀ t x p, w.leader t = some x → (x = n ∨ w.firstAnswer n x ≠ none) → w.acknowledged n t p → ∃ p' k', w.committed t p' k' ∧ p <+: p'
  noCandidate : ∀ t, w.leader t = none → w.candidate n t = none
  /-- It has reached the terms of the candidates that it voted for and that have answered. -/
  voted : ∀ t who c l, w.votedFor n t who c l → w.leader t = none → w.firstAnswer n who ≠ none → t ≤ w.currentTerm n
  noOwnVote : ∀ t c l, w.leader t = none → ¬ w.votedFor n t n c l
  answers : ∀ m a, w.firstAnswer n m = some a ∨ w.secondAnswer n m = some a → FromLeaders first w a.log ∧ ∀ e ∈ a.log, e.term ≤ w.currentTerm n
  /-- At the time `v`, it lost its log. -/
  before : ∃ v, Shown first v w n (w.firstAnswer n) ∧ (∀ t p, w.acknowledged n t p → v.leader t ≠ none ∧ p <+: v.leaderLog t) ∧
    (∀ t who c l, w.votedFor n t who c l → t ≤ w.currentTerm n ∨ FromLeaders first v c ∧ MayLead first v who c) ∧
    ∀ t, w.candidate n t ≠ none → v.leader t ≠ none
  /-- At the time `v`, it asked again. What it had acknowledged, and counts, was committed. -/
  after : w.asksAgain n → ∃ v, Shown first v w n (w.secondAnswer n) ∧
    (∀ t p, Own t p → w.acknowledged n t p → Lacked w t p (w.currentTerm n + 1) ∨ ∃ s q k, v.committed s q k ∧ p <+: q) ∧
    (∀ t who c l, w.votedFor n t who c l → t ≤ w.currentTerm n ∨ Beaten first w t who c ∨ v.leader t ≠ none) ∧
    ∀ t, (w.candidate n t ≠ none ∨ ∃ p, w.acknowledged n t p) → v.leader t ≠ none

/-- The configurations before the latest one were committed when it was appended. -/
theorem hasVoters {w : Cluster Node Command} (h : Invariant first w) {k l : Log Node Command} (g : FromLeaders first w l) (f : Follows first k (upToConfiguration l)) :
    (latestConfiguration first k).voters ≠ [] := by
  obtain ⟨r, f, e, rfl, _⟩ := f
  have c : f.isConfiguration := by
    rcases upToConfiguration_cases l with x | ⟨r', f', x, y⟩
    · rw [x] at e; simp at e
    · rw [e] at x; obtain ⟨_, z⟩ := List.append_inj' x rfl; simp at z; subst z; exact y
  obtain ⟨⟨p, a, _⟩, _⟩ := (g r f (e ▸ upToConfiguration_prefix l)).2.2.2.2 c
  obtain ⟨_, _, _, _, _, _, _, Q, q, _⟩ := h.commits _ _ _ a
  intro e
  have := q.1
  rw [e] at this; simp [Majority] at this

/-- Each quorum of a neighbouring configuration has a node that answered and is not recovering. -/
theorem hit {answer : Node → Option (Answer Node Command)} {K k : Log Node Command}
    (lost : ∀ Q, Majority (latestConfiguration first K).voters Q ∨ Majority (latestConfiguration first K).outgoing Q → ∃ m a, Q m ∧ answer m = some a ∧ ¬ a.isRecovering)
    (near : upToConfiguration K = k ∨ Follows first k (upToConfiguration K) ∨ Follows first (upToConfiguration K) k)
    (has : Follows first (upToConfiguration K) k → (latestConfiguration first (upToConfiguration K)).voters ≠ [])
    {Q : Node → Prop} (q : (latestConfiguration first k).Quorum Q) : ∃ m a, Q m ∧ answer m = some a ∧ ¬ a.isRecovering := by
  have e : latestConfiguration first K = latestConfiguration first (upToConfiguration K) := latestConfiguration_eq first (upToConfiguration_twice K).symm
  replace lost := lost Q
  rw [e] at lost
  rcases near with rfl | ⟨_, _, _, _, m⟩ | f
  · exact lost (Or.inl q.1)
  · rcases m with ⟨_, m⟩ | ⟨_, m⟩
    · exact lost (Or.inr (by rw [m]; exact q.1))
    · exact lost (Or.inl (by rw [m]; exact q.1))
  · obtain ⟨_, _, _, _, m⟩ := id f
    rcases m with ⟨_, m⟩ | ⟨_, m⟩
    · rcases q.2 with x | x
      · exact absurd (m.symm.trans x) (has f)
      · exact lost (Or.inl (by rw [← m]; exact x))
    · exact lost (Or.inl (by have := q.1; rw [m] at this; exact this))

theorem known {w : Cluster Node Command} (h : Invariant first w) {n : Node} (r : Recovering first w n) {answer : Node → Option (Answer Node Command)}
    (ans : ∀ m a, answer m = some a → w.firstAnswer n m = some a ∨ w.secondAnswer n m = some a)
    {K : Log Node Command} (k : K = w.log n ∨ ∃ m a, answer m = some a ∧ K = a.log) : FromLeaders first w K ∧ ∀ e ∈ K, e.term ≤ w.currentTerm n := by
  rcases k with rfl | ⟨m, a, x, rfl⟩
  · exact ⟨h.logs n, h.logTerms n⟩
  · exact r.answers m a (ans m a x)

/-- The newest log has all that was committed when the node began to ask. -/
theorem newest_has {w : Cluster Node Command} (h : Invariant first w) {n : Node} (r : Recovering first w n) {answer : Node → Option (Answer Node Command)}
    (ans : ∀ m a, answer m = some a → w.firstAnswer n m = some a ∨ w.secondAnswer n m = some a) {v : Leaders Node Command} (s : Shown first v w n answer)
    {K : Log Node Command} (N : Newest first w n answer K) {T : Nat} {p k : Log Node Command} (c : v.committed T p k) : p <+: K := by
  apply Classical.byContradiction
  intro lacks
  obtain ⟨gK, tK⟩ := known h r ans N.isKnown
  have before : ∀ T p r f, v.committed T p (r ++ [f]) → ∃ p₁, v.committed f.term p₁ (upToConfiguration r) ∧ upToConfiguration r <+: p₁ ∧ p₁ <+: r := by
    intro T p r f c
    obtain ⟨a, b, d⟩ := s.past.commits T p _ c
    refine ((s.past.leaderLogs T a r f b).2.2.2.2 ?_).1
    rw [upToConfiguration_concat] at d
    by_cases e : f.isConfiguration
    · exact e
    · have := (upToConfiguration_prefix r).length_le; rw [if_neg e] at d; rw [d] at this; simp at this; omega
  obtain ⟨T, p, k, c, _, lacks, near⟩ := lacking (t := max (w.currentTerm n + 1) (T + 1)) h.sound.orderly s.past.grows.2 before gK
    (fun e he => by have := tK e he; omega) (fun s _ hl T p k hc hT => leader_completeness h.sound hc hT hl) T p k c (by omega) lacks
  obtain ⟨Q, q, ha⟩ := s.commits T p k c
  obtain ⟨lT, _, _, kL, kk, _⟩ := h.commits T p k (s.past.grows.2 _ _ _ c)
  obtain ⟨m, a, hm, am, nr⟩ := hit N.notLost near (fun f => hasVoters h ((h.leaderLogs T lT).pre kL) (by rw [kk]; exact f)) q
  exact lacks (passes h (s.past.grows.2 _ _ _ c) (r.answers m a (ans m a am)).1 gK (N.upToDate m a am) ((ha m hm).2 a am nr))

theorem after_of {w : Leaders Node Command} {l b : Log Node Command} (g : FromLeaders first w l)
    (has : ∀ r f, r ++ [f] <+: l → f.isConfiguration → ∃ p, w.committed f.term p (upToConfiguration r) ∧ upToConfiguration r <+: p ∧ p <+: r ∧ p <+: b) :
    After first w (upToConfiguration l) b (upToConfiguration b) := by
  rcases upToConfiguration_cases l with e | ⟨r, f, e, hf⟩
  · exact Or.inl e
  · have x := upToConfiguration_prefix l
    rw [e] at x ⊢
    obtain ⟨_, g2, _, g4, g5⟩ := g r f x
    obtain ⟨p, s1, s2, s3, s4⟩ := has r f x hf
    have u := upToConfiguration_mono (s2.trans s4)
    rw [upToConfiguration_twice] at u
    exact Or.inr ⟨r, f, p, rfl, g2, s1, s3, g4, (g5 hf).2, s4, u⟩

/-- The latest configurations of the newest log `K`, and of a log `l` from the time `v`, are the same,
    or one follows the other. -/
theorem near {w : Cluster Node Command} (h : Invariant first w) {v : Leaders Node Command} (past : Past first v w.toLeaders) {K l : Log Node Command} (gK : FromLeaders first w K)
    (gl : FromLeaders first v l) (has : ∀ t p k, v.committed t p k → p <+: K) {b : Nat} (tK : ∀ e ∈ K, e.term ≤ b)
    (old : ∀ t p k, t ≤ b → w.committed t p k → p <+: l) :
    upToConfiguration l = upToConfiguration K ∨ Follows first (upToConfiguration K) (upToConfiguration l) ∨ Follows first (upToConfiguration l) (upToConfiguration K) := by
  refine adjacent h.sound.orderly (upToConfiguration_prefix K) (upToConfiguration_prefix l) (upToConfiguration_twice K) (upToConfiguration_twice l)
    (after_of gK fun r f x hf => ?_) (after_of (gl.mono past.grows) fun r f x hf => ?_)
  · obtain ⟨⟨p, a, b, c⟩, _⟩ := (gK r f x).2.2.2.2 hf
    exact ⟨p, a, b, c, old _ _ _ (tK f (x.subset (by simp))) a⟩
  · obtain ⟨⟨p, a, b, c⟩, _⟩ := (gl r f x).2.2.2.2 hf
    exact ⟨p, past.grows.2 _ _ _ a, b, c, has _ _ _ a⟩

/-- A node that may have led with the log `l` before the loss has answered the first request. -/
theorem asked {w : Cluster Node Command} (h : Invariant first w) {n : Node} (r : Recovering first w n) {v : Leaders Node Command} (s : Shown first v w n (w.firstAnswer n))
    {K : Log Node Command} (N : Newest first w n (w.firstAnswer n) K) (voters : ∀ m, m ≠ n → (latestConfiguration first K).Votes m → w.firstAnswer n m ≠ none)
    (complete : (latestConfiguration first K).outgoing ≠ [] ∨ upToConfiguration K = [] ∨
      Settled w.toLeaders (w.currentTerm n) K ∨ ∀ m, m ≠ n → w.firstAnswer n m ≠ none)
    {x : Node} {l : Log Node Command} (gl : FromLeaders first v l) (ml : MayLead first v x l)
    (old : ∀ t p k, t ≤ w.currentTerm n → w.committed t p k → p <+: l) : x = n ∨ w.firstAnswer n x ≠ none := by
  by_cases xn : x = n
  · exact Or.inl xn
  right
  obtain ⟨gK, tK⟩ := known h r (fun _ _ => Or.inl) N.isKnown
  have has : ∀ t p k, v.committed t p k → p <+: K := fun t p k c => newest_has h r (fun _ _ => Or.inl) s N c
  have short : ∀ (r : Log Node Command) f, ¬ r ++ [f] <+: upToConfiguration r := fun r f e => by
    have := (e.trans (upToConfiguration_prefix r)).length_le; simp at this; omega
  have cK := latestConfiguration_eq first (upToConfiguration_twice K)
  have cl := latestConfiguration_eq first (upToConfiguration_twice l)
  have voter : (latestConfiguration first l).Decides x ∨ x ∈ (latestConfiguration first l).voters := ml.imp id And.left
  rcases near h s.past gK gl has tK old with e | f | f
  · refine voters x xn ?_
    rw [latestConfiguration_eq first e] at voter
    rcases voter with (v | v) | v
    · exact Or.inr v
    · exact Or.inl v.2
    · exact Or.inl v
  · have ne := hasVoters h (gl.mono s.past.grows) f
    obtain ⟨q, f, e1, e2, m⟩ := f
    rw [cK, cl] at m; rw [cK] at ne
    rcases ml with v | ⟨_, _, _, p, _, _, c, d⟩
    · refine voters x xn (Or.inl ?_)
      rcases m with ⟨_, m⟩ | ⟨_, m⟩
      · rcases v with v | v
        · rw [← m]; exact v
        · exact absurd (m.symm.trans v.1) ne
      · rcases v with v | v
        · rw [m] at v; simp at v
        · rw [m] at v; exact v.2
    · have := upToConfiguration_mono (d.trans (has _ _ _ c))
      rw [upToConfiguration_twice, e1, ← e2] at this
      exact absurd this (short q f)
  · obtain ⟨q, f, e1, e2, m⟩ := f
    rw [cK, cl] at m
    rcases m with ⟨o, m⟩ | ⟨o, m⟩
    · refine voters x xn (Or.inr ?_)
      rw [m]
      rcases voter with (v | v) | v
      · rw [o] at v; simp at v
      · exact v.2
      · exact v
    · by_cases v : x ∈ (latestConfiguration first l).voters
      · exact voters x xn (Or.inl (by rw [m]; exact v))
      · rcases complete with c | c | ⟨t, p, k, a, b, c⟩ | c
        · rw [m] at c; simp at c
        · rw [e1] at c; simp at c
        · have := upToConfiguration_mono (c.trans (old _ _ _ a b))
          rw [upToConfiguration_twice, e1, ← e2] at this
          exact absurd this (short q f)
        · exact c x xn

/-- When no node has answered, nothing is shown. -/
theorem Invariant.shown {w w' : Cluster Node Command} (h : Invariant first w) (n : Node) (answer : Node → Option (Answer Node Command)) (no : ∀ m, answer m = none)
    (e : w'.toLeaders = w.toLeaders) (am : ∀ m t p k, w.committed t p k → w.acknowledged m t p → w'.acknowledged m t p)
    (vm : ∀ m t x c l, w.leader t ≠ none → w.votedFor m t x c l → w'.votedFor m t x c l) : Shown first w.toLeaders w' n answer where
  past := by rw [e]; exact h.past
  commits := fun t p k c => by
    obtain ⟨_, _, _, _, _, _, _, Q, q, a⟩ := h.commits t p k c
    exact ⟨Q, q, fun m hm => ⟨am m t p k c (a m hm), fun a ha => by rw [no m] at ha; cases ha⟩⟩
  leaders := fun t x l => by
    obtain ⟨Q, q, _, a⟩ := h.elected t x l
    exact ⟨Q, q, fun m hm => ⟨by obtain ⟨b, a⟩ := a m hm; exact ⟨b, vm _ _ _ _ _ (by rw [l]; simp) a⟩, fun a ha => by rw [no m] at ha; cases ha⟩⟩

/-- When the voters have answered, what the node had acknowledged is committed, or does not count. -/
theorem settled {w : Cluster Node Command} (h : Invariant first w) {n : Node} (r : Recovering first w n)
    {K : Log Node Command} (N : Newest first w n (w.firstAnswer n) K) (voters : ∀ m, m ≠ n → (latestConfiguration first K).Votes m → w.firstAnswer n m ≠ none)
    (complete : (latestConfiguration first K).outgoing ≠ [] ∨ upToConfiguration K = [] ∨
      Settled w.toLeaders (w.currentTerm n) K ∨ ∀ m, m ≠ n → w.firstAnswer n m ≠ none) :
    (∀ t p, Own t p → w.acknowledged n t p → Lacked w t p (w.currentTerm n + 1) ∨ ∃ s q k, w.committed s q k ∧ p <+: q) ∧
    (∀ t who c l, w.votedFor n t who c l → t ≤ w.currentTerm n ∨ Beaten first w t who c ∨ w.leader t ≠ none) ∧
    ∀ t, (w.candidate n t ≠ none ∨ ∃ p, w.acknowledged n t p) → w.leader t ≠ none := by
  obtain ⟨v, s, ack, vote, cand⟩ := r.before
  refine ⟨fun t p own a => ?_, fun t who c l a => ?_, fun t a => ?_⟩
  · apply Classical.byContradiction
    intro no
    rw [not_or] at no
    obtain ⟨nl, nc⟩ := no
    obtain ⟨lt, pt⟩ := ack t p a
    obtain ⟨x, hx⟩ := Option.ne_none_iff_exists'.mp lt
    have gl := (s.past.leaderLogs t lt).pre pt
    obtain ⟨g1, g2, g3⟩ := s.past.grows.1 t lt
    have el : v.electedLog t <+: p := by
      obtain ⟨q, e, rfl, he⟩ := own
      have := (gl q e List.prefix_rfl).2.2.1
      rw [he] at this; exact this.trans (List.prefix_append _ _)
    refine nc ?_
    have ans := asked h r s N voters complete gl (s.past.leadersVote t x hx p el pt) fun T p₁ k hT c => by
      obtain ⟨lT, ⟨q', e', rfl, he'⟩, pL, _⟩ := h.commits T p₁ k c
      rcases Nat.lt_trichotomy T t with lt | rfl | gt
      · have := leader_completeness h.sound c lt (by rw [g1, hx]; simp)
        rw [g2] at this; exact this.trans el
      · rcases List.prefix_or_prefix_of_prefix pL (pt.trans g3) with y | y
        · exact y
        · exact absurd ⟨T, _, k, c, y⟩ nc
      · by_cases y : p <+: w.electedLog T
        · have := (h.leaderLogs T lT q' e' pL).2.2.1
          rw [he'] at this
          exact absurd ⟨T, _, k, c, (y.trans this).trans (List.prefix_append _ _)⟩ nc
        · exact absurd ⟨T, gt, by omega, lT, y⟩ nl
    obtain ⟨p', k', c, d⟩ := r.counted t x p (by rw [g1, hx]) ans a
    exact ⟨t, p', k', c, d⟩
  · apply Classical.byContradiction
    intro no
    rw [not_or, not_or, Classical.not_not] at no
    obtain ⟨late, nb, nl⟩ := no
    rcases vote t who c l a with x | ⟨gc, ml⟩
    · exact late x
    obtain ⟨_, gc', tc, _⟩ := h.votes n t who c l a
    rcases asked h r s N voters complete gc ml fun T p k hT c' => Classical.byContradiction fun y =>
      nb (beaten h who gc' tc c' (by omega) y) with rfl | x
    · exact r.noOwnVote t c l nl a
    · exact late (r.voted t who c l a nl x)
  · have : v.leader t ≠ none := by
      rcases a with a | ⟨p, a⟩
      · exact cand t a
      · exact (ack t p a).1
    rw [(s.past.grows.1 t this).1]; exact this

/-- A log that is as up-to-date as the second answers has all that the recovering node acknowledged
    and that can still be committed. -/
theorem restored {w : Cluster Node Command} (h : Invariant first w) {n : Node} (r : Recovering first w n) {c : Log Node Command} (up : CaughtUp first w n c)
    (gc : FromLeaders first w c) {t : Nat} {p : Log Node Command} (own : Own t p) (a : w.acknowledged n t p) : p <+: c ∨ Lacked w t p (w.currentTerm n + 1) := by
  obtain ⟨v, s, ack, _⟩ := r.after up.hasAsked
  obtain ⟨K, N, uK⟩ := up.isNewest
  rcases ack t p own a with x | ⟨T, q, k, c, pq⟩
  · exact Or.inr x
  · exact Or.inl (pq.trans (passes h (b := 0) (s.past.grows.2 _ _ _ c) (known h r (fun _ _ => Or.inr) N.isKnown).1 gc uK (Or.inl (newest_has h r (fun _ _ => Or.inr) s N c))))

/-- It has reached the terms in which it took part, except for votes that do not matter. -/
theorem reached {w : Cluster Node Command} (h : Invariant first w) {n : Node} (r : Recovering first w n) {c : Log Node Command} (up : CaughtUp first w n c) :
    (∀ t who c l, w.votedFor n t who c l → t ≤ w.currentTerm n ∨ Beaten first w t who c) ∧
    ∀ t, (w.candidate n t ≠ none ∨ ∃ p, w.acknowledged n t p) → t ≤ w.currentTerm n := by
  obtain ⟨v, s, _, vote, cand⟩ := r.after up.hasAsked
  obtain ⟨K, N, uK⟩ := up.isNewest
  obtain ⟨gK, tK⟩ := known h r (fun _ _ => Or.inr) N.isKnown
  have leaders : ∀ t, v.leader t ≠ none → t ≤ w.currentTerm n := by
    intro t lt
    apply Classical.byContradiction
    intro late
    obtain ⟨x, hx⟩ := Option.ne_none_iff_exists'.mp lt
    obtain ⟨g1, g2, _⟩ := s.past.grows.1 t lt
    have gl := (s.past.leaderLogs t lt).pre (s.past.appendOnly t lt)
    obtain ⟨Q, q, a⟩ := s.leaders t x hx
    have ne := near h s.past gK gl (fun t p k c => newest_has h r (fun _ _ => Or.inr) s N c) tK fun T p k hT c => by
      rw [← g2]; exact leader_completeness h.sound c (by omega) (by rw [g1]; exact lt)
    rw [← latestConfiguration_eq first (upToConfiguration_twice (v.electedLog t))] at q
    obtain ⟨m, b, hm, mb, nr⟩ := hit N.notLost (by rcases ne with x | x | x; exact Or.inl x.symm; exact Or.inr (Or.inr x); exact Or.inr (Or.inl x))
      (hasVoters h (gl.mono s.past.grows)) q
    exact late ((a m hm).2 b mb nr)
  refine ⟨fun t who c l a => ?_, fun t a => leaders t (cand t a)⟩
  rcases vote t who c l a with x | x | x
  · exact Or.inl x
  · exact Or.inr x
  · exact Or.inl (leaders t x)

theorem Grows.trans {u v w : Leaders Node Command} (x : Grows u v) (y : Grows v w) : Grows u w :=
  ⟨fun t a => by
    obtain ⟨b1, b2, b3⟩ := x.1 t a
    obtain ⟨c1, c2, c3⟩ := y.1 t (by rw [b1]; exact a)
    exact ⟨c1.trans b1, c2.trans b2, b3.trans c3⟩, fun _ _ _ a => y.2 _ _ _ (x.2 _ _ _ a)⟩

theorem Shown.mono {v : Leaders Node Command} {w w' : Cluster Node Command} {n : Node} {answer : Node → Option (Answer Node Command)} (s : Shown first v w n answer)
    (x : Grows w.toLeaders w'.toLeaders) (cur : w.currentTerm n ≤ w'.currentTerm n)
    (am : ∀ m t p k, w.committed t p k → w.acknowledged m t p → w'.acknowledged m t p)
    (vm : ∀ m t y c l, w.leader t ≠ none → w.votedFor m t y c l → w'.votedFor m t y c l) : Shown first v w' n answer where
  past := { s.past with grows := Grows.trans s.past.grows x }
  commits := fun t p k c => by
    obtain ⟨Q, q, a⟩ := s.commits t p k c
    exact ⟨Q, q, fun m hm => ⟨am m t p k (s.past.grows.2 _ _ _ c) (a m hm).1, fun b hb nr => ((a m hm).2 b hb nr).imp id fun y => y.mono x (by omega)⟩⟩
  leaders := fun t y l => by
    obtain ⟨Q, q, a⟩ := s.leaders t y l
    refine ⟨Q, q, fun m hm => ⟨?_, fun b hb nr => Nat.le_trans ((a m hm).2 b hb nr) cur⟩⟩
    obtain ⟨b, d⟩ := (a m hm).1
    exact ⟨b, vm _ _ _ _ _ (by rw [(s.past.grows.1 t (by rw [l]; simp)).1, l]; simp) d⟩

/-- One more node `m` has answered. -/
theorem Shown.more {v : Leaders Node Command} {w : Cluster Node Command} (h : Invariant first w) {n : Node} {answer : Node → Option (Answer Node Command)}
    (s : Shown first v w n answer) (m : Node) (cur : w.currentTerm m ≤ w.currentTerm n) :
    Shown first v w n (fun k => if k = m then some ⟨w.log m, w.recovering m⟩ else answer k) where
  past := s.past
  commits := fun t p k c => by
    obtain ⟨Q, q, a⟩ := s.commits t p k c
    refine ⟨Q, q, fun j hj => ⟨(a j hj).1, fun b hb nr => ?_⟩⟩
    by_cases jm : j = m
    · subst jm; simp at hb; subst hb
      have := h.followed j
      exact (h.kept j t p (h.commits t p k (s.past.grows.2 _ _ _ c)).2.1 nr (a j hj).1).imp id fun y => y.mono (Grows.refl _) (by omega)
    · simp only [jm, if_false] at hb; exact (a j hj).2 b hb nr
  leaders := fun t x l => by
    obtain ⟨Q, q, a⟩ := s.leaders t x l
    refine ⟨Q, q, fun j hj => ⟨(a j hj).1, fun b hb nr => ?_⟩⟩
    by_cases jm : j = m
    · subst jm; simp at hb; subst hb
      obtain ⟨g1, g2, _⟩ := s.past.grows.1 t (by rw [l]; simp)
      obtain ⟨u, hu⟩ := (a j hj).1
      rcases (h.votes _ _ _ _ _ hu).2.2.2.2.2 with y | y
      · rw [← g2] at y; exact absurd y (not_beaten (h.elected t x (g1.trans l)))
      · have := h.followed j; have := h.voted j
        rcases y.1 nr with y | y <;> omega
    · simp only [jm, if_false] at hb; exact (a j hj).2 b hb nr

/-- Steps that do not concern the recovering node `n`. -/
theorem Recovering.mono {w w' : Cluster Node Command} (h : Invariant first w) {n : Node} (r : Recovering first w n) (x : Grows w.toLeaders w'.toLeaders)
    (cur : w.currentTerm n ≤ w'.currentTerm n) (ak : ∀ t p, w'.acknowledged n t p → w.acknowledged n t p)
    (am : ∀ m t p k, w.committed t p k → w.acknowledged m t p → w'.acknowledged m t p) (cand : ∀ t, w'.candidate n t ≠ none → w.candidate n t ≠ none)
    (vn : ∀ t y c l, w'.votedFor n t y c l → w.votedFor n t y c l) (vm : ∀ m t y c l, w.leader t ≠ none → w.votedFor m t y c l → w'.votedFor m t y c l)
    (bm : ∀ t y c, Beaten first w t y c → Beaten first w' t y c)
    (f : w'.firstAnswer n = w.firstAnswer n) (s : w'.secondAnswer n = w.secondAnswer n) (g : w'.asksAgain n → w.asksAgain n) : Recovering first w' n := by
  have none : ∀ t, w'.leader t = none → w.leader t = none := fun t a => Classical.byContradiction fun b => b ((x.1 t b).1.symm.trans a)
  refine { counted := ?_, noCandidate := ?_, voted := ?_, noOwnVote := ?_, answers := ?_, before := ?_, after := ?_ }
  · intro t y p a b c
    rw [f] at b
    rw [(x.1 t (h.acks _ _ _ (ak t p c)).1).1] at a
    obtain ⟨p', k', d, e⟩ := r.counted t y p a b (ak t p c)
    exact ⟨p', k', x.2 _ _ _ d, e⟩
  · exact fun t a => Classical.byContradiction fun c => cand t c (r.noCandidate t (none t a))
  · intro t who c l a b d
    rw [f] at d
    exact Nat.le_trans (r.voted t who c l (vn _ _ _ _ a) (none t b) d) cur
  · exact fun t c l a b => r.noOwnVote t c l (none t a) (vn _ _ _ _ b)
  · intro m a b
    rw [f, s] at b
    obtain ⟨c, d⟩ := r.answers m a b
    exact ⟨c.mono x, fun e he => Nat.le_trans (d e he) cur⟩
  · obtain ⟨v, a, b, c, d⟩ := r.before
    exact ⟨v, f ▸ a.mono x cur am vm, fun t p e => b t p (ak t p e), fun t who e l y => (c t who e l (vn _ _ _ _ y)).imp (Nat.le_trans · cur) id,
      fun t e => d t (cand t e)⟩
  · intro a
    obtain ⟨v, a, b, c, d⟩ := r.after (g a)
    exact ⟨v, s ▸ a.mono x cur am vm, fun t p o e => (b t p o (ak t p e)).imp (·.mono x (by omega)) id,
      fun t who e l y => (c t who e l (vn _ _ _ _ y)).imp (Nat.le_trans · cur) (Or.imp (bm _ _ _) id),
      fun t e => d t (e.imp (cand t) fun ⟨p, e⟩ => ⟨p, ak t p e⟩)⟩

def Always (first : Configuration Node) (w : Cluster Node Command) : Prop := Invariant first w ∧ ∀ n, w.recovering n → Recovering first w n

theorem preserve (first : Configuration Node) (w w' : Cluster Node Command) (a : Always first w) (s : Step first w w') : Always first w' := by
  obtain ⟨h, hr⟩ := a
  have S := Grows.refl w.toLeaders
  cases s with
  | campaign n t nr ml hc =>
    have ge := update_ge w.currentTerm n t (Nat.le_of_lt hc)
    have keep : ∀ m s c, w.candidate m s = some c → update2 w.candidate n t (some (w.log n)) m s = some c := by
      intro m s c hm
      by_cases hx : m = n ∧ s = t
      · obtain ⟨rfl, rfl⟩ := hx; have := (h.candidates _ _ _ hm).2.2.2 nr; omega
      · simp [update2, hx, hm]
    constructor
    · refine { h with
               logTerms := fun m e he => Nat.le_trans (h.logTerms m e he) (ge m), followed := fun m => Nat.le_trans (h.followed m) (ge m),
               voted := fun m => Nat.le_trans (h.voted m) (ge m), candidates := ?_, requests := ?_, elected := ?_ }
      · intro m s c hm
        by_cases hx : m = n ∧ s = t
        · obtain ⟨rfl, rfl⟩ := hx
          simp [update2] at hm; subst hm
          exact ⟨h.logs _, fun e he => Nat.lt_of_le_of_lt (h.logTerms _ e he) hc, ml, fun _ => by simp only [update_eq]; exact Nat.le_refl _⟩
        · simp [update2, hx] at hm
          obtain ⟨a, b, c, d⟩ := h.candidates _ _ _ hm
          exact ⟨a, b, c, fun v => Nat.le_trans (d v) (ge m)⟩
      · rintro m s c (hm | ⟨rfl, rfl, rfl⟩)
        · exact h.requests m s c hm
        · exact ⟨h.logs _, fun e he => Nat.lt_of_le_of_lt (h.logTerms _ e he) hc, ml⟩
      · intro s who hs
        obtain ⟨Q, a, b, c⟩ := h.elected s who hs
        exact ⟨Q, a, keep _ _ _ b, c⟩
    · intro k hk
      have kn : k ≠ n := by rintro rfl; exact nr hk
      exact (hr k hk).mono h S (ge k) (fun _ _ => id) (fun _ _ _ _ _ => id) (fun s => by simp [update2, kn]) (fun _ _ _ _ => id) (fun _ _ _ _ _ _ => id)
        (fun _ _ _ => id) rfl rfl id
  | vote n who t c nr hask hfree hfol hcur up =>
    have ge := update_ge w.currentTerm n t hcur
    have gv := update_ge w.votedTerm n t (Nat.le_of_lt hfree)
    obtain ⟨gc, tc, ml⟩ := h.requests _ _ _ hask
    have bm : ∀ s y d, Beaten first w s y d → Beaten first { w with
        currentTerm := update w.currentTerm n t, votedTerm := update w.votedTerm n t,
        votedFor := fun m s x d l => w.votedFor m s x d l ∨ (m = n ∧ s = t ∧ x = who ∧ d = c ∧ l = w.log n) } s y d := fun s y d b => by
      refine b.mono (fun _ _ _ => id) (fun _ _ _ _ _ => id) ?_
      rintro m l (v | ⟨rfl, rfl, rfl, rfl, rfl⟩)
      · exact Or.inl v
      · exact Or.inr fun s p k _ com ack => passes h com (h.logs _) gc up (h.kept _ s p (h.commits _ _ _ com).2.1 nr ack)
    constructor
    · refine { h with
               logTerms := fun m e he => Nat.le_trans (h.logTerms m e he) (ge m), followed := fun m => Nat.le_trans (h.followed m) (ge m),
               voted := ?_, candidates := fun m s d hm => ?_, votes := ?_, oneVote := ?_, elected := ?_ }
      · intro m
        by_cases hx : m = n
        · subst hx; simp only [update_eq]; exact Nat.le_refl _
        · simp only [update_ne _ _ hx]; exact h.voted m
      · obtain ⟨a, b, c, d⟩ := h.candidates _ _ _ hm
        exact ⟨a, b, c, fun v => Nat.le_trans (d v) (ge m)⟩
      · rintro m s y d l (v | ⟨rfl, rfl, rfl, rfl, rfl⟩)
        · exact (h.votes _ _ _ _ _ v).mono S (bm _ _ _) (fun r => ⟨r, gv m, Nat.le_refl _⟩) fun _ _ => id
        · exact ⟨h.logs _, gc, tc, up, ml, Or.inr ⟨fun _ => Or.inl (by simp only [update_eq]; exact Nat.le_refl _), fun s p own _ ack =>
            (h.kept _ s p own nr ack).imp id (·.mono S hfol)⟩⟩
      · have old : ∀ y d l, w.votedFor n t y d l → Beaten first w t y d := fun y d l v => by
          rcases (h.votes _ _ _ _ _ v).2.2.2.2.2 with x | x
          · exact x
          · rcases x.1 nr with x | x <;> omega
        rintro m s y d l y' d' l' (v | ⟨rfl, rfl, rfl, rfl, rfl⟩) (v' | ⟨e1, e2, rfl, rfl, rfl⟩)
        · exact (h.oneVote _ _ _ _ _ _ _ _ v v').imp (bm _ _ _) (Or.imp (bm _ _ _) id)
        · subst e1 e2; exact Or.inl (bm _ _ _ (old _ _ _ v))
        · exact Or.inr (Or.inl (bm _ _ _ (old _ _ _ v')))
        · exact Or.inr (Or.inr rfl)
      · intro s y hs
        obtain ⟨Q, a, b, c⟩ := h.elected s y hs
        exact ⟨Q, a, b, fun m hm => let ⟨l, hl⟩ := c m hm; ⟨l, Or.inl hl⟩⟩
    · intro k hk
      have kn : k ≠ n := by rintro rfl; exact nr hk
      exact (hr k hk).mono h S (ge k) (fun _ _ => id) (fun _ _ _ _ _ => id) (fun _ => id) (fun _ _ _ _ v => v.resolve_right fun e => kn e.1)
        (fun _ _ _ _ _ _ => Or.inl) bm rfl rfl id
  | elect who t c Q hnone hcand hQ hv =>
    have ne : ∀ s, w.leader s ≠ none → s ≠ t := by rintro s hs rfl; exact hs hnone
    have x : Grows w.toLeaders { w.toLeaders with leader := update w.leader t (some who), electedLog := update w.electedLog t c, leaderLog := update w.leaderLog t c } := by
      refine ⟨fun s hs => ?_, fun _ _ _ h => h⟩
      simp only [update_ne _ _ (ne s hs)]
      exact ⟨trivial, trivial, List.prefix_rfl⟩
    have up : ∀ s, w.leader s ≠ none → update w.leader t (some who) s ≠ none := fun s hs => by rw [update_ne _ _ (ne s hs)]; exact hs
    obtain ⟨gc, tc, ml, _⟩ := h.candidates who t c hcand
    have hv : ∀ n, Q n → ∃ l, w.votedFor n t who c l := fun n hn => by
      obtain ⟨c', l, a, b⟩ := hv n hn
      have e := same_last_entry (h.votes _ _ _ _ _ a).2.1 gc b
      exact ⟨l, e ▸ a⟩
    constructor
    · refine { requests := fun m s c r => ⟨(h.requests m s c r).1.mono x, (h.requests m s c r).2.1, (h.requests m s c r).2.2.mono x⟩, leaderLogs := ?_, leaderTerms := ?_,
               appendOnly := ?_, leadersVote := ?_, logs := fun m => (h.logs m).mono x, logTerms := h.logTerms, candidates := ?_,
               followed := h.followed, voted := h.voted, acks := ?_, kept := ?_, votes := ?_, oneVote := h.oneVote, elected := ?_, commits := ?_ }
      · intro s hs
        by_cases hx : s = t
        · subst hx; simp only [update_eq]; exact gc.mono x
        · simp only [update_ne _ _ hx] at hs ⊢; exact (h.leaderLogs s hs).mono x
      · intro s hs
        by_cases hx : s = t
        · subst hx; simp only [update_eq]; exact fun e he => Nat.le_of_lt (tc e he)
        · simp only [update_ne _ _ hx] at hs ⊢; exact h.leaderTerms s hs
      · intro s hs
        by_cases hx : s = t
        · subst hx; simp only [update_eq]; exact List.prefix_rfl
        · simp only [update_ne _ _ hx] at hs ⊢; exact h.appendOnly s hs
      · intro s y hs l a b
        by_cases hx : s = t
        · subst hx; simp only [update_eq] at hs a b; cases hs
          rw [← anti a b]; exact ml.mono x
        · simp only [update_ne _ _ hx] at hs a b; exact (h.leadersVote s y hs l a b).mono x
      · intro m s c' hm
        obtain ⟨a, b, d, e⟩ := h.candidates m s c' hm
        exact ⟨a.mono x, b, d.mono x, e⟩
      · intro m s p hm
        obtain ⟨a, b, d⟩ := h.acks m s p hm
        exact ⟨up s a, b.trans (x.1 s a).2.2, d⟩
      · intro m s p own nr hm
        exact (h.kept m s p own nr hm).imp id (fun k => k.mono x (Nat.le_refl _))
      · intro m s y d l v
        exact (h.votes m s y d l v).mono x id (fun r => ⟨r, Nat.le_refl _, Nat.le_refl _⟩) (fun _ _ => id)
      · intro s who' hs
        by_cases hx : s = t
        · subst hx; simp only [update_eq] at hs ⊢; cases hs; exact ⟨Q, hQ, hcand, hv⟩
        · simp only [update_ne _ _ hx] at hs ⊢; exact h.elected s who' hs
      · intro s p k hp
        obtain ⟨a, b⟩ := h.commits s p k hp
        simp only [update_ne _ _ (ne s a)]; exact ⟨a, b⟩
    · intro k hk
      exact (hr k hk).mono h x (Nat.le_refl _) (fun _ _ => id) (fun _ _ _ _ _ => id) (fun _ => id) (fun _ _ _ _ => id) (fun _ _ _ _ _ _ => id) (fun _ _ _ => id) rfl rfl id
  | append t e he hm stays =>
    have x : Grows w.toLeaders { w.toLeaders with leaderLog := update w.leaderLog t (w.leaderLog t ++ [e]) } := by
      refine ⟨fun s hs => ⟨rfl, rfl, ?_⟩, fun _ _ _ h => h⟩
      by_cases hx : s = t
      · subst hx; simp only [update_eq]; exact List.prefix_append _ _
      · simp only [update_ne _ _ hx]; exact List.prefix_rfl
    constructor
    · refine { requests := fun m s c r => ⟨(h.requests m s c r).1.mono x, (h.requests m s c r).2.1, (h.requests m s c r).2.2.mono x⟩, leaderLogs := ?_, leaderTerms := ?_,
               appendOnly := fun s hs => (h.appendOnly s hs).trans (x.1 s hs).2.2, leadersVote := ?_,
               logs := fun m => (h.logs m).mono x, logTerms := h.logTerms, candidates := ?_, followed := h.followed, voted := h.voted, acks := ?_,
               kept := ?_, votes := ?_, oneVote := h.oneVote, elected := h.elected, commits := ?_ }
      · intro s hs
        by_cases hx : s = t
        · subst hx
          have g := (h.leaderLogs s hs).mono x
          simp only [update_eq]
          intro q f hq
          rcases prefix_concat hq with heq | hpr
          · obtain ⟨h1, h2⟩ := List.append_inj' heq rfl
            simp at h2; subst h1; subst h2
            refine ⟨he ▸ hs, ?_, he ▸ h.appendOnly s hs, he ▸ h.leaderTerms s hs, fun m => ⟨he ▸ (hm m).1.mono x, (hm m).2⟩⟩
            rw [he]; simp only [update_eq]; exact List.prefix_rfl
          · exact g q f hpr
        · simp only [update_ne _ _ hx]; exact (h.leaderLogs s hs).mono x
      · intro s hs f hf
        by_cases hx : s = t
        · subst hx; simp only [update_eq] at hf
          rcases List.mem_append.mp hf with hf | hf
          · exact h.leaderTerms s hs f hf
          · simp at hf; subst hf; exact Nat.le_of_eq he
        · simp only [update_ne _ _ hx] at hf; exact h.leaderTerms s hs f hf
      · intro s y hs l a b
        by_cases hx : s = t
        · subst hx; simp only [update_eq] at b
          rcases prefix_concat b with rfl | b
          · by_cases c : e.isConfiguration
            · exact Or.inl (stays c y hs)
            · refine MayLead.same ?_ ((h.leadersVote s y hs _ (h.appendOnly s (by rw [show w.leader s = some y from hs]; simp)) List.prefix_rfl).mono x)
              rw [upToConfiguration_concat, if_neg c]
          · exact (h.leadersVote s y hs l a b).mono x
        · simp only [update_ne _ _ hx] at b; exact (h.leadersVote s y hs l a b).mono x
      · intro m s c' hm
        obtain ⟨a, b, d, e⟩ := h.candidates m s c' hm
        exact ⟨a.mono x, b, d.mono x, e⟩
      · intro m s p hm
        obtain ⟨a, b, d⟩ := h.acks m s p hm
        exact ⟨a, b.trans (x.1 s a).2.2, d⟩
      · intro m s p own nr hm
        exact (h.kept m s p own nr hm).imp id (fun k => k.mono x (Nat.le_refl _))
      · intro m s y d l v
        exact (h.votes m s y d l v).mono x id (fun r => ⟨r, Nat.le_refl _, Nat.le_refl _⟩) (fun _ _ => id)
      · intro s p k hp
        obtain ⟨a, b, c, d, e⟩ := h.commits s p k hp
        exact ⟨a, b, c.trans (x.1 s a).2.2, d.trans (x.1 s a).2.2, e⟩
    · intro k hk
      exact (hr k hk).mono h x (Nat.le_refl _) (fun _ _ => id) (fun _ _ _ _ _ => id) (fun _ => id) (fun _ _ _ _ => id) (fun _ _ _ _ _ _ => id) (fun _ _ _ => id) rfl rfl id
  | appendEntries n s l hl hcur hfrom keeps =>
    have ge := update_ge w.currentTerm n s hcur
    have fs : w.followedTerm n ≤ s := Nat.le_trans (h.followed n) hcur
    have fe := update_ge w.followedTerm n s fs
    constructor
    · refine { h with
               logs := ?_, logTerms := ?_, candidates := ?_, followed := ?_, voted := fun m => Nat.le_trans (h.voted m) (ge m), acks := ?_, kept := ?_, votes := ?_ }
      · intro m
        by_cases hx : m = n
        · subst hx; simp only [update_eq]
          rcases hfrom with rfl | hp
          · exact h.logs _
          · exact (h.leaderLogs s hl).pre hp
        · simp only [update_ne _ _ hx]; exact h.logs m
      · intro m e he
        by_cases hx : m = n
        · subst hx; simp only [update_eq] at he ⊢
          rcases hfrom with rfl | hp
          · exact Nat.le_trans (h.logTerms _ e he) hcur
          · exact h.leaderTerms s hl e (hp.subset he)
        · simp only [update_ne _ _ hx] at he ⊢; exact h.logTerms m e he
      · intro m
        by_cases hx : m = n
        · subst hx; simp only [update_eq]; exact Nat.le_refl _
        · simp only [update_ne _ _ hx]; exact h.followed m
      · intro m t c hm
        obtain ⟨a, b, c, d⟩ := h.candidates _ _ _ hm
        exact ⟨a, b, c, fun v => Nat.le_trans (d v) (ge m)⟩
      · intro m t p hm
        obtain ⟨a, b, c⟩ := h.acks m t p hm
        exact ⟨a, b, fun v => Nat.le_trans (c v) (fe m)⟩
      · intro m t p own nr hm
        by_cases hx : m = n
        · subst hx; simp only [update_eq]
          rcases h.kept m t p own nr hm with k | k
          · by_cases hp : p <+: w.leaderLog s
            · exact Or.inl (keeps p k hp)
            · obtain ⟨_, b, c⟩ := h.acks m t p hm
              have c := c nr
              have : t ≠ s := by rintro rfl; exact hp b
              exact Or.inr ⟨s, by omega, by omega, hl, fun he => hp (he.trans (h.appendOnly s hl))⟩
          · exact Or.inr (k.mono S (by omega))
        · simp only [update_ne _ _ hx]; exact h.kept m t p own nr hm
      · intro m t y d l v
        exact (h.votes m t y d l v).mono S id (fun r => ⟨r, Nat.le_refl _, fe m⟩) (fun _ _ => id)
    · intro k hk
      exact (hr k hk).mono h S (ge k) (fun _ _ => id) (fun _ _ _ _ _ => id) (fun _ => id) (fun _ _ _ _ => id) (fun _ _ _ _ _ _ => id) (fun _ _ _ => id) rfl rfl id
  | acknowledge n t p nr hl hcur hfol hlog hL =>
    have bm : ∀ s y d, Beaten first w s y d → Beaten first { w with acknowledged := fun m s q => w.acknowledged m s q ∨ (m = n ∧ s = t ∧ q = p) } s y d :=
      fun s y d b => b.mono (fun _ _ _ => id) (fun _ _ _ _ _ => Or.inl) fun _ _ => Or.inl
    constructor
    · refine { h with
               acks := ?_, kept := ?_, votes := ?_, oneVote := fun m s y d l y' d' l' v v' => (h.oneVote m s y d l y' d' l' v v').imp (bm _ _ _) (Or.imp (bm _ _ _) id),
               commits := ?_ }
      · rintro m s q (hm | ⟨rfl, rfl, rfl⟩)
        · exact h.acks m s q hm
        · exact ⟨hl, hL, fun _ => Nat.le_of_eq hfol.symm⟩
      · rintro m s q own nm (hm | ⟨rfl, rfl, rfl⟩)
        · exact h.kept m s q own nm hm
        · exact Or.inl hlog
      · intro m s y d l v
        obtain ⟨a, b, c, e, f, g⟩ := h.votes m s y d l v
        refine ⟨a, b, c, e, f, ?_⟩
        rcases g with g | ⟨g, u⟩
        · exact Or.inl (bm _ _ _ g)
        · refine Or.inr ⟨g, ?_⟩
          rintro s' q own hs (ha | ⟨e1, e2, _⟩)
          · exact u s' q own hs ha
          · subst e1 e2; exfalso; have := h.followed m; have := h.voted m; rcases g nr with g | g <;> omega
      · intro s q k hq
        obtain ⟨a, b, c, d, e, f, g, Q, i, j⟩ := h.commits s q k hq
        exact ⟨a, b, c, d, e, f, g, Q, i, fun m hm => Or.inl (j m hm)⟩
    · intro k hk
      refine (hr k hk).mono h S (Nat.le_refl _) ?_ (fun _ _ _ _ _ => Or.inl) (fun _ => id) (fun _ _ _ _ => id) (fun _ _ _ _ _ _ => id) bm rfl rfl id
      rintro s q (ha | ⟨rfl, _, _⟩)
      · exact ha
      · exact absurd hk nr
  | commit t q e Q hl hL he hQ ha =>
    have x : Grows w.toLeaders { w.toLeaders with committed := fun s p k => w.committed s p k ∨ (s = t ∧ p = q ++ [e] ∧ k = upToConfiguration (w.leaderLog t)) } :=
      ⟨fun s _ => ⟨rfl, rfl, List.prefix_rfl⟩, fun _ _ _ h => Or.inl h⟩
    have bm : ∀ s y d, Beaten first w s y d → Beaten first { w with
        committed := fun s p k => w.committed s p k ∨ (s = t ∧ p = q ++ [e] ∧ k = upToConfiguration (w.leaderLog t)) } s y d :=
      fun s y d b => b.mono (fun _ _ _ => Or.inl) (fun _ _ _ _ _ => id) fun _ _ => Or.inl
    constructor
    · refine { requests := fun m s c r => ⟨(h.requests m s c r).1.mono x, (h.requests m s c r).2.1, (h.requests m s c r).2.2.mono x⟩,
               leaderLogs := fun s hs => (h.leaderLogs s hs).mono x, leaderTerms := h.leaderTerms, appendOnly := h.appendOnly,
               leadersVote := fun s y hs l a b => (h.leadersVote s y hs l a b).mono x,
               logs := fun m => (h.logs m).mono x, logTerms := h.logTerms,
               candidates := fun m s c hm => ⟨(h.candidates m s c hm).1.mono x, (h.candidates m s c hm).2.1, (h.candidates m s c hm).2.2.1.mono x, (h.candidates m s c hm).2.2.2⟩,
               followed := h.followed, voted := h.voted, elected := h.elected, acks := h.acks, kept := h.kept, votes := ?_,
               oneVote := fun m s y d l y' d' l' v v' => (h.oneVote m s y d l y' d' l' v v').imp (bm _ _ _) (Or.imp (bm _ _ _) id), commits := ?_ }
      · intro m s y d l v
        exact (h.votes m s y d l v).mono x (bm _ _ _) (fun r => ⟨r, Nat.le_refl _, Nat.le_refl _⟩) (fun _ _ => id)
      · rintro s p k (hk | ⟨rfl, rfl, rfl⟩)
        · exact h.commits s p k hk
        · refine ⟨hl, ⟨q, e, rfl, he⟩, hL, upToConfiguration_prefix _, upToConfiguration_twice _, upToConfiguration_mono hL,
            upToConfiguration_mono (h.appendOnly _ hl), Q, ?_, ha⟩
          rw [latestConfiguration_eq first (upToConfiguration_twice (w.leaderLog s))]; exact hQ
    · intro k hk
      exact (hr k hk).mono h x (Nat.le_refl _) (fun _ _ => id) (fun _ _ _ _ _ => id) (fun _ => id) (fun _ _ _ _ => id) (fun _ _ _ _ _ _ => id) bm rfl rfl id
  | powerCut n l hp keeps =>
    constructor
    · refine { h with
               logs := ?_, logTerms := ?_, kept := ?_ }
      · intro m
        by_cases hx : m = n
        · subst hx; simp only [update_eq]; exact (h.logs _).pre hp
        · simp only [update_ne _ _ hx]; exact h.logs m
      · intro m e he
        by_cases hx : m = n
        · subst hx; simp only [update_eq] at he; exact h.logTerms _ e (hp.subset he)
        · simp only [update_ne _ _ hx] at he; exact h.logTerms m e he
      · intro m t p own nm hm
        by_cases hx : m = n
        · subst hx; simp only [update_eq]; exact (h.kept _ t p own nm hm).imp (keeps t p hm) id
        · simp only [update_ne _ _ hx]; exact h.kept m t p own nm hm
    · intro k hk
      exact (hr k hk).mono h S (Nat.le_refl _) (fun _ _ => id) (fun _ _ _ _ _ => id) (fun _ => id) (fun _ _ _ _ => id) (fun _ _ _ _ _ _ => id) (fun _ _ _ => id) rfl rfl id
  | loseLog n l t₀ hp ht₀ =>
    have am : ∀ m t p k, w.committed t p k → w.acknowledged m t p → acknowledgedWithout w n n m t p := fun m t p k a b => ⟨b, fun _ _ => ⟨p, k, a, List.prefix_rfl⟩⟩
    have vm : ∀ m t y c l, w.leader t ≠ none → w.votedFor m t y c l → votesWithoutOwn w n m t y c l := fun m t y c l a b => ⟨b, fun e => a e.2.2⟩
    have bm : ∀ s y d, Beaten first w s y d → Beaten first { w with
        log := update w.log n l, currentTerm := update w.currentTerm n t₀, votedTerm := update w.votedTerm n 0, followedTerm := update w.followedTerm n 0,
        recovering := fun m => w.recovering m ∨ m = n, acknowledged := acknowledgedWithout w n n,
        candidate := fun m t => if m = n ∧ w.leader t = none then none else w.candidate m t, votedFor := votesWithoutOwn w n,
        firstAnswer := update w.firstAnswer n (fun _ => none), asksAgain := fun m => w.asksAgain m ∧ m ≠ n,
        secondAnswer := update w.secondAnswer n (fun _ => none) } s y d := fun s y d b => b.mono (fun _ _ _ => id) am fun _ _ v => Or.inl v.1
    constructor
    · refine { h with
               logs := ?_, logTerms := ?_, followed := ?_, voted := ?_, candidates := ?_, acks := ?_, kept := ?_, votes := ?_,
               oneVote := fun m s y d l y' d' l' v v' => (h.oneVote m s y d l y' d' l' v.1 v'.1).imp (bm _ _ _) (Or.imp (bm _ _ _) id), elected := ?_, commits := ?_ }
      · intro m
        by_cases hx : m = n
        · subst hx; simp only [update_eq]; exact (h.logs _).pre hp
        · simp only [update_ne _ _ hx]; exact h.logs m
      · intro m e he
        by_cases hx : m = n
        · subst hx; simp only [update_eq] at he ⊢; exact ht₀ e he
        · simp only [update_ne _ _ hx] at he ⊢; exact h.logTerms m e he
      · intro m
        by_cases hx : m = n
        · subst hx; simp only [update_eq]; exact Nat.zero_le _
        · simp only [update_ne _ _ hx]; exact h.followed m
      · intro m
        by_cases hx : m = n
        · subst hx; simp only [update_eq]; exact Nat.zero_le _
        · simp only [update_ne _ _ hx]; exact h.voted m
      · intro m t c hm
        dsimp only at hm
        split at hm
        · cases hm
        · obtain ⟨a, b, c, d⟩ := h.candidates m t c hm
          refine ⟨a, b, c, fun v => ?_⟩
          have hx : m ≠ n := fun e => v (Or.inr e)
          simp only [update_ne _ _ hx]; exact d fun e => v (Or.inl e)
      · rintro m t p ⟨hm, _⟩
        obtain ⟨a, b, d⟩ := h.acks m t p hm
        refine ⟨a, b, fun v => ?_⟩
        have hx : m ≠ n := fun e => v (Or.inr e)
        simp only [update_ne _ _ hx]; exact d fun e => v (Or.inl e)
      · rintro m t p own v ⟨hm, _⟩
        have hx : m ≠ n := fun e => v (Or.inr e)
        simp only [update_ne _ _ hx]; exact h.kept m t p own (fun e => v (Or.inl e)) hm
      · intro m t y c k v
        refine (h.votes m t y c k v.1).mono S (bm _ _ _) (fun r => ?_) (fun _ _ a => a.1)
        have hx : m ≠ n := fun e => r (Or.inr e)
        simp only [update_ne _ _ hx]
        exact ⟨fun e => r (Or.inl e), Nat.le_refl _, Nat.le_refl _⟩
      · intro t who hw
        obtain ⟨Q, a, b, c⟩ := h.elected t who hw
        have hl : w.leader t ≠ none := by have e : w.leader t = some who := hw; rw [e]; simp
        refine ⟨Q, a, ?_, fun m hm => let ⟨k, hk⟩ := c m hm; ⟨k, vm _ _ _ _ _ hl hk⟩⟩
        dsimp only; rw [if_neg]; exact b
        exact fun e => hl e.2
      · intro t p k hcom
        obtain ⟨a, b, c, d, e, f, g, Q, i, j⟩ := h.commits t p k hcom
        exact ⟨a, b, c, d, e, f, g, Q, i, fun m hm => am m t p k hcom (j m hm)⟩
    · intro k hk
      by_cases kn : k = n
      · subst kn
        refine { counted := ?_, noCandidate := ?_, voted := ?_, noOwnVote := ?_, answers := ?_, before := ?_, after := ?_ }
        · rintro t x p hx (rfl | hf) ⟨_, ha⟩
          · exact ha rfl hx
          · simp [update] at hf
        · intro t ht
          have ht : w.leader t = none := ht
          simp [ht]
        · intro t who c l _ _ hf; simp [update] at hf
        · exact fun t c l hl v => v.2 ⟨rfl, rfl, hl⟩
        · intro m a e; simp [update] at e
        · refine ⟨w.toLeaders, h.shown k _ (fun m => by simp only [update_eq]) rfl am vm, fun t p a => ⟨(h.acks _ _ _ a.1).1, (h.acks _ _ _ a.1).2.1⟩,
            fun t who c l v => Or.inr ⟨(h.votes _ _ _ _ _ v.1).2.1, (h.votes _ _ _ _ _ v.1).2.2.2.2.1⟩, fun t a b => ?_⟩
          simp [b] at a
        · exact fun a => absurd rfl a.2
      · have hk : w.recovering k := hk.resolve_right kn
        refine (hr k hk).mono h S ?_ (fun _ _ a => a.1) am ?_ (fun _ _ _ _ v => v.1) vm bm ?_ ?_ And.left
        · simp only [update_ne _ _ kn]; exact Nat.le_refl _
        · intro t ht; simp [kn] at ht; exact ht
        · simp only [update_ne _ _ kn]
        · simp only [update_ne _ _ kn]
  | answerFirst n m =>
    have ge := update_ge w.currentTerm n (max (w.currentTerm n) (w.currentTerm m)) (Nat.le_max_left _ _)
    have am : ∀ j t p k, w.committed t p k → w.acknowledged j t p → acknowledgedWithout w n m j t p := fun j t p k a b => ⟨b, fun _ _ => ⟨p, k, a, List.prefix_rfl⟩⟩
    have vm : ∀ j t y c l, w.leader t ≠ none → w.votedFor j t y c l → votesWithoutLate w n m j t y c l := fun j t y c l a b => ⟨b, fun e => a e.2.2.1⟩
    have bm : ∀ s y d, Beaten first w s y d → Beaten first { w with
        firstAnswer := update2 w.firstAnswer n m (some ⟨w.log m, w.recovering m⟩), acknowledged := acknowledgedWithout w n m, votedFor := votesWithoutLate w n m,
        currentTerm := update w.currentTerm n (max (w.currentTerm n) (w.currentTerm m)) } s y d := fun s y d b => b.mono (fun _ _ _ => id) am fun _ _ v => Or.inl v.1
    have R : Invariant first { w with
        firstAnswer := update2 w.firstAnswer n m (some ⟨w.log m, w.recovering m⟩), acknowledged := acknowledgedWithout w n m, votedFor := votesWithoutLate w n m,
        currentTerm := update w.currentTerm n (max (w.currentTerm n) (w.currentTerm m)) } :=
      { h with
        elected := fun t who hw => by
          obtain ⟨Q, a, b, c⟩ := h.elected t who hw
          have hl : w.leader t ≠ none := by have e : w.leader t = some who := hw; rw [e]; simp
          exact ⟨Q, a, b, fun m hm => let ⟨k, hk⟩ := c m hm; ⟨k, vm _ _ _ _ _ hl hk⟩⟩,
        logTerms := fun k e he => Nat.le_trans (h.logTerms k e he) (ge k), followed := fun k => Nat.le_trans (h.followed k) (ge k),
        voted := fun k => Nat.le_trans (h.voted k) (ge k),
        candidates := fun k t c hc => let ⟨a, b, c, d⟩ := h.candidates k t c hc; ⟨a, b, c, fun v => Nat.le_trans (d v) (ge k)⟩,
        acks := fun k t p a => h.acks k t p a.1, kept := fun k t p o v a => h.kept k t p o v a.1,
        votes := fun k t y c l v => (h.votes k t y c l v.1).mono S (bm _ _ _) (fun r => ⟨r, Nat.le_refl _, Nat.le_refl _⟩) (fun _ _ a => a.1),
        oneVote := fun m s y d l y' d' l' v v' => (h.oneVote m s y d l y' d' l' v.1 v'.1).imp (bm _ _ _) (Or.imp (bm _ _ _) id),
        commits := fun t p u hcom =>
          let ⟨a, b, c, d, e, f, g, Q, i, j⟩ := h.commits t p u hcom
          ⟨a, b, c, d, e, f, g, Q, i, fun k hk => am k t p u hcom (j k hk)⟩ }
    refine ⟨R, fun k hk => ?_⟩
    by_cases kn : k = n
    · subst kn
      have r := hr k hk
      have cm : w.currentTerm m ≤ update w.currentTerm k (max (w.currentTerm k) (w.currentTerm m)) k := by rw [update_eq]; exact Nat.le_max_right _ _
      have other : ∀ x, x ≠ m → update2 w.firstAnswer k m (some ⟨w.log m, w.recovering m⟩) k x = w.firstAnswer k x := fun x xm => by simp [update2, xm]
      refine { counted := ?_, noCandidate := r.noCandidate, voted := ?_, noOwnVote := fun t c l a b => r.noOwnVote t c l a b.1, answers := ?_, before := ?_, after := ?_ }
      · rintro t x p hx hf ⟨ha, hb⟩
        by_cases xm : x = m
        · subst xm; exact hb rfl hx
        · exact r.counted t x p hx (hf.imp id fun f => by rw [← other x xm]; exact f) ha
      · intro t who c l v hl hf
        by_cases xm : who = m
        · subst xm
          exact Nat.le_trans (Nat.le_of_not_lt fun lt => v.2 ⟨rfl, rfl, hl, lt⟩) cm
        · exact Nat.le_trans (r.voted t who c l v.1 hl (by rw [← other who xm]; exact hf)) (ge k)
      · intro x a e
        by_cases xm : x = m
        · subst xm
          rcases e with e | e
          · simp [update2] at e; subst e
            exact ⟨h.logs x, fun f hf => Nat.le_trans (h.logTerms x f hf) cm⟩
          · exact ⟨(r.answers x a (Or.inr e)).1, fun f hf => Nat.le_trans ((r.answers x a (Or.inr e)).2 f hf) (ge k)⟩
        · have e' := r.answers x a (e.imp (fun e => by rw [← other x xm]; exact e) id)
          exact ⟨e'.1, fun f hf => Nat.le_trans (e'.2 f hf) (ge k)⟩
      · obtain ⟨v, s, a, b, c⟩ := r.before
        refine ⟨v, ?_, fun t p d => a t p d.1, fun t who d l u => (b t who d l u.1).imp (Nat.le_trans · (ge k)) id, c⟩
        have x := (s.mono (w' := { w with
          firstAnswer := update2 w.firstAnswer k m (some ⟨w.log m, w.recovering m⟩), acknowledged := acknowledgedWithout w k m, votedFor := votesWithoutLate w k m,
          currentTerm := update w.currentTerm k (max (w.currentTerm k) (w.currentTerm m)) }) S (ge k) am vm).more R m (by
            by_cases mk : m = k
            · subst mk; exact Nat.le_refl _
            · simp only [update_ne _ _ mk]; exact cm)
        have e : update2 w.firstAnswer k m (some ⟨w.log m, w.recovering m⟩) k = fun j => if j = m then some ⟨w.log m, w.recovering m⟩ else w.firstAnswer k j := by
          funext j; simp [update2]
        dsimp only; rw [e]; exact x
      · intro g
        obtain ⟨v, s, a, b, c⟩ := r.after g
        exact ⟨v, s.mono S (ge k) am vm, fun t p o d => (a t p o d.1).imp (·.mono S (Nat.succ_le_succ (ge k))) id,
          fun t who d l u => (b t who d l u.1).imp (Nat.le_trans · (ge k)) (Or.imp (bm _ _ _) id), fun t d => c t (d.imp id fun ⟨p, d⟩ => ⟨p, d.1⟩)⟩
    · refine (hr k hk).mono h S (ge k) (fun _ _ a => a.1) am (fun _ => id) (fun _ _ _ _ v => v.1) vm bm ?_ rfl id
      funext j; simp [update2, kn]
  | askAgain n l N voters complete =>
    refine ⟨{ h with }, fun k hk => ?_⟩
    by_cases kn : k = n
    · subst kn
      have r := hr k hk
      obtain ⟨v, s, a, b, c⟩ := r.before
      refine { counted := r.counted, noCandidate := r.noCandidate, voted := r.voted, noOwnVote := r.noOwnVote, answers := ?_,
               before := ⟨v, s.mono S (Nat.le_refl _) (fun _ _ _ _ _ => id) (fun _ _ _ _ _ _ => id), a, b, c⟩,
               after := fun _ => ⟨w.toLeaders, h.shown k _ (fun m => by simp only [update_eq]) rfl (fun _ _ _ _ _ => id) (fun _ _ _ _ _ _ => id), settled h r N voters complete⟩ }
      rintro m a (e | e)
      · exact r.answers m a (Or.inl e)
      · simp [update] at e
    · refine (hr k hk).mono h S (Nat.le_refl _) (fun _ _ => id) (fun _ _ _ _ _ => id) (fun _ => id) (fun _ _ _ _ => id) (fun _ _ _ _ _ _ => id) (fun _ _ _ => id) rfl ?_
        (fun a => a.resolve_right kn)
      simp only [update_ne _ _ kn]
  | answerSecond n m =>
    have ge := update_ge w.currentTerm n (max (w.currentTerm n) (w.currentTerm m)) (Nat.le_max_left _ _)
    have R : Invariant first { w with
        secondAnswer := update2 w.secondAnswer n m (some ⟨w.log m, w.recovering m⟩),
        currentTerm := update w.currentTerm n (max (w.currentTerm n) (w.currentTerm m)) } :=
      { h with
        logTerms := fun k e he => Nat.le_trans (h.logTerms k e he) (ge k), followed := fun k => Nat.le_trans (h.followed k) (ge k),
        voted := fun k => Nat.le_trans (h.voted k) (ge k),
        candidates := fun k t c hc => let ⟨a, b, c, d⟩ := h.candidates k t c hc; ⟨a, b, c, fun v => Nat.le_trans (d v) (ge k)⟩ }
    refine ⟨R, fun k hk => ?_⟩
    by_cases kn : k = n
    · subst kn
      have r := hr k hk
      have cm : w.currentTerm m ≤ update w.currentTerm k (max (w.currentTerm k) (w.currentTerm m)) k := by rw [update_eq]; exact Nat.le_max_right _ _
      obtain ⟨v, s, a, b, c⟩ := r.before
      refine { counted := r.counted, noCandidate := r.noCandidate, voted := fun t who c l a b d => Nat.le_trans (r.voted t who c l a b d) (ge k),
               noOwnVote := r.noOwnVote, answers := ?_,
               before := ⟨v, s.mono S (ge k) (fun _ _ _ _ _ => id) (fun _ _ _ _ _ _ => id), a, fun t who d l u => (b t who d l u).imp (Nat.le_trans · (ge k)) id, c⟩, after := ?_ }
      · intro x a e
        have e' : w.firstAnswer k x = some a ∨ w.secondAnswer k x = some a ∨ (x = m ∧ a = ⟨w.log m, w.recovering m⟩) := by
          rcases e with e | e
          · exact Or.inl e
          · by_cases xm : x = m
            · subst xm; simp [update2] at e; exact Or.inr (Or.inr ⟨rfl, e.symm⟩)
            · simp [update2, xm] at e; exact Or.inr (Or.inl e)
        rcases e' with e | e | ⟨rfl, rfl⟩
        · exact ⟨(r.answers x a (Or.inl e)).1, fun f hf => Nat.le_trans ((r.answers x a (Or.inl e)).2 f hf) (ge k)⟩
        · exact ⟨(r.answers x a (Or.inr e)).1, fun f hf => Nat.le_trans ((r.answers x a (Or.inr e)).2 f hf) (ge k)⟩
        · exact ⟨h.logs x, fun f hf => Nat.le_trans (h.logTerms x f hf) cm⟩
      · intro g
        obtain ⟨v, s, a, b, c⟩ := r.after g
        refine ⟨v, ?_, fun t p o d => (a t p o d).imp (·.mono S (Nat.succ_le_succ (ge k))) id, fun t who d l u => (b t who d l u).imp (Nat.le_trans · (ge k)) id, c⟩
        have x := (s.mono (w' := { w with
          secondAnswer := update2 w.secondAnswer k m (some ⟨w.log m, w.recovering m⟩),
          currentTerm := update w.currentTerm k (max (w.currentTerm k) (w.currentTerm m)) }) S (ge k) (fun _ _ _ _ _ => id) (fun _ _ _ _ _ _ => id)).more R m (by
            by_cases mk : m = k
            · subst mk; exact Nat.le_refl _
            · simp only [update_ne _ _ mk]; exact cm)
        have e : update2 w.secondAnswer k m (some ⟨w.log m, w.recovering m⟩) k = fun j => if j = m then some ⟨w.log m, w.recovering m⟩ else w.secondAnswer k j := by
          funext j; simp [update2]
        dsimp only; rw [e]; exact x
    · refine (hr k hk).mono h S (ge k) (fun _ _ => id) (fun _ _ _ _ _ => id) (fun _ => id) (fun _ _ _ _ => id) (fun _ _ _ _ _ _ => id) (fun _ _ _ => id) rfl ?_ id
      funext j; simp [update2, kn]
  | voteWhileRecovering n who t c hn other up hask hcur =>
    have r := hr n hn
    have ge := update_ge w.currentTerm n t (Nat.le_of_lt hcur)
    obtain ⟨gc, tc, ml⟩ := h.requests _ _ _ hask
    have same : UpToDate c c := Or.inr ⟨rfl, Nat.le_refl _⟩
    have bm : ∀ s y d, Beaten first w s y d → Beaten first { w with
        currentTerm := update w.currentTerm n t, votedTerm := update w.votedTerm n t,
        votedFor := fun m s x d l => w.votedFor m s x d l ∨ (m = n ∧ s = t ∧ x = who ∧ d = c ∧ l = c) } s y d := fun s y d b => by
      refine b.mono (fun _ _ _ => id) (fun _ _ _ _ _ => id) ?_
      rintro m l (v | ⟨rfl, rfl, rfl, rfl, rfl⟩)
      · exact Or.inl v
      · exact Or.inr fun s p k _ com ack => passes h com gc gc same (restored h r up gc (h.commits _ _ _ com).2.1 ack)
    constructor
    · refine { h with
               logTerms := fun m e he => Nat.le_trans (h.logTerms m e he) (ge m), followed := fun m => Nat.le_trans (h.followed m) (ge m),
               voted := ?_, candidates := fun m s d hm => ?_, votes := ?_, oneVote := ?_, elected := ?_ }
      · intro m
        by_cases hx : m = n
        · subst hx; simp only [update_eq]; exact Nat.le_refl _
        · simp only [update_ne _ _ hx]; exact h.voted m
      · obtain ⟨a, b, c, d⟩ := h.candidates _ _ _ hm
        exact ⟨a, b, c, fun v => Nat.le_trans (d v) (ge m)⟩
      · rintro m s y d l (v | ⟨rfl, rfl, rfl, rfl, rfl⟩)
        · refine (h.votes _ _ _ _ _ v).mono S (bm _ _ _) (fun r => ⟨r, ?_, Nat.le_refl _⟩) fun _ _ => id
          have hx : m ≠ n := by rintro rfl; exact r hn
          simp only [update_ne _ _ hx]; exact Nat.le_refl _
        · exact ⟨gc, gc, tc, same, ml, Or.inr ⟨fun v => absurd hn v, fun s p own _ ack => (restored h r up gc own ack).imp id (·.mono S hcur)⟩⟩
      · have old : ∀ y d l, w.votedFor n t y d l → Beaten first w t y d := fun y d l v =>
          ((reached h r up).1 _ _ _ _ v).resolve_left (by omega)
        rintro m s y d l y' d' l' (v | ⟨rfl, rfl, rfl, rfl, rfl⟩) (v' | ⟨e1, e2, rfl, rfl, rfl⟩)
        · exact (h.oneVote _ _ _ _ _ _ _ _ v v').imp (bm _ _ _) (Or.imp (bm _ _ _) id)
        · subst e1 e2; exact Or.inl (bm _ _ _ (old _ _ _ v))
        · exact Or.inr (Or.inl (bm _ _ _ (old _ _ _ v')))
        · exact Or.inr (Or.inr rfl)
      · intro s y hs
        obtain ⟨Q, a, b, c⟩ := h.elected s y hs
        exact ⟨Q, a, b, fun m hm => let ⟨l, hl⟩ := c m hm; ⟨l, Or.inl hl⟩⟩
    · intro k hk
      by_cases kn : k = n
      · subst kn
        have now : t ≤ update w.currentTerm k t k := by rw [update_eq]; exact Nat.le_refl _
        refine { counted := r.counted, noCandidate := r.noCandidate, voted := ?_, noOwnVote := ?_,
                 answers := fun m a e => ⟨(r.answers m a e).1, fun f hf => Nat.le_trans ((r.answers m a e).2 f hf) (ge k)⟩, before := ?_, after := ?_ }
        · rintro s y d l (v | ⟨_, rfl, _⟩) a b
          · exact Nat.le_trans (r.voted s y d l v a b) (ge k)
          · exact now
        · rintro s d l a (v | ⟨_, _, e, _⟩)
          · exact r.noOwnVote s d l a v
          · exact other e.symm
        · obtain ⟨v, s, a, b, c⟩ := r.before
          refine ⟨v, s.mono S (ge k) (fun _ _ _ _ _ => id) (fun _ _ _ _ _ _ => Or.inl), a, ?_, c⟩
          rintro s y d l (v | ⟨_, rfl, _⟩)
          · exact (b s y d l v).imp (Nat.le_trans · (ge k)) id
          · exact Or.inl now
        · intro g
          obtain ⟨v, s, a, b, c⟩ := r.after g
          refine ⟨v, s.mono S (ge k) (fun _ _ _ _ _ => id) (fun _ _ _ _ _ _ => Or.inl), fun t p o d => (a t p o d).imp (·.mono S (Nat.succ_le_succ (ge k))) id, ?_, c⟩
          rintro s y d l (v | ⟨_, rfl, _⟩)
          · exact (b s y d l v).imp (Nat.le_trans · (ge k)) (Or.imp (bm _ _ _) id)
          · exact Or.inl now
      · exact (hr k hk).mono h S (ge k) (fun _ _ => id) (fun _ _ _ _ _ => id) (fun _ => id) (fun _ _ _ _ v => v.resolve_right fun e => kn e.1)
          (fun _ _ _ _ _ _ => Or.inl) bm rfl rfl id
  | recover n hn up =>
    have r := hr n hn
    obtain ⟨votes, took⟩ := reached h r up
    have other : ∀ m, m ≠ n → ¬ (w.recovering m ∧ m ≠ n) → ¬ w.recovering m := fun m a b c => b ⟨c, a⟩
    have ge := update_ge w.followedTerm n (w.currentTerm n) (h.followed n)
    constructor
    · refine { h with
               followed := ?_, candidates := ?_, acks := ?_, kept := ?_, votes := ?_ }
      · intro m
        by_cases hx : m = n
        · subst hx; simp only [update_eq]; exact Nat.le_refl _
        · simp only [update_ne _ _ hx]; exact h.followed m
      · intro m t c hc
        obtain ⟨a, b, d, e⟩ := h.candidates m t c hc
        refine ⟨a, b, d, fun v => ?_⟩
        by_cases hx : m = n
        · subst hx; exact took t (Or.inl (by have e : w.candidate m t = some c := hc; rw [e]; simp))
        · exact e (other m hx v)
      · intro m t p ha
        obtain ⟨a, b, d⟩ := h.acks m t p ha
        refine ⟨a, b, fun v => ?_⟩
        by_cases hx : m = n
        · subst hx; simp only [update_eq]; exact took t (Or.inr ⟨p, ha⟩)
        · simp only [update_ne _ _ hx]; exact d (other m hx v)
      · intro m t p own v ha
        by_cases hx : m = n
        · subst hx; simp only [update_eq]; exact restored h r up (h.logs m) own ha
        · simp only [update_ne _ _ hx]; exact h.kept m t p own (other m hx v) ha
      · intro m t y c l v
        by_cases hx : m = n
        · subst hx
          obtain ⟨a, b, d, e, f, g⟩ := h.votes m t y c l v
          refine ⟨a, b, d, e, f, ?_⟩
          rcases votes t y c l v with x | x
          · exact g.imp id fun g => ⟨fun _ => Or.inr (by simp only [update_eq]; exact x), g.2⟩
          · exact Or.inl x
        · exact (h.votes m t y c l v).mono S id (fun x => ⟨other m hx x, Nat.le_refl _, ge m⟩) fun _ _ => id
    · intro k hk
      exact (hr k hk.1).mono h S (Nat.le_refl _) (fun _ _ => id) (fun _ _ _ _ _ => id) (fun _ => id) (fun _ _ _ _ => id) (fun _ _ _ _ _ _ => id) (fun _ _ _ => id) rfl rfl id

theorem invariant (first : Configuration Node) (w : Cluster Node Command) (r : Reachable first w) : Always first w := by
  induction r with
  | start => exact ⟨by constructor <;> simp [FromLeaders, start], fun _ h => by simp [start] at h⟩
  | step _ s ih => exact preserve first _ _ ih s

theorem Invariant.one_winner {first : Configuration Node} {w : Cluster Node Command} (h : Invariant first w)
    {t : Nat} {a b : Node} {c d : Log Node Command} (x : Wins first w t a c) (y : Wins first w t b d) : a = b :=
  have live : ∀ {a c}, Wins first w t a c → Elected first (fun n t who c l => w.votedFor n t who c l ∧ ¬ Beaten first w t who c) t a c :=
    fun x => let ⟨Q, q, _, v⟩ := x; ⟨Q, q, fun n hn => let ⟨l, hl⟩ := v n hn; ⟨l, hl, not_beaten x⟩⟩
  election_safety h.sound (live x) (live y)

end Recovery
