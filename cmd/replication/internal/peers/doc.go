// Package peers connects sync and send to another database: one that this process opens, or one
// behind a program such as ssh. It explains the failures of a connection. The protocols are in
// engine/syncer and engine/local.
//
//	ssh.go           HOST:PATH, and the ssh command for it
//	program.go       a program as a connection, and its time limits
//	sync.go          a sync with a database that this process opens
//	sync_program.go  a sync through a program
//	send.go          a send through a program
//	heartbeat.go     how send tells an idle receiver from a dead one
//	goodbye.go       how receive tells send that it is done
package peers
