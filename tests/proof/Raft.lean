import Boards

/-!
# The rules of Raft, with power cuts, changes of the voters, witnesses and replaced boards

`Cluster` is the state of all boards, and what has happened so far. `Step` lists what may happen
next: each rule has a name, its conditions, and the new state. A step may use anything that was true
once, because messages can be delayed, repeated, reordered or lost. Each board may take a step at
any time, so blank boards appear and replaced ones return without a rule of their own.

The letters mean the same everywhere: `w` is the cluster, `b` and `a` are boards, `n` and `who` the
ids of nodes, `t` and `s` terms, `g` is a generation, `l`, `c`, `p` and `q` are logs, `e` is an
entry, and `Q` a quorum. `w.log b` is the log of board `b`. `{ w with log := … }` is the cluster `w`
with other logs, and `update w.log b l` are the same logs, except that board `b` has `l`.
-/

namespace Raft

variable {Node Command : Type}

structure Cluster (Node Command : Type) extends Leaders Node (Action Node Command) where
  currentTerm : Board Node → Nat
  /-- The last term in which the board followed the leader. It does not vote in it any more. -/
  followedTerm : Board Node → Nat
  /-- The durable log. -/
  log : Board Node → Entries Node Command
  /-- A witness stores the generation of its seat. Other boards store only whether they have one,
      because their log names the generation. -/
  seat : Board Node → Seat
  /-- The log with which a board was a candidate in a term. -/
  candidate : Board Node → Nat → Option (Entries Node Command)
  /-- `voted b x t who c`: in term `t`, board `b` with the seat `x` voted for node `who` with the
      log `c`. A real vote names the last entry, which stands for the log by `log_matching`. -/
  voted : Board Node → Seat → Nat → Node → Entries Node Command → Prop
  /-- `acknowledged b x t p`: in term `t`, board `b` with the seat `x` told the leader that its log
      begins with `p`. -/
  acknowledged : Board Node → Seat → Nat → Entries Node Command → Prop
  /-- `supports b t who c`: in term `t`, the witness `b` stood for node `who`, which was a candidate
      with the log `c`. Of that log, it stores only the generation of `who`. -/
  supports : Board Node → Nat → Node → Entries Node Command → Prop
  /-- `resigned b t k`: in term `t`, board `b` asked for pre-votes with the log `k`. -/
  resigned : Board Node → Nat → Entries Node Command → Prop
  /-- The last term in which a witness stood for a node. -/
  lastVote : Board Node → Nat
  /-- The seats that were taken for lost, because a quorum counted an answer without a seat in their
      place. No node knows this. Only the assumption in `Half` refers to it. -/
  lost : Board Node → Nat → Prop

/-- Board `b` is the leader of term `t`. -/
def Leads (w : Cluster Node Command) (b : Board Node) (t : Nat) : Prop :=
  w.leader t = some b.id ∧ w.candidate b t = some (w.electedLog t)

/-- What may happen next. `first` is the first configuration, and `witness` tells which nodes are
    witnesses. -/
inductive Step (first : Configuration Node) (witness : Node → Prop) :
    Cluster Node Command → Cluster Node Command → Prop

  /-- A board becomes a candidate in a new term (section 5.2). It also votes, by the next rule. -/
  | campaign (w b t)
      (hasLog : ¬ witness b.id)
      (hasSeat : w.seat b ≠ none)
      (newTerm : w.currentTerm b < t) :
      Step first witness w { w with
        currentTerm := update w.currentTerm b t
        candidate := update2 w.candidate b t (some (w.log b)) }

  /-- Board `b` votes for node `who` with the log `c` (sections 5.2 and 5.4.1). It cannot tell two
      boards with that id apart. Without a seat, it does not compare the logs. -/
  | vote (w b who t c)
      (hasLog : ¬ witness b.id)
      (oneVote : ∀ x n l, w.voted b x t n l → n = who)
      (noLeader : w.seat b ≠ none → w.followedTerm b < t)
      (noOldTerm : w.currentTerm b ≤ t)
      (upToDate : w.seat b ≠ none → UpToDate (w.log b) c) :
      Step first witness w { w with
        currentTerm := update w.currentTerm b t
        voted := fun a x s n l => w.voted a x s n l ∨
          (a = b ∧ x = w.seat b ∧ s = t ∧ n = who ∧ l = c) }

  /-- A candidate becomes leader with the votes of a quorum `Q` of its own latest configuration. A
      seat counts only in the generation that the candidate's log names. -/
  | elect (w) (b : Board Node) (t c) (Q : Answers Node)
      (isFirst : w.leader t = none) -- `election_safety` shows that this excludes no other board.
      (isCandidate : w.candidate b t = some c)
      (isQuorum : Quorum witness w.lost (latestConfiguration first c) Q)
      (votes : ∀ a x, Q a x → w.voted a x t b.id c)
      (sameGeneration : ∀ a g, Q a (some g) → g = generation c a.id) :
      Step first witness w { w with
        leader := update w.leader t (some b.id)
        electedLog := update w.electedLog t c
        leaderLog := update w.leaderLog t c
        lost := fun a g => w.lost a g ∨
          ∃ blank, Q blank none ∧ blank.id = a.id ∧ g ≤ generation c a.id }

  /-- The leader of term `t` appends an entry, for instance one that raises a generation. A change
      of the voters must wait until the one before it is committed, and an entry of the leader's
      term, too (section 6). If the term has no leader yet, this has no effect, because `elect` sets
      the log. -/
  | append (w t e)
      (ownTerm : e.term = t)
      (oneChange : e.isConfiguration → ConfigurationCommitted w.toLeaders t (w.leaderLog t) ∧
        (latestConfiguration first (w.leaderLog t)).MayFollow
          (latestConfiguration first (w.leaderLog t ++ [e]))) :
      Step first witness w { w with
        leaderLog := update w.leaderLog t (w.leaderLog t ++ [e]) }

  /-- A board gets entries from the leader of term `t`. Its log is then `l`: a beginning of the
      leader's log, or unchanged. It deletes entries only if they conflict (section 5.3). It must
      give up its seat before it stores another generation for its id. -/
  | appendEntries (w b t l)
      (hasLeader : w.leader t ≠ none)
      (noOldTerm : w.currentTerm b ≤ t)
      (fromLeader : l = w.log b ∨ l <+: w.leaderLog t)
      (keepsMatching : ∀ p, p <+: w.log b → p <+: w.leaderLog t → p <+: l)
      (keepsGeneration : ∀ g, w.seat b = some g → generation l b.id = g) :
      Step first witness w { w with
        log := update w.log b l
        currentTerm := update w.currentTerm b t
        followedTerm := update w.followedTerm b t }

  /-- A board acknowledges what its log has in common with the leader's. The leader does so, too,
      until it resigns. -/
  | acknowledge (w b t p)
      (hasLog : ¬ witness b.id)
      (hasLeader : w.leader t ≠ none)
      (presentTerm : w.currentTerm b = t)
      (follows : w.followedTerm b = t)
      (notResigned : w.leader t = some b.id → ∀ k, ¬ w.resigned b t k)
      (isDurable : p <+: w.log b)
      (matchesLeader : p <+: w.leaderLog t) :
      Step first witness w { w with
        acknowledged := fun a x s q => w.acknowledged a x s q ∨
          (a = b ∧ x = w.seat b ∧ s = t ∧ q = p) }

  /-- The leader of term `t` commits the entry `e`, and the log `q` before it, when a quorum `Q` of
      its latest configuration has acknowledged them (sections 5.3 and 5.4.2). It need not know the
      generations of their seats. -/
  | commit (w t q e) (Q : Answers Node)
      (hasLeader : w.leader t ≠ none)
      (inLog : q ++ [e] <+: w.leaderLog t)
      (ownTerm : e.term = t)
      (isQuorum : Quorum witness w.lost (latestConfiguration first (w.leaderLog t)) Q)
      (acknowledgements : ∀ a x, Q a x → w.acknowledged a x t (q ++ [e])) :
      Step first witness w { w with
        committed := fun s p k => w.committed s p k ∨
          (s = t ∧ p = q ++ [e] ∧ k = upToConfiguration (w.leaderLog t))
        lost := fun a g => w.lost a g ∨
          ∃ blank, Q blank none ∧ blank.id = a.id ∧ blank ≠ a ∧ g ≤ generation (q ++ [e]) a.id }

  /-- A board asks for pre-votes in term `t`, and so *resigns* if it has led that term. The log `k`
      that it names may include entries that are not durable yet, as in `appendEntries`. -/
  | resign (w b t k)
      (hasLog : ¬ witness b.id)
      (hasSeat : w.seat b = some (generation k b.id))
      (presentTerm : w.currentTerm b = t)
      (ownLog : k = w.log b ∨ w.leader t ≠ none ∧ k <+: w.leaderLog t ∧
        ∀ p, p <+: w.log b → p <+: w.leaderLog t → p <+: k) :
      Step first witness w { w with
        resigned := fun a s l => w.resigned a s l ∨ (a = b ∧ s = t ∧ l = k) }

  /-- The power of a board is cut, and its log is then `l`. -/
  | powerCut (w b l)
      (isBeginning : l <+: w.log b)
      (keepsAcknowledged : ∀ x t p, w.acknowledged b x t p → p <+: w.log b → p <+: l)
      (keepsCandidate : ∀ t c p, w.candidate b t = some c → p <+: c → p <+: w.log b → p <+: l)
      (keepsGeneration : ∀ g, w.seat b = some g → generation l b.id = g) :
      Step first witness w { w with log := update w.log b l }

  /-- A board takes a seat. The leader of term `t` has appended the entry `e` for it, after the log
      `q`, and has committed it. The board has that entry, and no later one for its id. -/
  | takeSeat (w b t q e)
      (hasLog : ¬ witness b.id)
      (isCommitted : ∃ p k, w.committed t p k ∧ q ++ [e] <+: p)
      (sameLeader : e.term = t)
      (sameNonce : e.content = .command (.raise b))
      (hasEntry : q ++ [e] <+: w.log b)
      (isLatest : generation (w.log b) b.id ≤ generation (q ++ [e]) b.id) :
      Step first witness w { w with seat := update w.seat b (some (generation (w.log b) b.id)) }

  /-- A board gives up its seat. A witness that does so draws a new nonce, and is another board. -/
  | giveUpSeat (w b)
      (hasLog : ¬ witness b.id) :
      Step first witness w { w with seat := update w.seat b none }

  /-- A witness votes for the candidate `a` with the log `c`. It has no log: its vote stands for
      that of the node it voted for last. So it votes for the same node in the same generation
      again, or for one whose last entry is of a later term than that vote. -/
  | witnessVote (w) (b a : Board Node) (t c)
      (isWitness : witness b.id)
      (hasSeat : w.seat b ≠ none)
      (isAsked : w.candidate a t = some c)
      (laterTerm : w.lastVote b < t)
      (upToDate : ∀ n l, w.supports b (w.lastVote b) n l → w.lastVote b < lastTerm c ∨ n = a.id)
      (sameGeneration : ∀ l, w.supports b (w.lastVote b) a.id l →
        w.lastVote b < lastTerm c ∨ generation l a.id = generation c a.id) :
      Step first witness w { w with
        voted := fun m x s n l => w.voted m x s n l ∨
          (m = b ∧ x = w.seat b ∧ s = t ∧ n = a.id ∧ l = c)
        supports := fun m s n l => w.supports m s n l ∨ (m = b ∧ s = t ∧ n = a.id ∧ l = c)
        lastVote := update w.lastVote b t }

  /-- The witness `b` also votes for the candidate `a` if the node `n` that it stands for has done
      so, with the seat of the same generation. That node is the *sponsor* of the candidate, and has
      compared the logs. Only a witness with a seat stands for a node, and that node has a log. -/
  | witnessFollowsSponsor (w) (b a sponsor : Board Node) (t c n) (l : Entries Node Command) (g)
      (isAsked : w.candidate a t = some c)
      (laterTerm : w.lastVote b < t)
      (isSupported : w.supports b (w.lastVote b) n l)
      (sameNode : sponsor.id = n)
      (sameGeneration : g = generation l n)
      (hasVoted : w.voted sponsor (some g) t a.id c) :
      Step first witness w { w with
        voted := fun m x s n l => w.voted m x s n l ∨
          (m = b ∧ x = w.seat b ∧ s = t ∧ n = a.id ∧ l = c)
        supports := fun m s n l => w.supports m s n l ∨ (m = b ∧ s = t ∧ n = a.id ∧ l = c)
        lastVote := update w.lastVote b t }

  /-- The witness `b` also votes for the candidate `a` if the node `n` that it stands for has
      resigned since, in the same generation and with a log `k` that is no newer. -/
  | witnessFollowsResignation (w) (b a former : Board Node) (t s c n) (l k : Entries Node Command)
      (isAsked : w.candidate a t = some c)
      (isSupported : w.supports b (w.lastVote b) n l)
      (hasResigned : w.resigned former s k)
      (sameNode : former.id = n)
      (sameGeneration : generation k n = generation l n)
      (afterVote : w.lastVote b ≤ s)
      (laterTerm : s < t)
      (upToDate : UpToDate k c) :
      Step first witness w { w with
        voted := fun m x s n l => w.voted m x s n l ∨
          (m = b ∧ x = w.seat b ∧ s = t ∧ n = a.id ∧ l = c)
        supports := fun m s n l => w.supports m s n l ∨ (m = b ∧ s = t ∧ n = a.id ∧ l = c)
        lastVote := update w.lastVote b t }

  /-- A witness votes for a leader that was elected without it. -/
  | witnessJoins (w b who t)
      (isWitness : witness b.id)
      (hasSeat : w.seat b ≠ none)
      (isLeader : w.leader t = some who)
      (laterTerm : w.lastVote b < t) :
      Step first witness w { w with
        supports := fun m s n l => w.supports m s n l ∨
          (m = b ∧ s = t ∧ n = who ∧ l = w.electedLog t)
        lastVote := update w.lastVote b t }

  /-- A blank witness takes a seat like other boards, and with it votes for that leader. -/
  | witnessTakesSeat (w b who t q e)
      (isWitness : witness b.id)
      (isBlank : w.seat b = none)
      (isLeader : w.leader t = some who)
      (isCommitted : ∃ p k, w.committed t p k ∧ q ++ [e] <+: p)
      (sameLeader : e.term = t)
      (sameNonce : e.content = .command (.raise b)) :
      Step first witness w { w with
        seat := update w.seat b (some (generation (q ++ [e]) b.id))
        supports := fun m s n l => w.supports m s n l ∨
          (m = b ∧ s = t ∧ n = who ∧ l = w.electedLog t)
        lastVote := update w.lastVote b t }

  /-- A witness acknowledges what the leader `a` acknowledges, if it stands for it in that term. It
      does not count if it was replaced before that leader was elected. -/
  | witnessAcknowledges (w) (b a : Board Node) (t p g)
      (isLeader : Leads w a t)
      (isSupported : w.supports b t a.id (w.electedLog t))
      (hasSeat : w.seat b = some g)
      (sameGeneration : generation (w.electedLog t) b.id ≤ g)
      (hasAcknowledged : ∃ x, w.acknowledged a x t p) :
      Step first witness w { w with
        acknowledged := fun m x s q => w.acknowledged m x s q ∨
          (m = b ∧ x = some g ∧ s = t ∧ q = p) }

/-- A new cluster. The first board of each node has the seat of generation 0. -/
def start : Cluster Node Command where
  currentTerm := fun _ => 0
  followedTerm := fun _ => 0
  log := fun _ => []
  seat := fun b => if b.number = 0 then some 0 else none
  candidate := fun _ _ => none
  voted := fun _ _ _ _ _ => False
  acknowledged := fun _ _ _ _ => False
  leader := fun _ => none
  electedLog := fun _ => []
  leaderLog := fun _ => []
  committed := fun _ _ _ => False
  supports := fun _ _ _ _ => False
  resigned := fun _ _ _ => False
  lastVote := fun _ => 0
  lost := fun _ _ => False

/-- Every state that a cluster can reach. -/
inductive Reachable (first : Configuration Node) (witness : Node → Prop) :
    Cluster Node Command → Prop
  | start : Reachable first witness start
  | step {w w'} : Reachable first witness w → Step first witness w w' → Reachable first witness w'

/-- Board `b` meets the conditions of `elect` in term `t`, except perhaps for `isFirst`. -/
def Wins (first : Configuration Node) (witness : Node → Prop) (w : Cluster Node Command)
    (b : Board Node) (t : Nat) (c : Entries Node Command) : Prop :=
  ∃ Q, w.candidate b t = some c ∧ Quorum witness w.lost (latestConfiguration first c) Q ∧
    (∀ a x, Q a x → w.voted a x t b.id c) ∧ ∀ a g, Q a (some g) → g = generation c a.id

end Raft
