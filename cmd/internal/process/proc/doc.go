// Package proc manages the running process. It shuts down cleanly on Ctrl-C, SIGTERM, SIGHUP,
// SIGQUIT or a closed pipe, and shows the progress of a long command in a status line on stderr.
package proc
