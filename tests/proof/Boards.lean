import Leaders

/-!
# Boards, generations and their quorums

Any number of boards can have the id of one node: a board is replaced, and the old one may return.
A new board never takes over the promises of the old one. It is another voter. Each node has a
*generation* in the log, and a board counts only if it has the *seat* of a generation.
-/

open Classical

variable {Node Command : Type}

/-- A board with the id of a node. Number 0 is there when the cluster is founded. All others are
    blank at first. A board that loses entries or its vote is another board from then on. -/
structure Board (Node : Type) where
  id : Node
  number : Nat

/-- What an entry does that leaves the voters as they are. -/
inductive Action (Node Command : Type)
  | command (command : Command)
  /-- Raises the generation of the id of a board that has asked for a seat. The real entry names
      only the id. The leader remembers the nonce in the request, which stands for the board. -/
  | raise (board : Board Node)

abbrev Entries (Node Command : Type) := Log Node (Action Node Command)

/-- The generation that the log `l` names for node `n`, also if that is no voter any more. -/
noncomputable def generation (l : Entries Node Command) (n : Node) : Nat :=
  l.countP fun e => ∃ b : Board Node, e.content = .command (.raise b) ∧ b.id = n

/-- The generation of the seat of a board; `none` if it has no seat. -/
abbrev Seat := Option Nat

/-- The boards whose answers a candidate or a leader counts, each with the seat in its answer. -/
abbrev Answers (Node : Type) := Board Node → Seat → Prop

/-- A board with the id `n` has answered with a seat. -/
def Seated (Q : Answers Node) (n : Node) : Prop := ∃ b g, Q b (some g) ∧ b.id = n

/-- Half of the voters are enough if the others have lost their seats. So two nodes go on after a
    replacement. `lost b g` means that such a half has taken the seat `g` of board `b` for lost. -/
structure Half (witness : Node → Prop) (lost : Board Node → Nat → Prop) (voters : List Node)
    (Q : Answers Node) : Prop where
  /-- Exactly half of the voters have answered with a seat. -/
  isHalf : voters.length = 2 * voters.countP fun n => Seated Q n
  /-- All others have answered without one. A witness need not answer. -/
  othersAnswered : ∀ n ∈ voters, Seated Q n ∨ witness n ∨ ∃ b, Q b none ∧ b.id = n
  /-- This is an **assumption**, which no node can check: the half does not consist of witnesses
      and replaced boards that have returned. `TwoHalves.lean` shows what happens otherwise. -/
  notAllLost : ∃ b g, Q b (some g) ∧ b.id ∈ voters ∧ ¬ witness b.id ∧ ¬ lost b g

/-- The answers are enough for the voters, and in a joint configuration also for the old ones. -/
def Quorum (witness : Node → Prop) (lost : Board Node → Nat → Prop) (c : Configuration Node)
    (Q : Answers Node) : Prop :=
  let enough voters := Majority voters (Seated Q) ∨ Half witness lost voters Q
  enough c.voters ∧ (c.outgoing = [] ∨ enough c.outgoing)
