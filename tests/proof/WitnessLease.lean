import Lease
import Proofs.Logs

/-!
# Two nodes drive the output, if a leader that the witness elected does not wait

In `Lease.lean`, such a leader waits for an election timeout. Here it does not, and the comments
tell what happens. Four nodes with logs and a witness are the voters. Clocks are exact, the election
timeout is 10, and a lease lasts 8.
-/

namespace Lease

inductive Five | a | b | c | d | witness
deriving DecidableEq

open Five

/-- The voters of a leader, and those that have confirmed its round. -/
def voters (t : Nat) : List Five :=
  match t with
  -- Nodes `c` and `d` are silent. So `a` leads with `b` and the witness, which grant it a lease.
  | 1 => [a, b, witness]
  -- Now `c` and `d` are back, and `a` hands over to `b`.
  | 2 => [a, b, c]
  -- Node `d` gets an entry from `b`. Then its link to `b` breaks, so it asks for votes at once.
  | 3 => [c, d, witness]
  | _ => []

def leader (t : Nat) : Option Five :=
  match t with
  | 1 => some a
  | 2 => some b
  | 3 => some d
  | _ => none

/-- The leaders are elected at the times 1, 2 and 3. Those of the terms 1 and 3 get a lease with a
    round that begins at once. -/
def run : Run Five where
  id := fun | a => 0 | b => 1 | c => 2 | d => 3 | witness => 4
  clock := fun _ x => x
  leader := leader
  elected := fun t => t
  wait := fun _ => 10
  electedBy := fun _ i => i = 0
  successor := fun t => t = 2
  released := fun _ => False
  renewed := fun _ => False
  lastEnd := fun t => t + 8
  isCareful := fun t => t = 2
  vote := fun t n v => n ∈ voters t ∧ v = t
  sponsor := fun _ _ _ => False
  confirm := fun t s n x => (t = 1 ∨ t = 3) ∧ n ∈ voters t ∧ n ≠ witness ∧ s = t ∧ x = t
  lease := fun t s => (t = 1 ∨ t = 3) ∧ s = t
  grantedBy := fun _ _ i => i = 0
  final := fun _ _ _ => False
  seated := fun _ _ _ => False

def setup : Setup := ⟨fun _ => 10, fun _ => 8, 0, 1, by decide, fun _ => by decide⟩

/-- At time 4, both `a` and `d` drive the output. -/
theorem two_holders :
    Obeys (fun _ => Majority [a, b, c, d, witness]) (fun _ => Majority [a, b, c, d, witness])
      (· = 4) setup run ∧
    Drives setup run 1 a 4 ∧ Drives setup run 3 d 4 := by
  have same : ∀ n m, run.id n = run.id m → n = m := by
    intro n m; cases n <;> cases m <;> simp [run]
  have led : ∀ t who, leader t = some who →
      t = 1 ∧ who = a ∨ t = 2 ∧ who = b ∨ t = 3 ∧ who = d := by
    intro t who h
    match t with
    | 1 | 2 | 3 => simp_all [leader]
    | 0 | n + 4 => simp [leader] at h
  have majority : ∀ t who, leader t = some who →
      Majority [a, b, c, d, witness] (· ∈ voters t) ∧ who ∈ voters t := by
    intro t who h
    rcases led t who h with ⟨rfl, rfl⟩ | ⟨rfl, rfl⟩ | ⟨rfl, rfl⟩ <;> simp [Majority, voters]
  have terms : ∀ t n, n ∈ voters t → t = 1 ∨ t = 2 ∨ t = 3 := by
    intro t n h
    match t with
    | 1 | 2 | 3 => simp
    | 0 | n + 4 => simp [voters] at h
  -- No voter of the second or third leader has confirmed an earlier one, except for the handover.
  have free : ∀ t t' n, (t = 1 ∨ t = 3) → n ∈ voters t → n ≠ witness → n ∈ voters t' → t < t' →
      t' ≠ 2 → False := by
    intro t t' n ht hn hw hv h su
    rcases ht with rfl | rfl <;> rcases terms _ _ hv with rfl | rfl | rfl <;>
      first | omega | (cases n <;> simp_all [voters])
  refine ⟨?_, ?_, ?_⟩
  · constructor
    · exact fun _ A B x y => let ⟨n, i, j⟩ := majorities_meet _ A B x y; ⟨n, n, i, j, rfl⟩
    · exact fun _ _ _ h => h
    · intro _ x y h; simp only [run, setup]; omega
    · intro _ x y h; simp only [run, setup]; omega
    · exact fun t who h => ⟨(· ∈ voters t), (majority t who h).2, fun _ _ => (majority t who h).1,
        fun n hn => ⟨t, Nat.le_refl _, hn, rfl⟩⟩
    · rintro t s who ⟨ht, rfl⟩ h
      refine ⟨(· ∈ voters s), fun _ _ => (majority s who h).1, ?_, fun n hn => ?_⟩
      · refine ⟨s, ht, (majority s who h).2, ?_, rfl, rfl⟩
        rcases led s who h with ⟨_, rfl⟩ | ⟨_, rfl⟩ | ⟨_, rfl⟩ <;> simp
      · by_cases w : n = witness
        · exact Or.inr ⟨w ▸ rfl, s, hn, rfl⟩
        · exact Or.inl ⟨s, ht, hn, w, rfl, rfl⟩
    · rintro t s n x ⟨_, _, _, rfl, rfl⟩; exact Nat.le_refl _
    · rintro t s n x t' v ⟨_, _, _, rfl, rfl⟩ ⟨_, rfl⟩ h; exact Nat.le_of_lt h
    · exact fun _ _ _ _ _ _ _ h => h.elim
    · rintro t s n x t' v ⟨ht, hn, hw, rfl, rfl⟩ ⟨hv, rfl⟩ h su _
      exact (free _ _ _ ht hn hw hv h su).elim
    · rintro t s n x t' v ⟨ht, hn, hw, rfl, rfl⟩ ⟨hv, rfl⟩ h su _
      exact (free _ _ _ ht hn hw hv h su).elim
    · exact fun _ h => Or.inl h
    · exact fun _ h => h.elim
    · exact fun _ h => h.elim
    · exact fun _ _ h => h.elim
    · exact fun _ _ h => h.elim
    · rintro _ rfl _; exact ⟨1, a, rfl, rfl, by decide, Or.inl (by decide)⟩
    · exact fun _ _ _ _ _ _ _ _ _ _ x y => (y (same _ _ x)).elim
    · exact fun _ _ _ h => h.elim
    · exact fun _ _ _ _ _ h => h.elim
    · rintro t t' n m _ _ isWitness sameId ⟨hn, rfl⟩ ⟨hn', rfl⟩ _ h _
      obtain rfl := same _ _ sameId
      obtain rfl := same n witness isWitness
      rcases terms _ _ hn with rfl | rfl | rfl <;> rcases terms _ _ hn' with rfl | rfl | rfl <;>
        first
        | omega
        | exact Or.inl ⟨2, by decide, by decide, by simp [run, leader], by decide⟩
        | simp [voters] at hn hn'
    · exact fun t s t' _ _ _ => Or.inl ⟨0, rfl, rfl⟩
    · exact fun _ _ _ _ h => h.elim
    · exact fun _ _ _ _ _ h => h.elim
    · exact fun _ _ _ _ _ _ h => h.elim
  · exact ⟨rfl, 1, ⟨Or.inl rfl, rfl⟩, by decide, by decide, by decide,
      by simp [run, HasWaited], by decide⟩
  · exact ⟨rfl, 3, ⟨Or.inr rfl, rfl⟩, by decide, by decide, by decide,
      by simp [run, HasWaited], by decide⟩

end Lease

#print axioms Lease.two_holders
