import Leaders

/-!
# The special rule for two voters

The leader of two voters that do not change may commit entries of any term. Quoring does so only if
the log or the ring of the other node is full.

The model has no generations, and allows more than the code: a node that has lost its log votes at
once, and acknowledges entries as soon as the other node has answered it.

The nodes are `true` and `false`, and `!n` is the other node. `Raft.lean` explains the other
letters.
-/

namespace Pair

open Classical

variable {Command : Type}

structure Cluster (Command : Type) where
  currentTerm : Bool → Nat
  /-- The last term in which a node has voted. -/
  votedTerm : Bool → Nat
  /-- The durable log. -/
  log : Bool → Log Bool Command
  recovering : Bool → Prop
  /-- The log of the other node in its answer to the second recovery request. -/
  answer : Bool → Option (Log Bool Command)
  /-- The log with which a node is or was a candidate in a term; `none` after it has lost it. -/
  candidate : Bool → Nat → Option (Log Bool Command)
  /-- `votes n t`: node `n` voted for the other node in term `t`. -/
  votes : Bool → Nat → Prop
  /-- `acknowledged n t p`: in term `t`, node `n` told the leader that its log begins with `p`. -/
  acknowledged : Bool → Nat → Log Bool Command → Prop
  leader : Nat → Option Bool
  /-- The log of the leader of a term now, or when its term ended. -/
  leaderLog : Nat → Log Bool Command
  committed : Log Bool Command → Prop

/-- What may happen next. -/
inductive Step : Cluster Command → Cluster Command → Prop

  /-- A node becomes a candidate in a new term, and votes for itself. -/
  | campaign (w n t)
      (hasRecovered : ¬ w.recovering n)
      (newTerm : w.currentTerm n < t) :
      Step w { w with
        currentTerm := update w.currentTerm n t
        votedTerm := update w.votedTerm n t
        candidate := update2 w.candidate n t (some (w.log n)) }

  /-- A node votes for the other one. It may be recovering. -/
  | vote (w n t)
      (noOldTerm : w.currentTerm n ≤ t)
      (oneVote : w.votedTerm n < t) :
      Step w { w with
        currentTerm := update w.currentTerm n t
        votedTerm := update w.votedTerm n t
        votes := update2 w.votes n t True }

  /-- A candidate becomes leader with the vote of the other node. -/
  | elect (w who t c)
      (isFirst : w.leader t = none) -- `election_safety` shows that this excludes no other node.
      (isCandidate : w.candidate who t = some c)
      (presentTerm : w.currentTerm who = t)
      (hasVote : w.votes (!who) t) :
      Step w { w with
        leader := update w.leader t (some who)
        leaderLog := update w.leaderLog t c }

  /-- The leader of term `t` appends an entry. -/
  | append (w t e)
      (ownTerm : e.term = t) :
      Step w { w with leaderLog := update w.leaderLog t (w.leaderLog t ++ [e]) }

  /-- A node gets entries from the leader of term `t`. Here is another **assumption about the
      network**: before a recovering node has its answer, it gets no entries that an earlier leader
      sent. `LateEntries.lean` shows what happens otherwise. -/
  | appendEntries (w n t l)
      (hasLeader : w.leader t ≠ none)
      (noOldTerm : w.currentTerm n ≤ t)
      (notDelayed : w.recovering n → w.answer n = none → ∀ s, w.leader s ≠ none → s ≤ t)
      (fromLeader : l = w.log n ∨ l <+: w.leaderLog t)
      (keepsMatching : ∀ p, p <+: w.log n → p <+: w.leaderLog t → p <+: l) :
      Step w { w with
        log := update w.log n l
        currentTerm := update w.currentTerm n t }

  /-- A node acknowledges what its log has in common with the leader's. It may be recovering, and
      still behind. -/
  | acknowledge (w n t p)
      (hasLeader : w.leader t ≠ none)
      (presentTerm : w.currentTerm n = t)
      (isDurable : p <+: w.log n)
      (matchesLeader : p <+: w.leaderLog t) :
      Step w { w with
        acknowledged := fun m s q => w.acknowledged m s q ∨ (m = n ∧ s = t ∧ q = p) }

  /-- The leader `who` of term `t` commits what both nodes have acknowledged. The last entry of `p`
      may be of an earlier term. -/
  | commit (w who t p)
      (isLeader : w.leader t = some who)
      (hasRecovered : ¬ w.recovering who)
      (presentTerm : w.currentTerm who = t)
      (acknowledgements : ∀ n, w.acknowledged n t p) :
      Step w { w with committed := fun q => w.committed q ∨ q = p }

  /-- The power of a node is cut, and its log is then `l`. It has all that it acknowledged. -/
  | powerCut (w n l)
      (isBeginning : l <+: w.log n)
      (keepsAcknowledged : ∀ t p, w.acknowledged n t p → p <+: w.log n → p <+: l) :
      Step w { w with log := update w.log n l }

  /-- A node loses its log, except perhaps for the first entries `l`, and its vote. -/
  | loseLog (w n l t)
      (isBeginning : l <+: w.log n)
      (knowsTerms : ∀ e ∈ l, e.term ≤ t) :
      Step w { w with
        log := update w.log n l
        currentTerm := update w.currentTerm n t
        votedTerm := update w.votedTerm n 0
        recovering := fun m => w.recovering m ∨ m = n
        answer := update w.answer n none
        candidate := fun m t => if m = n then none else w.candidate m t }

  /-- The other node answers the second request of `n`. It no longer counts what `n` acknowledged
      before, except what it has committed. Some earlier votes of `n` do not count any more. -/
  | answer (w n)
      (isRecovering : w.recovering n)
      (hasRecovered : ¬ w.recovering (!n)) :
      Step w { w with
        answer := update w.answer n (some (w.log (!n)))
        currentTerm := update w.currentTerm n (max (w.currentTerm n) (w.currentTerm (!n)))
        acknowledged := fun m t p => w.acknowledged m t p ∧
          (m = n → ∃ q, w.committed q ∧ p <+: q)
        votes := fun m t => w.votes m t ∧
          (m = n → w.leader t = none → t ≤ w.currentTerm (!n)) }

  /-- The node has recovered, because its log is as up-to-date as that in the answer. -/
  | recover (w n l)
      (isAnswered : w.answer n = some l)
      (upToDate : UpToDate l (w.log n)) :
      Step w { w with recovering := fun m => w.recovering m ∧ m ≠ n }

/-- A new cluster. -/
def start : Cluster Command where
  currentTerm := fun _ => 0
  votedTerm := fun _ => 0
  log := fun _ => []
  recovering := fun _ => False
  answer := fun _ => none
  candidate := fun _ _ => none
  votes := fun _ _ => False
  acknowledged := fun _ _ _ => False
  leader := fun _ => none
  leaderLog := fun _ => []
  committed := fun _ => False

/-- Every state that a cluster can reach. -/
inductive Reachable : Cluster Command → Prop
  | start : Reachable start
  | step {w w'} : Reachable w → Step w w' → Reachable w'

end Pair
