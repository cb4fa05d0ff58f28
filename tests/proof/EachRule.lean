/-!
# Each condition of the rules is needed

`lean --run EachRule.lean` prints a Lean file. For each condition in `Raft.lean`, `Boards.lean`,
`Pair.lean` and `Lease.lean`, it repeats the rule without this condition, and then
its proof. Lean accepts the file if all these proofs fail, and that for the whole rule does not.
-/

/-- The lines from the one that begins with `start` up to one with `stop`. -/
def between (lines : List String) (start : String) (stop : String → Bool) : List String :=
  match lines.dropWhile (fun line => !line.startsWith start) with
  | [] => []
  | first :: rest => first :: rest.takeWhile (fun line => !stop line)

/-- The lines in groups, each of which begins with a line for which `isFirst` is true. -/
def groups (isFirst : String → Bool) (lines : List String) : List (List String) :=
  let (group, groups) := lines.foldr (init := ([], [])) fun line (group, groups) =>
    if isFirst line then ([], (line :: group) :: groups) else (line :: group, groups)
  group :: groups

/-- The lines without those of comments. -/
partial def withoutComments : List String → List String
  | [] => []
  | line :: rest =>
    if !line.trimAsciiStart.toString.startsWith "/--" then line :: withoutComments rest
    else withoutComments (((line :: rest).dropWhile fun line => !line.endsWith "-/").drop 1)

/-- The first word after the indentation and the opening parenthesis of a line. -/
def name (line : String) : String :=
  let words := (line.replace "(" " ").splitOn " "
  (words.find? (fun word => !word.isEmpty)).getD ""

/-- Prints a definition with its proof. Then prints it without each of its conditions, and the proof
    that must then fail. Returns the number of conditions. -/
def leaveOut (page rule : String) (head definition proof : List String)
    (isCondition : String → Bool) : IO Nat := do
  let parts := groups (fun line => isCondition line || line.startsWith "      Step") definition
  let conditions := parts.filter fun part => isCondition (part.headD "")
  let lines := [s!"namespace {page}.{rule}"] ++ head ++ definition ++ proof ++
    [s!"end {page}.{rule}\n"]
  lines.forM IO.println
  for condition in conditions do
    let line := condition.headD ""
    let (scope, always) := (s!"{page}.{rule}.{name line}", s!"{name line} : True")
    let always := if line.startsWith "      (" then s!"      ({always})" else s!"  {always}"
    let always := if (condition.getLastD "").endsWith ") :" then always ++ " :" else always
    let others := parts.map fun part => if part == condition then [always] else part
    let lines := [s!"namespace {scope}"] ++ head ++ others.flatten ++
      [s!"must_fail \"{scope}\""] ++ proof ++ ["end_proof", s!"end {scope}\n"]
    lines.forM IO.println
  return conditions.length

def main : IO Unit := do
  IO.println "import Lean
import Proofs.Raft
import Proofs.Pair
import Proofs.Lease
open Classical
variable {Node Command : Type} {first : Configuration Node} {witness : Node → Prop}
set_option Elab.async false

open Lean Elab Command in
/-- Reports an error if all theorems of the proof succeed. -/
elab \"must_fail \" condition:str proof:command* \"end_proof\" : command => do
  let before ← get
  proof.forM elabCommand
  let fails := (← get).messages.hasErrors
  set before
  unless fails do throwError \"the proof does not need {condition.getString}\"
"
  let isField := fun (line : String) => line.startsWith "  " && !line.startsWith "   "
  let mut count := 0
  for page in ["Raft", "Pair"] do
    let rules := (← IO.FS.lines s!"{page}.lean").toList
    let proofs := (← IO.FS.lines s!"Proofs/{page}.lean").toList
    let isRule := fun (line : String) => line.startsWith "  | "
    let steps := between rules "inductive Step" (·.startsWith "/-- A new cluster")
    for rule in (steps.filter isRule).map fun line => name (line.replace "|" "") do
      let definition := between steps s!"  | {rule} " (·.isEmpty)
      let proof := between proofs "theorem preserve" isRule ++
        between proofs s!"  | {rule} " fun line => line.isEmpty || isRule line
      let head := between steps "inductive Step" (·.isEmpty)
      count := count + (← leaveOut page rule head definition proof (·.startsWith "      ("))
  -- The conditions that rules share, and those of the lease.
  let shared := [("Boards", "Half", "halves_meet"), ("Lease", "Obeys", "")]
  for (page, name, proof) in shared do
    let rules := (← IO.FS.lines s!"{page}.lean").toList
    let proofs := (← IO.FS.lines s!"Proofs/{page}.lean").toList
    let definition := withoutComments (between rules s!"structure {name}" (·.isEmpty))
    -- The lease has its own variables, and needs all its theorems.
    let head := if proof.isEmpty then between proofs "variable" (·.isEmpty) else []
    let isEnd := fun (line : String) => line.startsWith "end " || line.isEmpty && !proof.isEmpty
    let proof := between proofs s!"theorem {proof}" isEnd
    count := count + (← leaveOut page name head definition proof isField)
  IO.println s!"#eval IO.println \"left out each of {count} conditions\""
