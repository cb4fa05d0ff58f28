import Proofs.Raft
import Proofs.Pair
import Proofs.Lease

/-!
# What is proved

The names are those of figure 3 of the Raft paper. `Raft`, `Pair` and `Lease` are the pages with
the rules. Each theorem holds in every state `w` that a cluster can reach by these rules.
`a → b → c` means: if `a` and `b`, then `c`.
-/

variable {Node Command : Type} {first : Configuration Node} {witness : Node → Prop}

/-! ## With power cuts, changes of the voters, witnesses and replaced boards -/

namespace Raft

variable {w : Cluster Node Command}

/-- A term has at most one leader: if it has one, no other board can win it. -/
theorem election_safety (r : Reachable first witness w) {t : Nat} {a b : Board Node}
    {c : Entries Node Command} :
    Leads w a t → Wins first witness w b t c → b = a :=
  (invariant r).one_winner

/-- If the logs of two boards have entries with the same index and the same term, they are the same
    up to these entries. -/
theorem log_matching (r : Reachable first witness w) {a b : Board Node}
    {p q : Entries Node Command} {e f : Entry Node (Action Node Command)} :
    p ++ [e] <+: w.log a → q ++ [f] <+: w.log b → p.length = q.length → e.term = f.term →
    p ++ [e] = q ++ [f] :=
  have h := (invariant r).boards
  _root_.log_matching (h.logs a) (h.logs b)

/-- What the leader of term `t` committed is in the log of every later leader. -/
theorem leader_completeness (r : Reachable first witness w) {t u : Nat}
    {p k : Entries Node Command} :
    w.committed t p k → t < u → w.leader u ≠ none → p <+: w.electedLog u :=
  (invariant r).complete t p k u

/-- Of two committed logs, one begins with the other. So no two boards apply different commands at
    the same index. -/
theorem state_machine_safety (r : Reachable first witness w) {t u : Nat}
    {p q k l : Entries Node Command} :
    w.committed t p k → w.committed u q l → p <+: q ∨ q <+: p :=
  (invariant r).complete.one_line (invariant r).orderly

/-- No two boards with the same id have the seat of the same generation. -/
theorem one_board (r : Reachable first witness w) {a b : Board Node} {g : Nat} :
    a.id = b.id → w.seat a = some g → w.seat b = some g → a = b := by
  have h := invariant r
  intro same x y
  obtain ⟨_, _, x⟩ := h.seatEntitled x
  obtain ⟨_, _, y⟩ := h.seatEntitled y
  exact x.unique h.complete h.orderly y same

end Raft

/-- An odd number of voters has no half. So it needs no assumption about boards that return. -/
theorem no_half {lost : Board Node → Nat → Prop} {voters : List Node} {Q : Answers Node} :
    voters.length % 2 = 1 → ¬ Half witness lost voters Q :=
  fun _ half => by have := half.isHalf; omega

/-- A majority has a node that has answered with a seat in a half, whether a witness answers or not.
    So `Lease.lean` covers the leaders that a half elects. -/
theorem majority_meets_half {lost : Board Node → Nat → Prop} {voters : List Node} {A : Node → Prop}
    {Q : Answers Node} :
    Majority voters A → Half witness lost voters Q → ∃ n, A n ∧ Seated Q n := by
  refine fun majority half => Classical.byContradiction fun apart => ?_
  have := disjoint_counts voters A (Seated Q) fun n x y => apart ⟨n, x, y⟩
  have := half.isHalf
  unfold Majority at majority
  omega

/-! ## With two voters whose leader commits entries of any term -/

namespace Pair

variable {w : Cluster Command}

/-- If a term has a leader, the other node is no candidate in it, and cannot win. -/
theorem election_safety (r : Reachable w) {t : Nat} {a b : Bool} {c : Log Bool Command} :
    w.leader t = some a → w.candidate b t = some c → a = b :=
  (invariant w r).one_winner

/-- Of two committed logs, one begins with the other. -/
theorem state_machine_safety (r : Reachable w) {p q : Log Bool Command} :
    w.committed p → w.committed q → p <+: q ∨ q <+: p :=
  fun x y => ((invariant w r).commits p x).2.2.2 q y

end Pair

/-! ## Snapshots

A snapshot is the beginning `p` of the leader's log in another form, and all of it is committed. So
it needs no rules of its own. Later leaders have the same entries up to there, and the last one is
still known. -/

/-- A node installs the snapshot `p`. Its log `l` is then unchanged if it has `p`, and otherwise
    `p`. So the conditions `fromLeader` and `keepsMatching` of the rule `appendEntries` hold. -/
theorem snapshot_appends {leader log l p : Log Node Command} (isSent : p <+: leader)
    (isInstalled : p <+: log ∧ l = log ∨ ¬ p <+: log ∧ l = p) :
    (l = log ∨ l <+: leader) ∧ ∀ q, q <+: log → q <+: leader → q <+: l := by
  rcases isInstalled with ⟨_, rfl⟩ | ⟨lacks, rfl⟩
  · exact ⟨Or.inl rfl, fun _ a _ => a⟩
  · refine ⟨Or.inr isSent, fun q a b => ?_⟩
    exact (List.prefix_or_prefix_of_prefix b isSent).resolve_right fun x => lacks (x.trans a)

/-! ## The output lease -/

namespace Lease

/-- At any instant, at most one board drives the output. -/
theorem one_holder {Voter : Type} {majority quorum : Nat → (Voter → Prop) → Prop}
    {witness : Nat → Prop} {c : Setup} {r : Run Voter}
    (h : Obeys majority quorum witness c r)
    (w : ∀ t, WaitsForPromises majority c r t)
    {t u now : Nat} {a b : Voter} :
    Drives c r t a now → Drives c r u b now → a = b := by
  intro x y
  rcases Nat.lt_trichotomy t u with lt | rfl | gt
  · exact same_later h w x y lt
  · exact same_leader x y
  · exact (same_later h w y x gt).symm

end Lease

/-! These lines print the axioms that the proofs use. They must be those of Lean itself. -/

#print axioms Raft.election_safety
#print axioms Raft.log_matching
#print axioms Raft.leader_completeness
#print axioms Raft.state_machine_safety
#print axioms Raft.one_board
#print axioms Pair.election_safety
#print axioms Pair.state_machine_safety
#print axioms Lease.one_holder
