package cmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"kvsh/cmd/internal/child"
	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/times"
	"kvsh/format"

	"github.com/spf13/cobra"
)

// maxParallel limits -j, because each running job takes a thread and a few file descriptors.
const maxParallel = 1024

var workSpec = cmdline.Spec{
	Name:      "work",
	Operands:  []cmdline.Operand{{Name: "PATTERN", Kind: cmdline.Pattern, Optional: true}},
	Program:   cmdline.MayRunProgram,
	FlagHints: []cmdline.FlagHint{{Flags: []string{"P", "line-buffer"}, Text: "-j N runs N jobs in parallel, and keeps their lines whole"}},
	Exits: cmdline.Exits{
		exit.Yes:           "no job failed",
		exit.No:            "a job failed",
		exit.Refused:       "not confirmed",
		exit.NotExecutable: "CMD is not executable",
		exit.NoProgram:     "CMD not found",
		exit.Interrupted:   "interrupted",
	},
	Writes:          true,
	ReplacesSecrets: true,
	Build:           newWork,
}

func newWork(s *session.Session) *cobra.Command {
	var sel query.Selector
	w := &worker{s: s}
	c := &cobra.Command{
		Short: "Process keys as a job queue",
		Long: `Runs CMD once for each selected key, oldest write first. To enqueue a job, write
a key. CMD gets the value on stdin, along with KVSH_KEY, KVSH_VALUE and
KVSH_REV. -I {} replaces {} with the key, minus the prefix that you selected:
job:a.log becomes a.log. kvsh asks for confirmation, unless you pass -y.

When CMD succeeds, the key is deleted, unless it was rewritten in the meantime.
When the last attempt fails, the key is moved to failed:KEY. To requeue the
failures, run "mv --prefix failed:job: job:".

Ctrl-C or SIGTERM stops the running jobs and leaves them in the queue. SIGUSR1
lets them finish, and starts no more.

Any number of workers can share a queue, because each job is locked while it
runs. Delivery is at least once: a job can run again after a crash, so make it
idempotent. Without --drain or --follow, a worker handles only the keys that
existed when it started.`,
		Example: `kvsh work -y 'job:*' -- ./run-job
kvsh work -y -j 4 --tries 3 -I {} --prefix job: -- ./run-job {}
kvsh work --dry-run 'job:*'`,
		RunE: func(c *cobra.Command, args []string) error {
			before, program := cmdline.SplitProgram(c, args)
			sel.Pattern = cmdline.OptionalOperand(before, "")
			w.template.words, w.template.prefix = program, queuePrefix(&sel)
			switch {
			case len(program) == 0 && !s.Settings.DryRun:
				return exit.CommandUsagef(c, "-- CMD is missing")
			case sel == query.Selector{}:
				return exit.CommandUsagef(c, "specify which keys to process, such as --prefix job: or '*' for all keys")
			case w.slots < 1 || w.slots > maxParallel:
				return exit.CommandUsagef(c, "--jobs must be between 1 and %d", maxParallel)
			case w.maxTries < 1:
				return exit.CommandUsagef(c, "--tries must be positive")
			case w.limit < 1 && c.Flags().Changed("limit"):
				return exit.CommandUsagef(c, "--limit must be positive")
			case w.jobTimeout == 0 && c.Flags().Changed("job-timeout"):
				return exit.CommandUsagef(c, "--job-timeout must be positive")
			case w.drain && w.follow:
				return exit.CommandUsagef(c, "--drain and --follow cannot be used together")
			case s.Tx != nil:
				return exit.Usagef("not allowed inside a transaction, because each job is committed when it ends")
			}
			if err := w.template.check(); err != nil {
				return err
			}
			return work(c.Context(), w, &sel)
		},
	}
	f := c.Flags()
	f.IntVarP(&w.slots, "jobs", "j", 1, "run up to `N` jobs in parallel")
	f.StringVarP(&w.template.placeholder, "replace", "I", "", "replace `TEXT` in CMD with the name of the job")
	f.IntVar(&w.maxTries, "tries", 1, "make up to `N` attempts per job")
	f.Func("job-timeout", "fail an attempt that takes longer than `D`", session.FlagParser(&w.jobTimeout, times.ParseDuration))
	f.BoolVar(&w.drain, "drain", false, "run new jobs too, until the queue is empty")
	f.BoolVar(&w.follow, "follow", false, "keep running and pick up keys as they are written")
	f.IntVarP(&w.limit, "limit", "n", 0, "stop after `N` jobs")
	sel.BindTests(c)
	return c
}

// work finds the jobs, asks the user, runs the jobs and reports the result.
func work(ctx context.Context, w *worker, sel *query.Selector) (err error) {
	s := w.s
	if err := s.CheckWritable(); err != nil {
		return err
	}
	w.queue, err = newJobQueue(ctx, s, sel)
	if err != nil {
		return err
	}
	if w.follow && !s.Settings.DryRun {
		if err := awaitDatabase(ctx, s); err != nil {
			return err
		}
	}
	if err := w.queue.load(ctx); err != nil {
		return err
	}
	jobs := w.queue.waiting
	if w.limit > 0 {
		jobs = jobs[:min(len(jobs), w.limit)]
	}
	if err := sel.Where.Refusal(); err != nil && len(jobs) > 0 {
		return err
	}
	w.template.warnOfBraces(s)
	if s.Settings.DryRun {
		return listJobs(ctx, w, jobs)
	}
	if len(jobs) == 0 && !w.follow {
		s.Tell(notice.Tip("no jobs"))
		return nil
	}
	question := fmt.Sprintf("run %s for each and %s", format.Word([]byte(w.template.words[0])), deletion(int64(len(jobs)), sel, s.Settings.Family))
	if w.watches() {
		question += ", and any that follow"
	}
	if err := s.Confirm(question); err != nil {
		return err
	}

	removeFreeJobLocks(s)
	defer removeFreeJobLocks(s)
	w.line = s.StartProgress("work")
	defer w.line.End()
	var endOutput func() error
	w.stdout, w.stderr, endOutput, err = child.SharedOutput(ctx, s.Terminal, w.slots > 1)
	if err != nil {
		return err
	}
	err = w.run(ctx)
	err = cmp.Or(err, endOutput())
	w.line.End()
	return reportWork(ctx, w, err)
}

// maxIdleJobs is how many consecutive jobs must be idle before listJobs assumes that the later ones are too. Workers take jobs
// in order, and asking a server about each job of a long queue would take too long.
const maxIdleJobs = 100

// listJobs prints the keys of the jobs. For people, it adds the names that -I would insert, and where jobs are running.
func listJobs(ctx context.Context, w *worker, jobs []job) error {
	s := w.s
	holders := map[string]string{}
	for i, idle := 0, 0; s.ForPeople() && i < len(jobs) && idle < maxIdleJobs; i++ {
		holder, err := jobHolder(ctx, s, jobs[i].key)
		if err != nil {
			return err
		}
		idle++
		if holder != "" {
			holders[jobs[i].key], idle = holder, 0
		}
	}
	showsNames := s.ForPeople() && w.template.placeholder != ""
	columns := session.Columns("key")
	if showsNames {
		columns = append(columns, format.Column{Name: "name", Kind: format.Bytes})
	}
	if len(holders) > 0 {
		columns = append(columns, session.Columns("running")...)
	}
	rows := s.Rows(columns...)
	for _, j := range jobs {
		cells := []any{j.key}
		if showsNames {
			cells = append(cells, w.template.nameOf(j.key))
		}
		if len(holders) > 0 {
			cells = append(cells, holders[j.key])
		}
		if err := rows.Row(cells...); err != nil {
			return err
		}
	}
	if err := rows.Close(); err != nil {
		return err
	}
	s.Note("dry run: would run " + format.HumanPlural(int64(len(jobs)-len(holders)), "job"))
	return nil
}

// reportWork prints the totals of a worker that has ended with err, and returns the error of the command.
func reportWork(ctx context.Context, w *worker, err error) error {
	s := w.s
	totals := w.totals()
	if err != nil {
		if w.queue.len() > 0 {
			totals += "; run the same command to resume"
		}
		if w.finished() > 0 || w.queue.len() > 0 {
			s.Note(totals)
		}
		return err
	}
	if !w.watches() && !w.isFinishing && w.limit == 0 {
		left, _, err := w.queue.scan(ctx, w.queue.rev)
		if err != nil {
			return err
		}
		if len(left) > 0 {
			s.Note(format.HumanPlural(int64(len(left)), "job") + " added during this run left for the next one; --drain runs new jobs too")
		}
	}
	if w.failed+w.failedElsewhere == 0 {
		s.Tell(notice.Tip(totals))
		return nil
	}
	list := []string{"list", "--prefix", failedPrefix + strings.TrimPrefix(w.template.prefix, failedPrefix)}
	if s.Settings.Family != "" {
		list = slices.Insert(list, 1, "--cf", s.Settings.Family)
	}
	return &exit.Error{Code: exit.No, Msg: totals, Hint: notice.Hint("list the failed jobs", list...)}
}
