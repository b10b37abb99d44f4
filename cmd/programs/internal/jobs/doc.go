// Package jobs runs the keys of a database as a job queue, which any number of workers can share. A
// job is locked while its program runs, and is deleted or marked as failed afterwards, so it runs
// at least once.
//
//	queue.go     the jobs that a worker knows of, oldest first
//	agenda.go    the jobs that fall due later
//	worker.go    the loop of a worker
//	totals.go    the totals and the progress of a worker
//	job.go       one job from its lock to the end of its last try
//	result.go    the commit that deletes the job or marks it as failed
//	server.go    the same steps for several jobs at once, to save round trips
//	template.go  the command line of a job
//
// If a daemon from a timed-out attempt still holds the job's lock after 10 seconds, the job fails
// without further tries.
//
// To bound its memory use, work --follow remembers only the earliest thousand or so due times, and
// reads the queue again when these have passed.
package jobs
