/-!
# The rules of the output lease

This page is about time. So it has no steps, but a `Run`: everything that happened in a cluster, and
when. `Obeys` lists the rules, and what is assumed about the clocks. Times are natural numbers: real
time in units as small as you like, clocks in ticks of `unit` such units.

A `Voter` is a board with the seat of one generation, as in `Raft.lean`. Only the votes and
confirmations that count appear here: those in the generation that the receiver's log names.

The voters can change. Among the voters number `i`, `majority i` are the sets that grant a lease,
and `quorum i` those that elect, which includes a half. Each change replaces the voters by those
number `i + 1`, and a joint configuration needs both.
-/

namespace Lease

variable {Voter : Type}

/-- The settings of a cluster. -/
structure Setup where
  /-- The election timeout of the leader of each term, in ticks of a clock. -/
  timeout : Nat → Nat
  /-- The length of its leases in ticks, counted from the start of the round that grants one. -/
  lease : Nat → Nat
  /-- Clocks go too fast or too slow by at most so many millionths. -/
  drift : Nat
  /-- The length of a tick. -/
  unit : Nat
  real : drift < 1000000
  /-- The lease is at least one tick shorter than `timeout * (1 - drift) / (1 + drift)`. -/
  short : ∀ t, (lease t + 1) * (1000000 + drift) ≤ timeout t * (1000000 - drift)

/-- What happened. -/
structure Run (Voter : Type) where
  /-- The id of the node that a voter is. -/
  id : Voter → Nat
  /-- What the clock of a voter shows at a real time. -/
  clock : Voter → Nat → Nat
  /-- The leader of a term, and when it was elected. -/
  leader : Nat → Option Voter
  elected : Nat → Nat
  /-- `electedBy t i`: a quorum of the voters number `i` was needed to elect it. -/
  electedBy : Nat → Nat → Prop
  /-- Whether the leader before has handed over to it. -/
  successor : Nat → Prop
  /-- Whether that leader has said that nobody drives the output any more. -/
  released : Nat → Prop
  /-- Whether that leader is the same voter, and has begun this term while it drove the output. -/
  renewed : Nat → Prop
  /-- The latest end of the output lease that the leader of a term ever publishes, on its clock. It
      is before the end of its leases if it plans a handover, or is not fit for so long. After a
      renewal, an end within a lease of the old term counts for both terms. -/
  lastEnd : Nat → Nat
  /-- Whether it waits before it drives the output, and for how many ticks. -/
  isCareful : Nat → Prop
  wait : Nat → Nat
  /-- `vote t n v`: voter `n` voted for the leader of term `t` at time `v`. -/
  vote : Nat → Voter → Nat → Prop
  /-- `sponsor t n v`: at time `v`, voter `n` voted for a candidate of term `t`, and a witness
      followed that vote. The candidate need not have won. -/
  sponsor : Nat → Voter → Nat → Prop
  /-- `handsOver t a`: at time `a`, the leader of term `t` told its successor to begin the next
      term, or began it itself. -/
  handsOver : Nat → Nat → Prop
  /-- `resigned t a`: at time `a`, the former leader of term `t` asked for pre-votes, and had
      followed no later leader. -/
  resigned : Nat → Nat → Prop
  /-- `confirm t s n c`: at time `c`, voter `n` confirmed the round that the leader of term `t` had
      started at time `s`, or a later round of that leader. -/
  confirm : Nat → Nat → Voter → Nat → Prop
  /-- `lease t s`: the leader of term `t` got a lease with the round that it had started at `s`. -/
  lease : Nat → Nat → Prop
  /-- `grantedBy t s i`: a majority of the voters number `i` was needed for that. -/
  grantedBy : Nat → Nat → Nat → Prop
  /-- `final t i a`: at time `a`, the leader of term `t` appended the final configuration with the
      voters number `i`. -/
  final : Nat → Nat → Nat → Prop
  /-- `seated t n a`: at time `a`, voter `n` took its seat from the leader of term `t`. -/
  seated : Nat → Voter → Nat → Prop
  /-- `heard t n a`: by time `a`, and since its last start, voter `n` has received a request to
      confirm a round of the leader of term `t`. -/
  heard : Nat → Voter → Nat → Prop
  /-- The length of a voter's promise in ticks, when it takes its seat. -/
  promise : Voter → Nat

/-- At time `x`, the leader `who` of term `t` has waited, if it is careful. -/
def HasWaited (r : Run Voter) (t : Nat) (who : Voter) (x : Nat) : Prop :=
  r.isCareful t → r.clock who (r.elected t) + r.wait t ≤ r.clock who x

/-- By time `x`, the leader of a term from `t` on and before `t'` has resigned. -/
def HasResigned (r : Run Voter) (t t' x : Nat) : Prop :=
  ∃ u a, t ≤ u ∧ u < t' ∧ r.resigned u a ∧ a ≤ x

/-- The rules, and the assumptions about clocks. -/
structure Obeys (majority quorum : Nat → (Voter → Prop) → Prop) (witness : Nat → Prop) (c : Setup)
    (r : Run Voter) : Prop where
  /-- A majority and a quorum of the same voters have an id in common. For a half, see
      `majority_meets_half` in `Theorems.lean`. -/
  meet : ∀ i A B, majority i A → quorum i B → ∃ n m, A n ∧ B m ∧ r.id n = r.id m
  /-- A clock never goes back. It is neither too slow nor too fast, except for the tick that it is
      in. -/
  forward : ∀ n a b, a ≤ b → r.clock n a ≤ r.clock n b
  notSlow : ∀ n a b, a ≤ b →
    (1000000 - c.drift) * (b - a) < 1000000 * c.unit * (r.clock n b - r.clock n a + 1)
  notFast : ∀ n a b, a ≤ b →
    1000000 * c.unit * (r.clock n b - r.clock n a) <
      (1000000 + c.drift) * (b - a) + 1000000 * c.unit
  /-- A leader was elected by quorums, and voted for itself. -/
  won : ∀ t who, r.leader t = some who →
    ∃ Q, Q who ∧ (∀ i, r.electedBy t i → quorum i Q) ∧
      ∀ n, Q n → ∃ v, v ≤ r.elected t ∧ r.vote t n v
  /-- Majorities have confirmed the round of a lease. A witness that voted for the leader counts
      without that. -/
  granted : ∀ t s who, r.lease t s → r.leader t = some who →
    ∃ Q, (∀ i, r.grantedBy t s i → majority i Q) ∧ (∃ d, r.confirm t s who d) ∧
      ∀ n, Q n → (∃ d, r.confirm t s n d) ∨ witness (r.id n) ∧ ∃ v, r.vote t n v
  /-- A round is confirmed after it started. -/
  after : ∀ t s n d, r.confirm t s n d → s ≤ d
  /-- A node that has voted in a later term does not confirm a leader any more. -/
  newest : ∀ t s n d t' v, r.confirm t s n d → r.vote t' n v → t < t' → d ≤ v
  /-- A node that has confirmed a leader grants no vote for that leader's election timeout, except
      to a successor or after a resignation. After a restart, it waits as long. -/
  waits : ∀ t s n d t' v, r.confirm t s n d → r.vote t' n v → t < t' → ¬ r.successor t' →
    r.leader t ≠ some n →
    r.clock n d + c.timeout t ≤ r.clock n v ∨ HasResigned r t t' v
  /-- A leader itself grants no vote before its lease has ended. -/
  waitsItself : ∀ t s n d t' v, r.confirm t s n d → r.vote t' n v → t < t' → ¬ r.successor t' →
    r.leader t = some n →
    r.clock n s + c.lease t ≤ r.clock n v ∨ HasResigned r t t' v
  /-- Nor does it sponsor a candidate, unless it has handed over or there is a later leader. -/
  sponsorWaits : ∀ t s who u a, r.lease t s → r.leader t = some who → r.sponsor u who a → t < u →
    r.clock who s + c.lease t ≤ r.clock who a ∨ (∃ b, r.handsOver t b ∧ b ≤ a) ∨
    ∃ w, t < w ∧ w < u ∧ r.leader w ≠ none ∧ r.elected w ≤ a
  /-- A leader resigns only after it has waited, also for each end that it has published. -/
  resigns : ∀ t a, r.resigned t a → ∃ who, r.leader t = some who ∧ r.elected t ≤ a ∧
    HasWaited r t who a ∧ r.lastEnd t ≤ r.clock who a
  /-- A successor is elected after the leader of the term just before has handed over. -/
  succeeds : ∀ t', r.successor t' → ∃ t b, t' = t + 1 ∧ r.leader t ≠ none ∧ r.handsOver t b ∧
    r.elected t ≤ b ∧ b ≤ r.elected t'
  /-- A successor is careful, unless the output was released, or it has renewed its term. -/
  successor : ∀ t, r.successor t → r.isCareful t ∨ r.released t ∨ r.renewed t
  /-- A leader renews its term only after it has waited. Its timeout stays, and it remembers each
      end that it has published. -/
  renewal : ∀ t', r.renewed t' →
    ∃ t who, t' = t + 1 ∧ r.leader t = some who ∧ r.leader t' = some who ∧
      r.elected t ≤ r.elected t' ∧ HasWaited r t who (r.elected t') ∧
      c.timeout t ≤ c.timeout t' ∧ r.lastEnd t ≤ r.lastEnd t'
  /-- Only the leader of the term just before releases the output. -/
  releasedBy : ∀ t', r.released t' →
    ∃ t who, t' = t + 1 ∧ r.leader t = some who ∧ r.elected t ≤ r.elected t'
  /-- A careful one waits before. -/
  releaseWaits : ∀ t who, r.released (t + 1) → r.leader t = some who →
    HasWaited r t who (r.elected (t + 1))
  /-- It also waits for each end that it has published, and publishes no later one afterwards. -/
  releaseWaitsForTimer : ∀ t who, r.released (t + 1) → r.leader t = some who →
    r.lastEnd t ≤ r.clock who (r.elected (t + 1))
  /-- A leader hands over at once only if its successor waits long enough. Otherwise it first waits
      itself, also for each end that it has published. -/
  handover : ∀ t', r.successor t' → ¬ r.renewed t' →
    ∃ t who, t' = t + 1 ∧ r.leader t = some who ∧ r.elected t ≤ r.elected t' ∧
      (r.wait t ≤ c.timeout t ∧ c.timeout t ≤ r.wait t' ∨ HasWaited r t who (r.elected t') ∧
        r.lastEnd t ≤ r.clock who (r.elected t'))
  /-- If one voter has confirmed the round of a lease and another one with its id votes later, that
      has its seat from a leader in between, or from the same one after the round began. This
      follows from the other rules of Raft. -/
  replaces : ∀ t s n d t' m v, r.confirm t s n d → r.vote t' m v → t < t' → r.id n = r.id m →
    n ≠ m → r.lease t s → ∃ u a, r.seated u m a ∧ t ≤ u ∧ u < t' ∧ a ≤ v ∧ (u = t → s ≤ a)
  /-- A leader gives seats after its election. If it must wait for longer than its election timeout,
      it does so before. -/
  seatsLater : ∀ t n a, r.seated t n a → ∃ who, r.leader t = some who ∧ r.elected t ≤ a ∧
    (r.wait t ≤ c.timeout t ∨ HasWaited r t who a)
  /-- A board takes a seat only after a request of that leader to confirm a round. -/
  newBoardHears : ∀ t n a, r.seated t n a → r.heard t n a
  /-- The request contains the leader's election timeout, and the board promises that long. -/
  newBoardPromises : ∀ t n a, r.seated t n a → r.heard t n a → c.timeout t ≤ r.promise n
  /-- A board that has taken a seat grants no vote for the length of its promise, except to a
      successor or after a resignation. -/
  newBoardWaits : ∀ t n a t' v, r.seated t n a → r.vote t' n v → t < t' → ¬ r.successor t' →
    r.clock n a + r.promise n ≤ r.clock n v ∨ HasResigned r t t' v
  /-- A witness that stood for a leader elects another node only after it has left that leader. It
      leaves for a node with an entry of a later term, whose leader was elected before. Or it leaves
      for a candidate that the leader has sponsored, which may lose and sponsor the next one. Or the
      leader has resigned. A new witness begins with a vote for a leader. -/
  witnessVotes : ∀ t t' n m v v', witness (r.id n) → r.id n = r.id m → r.vote t n v →
    r.vote t' m v' → v' ≤ r.elected t' → t < t' → r.leader t ≠ r.leader t' →
    (∃ u, t < u ∧ u < t' ∧ r.leader u ≠ none ∧ r.elected u ≤ r.elected t') ∨
    (∃ u who a, t < u ∧ u ≤ t' ∧ r.leader t = some who ∧ r.sponsor u who a ∧ a ≤ r.elected t') ∨
    HasResigned r t t' (r.elected t')
  /-- Voters that granted a lease are needed to elect each later leader, until a leader has appended
      a final configuration without them. This follows from the other rules of Raft. -/
  changes : ∀ t s t', r.lease t s → t < t' → r.leader t' ≠ none →
    (∃ i, r.grantedBy t s i ∧ r.electedBy t' i) ∨
    ∃ u i a, t ≤ u ∧ u < t' ∧ r.leader u ≠ none ∧ r.final u i a ∧ ¬ r.grantedBy t s i ∧
      a ≤ r.elected t'
  /-- A leader appends a final configuration after its election. A careful one waits before. -/
  finalWaits : ∀ t i a who, r.final t i a → r.leader t = some who →
    r.elected t ≤ a ∧ HasWaited r t who a
  /-- It also waits for the end of its own lease, unless the new voters have granted that, too. -/
  finalWaitsForLease : ∀ t i a s who, r.final t i a → r.leader t = some who → r.lease t s →
    ¬ r.grantedBy t s i → r.clock who s + c.lease t ≤ r.clock who a
  /-- And it waits for the end of its leases of earlier terms. -/
  finalWaitsForOldLease : ∀ t u i a s who, r.final u i a → t < u → r.leader t = some who →
    r.leader u = some who → r.lease t s →
    r.clock who s + c.lease t ≤ r.clock who a ∨ HasResigned r t u a

/-- Nodes alone have granted this lease: it does not depend on the vote of a witness. -/
def Promised (majority : Nat → (Voter → Prop) → Prop) (r : Run Voter) (t s : Nat) : Prop :=
  ∃ Q, (∀ i, r.grantedBy t s i → majority i Q) ∧ ∀ n, Q n → ∃ d, r.confirm t s n d

/-- The leader of term `t` hands over or renews its term only when each of its leases is promised,
    or has ended. This rule needs no assumption about the election timeouts. -/
def WaitsForPromises (majority : Nat → (Voter → Prop) → Prop) (c : Setup) (r : Run Voter)
    (t : Nat) : Prop :=
  ∀ s b who, r.lease t s → r.handsOver t b → r.leader t = some who →
    Promised majority r t s ∨ min (r.clock who s + c.lease t) (r.lastEnd t) ≤ r.clock who b

/-- Voter `who` drives the output at time `x` as the leader of term `t`: it got a lease with a round
    that began less than the length of a lease ago, and publishes a later end. This includes a timer
    that was set before the leader gave up its lease, and the time after a renewal. -/
def Drives (c : Setup) (r : Run Voter) (t : Nat) (who : Voter) (x : Nat) : Prop :=
  r.leader t = some who ∧ ∃ s, r.lease t s ∧ r.elected t ≤ s ∧ s ≤ x ∧
    r.clock who x < r.clock who s + c.lease t ∧ HasWaited r t who x ∧ r.clock who x < r.lastEnd t

end Lease
