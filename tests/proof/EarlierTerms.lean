import Raft

/-!
# A lost entry, if the leader of two voters commits entries of earlier terms

In `Raft.lean`, a leader commits only with an entry of its own term. Suppose that one of two voters
commits all that the other one has, as soon as its own first entry is durable. That relies on its
vote in the next election, but a blank board can answer in its place. Here the voters change from
`a`, `b` and `c` to `a` and `b`, and the comments in the proof tell what happens. Board `b` is never
replaced, so the assumption in `Half` holds.
-/

namespace Raft.EarlierTerms

open Classical

abbrev a : Board Nat := ⟨0, 0⟩
abbrev b : Board Nat := ⟨1, 0⟩
abbrev c : Board Nat := ⟨2, 0⟩
abbrev newA : Board Nat := ⟨0, 1⟩

def three : Configuration Nat := ⟨[0, 1, 2], []⟩
def changing : Configuration Nat := ⟨[0, 1], [0, 1, 2]⟩
def two : Configuration Nat := ⟨[0, 1], []⟩

def entry (t : Nat) : Entry Nat (Action Nat Unit) := ⟨t, .command (.command ())⟩
def joint : Entry Nat (Action Nat Unit) := ⟨1, .configuration changing⟩
def final : Entry Nat (Action Nat Unit) := ⟨1, .configuration two⟩

def common := [entry 1, joint]
def earlier := common ++ [final, entry 1]
def rival := common ++ [entry 2]

def both : Answers Nat := fun m x => m = a ∧ x = some 0 ∨ m = b ∧ x = some 0
def withBlank : Answers Nat :=
  fun m x => m = b ∧ x = some 0 ∨ m = c ∧ x = some 0 ∨ m = newA ∧ x = none

/-- Checks a condition of a step by computing. -/
local macro "holds" : tactic =>
  `(tactic| (simp +contextual [start, update, update2, UpToDate, lastTerm, upToConfiguration,
    latestConfiguration, ConfigurationCommitted, Configuration.MayFollow, Entry.isConfiguration,
    generation, three, changing, two, entry, joint, final, common, earlier, rival, both, withBlank,
    or_imp] <;> exact fun _ x _ => x.trans (by simp)))

theorem both_suffice {lost k} (known : k = three ∨ k = changing ∨ k = two) :
    Quorum (fun _ => False) lost k both := by
  have x : Seated both 0 := ⟨a, 0, by simp [both]⟩
  have y : Seated both 1 := ⟨b, 0, by simp [both]⟩
  rcases known with rfl | rfl | rfl <;> simp +arith [Quorum, Majority, three, changing, two, x, y]

theorem half_suffices {lost k} (known : k = changing) (kept : ¬ lost b 0) :
    Quorum (fun _ => False) lost k withBlank := by
  have x : ¬ Seated withBlank 0 := by simp +contextual [Seated, withBlank, or_imp]
  have y : Seated withBlank 1 := ⟨b, 0, by simp [withBlank]⟩
  have z : Seated withBlank 2 := ⟨c, 0, by simp [withBlank]⟩
  refine ⟨Or.inr ⟨?_, ?_, b, 0, ?_, ?_, id, kept⟩, Or.inr (Or.inl ?_)⟩ <;>
    simp [known, changing, Majority, withBlank, x, y, z]

set_option maxHeartbeats 1000000 in
/-- The leader of term 3 has two voters and would commit `earlier`. The next leader lacks it. -/
theorem entry_of_earlier_term : ∃ w : Cluster Nat Unit, Reachable three (fun _ => False) w ∧
    w.leader 3 = some a.id ∧ latestConfiguration three (w.leaderLog 3) = two ∧
    w.acknowledged a (some 0) 3 (earlier ++ [entry 3]) ∧ w.acknowledged b (some 0) 3 earlier ∧
    w.leader 4 = some c.id ∧ ¬ earlier <+: w.electedLog 4 := by
  have r := Reachable.start (Command := Unit) (first := three) (witness := fun _ => False)
  -- Board `a` leads, and commits its first entry and the joint configuration.
  have r := r.step (.campaign _ a 1 id (by holds) (by holds))
  have r := r.step (.vote _ a a.id 1 [] id (by holds) (by holds) (by holds) (by holds))
  have r := r.step (.vote _ b a.id 1 [] id (by holds) (by holds) (by holds) (by holds))
  have r := r.step (.elect _ a 1 [] both (by holds) (by holds) (both_suffice (by holds)) (by holds)
    (by holds))
  have r := r.step (.append _ 1 (entry 1) rfl (by holds))
  have r := r.step (.appendEntries _ a 1 [entry 1] (by holds) (by holds) (by holds) (by holds)
    (by holds))
  have r := r.step (.acknowledge _ a 1 [entry 1] id (by holds) (by holds) (by holds) (by holds)
    (by holds) (by holds))
  have r := r.step (.appendEntries _ b 1 [entry 1] (by holds) (by holds) (by holds) (by holds)
    (by holds))
  have r := r.step (.acknowledge _ b 1 [entry 1] id (by holds) (by holds) (by holds) (by holds)
    (by holds) (by holds))
  have r := r.step (.commit _ 1 [] (entry 1) both (by holds) (by holds) rfl (both_suffice
    (by holds)) (by holds))
  have r := r.step (.append _ 1 joint rfl (by holds))
  have r := r.step (.appendEntries _ a 1 common (by holds) (by holds) (by holds) (by holds)
    (by holds))
  have r := r.step (.acknowledge _ a 1 common id (by holds) (by holds) (by holds) (by holds)
    (by holds) (by holds))
  have r := r.step (.appendEntries _ b 1 common (by holds) (by holds) (by holds) (by holds)
    (by holds))
  have r := r.step (.acknowledge _ b 1 common id (by holds) (by holds) (by holds) (by holds)
    (by holds) (by holds))
  have r := r.step (.commit _ 1 [entry 1] joint both (by holds) (by holds) rfl (both_suffice
    (by holds)) (by holds))
  have r := r.step (.appendEntries _ c 1 common (by holds) (by holds) (by holds) (by holds)
    (by holds))
  -- It appends the final configuration and a command, which reach no other board.
  have r := r.step (.append _ 1 final rfl (by holds))
  have r := r.step (.append _ 1 (entry 1) rfl (by holds))
  have r := r.step (.appendEntries _ a 1 earlier (by holds) (by holds) (by holds) (by holds)
    (by holds))
  -- A blank board replaces `a`. Board `c` is elected, and its first entry reaches nobody.
  have r := r.step (.campaign _ c 2 id (by holds) (by holds))
  have r := r.step (.vote _ c c.id 2 common id (by holds) (by holds) (by holds) (by holds))
  have r := r.step (.vote _ b c.id 2 common id (by holds) (by holds) (by holds) (by holds))
  have r := r.step (.vote _ newA c.id 2 common id (by holds) (by holds) (by holds) (by holds))
  have r := r.step (.elect _ c 2 common withBlank (by holds) (by holds) (half_suffices (by holds)
    (by holds)) (by holds) (by holds))
  have r := r.step (.append _ 2 (entry 2) rfl (by holds))
  have r := r.step (.appendEntries _ c 2 rival (by holds) (by holds) (by holds) (by holds)
    (by holds))
  -- Board `a` returns and is elected. Its first entry is durable, and `b` gets all before that.
  have r := r.step (.campaign _ a 3 id (by holds) (by holds))
  have r := r.step (.vote _ a a.id 3 earlier id (by holds) (by holds) (by holds) (by holds))
  have r := r.step (.vote _ b a.id 3 earlier id (by holds) (by holds) (by holds) (by holds))
  have r := r.step (.elect _ a 3 earlier both (by holds) (by holds) (both_suffice (by holds))
    (by holds) (by holds))
  have r := r.step (.append _ 3 (entry 3) rfl (by holds))
  have r := r.step (.appendEntries _ a 3 (earlier ++ [entry 3]) (by holds) (by holds) (by holds)
    (by holds) (by holds))
  have r := r.step (.acknowledge _ a 3 (earlier ++ [entry 3]) id (by holds) (by holds) (by holds)
    (by holds) (by holds) (by holds))
  have r := r.step (.appendEntries _ b 3 earlier (by holds) (by holds) (by holds) (by holds)
    (by holds))
  have r := r.step (.acknowledge _ b 3 earlier id (by holds) (by holds) (by holds) (by holds)
    (by holds) (by holds))
  -- The blank board replaces `a` again. Board `b` votes for `c`, whose last term is later.
  have r := r.step (.campaign _ c 4 id (by holds) (by holds))
  have r := r.step (.vote _ c c.id 4 rival id (by holds) (by holds) (by holds) (by holds))
  have r := r.step (.vote _ b c.id 4 rival id (by holds) (by holds) (by holds) (by holds))
  have r := r.step (.vote _ newA c.id 4 rival id (by holds) (by holds) (by holds) (by holds))
  have r := r.step (.elect _ c 4 rival withBlank (by holds) (by holds) (half_suffices (by holds)
    (by holds)) (by holds) (by holds))
  exact ⟨_, r, by holds⟩

end Raft.EarlierTerms

#print axioms Raft.EarlierTerms.entry_of_earlier_term
