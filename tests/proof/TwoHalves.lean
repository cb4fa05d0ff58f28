import Raft

/-!
# A lost entry, if one of two boards returns while its partner is replaced

Half of the voters are a quorum if all others answer without a seat. `Boards.lean` assumes that such
a half does not consist of replaced boards. Here it does, and the comments in the proof tell what
happens. The first part is a correct replacement. The second one looks the same to the boards that
take part in it, so no rule can forbid it. At the end, a leader lacks a committed entry.
-/

namespace Raft

open Classical

abbrev a : Board Bool := ⟨true, 0⟩
abbrev b : Board Bool := ⟨false, 0⟩
abbrev newA : Board Bool := ⟨true, 1⟩
abbrev newB : Board Bool := ⟨false, 1⟩

def pair : Configuration Bool := ⟨[true, false], []⟩
def raise : Entry Bool (Action Bool Unit) := ⟨1, .command (.raise newB)⟩

/-- The answers of a board with the seat of generation 0, and of one without a seat. -/
def half (seated blank : Board Bool) : Answers Bool :=
  fun m x => m = seated ∧ x = some 0 ∨ m = blank ∧ x = none

/-- Checks a condition of a step by computing. -/
local macro "holds" : tactic =>
  `(tactic| simp +contextual [start, update, update2, UpToDate, lastTerm, upToConfiguration,
    Entry.isConfiguration, generation, raise, half, or_imp])

/-- Such answers are a quorum of two voters, unless that seat was taken for lost. -/
theorem is_quorum {lost} (seated blank : Board Bool) {l : Entries Bool Unit}
    (noChange : upToConfiguration l = []) (differ : blank.id = !seated.id)
    (kept : ¬ lost seated 0) :
    Quorum (fun _ => False) lost (latestConfiguration pair l) (half seated blank) := by
  have who : Seated (half seated blank) = (seated.id = ·) := by ext; simp [Seated, half, and_assoc]
  simp only [latestConfiguration, noChange]
  refine ⟨Or.inr ⟨?_, ?_, seated, 0, Or.inl ⟨rfl, rfl⟩, ?_, id, kept⟩, Or.inl rfl⟩ <;>
    cases h : seated.id <;> simp [pair, who, half, differ, h]

/-- After these steps, the new board has its seat. Without the assumption, that is if no seat counts
    as lost, one more step elects the old board without the committed entry. -/
theorem entry_after_return : ∃ w w' : Cluster Bool Unit, Reachable pair (fun _ => False) w ∧
    w.committed 1 [raise] [] ∧ w.seat newB = some 1 ∧
    Step pair (fun _ => False) { w with lost := fun _ _ => False } w' ∧
    w'.leader 2 = some b.id ∧ w'.electedLog 2 = [] := by
  -- Board `b` is taken out. A blank one in its place elects `a`.
  have r := Reachable.start (Command := Unit) (first := pair) (witness := fun _ => False)
  have r := r.step (.campaign _ a 1 id (by holds) (by holds))
  have r := r.step (.vote _ a a.id 1 [] id (by holds) (by holds) (by holds) (by holds))
  have r := r.step (.vote _ newB a.id 1 [] id (by holds) (by holds) (by holds) (by holds))
  have r := r.step (.elect _ a 1 [] (half a newB) (by holds) (by holds)
    (is_quorum _ _ (by holds) rfl (by holds)) (by holds) (by holds))
  -- The two commit the entry that raises the generation, and the new board takes its seat.
  have r := r.step (.append _ 1 raise rfl (by holds))
  have r := r.step (.appendEntries _ a 1 [raise] (by holds) (by holds) (by holds) (by holds)
    (by holds))
  have r := r.step (.appendEntries _ newB 1 [raise] (by holds) (by holds) (by holds) (by holds)
    (by holds))
  have r := r.step (.acknowledge _ a 1 [raise] id (by holds) (by holds) (by holds) (by holds)
    (by holds) (by holds))
  have r := r.step (.acknowledge _ newB 1 [raise] id (by holds) (by holds) (by holds) (by holds)
    (by holds) (by holds))
  have r := r.step (.commit _ 1 [] raise (half a newB) (by holds) (by holds) rfl
    (is_quorum _ _ (by holds) rfl (by holds)) (by holds))
  have r := r.step (.takeSeat _ newB 1 [] raise id (by holds) rfl rfl (by holds) (by holds))
  -- Both boards are taken out. The old board `b` returns, and a blank one replaces `a`.
  have r := r.step (.campaign _ b 2 id (by holds) (by holds))
  have r := r.step (.vote _ b b.id 2 [] id (by holds) (by holds) (by holds) (by holds))
  have r := r.step (.vote _ newA b.id 2 [] id (by holds) (by holds) (by holds) (by holds))
  exact ⟨_, _, r, by holds, by holds, .elect _ b 2 [] (half b newA) (by holds) (by holds)
    (is_quorum _ _ (by holds) rfl id) (by holds) (by holds), by holds, by holds⟩

end Raft

#print axioms Raft.entry_after_return
