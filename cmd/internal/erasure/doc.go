// Package erasure erases values for good. It serves the command forget, and the writes of a secret
// whose text is also stored as a plain value.
//
// An erasure destroys only what the user has named, and one that nobody has confirmed loses no
// value. The values of a key can be in five places:
//
//	its own history, and its sync conflicts          selection.go
//	the history of a name that it had before         selection.go
//	an old copy, which a restore or a repair keeps   old_copies.go
//	a torn tail, a stray log or quarantine/          remnants.go
//	the history of the kvsh shell                    shell_history.go
//
// The database is erased after its old copies and the history of the shell, and its old names no
// later than the key itself. So after a failure or a kill, the database still shows what has to be
// erased, and the same command finishes the job.
//
// A [Plan] describes one erasure, and erase.go carries it out. A [Write] decides when a secret
// needs one, and intent.go has it done even if the process is killed.
package erasure
