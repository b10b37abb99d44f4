// Package query selects keys by glob pattern, prefix, regular expression, --where condition,
// age, revision or column family, and runs a command's job on them. A [Selector] holds the flags,
// and [Run] scans.
//
// The packages below it know nothing about a session or a database:
//
//	syntax   parses --where into a tree
//	eval     tests entries against that tree, and records observations
//	advice   judges the tree by the observations: the command passes or fails, and why
//	glob     matches wildcard patterns
//	search   runs regular expressions, with a prefilter
//	keytree  groups keys into namespaces, for the tree command
//
// # Terms
//
//	test     one comparison in --where, such as total>100; a formula joins tests with "and" and "or"
//	term     one operand of a test, such as 100
//	reading  something else that the user may have meant by a term, such as a list by open|paid
//	caveat   a field.Caveat: why one comparison may not be what the user meant, as for "$90">5
//	problem  an advice.Problem: a message about a test, derived from its caveats and its readings
//	doubt    a notice that fails the command (notice.Doubt); many problems become one
//
// # From a condition to a failure or a note
//
// As in package regexp, the parsed form is immutable and shared, and each goroutine has its own
// machine. This is the path of count -w "name like 'A%' or age is null":
//
//  1. The flag calls Tree.And in syntax/tree.go. syntax/ambiguity.go decides whether the argument is
//     a formula, which syntax/parser.go reads, or a standalone test, whose operand may have spaces.
//     Here it is an "or" of two tests. The pattern of like becomes a glob (syntax/like.go), and
//     "is null" becomes = with an empty operand.
//  2. The scan calls Machine.Selects in eval/machine.go for each entry. That file and
//     eval/outcome.go alone decide what is selected. They leave the comparison of one value with
//     one operand to field.Operand.
//  3. On the way, eval/observer.go records what may surprise the user, such as
//     the name "ada", which fails only because of its case. The records are the Observations in
//     eval/observations.go.
//  4. A large scan gives each worker a machine, and merges their observations in the order of the
//     keys (parallel.go). The result is the same as on one core.
//  5. The Judge in advice/problems.go turns the tree and the observations into problems, each with a
//     verdict. Here, advice/doubts.go adds the note "like is case-sensitive". For a field that no
//     value has, advice/field_names.go asks field_search.go to look for a near miss.
//  6. warn.go carries out the verdicts. It fails the command, or prints the notes after the answer.
//
// # How to add a check
//
// For an operand that no value equals, add a case to misreading in advice/operands.go. For anything
// else, write a function that returns a Problem, and call it from Judge.Problems. Give it the verdict
// Note if a correct job can have the problem on some day, and set isUnsafe if del, edit and work must
// refuse even so.
//
// If the check needs a new fact about the values, add a field to eval.TestObservations, set it in
// observeField, and merge it beside the other fields. A test fails until it is merged. Finally, add
// an example to warningExamples in warn_test.go.
package query
