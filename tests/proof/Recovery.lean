import Leaders

/-!
# The rules for nodes that lose their logs, in a cluster without generations

These rules serve until all members have firmware with generations. Each id has one board here: a
replaced one never returns.

A node whose medium is blank, or lacks entries that it acknowledged, is *recovering*. It receives
entries, but acknowledges none, and is no candidate. It asks the other nodes twice:

1. After all voters have answered the first request, no leader counts what it acknowledged before
   the loss. The newest log in the answers tells who votes.
2. The answers to the second request show which log it needs. When it has that log, it is a normal
   node again. Before that, it votes only for candidates that have it.

`Raft.lean` explains the other rules and the letters; `n` and `m` are nodes. Here is no witness.
-/

namespace Recovery

open Classical

variable {Node Command : Type}

/-- The answer of a node to a request of a recovering one. -/
structure Answer (Node Command : Type) where
  log : Log Node Command
  /-- Whether it is recovering, too. -/
  isRecovering : Prop

structure Cluster (Node Command : Type) extends Leaders Node Command where
  currentTerm : Node → Nat
  /-- The last term in which the node voted, as far as it knows. -/
  votedTerm : Node → Nat
  /-- The last term in which the node followed the leader. It does not vote in it any more. -/
  followedTerm : Node → Nat
  /-- The durable log. -/
  log : Node → Log Node Command
  recovering : Node → Prop
  /-- The log with which a node is or was a candidate in a term; `none` after it has lost it. -/
  candidate : Node → Nat → Option (Log Node Command)
  /-- `requested n t c`: node `n` asked for votes in term `t` with the log `c`. The request may
      arrive at any time, also after `n` has lost that log. -/
  requested : Node → Nat → Log Node Command → Prop
  /-- `votedFor n t who c l`: in term `t`, node `n` voted for `who`. The log in the request was `c`,
      and that of the voter was `l`. A vote counts even if the voter has forgotten it. -/
  votedFor : Node → Nat → Node → Log Node Command → Log Node Command → Prop
  /-- `acknowledged n t p`: in term `t`, node `n` told the leader that its log begins with `p`. -/
  acknowledged : Node → Nat → Log Node Command → Prop
  /-- `firstAnswer n m`: what `m` answered to the first request of `n`. -/
  firstAnswer : Node → Node → Option (Answer Node Command)
  /-- Whether a recovering node has begun to ask for the second time. -/
  asksAgain : Node → Prop
  secondAnswer : Node → Node → Option (Answer Node Command)

/-- What counts as acknowledged after the leader `m` has learned that `n` lost its log: nothing of
    `n`, except what `m` has already committed. -/
def acknowledgedWithout (w : Cluster Node Command) (n m : Node) :
    Node → Nat → Log Node Command → Prop :=
  fun k t p => w.acknowledged k t p ∧
    (k = n → w.leader t = some m → ∃ p' k', w.committed t p' k' ∧ p <+: p')

/-- The votes after node `n` lost its log. It is no candidate any more, so its votes for itself are
    lost. -/
def votesWithoutOwn (w : Cluster Node Command) (n : Node) :
    Node → Nat → Node → Log Node Command → Log Node Command → Prop :=
  fun k t who c l => w.votedFor k t who c l ∧ ¬ (k = n ∧ who = n ∧ w.leader t = none)

/-- The votes that can still count after node `m` has got a recovery request of `n`. If `n` voted
    for `m` in a term that `m` does not know, then `m` has lost its log since it asked. Such a vote
    names an earlier instance number of `m`, so it does not count. This is an **assumption**: the
    numbers could be the same. `LateVotes.lean` shows what happens then. -/
def votesWithoutLate (w : Cluster Node Command) (n m : Node) :
    Node → Nat → Node → Log Node Command → Log Node Command → Prop :=
  fun k t who c l => w.votedFor k t who c l ∧
    ¬ (k = n ∧ who = m ∧ w.leader t = none ∧ w.currentTerm m < t)

/-- The latest configuration in the log `l` is committed, as far as leaders up to term `t` know. -/
def Settled (w : Leaders Node Command) (t : Nat) (l : Log Node Command) : Prop :=
  ∃ s p k, s ≤ t ∧ w.committed s p k ∧ upToConfiguration l <+: p

/-- Node `n` may lead with the log `l`, because it votes in its latest configuration. A new voter
    waits until the joint configuration is committed. -/
def MayLead (first : Configuration Node) (w : Leaders Node Command) (n : Node)
    (l : Log Node Command) : Prop :=
  (latestConfiguration first l).Decides n ∨
    n ∈ (latestConfiguration first l).voters ∧ ∃ t, Settled w t l

/-- The answers to a request of node `n` show that `l` has all committed entries. -/
structure Newest (first : Configuration Node) (w : Cluster Node Command) (n : Node)
    (answer : Node → Option (Answer Node Command)) (l : Log Node Command) : Prop where
  /-- It is the log of `n`, or that in an answer. -/
  isKnown : l = w.log n ∨ ∃ m a, answer m = some a ∧ l = a.log
  /-- It is as up-to-date as the logs in all answers. -/
  upToDate : ∀ m a, answer m = some a → UpToDate a.log l
  /-- In each majority of its voters, and of the old ones in a joint configuration, a node has
      answered that is not recovering. -/
  notLost : ∀ Q, Majority (latestConfiguration first l).voters Q ∨
    Majority (latestConfiguration first l).outgoing Q →
    ∃ m a, Q m ∧ answer m = some a ∧ ¬ a.isRecovering

/-- The log `l` has all that the recovering node `n` may have acknowledged. -/
structure CaughtUp (first : Configuration Node) (w : Cluster Node Command) (n : Node)
    (l : Log Node Command) : Prop where
  hasAsked : w.asksAgain n
  /-- It is as up-to-date as the newest log `k` in the answers to the second request. -/
  isNewest : ∃ k, Newest first w n (w.secondAnswer n) k ∧ UpToDate k l

/-- What may happen next. `first` is the first configuration. -/
inductive Step (first : Configuration Node) : Cluster Node Command → Cluster Node Command → Prop

  /-- A node becomes a candidate in a new term. It votes for itself by the next rule. -/
  | campaign (w n t)
      (hasRecovered : ¬ w.recovering n)
      (isVoter : MayLead first w.toLeaders n (w.log n))
      (newTerm : w.currentTerm n < t) :
      Step first w { w with
        currentTerm := update w.currentTerm n t
        candidate := update2 w.candidate n t (some (w.log n))
        requested := fun m s c => w.requested m s c ∨ (m = n ∧ s = t ∧ c = w.log n) }

  /-- Node `n` votes for the candidate `who` with the log `c`. -/
  | vote (w n who t c)
      (hasRecovered : ¬ w.recovering n)
      (isAsked : w.requested who t c)
      (oneVote : w.votedTerm n < t)
      (noLeader : w.followedTerm n < t)
      (noOldTerm : w.currentTerm n ≤ t)
      (upToDate : UpToDate (w.log n) c) :
      Step first w { w with
        currentTerm := update w.currentTerm n t
        votedTerm := update w.votedTerm n t
        votedFor := fun m s x d l => w.votedFor m s x d l ∨
          (m = n ∧ s = t ∧ x = who ∧ d = c ∧ l = w.log n) }

  /-- A candidate becomes leader with the votes of a quorum `Q`. A vote names the last entry in the
      request, and counts only if the log of the candidate still ends with it. It also names the
      candidate's instance number: see `votesWithoutLate`. -/
  | elect (w who t c) (Q : Node → Prop)
      (isFirst : w.leader t = none) -- `election_safety` shows that this excludes no other node.
      (isCandidate : w.candidate who t = some c)
      (isQuorum : (latestConfiguration first c).Quorum Q)
      (votes : ∀ n, Q n → ∃ c' l, w.votedFor n t who c' l ∧ SameLastEntry c' c) :
      Step first w { w with
        leader := update w.leader t (some who)
        electedLog := update w.electedLog t c
        leaderLog := update w.leaderLog t c }

  /-- The leader of term `t` appends an entry, as in `Raft.lean`. If it is not among the new voters,
      one of them appends the final configuration. -/
  | append (w t e)
      (ownTerm : e.term = t)
      (oneChange : e.isConfiguration → ConfigurationCommitted w.toLeaders t (w.leaderLog t) ∧
        (latestConfiguration first (w.leaderLog t)).MayFollow
          (latestConfiguration first (w.leaderLog t ++ [e])))
      (staysVoter : e.isConfiguration → ∀ who, w.leader t = some who →
        (latestConfiguration first (w.leaderLog t ++ [e])).Decides who) :
      Step first w { w with
        leaderLog := update w.leaderLog t (w.leaderLog t ++ [e]) }

  /-- A node, recovering or not, gets entries from the leader of term `t`, as in `Raft.lean`. -/
  | appendEntries (w n t l)
      (hasLeader : w.leader t ≠ none)
      (noOldTerm : w.currentTerm n ≤ t)
      (fromLeader : l = w.log n ∨ l <+: w.leaderLog t)
      (keepsMatching : ∀ p, p <+: w.log n → p <+: w.leaderLog t → p <+: l) :
      Step first w { w with
        log := update w.log n l
        currentTerm := update w.currentTerm n t
        followedTerm := update w.followedTerm n t }

  /-- A node acknowledges what its log has in common with the leader's. The leader does so, too. -/
  | acknowledge (w n t p)
      (hasRecovered : ¬ w.recovering n)
      (hasLeader : w.leader t ≠ none)
      (presentTerm : w.currentTerm n = t)
      (follows : w.followedTerm n = t)
      (isDurable : p <+: w.log n)
      (matchesLeader : p <+: w.leaderLog t) :
      Step first w { w with
        acknowledged := fun m s q => w.acknowledged m s q ∨ (m = n ∧ s = t ∧ q = p) }

  /-- The leader of term `t` commits the entry `e` and the log `q` before it, as in `Raft.lean`. -/
  | commit (w t q e) (Q : Node → Prop)
      (hasLeader : w.leader t ≠ none)
      (inLog : q ++ [e] <+: w.leaderLog t)
      (ownTerm : e.term = t)
      (isQuorum : (latestConfiguration first (w.leaderLog t)).Quorum Q)
      (acknowledgements : ∀ n, Q n → w.acknowledged n t (q ++ [e])) :
      Step first w { w with
        committed := fun s p k => w.committed s p k ∨
          (s = t ∧ p = q ++ [e] ∧ k = upToConfiguration (w.leaderLog t)) }

  /-- The power of a node is cut, and its log is then `l`. It has all that it acknowledged. -/
  | powerCut (w n l)
      (isBeginning : l <+: w.log n)
      (keepsAcknowledged : ∀ t p, w.acknowledged n t p → p <+: w.log n → p <+: l) :
      Step first w { w with log := update w.log n l }

  /-- A node loses its log, except perhaps for the first entries `l`, and its vote. Its term `t` may
      be an earlier one. A recovering node that restarts loses the answers, too. -/
  | loseLog (w n l t)
      (isBeginning : l <+: w.log n)
      (knowsTerms : ∀ e ∈ l, e.term ≤ t) :
      Step first w { w with
        log := update w.log n l
        currentTerm := update w.currentTerm n t
        votedTerm := update w.votedTerm n 0
        followedTerm := update w.followedTerm n 0
        recovering := fun m => w.recovering m ∨ m = n
        acknowledged := acknowledgedWithout w n n
        candidate := fun m t => if m = n ∧ w.leader t = none then none else w.candidate m t
        votedFor := votesWithoutOwn w n
        firstAnswer := update w.firstAnswer n (fun _ => none)
        asksAgain := fun m => w.asksAgain m ∧ m ≠ n
        secondAnswer := update w.secondAnswer n (fun _ => none) }

  /-- Node `m` answers the first request of `n`, which enters the term of `m`. -/
  | answerFirst (w n m) :
      Step first w { w with
        firstAnswer := update2 w.firstAnswer n m (some ⟨w.log m, w.recovering m⟩)
        acknowledged := acknowledgedWithout w n m
        votedFor := votesWithoutLate w n m
        currentTerm := update w.currentTerm n (max (w.currentTerm n) (w.currentTerm m)) }

  /-- Node `n` asks again, after all nodes have answered that vote in the newest log `l`. Until a
      change of voters is complete, all nodes must answer. -/
  | askAgain (w n l)
      (isNewest : Newest first w n (w.firstAnswer n) l)
      (votersAnswered : ∀ m, m ≠ n → (latestConfiguration first l).Votes m →
        w.firstAnswer n m ≠ none)
      (isComplete : (latestConfiguration first l).outgoing ≠ [] ∨ upToConfiguration l = [] ∨
        Settled w.toLeaders (w.currentTerm n) l ∨ ∀ m, m ≠ n → w.firstAnswer n m ≠ none) :
      Step first w { w with
        asksAgain := fun m => w.asksAgain m ∨ m = n
        secondAnswer := update w.secondAnswer n (fun _ => none) }

  /-- Node `m` answers the second request of `n`. -/
  | answerSecond (w n m) :
      Step first w { w with
        secondAnswer := update2 w.secondAnswer n m (some ⟨w.log m, w.recovering m⟩)
        currentTerm := update w.currentTerm n (max (w.currentTerm n) (w.currentTerm m)) }

  /-- A recovering node votes for a candidate that has the log it needs. -/
  | voteWhileRecovering (w n who t c)
      (isRecovering : w.recovering n)
      (isOther : who ≠ n)
      (caughtUp : CaughtUp first w n c)
      (isAsked : w.requested who t c)
      (newTerm : w.currentTerm n < t) :
      Step first w { w with
        currentTerm := update w.currentTerm n t
        votedTerm := update w.votedTerm n t
        votedFor := fun m s x d l => w.votedFor m s x d l ∨
          (m = n ∧ s = t ∧ x = who ∧ d = c ∧ l = c) }

  /-- The node has recovered. It may have voted in its present term, so it does not vote in it. -/
  | recover (w n)
      (isRecovering : w.recovering n)
      (caughtUp : CaughtUp first w n (w.log n)) :
      Step first w { w with
        recovering := fun m => w.recovering m ∧ m ≠ n
        followedTerm := update w.followedTerm n (w.currentTerm n) }

/-- A new cluster. -/
def start : Cluster Node Command where
  currentTerm := fun _ => 0
  votedTerm := fun _ => 0
  followedTerm := fun _ => 0
  log := fun _ => []
  recovering := fun _ => False
  candidate := fun _ _ => none
  requested := fun _ _ _ => False
  votedFor := fun _ _ _ _ _ => False
  acknowledged := fun _ _ _ => False
  leader := fun _ => none
  electedLog := fun _ => []
  leaderLog := fun _ => []
  committed := fun _ _ _ => False
  firstAnswer := fun _ _ => none
  asksAgain := fun _ => False
  secondAnswer := fun _ _ => none

/-- Every state that a cluster can reach. -/
inductive Reachable (first : Configuration Node) : Cluster Node Command → Prop
  | start : Reachable first start
  | step {w w'} : Reachable first w → Step first w w' → Reachable first w'

/-- A quorum of the latest configuration in its log `c` voted for the candidate `who`. -/
def Wins (first : Configuration Node) (w : Cluster Node Command) (t : Nat) (who : Node)
    (c : Log Node Command) : Prop :=
  ∃ Q, (latestConfiguration first c).Quorum Q ∧ w.candidate who t = some c ∧
    ∀ n, Q n → ∃ l, w.votedFor n t who c l

end Recovery
