import Lease

/-! The rules allow something: otherwise the theorems would say nothing. `TwoHalves.lean` shows it for `Raft.lean`. -/

namespace Lease

def setup : Setup := ⟨fun _ => 10, fun _ => 8, 100, 1, by decide, fun _ => by decide⟩

/-- A single node drives the output. -/
example : ∃ r : Run Unit, Obeys (fun _ A => A ()) (fun _ A => A ()) (fun _ => False) setup r ∧ (∀ t, WaitsForPromises (fun _ A => A ()) setup r t) ∧
    Drives setup r 1 () 5 := by
  refine ⟨{ clock := fun _ x => x, leader := fun t => if t = 1 then some () else none, elected := fun _ => 0, electedBy := fun _ i => i = 0,
            id := fun _ => 0, wait := fun _ => 10, released := fun _ => False, renewed := fun _ => False, lastEnd := fun _ => 8, seated := fun _ _ _ => False, sponsor := fun _ _ _ => False,
            heard := fun _ _ _ => False, promise := fun _ => 10,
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
    · exact fun _ _ _ _ _ _ w => w.elim
    · rintro t s t' ⟨rfl, _⟩ lt l
      have := one t' l; omega
    · exact fun _ _ _ _ h => h.elim
    · exact fun _ _ _ _ _ h => h.elim
    · exact fun _ _ _ _ _ _ h => h.elim
  · exact ⟨by simp, 0, ⟨rfl, rfl⟩, Nat.le_refl _, Nat.zero_le _, by simp [setup], fun e => e.elim, by simp⟩

end Lease
