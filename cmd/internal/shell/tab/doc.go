// Package tab completes the word at the cursor, both at the kvsh prompt and for bash, zsh and fish.
// It also highlights the line at the prompt, and supplies the hint after it.
//
// Completion has two phases. First, completeWord parses the words before the cursor, and
// decides what the last word is: a command, a flag, the value of a flag, or an operand. For the
// last two, the command's cmdline.Spec declares a Kind, such as a key, a path or a revision, and
// completeKind picks the function for that kind. The result is a lookup, a function that finds the
// candidates. It runs in the second phase, in the background, because it may have to read the
// database.
//
// The prompt enters through Assist. bash, zsh and fish enter through AnswerCompletion.
package tab
