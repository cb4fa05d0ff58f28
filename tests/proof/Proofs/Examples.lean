import Recovery
import Lease

/-! The rules allow something: otherwise the theorems would say nothing. `TwoHalves.lean` shows it for `Raft.lean`. -/

/-- Checks a condition of a step by computing. -/
local macro "holds" : tactic => `(tactic| simp [Recovery.start, update, update2,
  UpToDate, lastTerm, SameLastEntry, upToConfiguration, Entry.isConfiguration])

namespace Recovery

/-- Of two nodes, one loses its log after a commit, and recovers. -/
example : ∃ w : Cluster Bool Nat, Reachable ⟨[false, true], []⟩ w ∧ w.committed 1 [⟨1, .command 7⟩] [] ∧
    ¬ w.recovering true ∧ w.log true = [⟨1, .command 7⟩] := by
  let two : Configuration Bool := ⟨[false, true], []⟩
  have all : ∀ l : Log Bool Nat, upToConfiguration l = [] → (latestConfiguration two l).Quorum (fun _ => True) := by
    intro l h; simp [latestConfiguration, h, Configuration.Quorum, Majority, two]
  have both : ∀ l : Log Bool Nat, upToConfiguration l = [] → ∀ Q, Majority (latestConfiguration two l).voters Q ∨ Majority (latestConfiguration two l).outgoing Q → Q false := by
    intro l h Q hQ
    simp [latestConfiguration, h, Majority, two, List.countP_cons] at hQ
    by_cases a : Q false
    · exact a
    · by_cases b : Q true <;> simp [a, b] at hQ
  have r := Reachable.start (Command := Nat) (first := two)
  have r := r.step (Step.campaign _ false 1 (by holds) (Or.inl (Or.inr (by simp [latestConfiguration, upToConfiguration, two, start]))) (by holds))
  have r := r.step (Step.vote _ false false 1 [] (by holds) (by holds) (by holds) (by holds) (by holds) (by holds))
  have r := r.step (Step.vote _ true false 1 [] (by holds) (by holds) (by holds) (by holds) (by holds) (by holds))
  have r := r.step (Step.elect _ false 1 [] (fun _ => True) (by holds) (by holds) (all _ (by holds)) (by intro n; cases n <;> holds))
  have r := r.step (Step.append _ 1 ⟨1, .command 7⟩ rfl (by holds) (by holds))
  have r := r.step (Step.appendEntries _ false 1 [⟨1, .command 7⟩] (by holds) (by holds) (Or.inr (by holds)) (by holds))
  have r := r.step (Step.appendEntries _ true 1 [⟨1, .command 7⟩] (by holds) (by holds) (Or.inr (by holds)) (by holds))
  have r := r.step (Step.acknowledge _ false 1 [⟨1, .command 7⟩] (by holds) (by holds) (by holds) (by holds) (by holds) (by holds))
  have r := r.step (Step.acknowledge _ true 1 [⟨1, .command 7⟩] (by holds) (by holds) (by holds) (by holds) (by holds) (by holds))
  have r := r.step (Step.commit _ 1 [] ⟨1, .command 7⟩ (fun _ => True) (by holds) (by holds) rfl
    (all _ (by holds)) (by intro n; cases n <;> holds))
  have r := r.step (Step.loseLog _ true [] 0 (by holds) (by holds))
  have r := r.step (Step.answerFirst _ true false)
  have newest : ∀ w answer, answer true = none → answer false = some ⟨[⟨1, .command 7⟩], False⟩ → Newest (Command := Nat) two w true answer [⟨1, .command 7⟩] := by
    refine fun w answer a b => ⟨Or.inr ⟨false, _, b, rfl⟩, fun m x c => ?_, fun Q q => ⟨false, _, both _ (by holds) Q q, b, id⟩⟩
    cases m
    · rw [b] at c; cases c; holds
    · rw [a] at c; cases c
  have r := r.step (Step.askAgain _ true [⟨1, .command 7⟩] (newest _ _ (by holds) (by holds)) (by intro m; cases m <;> holds) (by holds))
  have r := r.step (Step.answerSecond _ true false)
  have r := r.step (Step.appendEntries _ true 1 [⟨1, .command 7⟩] (by holds) (by holds) (Or.inr (by holds)) (by holds))
  have r := r.step (Step.recover _ true (by holds) ⟨by holds, _, newest _ _ (by holds) (by holds), by holds⟩)
  exact ⟨_, r, by simp [start, update, upToConfiguration, Entry.isConfiguration], by simp, by simp [update]⟩

end Recovery

namespace Lease

def setup : Setup := ⟨fun _ => 10, fun _ => 8, 100, 1, by decide, fun _ => by decide⟩

/-- A single node drives the output. -/
example : ∃ r : Run Unit, Obeys (fun _ A => A ()) (fun _ A => A ()) (fun _ => False) setup r ∧ (∀ t, WaitsForPromises (fun _ A => A ()) setup r t) ∧
    Drives setup r 1 () 5 := by
  refine ⟨{ clock := fun _ x => x, leader := fun t => if t = 1 then some () else none, elected := fun _ => 0, electedBy := fun _ i => i = 0,
            id := fun _ => 0, wait := fun _ => 10, released := fun _ => False, renewed := fun _ => False, lastEnd := fun _ => 8, seated := fun _ _ _ => False, sponsor := fun _ _ _ => False,
            heard := fun _ _ _ => False, promise := fun _ => 10, response := fun _ _ _ _ _ _ => False,
            handsOver := fun _ _ => False, resigned := fun _ _ => False,
            successor := fun _ => False, isCareful := fun _ => False, vote := fun t _ v => t = 1 ∧ v = 0, confirm := fun t s _ d => t = 1 ∧ s = 0 ∧ d = 0,
            lease := fun t s => t = 1 ∧ s = 0, grantedBy := fun _ _ i => i = 0, final := fun _ _ _ => False }, ?_, fun _ _ _ _ _ w => w.elim, ?_⟩
  · have one : ∀ t, (if t = 1 then some () else none) ≠ none → t = 1 := fun t h => Classical.byContradiction fun e => h (if_neg e)
    constructor
    · exact fun _ A B a b => ⟨(), (), a, b, rfl⟩
    · exact fun _ a b h => h
    · intro _ a b h; simp only [setup]; omega
    · intro _ a b h; simp only [setup]; omega
    · exact fun t who h => ⟨fun _ => True, trivial, fun _ _ => trivial, fun _ _ => ⟨0, Nat.le_refl _, one t (fun e => by have := h.symm.trans e; cases this), rfl⟩⟩
    · rintro t s who ⟨rfl, rfl⟩ _
      exact ⟨fun _ => True, fun _ _ => trivial, ⟨0, rfl, rfl, rfl⟩, fun _ _ => Or.inl ⟨0, rfl, rfl, rfl⟩⟩
    · rintro t s n d ⟨_, rfl, rfl⟩; exact Nat.le_refl _
    · rintro t s n d t' v ⟨rfl, _, _⟩ ⟨rfl, _⟩ lt; omega
    · exact fun _ _ _ _ _ _ _ h => h.elim
    · rintro t s n d t' v ⟨rfl, _, _⟩ ⟨rfl, _⟩ lt; omega
    · rintro t s n d t' v ⟨rfl, _, _⟩ ⟨rfl, _⟩ lt; omega
    · exact fun _ _ _ _ _ _ _ h => h.elim
    · exact fun _ _ h => h.elim
    · exact fun _ h => h.elim
    · exact fun _ h => Or.inl h
    · exact fun _ h => h.elim
    · exact fun _ h => h.elim
    · exact fun _ _ h => h.elim
    · exact fun _ _ h => h.elim
    · exact fun _ h => h.elim
    · exact fun _ _ _ _ _ _ _ _ _ _ _ h => (h rfl).elim
    · exact fun _ _ _ h => h.elim
    · exact fun _ _ _ h => h.elim
    · exact fun _ _ _ h => h.elim
    · exact fun _ _ _ _ _ h => h.elim
    · exact fun _ _ _ _ _ _ h => h.elim
    · exact fun _ _ _ _ _ _ _ _ _ _ _ h => h.elim
    · exact fun _ _ _ _ _ _ _ _ h => h.elim
    · exact fun _ _ _ _ _ _ w => w.elim
    · rintro t s t' ⟨rfl, _⟩ lt l
      have := one t' l; omega
    · exact fun _ _ _ _ h => h.elim
    · exact fun _ _ _ _ _ h => h.elim
    · exact fun _ _ _ _ _ _ h => h.elim
  · exact ⟨by simp, 0, ⟨rfl, rfl⟩, Nat.le_refl _, Nat.zero_le _, by simp [setup], fun e => e.elim, by simp⟩

end Lease
