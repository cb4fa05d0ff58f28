import Lease
import Proofs.Logs

/-!
# Split brain, if a leader renews its term without the promises of the other nodes

Two nodes with logs and a witness are the voters, and clocks are exact. Node `a` has an election
timeout of 10, and a lease of 8. Node `b` has a timeout of 2. It waits for that long after the
witness has elected it, but that is not enough: `a` breaks `WaitsForPromises`.
-/

namespace Lease

inductive Three | a | b | witness
deriving DecidableEq

open Three

/-- The voters of a leader. -/
def voters (t : Nat) : List Three :=
  match t with
  -- Node `b` is off. So `a` leads with the witness, which grants it a lease.
  | 1 => [a, witness]
  -- Now `b` is back, and `a` renews its term although `b` has confirmed no round.
  | 2 => [a, b]
  -- Node `b` gets an entry of that term. Then its link to `a` breaks, so it asks for votes.
  | 3 => [b, witness]
  | _ => []

def leader (t : Nat) : Option Three :=
  match t with
  | 1 | 2 => some a
  | 3 => some b
  | _ => none

/-- The leaders are elected at the times 1, 2 and 3. Node `a` starts a round at time 1, and `b` at
    time 5. -/
def run : Run Three where
  id := fun | a => 0 | b => 1 | witness => 2
  clock := fun _ x => x
  leader := leader
  elected := fun t => t
  wait := fun _ => 2
  electedBy := fun _ i => i = 0
  successor := fun t => t = 2
  released := fun _ => False
  renewed := fun t => t = 2
  lastEnd := fun _ => 9
  isCareful := fun t => t = 3
  vote := fun t n v => n ∈ voters t ∧ v = t
  sponsor := fun _ _ _ => False
  handsOver := fun t x => t = 1 ∧ x = 2
  resigned := fun _ _ => False
  confirm := fun t s n x => (t = 1 ∧ n = a ∧ s = 1 ∨ t = 3 ∧ n = b ∧ s = 5) ∧ x = s
  lease := fun t s => t = 1 ∧ s = 1 ∨ t = 3 ∧ s = 5
  grantedBy := fun _ _ i => i = 0
  final := fun _ _ _ => False
  seated := fun _ _ _ => False
  heard := fun _ _ _ => False
  promise := fun _ => 10

def setup : Setup :=
  ⟨fun t => if t = 3 then 2 else 10, fun t => if t = 3 then 1 else 8, 0, 1, by decide,
    fun t => by split <;> decide⟩

/-- At time 5, both `a` and `b` drive the output. -/
theorem two_holders :
    Obeys (fun _ => Majority [a, b, witness]) (fun _ => Majority [a, b, witness]) (· = 2) setup run ∧
    Drives setup run 1 a 5 ∧ Drives setup run 3 b 5 := by
  have same : ∀ n m, run.id n = run.id m → n = m := by
    intro n m; cases n <;> cases m <;> simp [run]
  have led : ∀ t who, leader t = some who →
      t = 1 ∧ who = a ∨ t = 2 ∧ who = a ∨ t = 3 ∧ who = b := by
    intro t who h
    match t with
    | 1 | 2 | 3 => simp_all [leader]
    | 0 | n + 4 => simp [leader] at h
  have majority : ∀ t who, leader t = some who →
      Majority [a, b, witness] (· ∈ voters t) ∧ who ∈ voters t := by
    intro t who h
    rcases led t who h with ⟨rfl, rfl⟩ | ⟨rfl, rfl⟩ | ⟨rfl, rfl⟩ <;> simp [Majority, voters]
  have terms : ∀ t n, n ∈ voters t → t = 1 ∨ t = 2 ∨ t = 3 := by
    intro t n h
    match t with
    | 1 | 2 | 3 => simp
    | 0 | n + 4 => simp [voters] at h
  -- A node that has confirmed a round votes later only in the renewal.
  have free : ∀ t s n d t' v, run.confirm t s n d → run.vote t' n v → t < t' →
      t' = 2 ∧ d ≤ v := by
    rintro t s n d t' v ⟨⟨rfl, rfl, rfl⟩ | ⟨rfl, rfl, rfl⟩, rfl⟩ ⟨hv, rfl⟩ lt <;>
      rcases terms _ _ hv with rfl | rfl | rfl <;> first | omega | simp [voters] at hv
  refine ⟨?_, ?_, ?_⟩
  · constructor
    case meet =>
      exact fun _ A B x y => let ⟨n, i, j⟩ := majorities_meet _ A B x y; ⟨n, n, i, j, rfl⟩
    case forward => exact fun _ _ _ h => h
    case notSlow | notFast => intro _ x y h; simp only [run, setup]; omega
    case won =>
      exact fun t who h => ⟨(· ∈ voters t), (majority t who h).2, fun _ _ => (majority t who h).1,
        fun n hn => ⟨t, Nat.le_refl _, hn, rfl⟩⟩
    case granted =>
      intro t s who hs h
      refine ⟨(· ∈ voters t), fun _ _ => (majority t who h).1, ?_⟩
      rcases hs with ⟨rfl, rfl⟩ | ⟨rfl, rfl⟩ <;> cases h <;> simp [run, voters]
    case after => rintro t s n x ⟨_, rfl⟩; exact Nat.le_refl _
    case newest => exact fun t s n d t' v hd hv lt => (free t s n d t' v hd hv lt).2
    case waits | waitsItself =>
      exact fun t s n d t' v hd hv lt su => (su (free t s n d t' v hd hv lt).1).elim
    case succeeds => rintro _ rfl; exact ⟨1, 2, by simp [run, leader]⟩
    case renewal => rintro _ rfl; exact ⟨1, a, by simp [run, leader, setup, HasWaited]⟩
    case successor => exact fun _ h => Or.inr (Or.inr h)
    case handover => exact fun _ x y => (y x).elim
    case replaces => exact fun _ _ _ _ _ _ _ _ _ _ x y => (y (same _ _ x)).elim
    case witnessVotes =>
      rintro t t' n m _ _ isWitness sameId ⟨hn, rfl⟩ ⟨hn', rfl⟩ _ h _
      obtain rfl := same _ _ sameId
      obtain rfl := same n witness isWitness
      rcases terms _ _ hn with rfl | rfl | rfl <;> rcases terms _ _ hn' with rfl | rfl | rfl <;>
        first
        | omega
        | exact Or.inl ⟨2, by decide, by decide, by simp [run, leader], by decide⟩
        | simp [voters] at hn hn'
    case changes => exact fun t s t' _ _ _ => Or.inl ⟨0, rfl, rfl⟩
    all_goals simp [run]
  · exact ⟨rfl, 1, by simp [run, setup, HasWaited]⟩
  · exact ⟨rfl, 5, by simp [run, setup, HasWaited]⟩

end Lease

#print axioms Lease.two_holders
