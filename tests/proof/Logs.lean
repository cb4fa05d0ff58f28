/-!
# Configurations, entries and logs

`q ++ [e]` is the log `q` and then the entry `e`. `p <+: l` means that the log `l` begins with `p`.
-/

open Classical

variable {Node Command : Type}

/-- The voters of a cluster (Raft paper, section 6). During a change, a joint configuration is in
    force: `outgoing` are then the old voters. Otherwise `outgoing` is empty. -/
structure Configuration (Node : Type) where
  voters : List Node
  outgoing : List Node

/-- More than half of the voters are among `nodes`. -/
def Majority (voters : List Node) (nodes : Node → Prop) : Prop :=
  voters.length < 2 * voters.countP (fun n => decide (nodes n))

/-- The nodes are a majority of the voters, and in a joint configuration also of the old ones. -/
def Configuration.Quorum (c : Configuration Node) (nodes : Node → Prop) : Prop :=
  Majority c.voters nodes ∧ (c.outgoing = [] ∨ Majority c.outgoing nodes)

/-- The two steps of a change: old voters, joint configuration, new voters. -/
def Configuration.MayFollow (old new : Configuration Node) : Prop :=
  (old.outgoing = [] ∧ new.outgoing = old.voters) ∨ (old.outgoing ≠ [] ∧ new = ⟨old.voters, []⟩)

/-- What an entry contains. A change of learners is a command here, because they do not vote. -/
inductive Content (Node Command : Type)
  | command (command : Command)
  | configuration (configuration : Configuration Node)

structure Entry (Node Command : Type) where
  term : Nat
  content : Content Node Command

abbrev Log (Node Command : Type) := List (Entry Node Command)

def Entry.isConfiguration (e : Entry Node Command) : Bool :=
  match e.content with
  | .configuration _ => true
  | .command _ => false

/-- The log up to its latest configuration; empty if it has none. -/
def upToConfiguration (l : Log Node Command) : Log Node Command :=
  (l.reverse.dropWhile (fun e => !e.isConfiguration)).reverse

/-- The latest configuration in a log, committed or not. Without any, it is the cluster's first. -/
def latestConfiguration (first : Configuration Node) (l : Log Node Command) : Configuration Node :=
  match (upToConfiguration l).getLast? with
  | some ⟨_, .configuration c⟩ => c
  | _ => first

/-- The term of the last entry; 0 if the log is empty. -/
def lastTerm (l : Log Node Command) : Nat :=
  match l.getLast? with
  | some e => e.term
  | none => 0

/-- The candidate's log is at least as up-to-date as the voter's (section 5.4.1). -/
def UpToDate (voter candidate : Log Node Command) : Prop :=
  lastTerm voter < lastTerm candidate ∨
    (lastTerm voter = lastTerm candidate ∧ voter.length ≤ candidate.length)

/-- The last entries of the logs have the same index and the same term. -/
def SameLastEntry (a b : Log Node Command) : Prop := a.length = b.length ∧ lastTerm a = lastTerm b
