package acceptance

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"kvsh/cmd/internal/message/exit"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
)

// wantText checks that a text matches each pattern, or does not match it if it begins with "not ".
// In a pattern, ^ and $ match at each line.
func wantText(t *testing.T, what, text string, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		expression, isUnwanted := strings.CutPrefix(pattern, "not ")
		if regexp.MustCompile("(?m)"+expression).MatchString(text) == isUnwanted {
			t.Errorf("%s prints\n%.3000s\nwant %#q", what, text, pattern)
		}
	}
}

func (c crashSite) wantScreen(line string, patterns ...string) {
	c.t.Helper()
	wantText(c.t, line, c.screen(line), patterns...)
}

func (c crashSite) wantStdout(line string, patterns ...string) {
	c.t.Helper()
	_, out, _ := c.piped(line)
	wantText(c.t, line+" in a pipe", out, patterns...)
}

func (c crashSite) wantStderr(line string, patterns ...string) {
	c.t.Helper()
	_, _, errs := c.piped(line)
	wantText(c.t, line+" on stderr", errs, patterns...)
}

func TestLogCountsUncommittedOnTerminal(t *testing.T) {
	c := newCrashSite(t)
	c.kill(1, 1000, 300) // in two segments
	const count = `! NOT COMMITTED  1,000 transactions: see "log --uncommitted"\n`
	c.wantScreen("log -n 2", `\A`+count+`rev 1 .*\n  set first 1\n\z`)
	c.wantScreen("log --author nobody", `\Athere are uncommitted writes \(1,000 transactions\).*\n.*\n\z`)

	// Each line stands between the commits that came before and after its transactions.
	c.piped("set second 2")
	c.kill(1, 1, 3)
	c.wantScreen("log", `\A! NOT COMMITTED  1 transaction: .*\nrev 2 .*\n.*\n`+count+`rev 1 `)

	c.appendToLog([]byte("junk"))
	c.wantScreen("log -n 1", `\A! NOT COMMITTED  at least 1 transaction: .*\nrev 2 `)
}

func TestUncommittedOnelineAndLimit(t *testing.T) {
	c := newCrashSite(t)
	c.kill(1, 1000, 300)
	c.cutLog(8)

	// The newest come last, although quarantine/ lists the later of the two segments first.
	for _, state := range []string{"in the log", "in quarantine/"} {
		t.Log(state)
		c.wantScreen("log --uncommitted --oneline -n 2",
			`\A! 1000  \S+ \S+  app  set order:999\n! INCOMPLETE 1001  \S+ \S+  app  set order:1000\n`,
			`^--limit leaves out 998 more$`)
		c.wantScreen("log --uncommitted --oneline", `\A!    2  .* set order:1\n`, `not --limit`)
		c.wantStdout("log --uncommitted --oneline", `\Acomplete\tno\t\S+\t\d+\t2\t\S+\tapp\t\t1\torder:1\n(complete\t.*\n){998}incomplete\t.*\n\z`)
		c.wantStdout("log --uncommitted -n 2 --json", `\A{.*"op":"set","key":"order:999".*\n{.*"op":"partial","key":"order:1000".*\n\z`)
		c.wantStdout("log --uncommitted -n 0", `\A\z`)
		c.piped("set second 2")
	}
	c.wantStderr("log --uncommitted -n 1", `^to end these notices, delete the files in quarantine/ once you have reviewed them\n\z`)
	c.wantStderr("log --uncommitted -n 0", `not delete`)
	c.wantStderr("log --uncommitted -m kvsh", `name one\nhint: .*\n.* > redo1.kvsh\n.* > redo2.kvsh\n\z`)

	// A script is never a part of a file that the user is then allowed to delete.
	file := c.files(manifest.QuarantineDir)[0]
	for _, flags := range []string{"-n 3 -m kvsh", "--oneline -m kvsh", "-n -1"} {
		if code, out, _ := c.piped("log --uncommitted " + file + " " + flags); code != exit.Usage || out != "" {
			t.Errorf("log --uncommitted %s = %d, %.80q, want it refused", flags, code, out)
		}
	}
}

func TestUncommittedLinesFitTheScreen(t *testing.T) {
	c := newCrashSite(t)
	mark := c.read(log.MarkFile)
	c.piped("mset -M a-long-message " + strings.Repeat("k", 100) + " 1 \x1b[2J 2 last value")
	c.write(log.MarkFile, mark)
	c.wantScreen("log --uncommitted --oneline", `\A! 2  .{1,75}\n`, `not \x1b`)
	c.cutLog(8)
	c.wantScreen("log --uncommitted --oneline", `\A! INCOMPLETE 2  .{1,64}\n`, `not \x1b`)

	// An incomplete transaction counts the changes that it had, even those that cannot be read.
	c.cutLog(100)
	c.wantStdout("log --uncommitted --oneline --json", `"changed":3,`, `not kkk|last`)
}

func TestNotesCountTheTornTail(t *testing.T) {
	c := newCrashSite(t)
	c.kill(1, 1000, 300)
	c.cutLog(8)
	for _, line := range []string{"check", "repair", "log --oneline"} {
		c.wantStderr(line, `^there are uncommitted writes \(1,000 transactions\); to see them:$`)
	}
	c.wantStderr("set second 2", `^log/0*1: cut off 1,000 transactions after revision 1, kept in quarantine/$`)

	c.kill(1, 3, 3)
	s, out, errs := promptSession(t)
	_, greeting := prompted(t, s, out, errs, ".open "+crashedDB)
	wantText(t, "the greeting", greeting, `\(3 transactions, 2 files in quarantine/\)`)

	// Bytes that cannot be decoded may have been any number of transactions.
	c.appendToLog([]byte("junk"))
	c.wantStderr("check", `\(a torn tail, 2 files in quarantine/\)`)
	c.wantStderr("set third 3", `: cut \d+ bytes of an unfinished transaction after revision 2, kept`)
}

// Monitors read these words and fields, and cron mails whatever -q lets through.
func TestKillChangesNothingForPrograms(t *testing.T) {
	c := newCrashSite(t)
	c.kill(1, 300, 3)
	c.wantStdout("check", `^a.kv: clean at revision 1 .*; the next write cuts off an unfinished transaction and keeps`)
	c.wantStdout("check --json", `"verdict":"clean","next":"cuts off an unfinished transaction`)
	c.wantStdout("info --json", `"uncommitted":"a torn tail"`)
	for _, line := range []string{"log -m pretty", "log -m pretty --author app", "log --uncommitted"} {
		c.wantStdout(line, `^!  set order:150 vvv$`)
	}

	c.must(os.Mkdir("backups", 0o700))
	reads := []string{"check", "info", "log -n 1", "log --uncommitted", "log --uncommitted --oneline -n 1", "repair"}
	for _, line := range append(append(reads, "set second 2", "snapshot save backups", "compact"), reads...) {
		if code, _, errs := c.piped("-q " + line); code != exit.Yes || errs != "" {
			t.Errorf("-q %s = %d, %q, want silence", line, code, errs)
		}
	}

	// The files cannot show that there was a crash, that nothing is lost, or that a file can go.
	for _, line := range reads {
		c.wantScreen(line, `not (?i)crash|\blost\b|\brm\b`)
	}
}

// A lost MARK, a power failure without fsync and a copy of a running database can each lose an
// acknowledged write without a trace. So check must never promise that nothing is lost.
func TestCheckPromisesNothingAboutLosses(t *testing.T) {
	for _, cause := range []string{"lost MARK", "power failure", "early copy"} {
		c := newCrashSite(t)
		segment := c.read(c.newestSegment())
		c.kill(1, 1, 3)
		switch cause {
		case "lost MARK":
			c.write(c.newestSegment(), segment)
			c.write(log.MarkFile, nil)
		case "power failure":
			c.write(c.newestSegment(), segment)
			c.restart()
		}
		c.wantScreen("check", `clean at revision 1`, `not (?i)\bno(thing)?\b[^.;:]*\slost`)
	}
}

// forget rebuilds a database as a repair does, but nothing was damaged.
func TestForgetIsNotCalledRepair(t *testing.T) {
	c := newCrashSite(t)
	c.wantStderr("forget -y first", `removed 1 key`, `not repair`)
	c.wantScreen("info", `not repaired`)
}

// The help and the manual allow for the verdict that complete but unacknowledged records get.
func TestHelpExplainsCleanVerdictAfterKill(t *testing.T) {
	for _, topic := range []string{"check", "recovery"} {
		text := strings.Join(strings.Fields(succeed(t, "help", topic)), " ")
		wantText(t, "help "+topic, text, `Complete records that were never acknowledged leave the verdict .?clean`)
	}
}

// Each file in quarantine/ would take a search of the log, so notes do not read any.
func TestNotesDoNotReadQuarantine(t *testing.T) {
	c := newCrashSite(t)
	c.kill(1, 2, 3)
	c.piped("set second 2")
	const tooLongToRead = 4 << 30 // The file is sparse.
	c.must(os.Truncate(filepath.Join(crashedDB, c.files(manifest.QuarantineDir)[0]), tooLongToRead))

	c.wantScreen("log --uncommitted", `longer than a segment can be`)
	for _, line := range []string{"check", "info", "log --oneline"} {
		c.wantScreen(line, `1 file in quarantine/`, `not longer than`)
	}
}

// A later commit is marked even if its revision is lower than the cut-off transaction's.
func TestRedoScriptMarksEveryLaterChange(t *testing.T) {
	c := newCrashSite(t)
	c.piped("set order:300 old")
	c.kill(1, 300, 3)
	c.wantStderr("log --uncommitted -m kvsh", `not overwrite`)

	c.piped("set order:200 newer")
	c.piped("del order:300")
	c.wantStdout("log --uncommitted -m kvsh",
		`^# The next line overwrites what revision 3 has written since.\nset "order:200" `,
		`^# The next line brings back a key that revision 4 has deleted .*\nset "order:300" `,
		`not (?s)(# The next line.*){3}`)
	c.wantStderr("log --uncommitted -m kvsh", `^2 lines would overwrite a later change; search the script for "# The next line"$`)
}

func TestUnacknowledgedZerosLeaveNothingToReview(t *testing.T) {
	c := newCrashSite(t)
	c.appendToLog(make([]byte, 3000))
	c.restart()
	c.wantScreen("log", `\A! NOT COMMITTED  3,000 unreadable bytes: see`)
	c.wantScreen("log --uncommitted --oneline", `\A! 3,000 unreadable bytes\n\z`)
	c.wantStdout("check", `the next write cuts off an unfinished transaction`, `not quarantine`)

	c.wantStderr("set second 2", `\Alog/0*1: cut 3000 zero bytes after revision 1\n\z`)
	c.wantScreen("check", `\Aa.kv: clean at revision 2 [^;]*\z`)
	wantText(t, manifest.RepairLog, string(c.read(manifest.RepairLog)), ` discarded: 3000 bytes from byte \d+ of log/0*1: `)
}

func TestZerosOfAcknowledgedWritesAreKept(t *testing.T) {
	c := newCrashSite(t)
	c.piped("config fsync never")
	size := len(c.read(c.newestSegment()))
	c.piped("set paid 1")
	c.zero(c.newestSegment(), size, len(c.read(c.newestSegment()))-size)
	c.restart()

	c.wantScreen("log", `\A! LOST  \d+ unreadable bytes: see`)
	c.wantStderr("-q set second 2", `were lost in a power failure`)
	c.wantStdout("log --uncommitted --json", `"acknowledged":"yes"`)
}

func TestMissingSegmentIsReportedAsMissingRevisions(t *testing.T) {
	c := newCrashSite(t)
	c.commitOrders(2, 700, 400)
	c.piped("compact")
	c.commitOrders(701, 1600, 400)
	segments := append(c.files(log.HistoryDir), c.files(log.Dir)...)
	if len(segments) != 4 {
		t.Fatalf("the log has the segments %q, want two in each folder", segments)
	}
	firstOf := func(i int) int {
		if i == len(segments) {
			return 1601
		}
		first, _ := log.ParseSegmentName(filepath.Base(segments[i]))
		return int(first)
	}

	// Remove each segment alone, and then both of log/.
	for _, gone := range [][2]int{{0, 1}, {1, 2}, {2, 3}, {3, 4}, {2, 4}} {
		from, to := gone[0], gone[1]
		for _, name := range segments[from:to] {
			c.must(os.Rename(filepath.Join(crashedDB, name), filepath.Base(name)))
		}
		first, last := firstOf(from), firstOf(to)-1
		c.wantScreen("check", fmt.Sprintf(`^    the log of revisions %d to %d is missing$`, first, last),
			`^    if you have the missing file, put it back into `+filepath.Dir(segments[from])+`/$`,
			`not older copy|never acknowledged`, `not `+filepath.Base(segments[from]))
		c.wantStdout("check --json", fmt.Sprintf(`"faults":\[{[^}]*"rev":%d,[^}]*"last_rev":%d,"missing":true}\]`, first, last))
		c.wantScreen("log --oneline", fmt.Sprintf(`revisions %d to %d (is|are) missing`, first, last))

		for _, name := range segments[from:to] {
			c.must(os.Rename(filepath.Base(name), filepath.Join(crashedDB, name)))
		}
	}

	// A segment that ends early, but between two records, looks the same.
	data := c.read(segments[2])
	c.write(segments[2], data[:log.Salvage(data)[10].Offset])
	c.wantScreen("check", `^    the log of revisions 711 to \d+ is missing\n    a file after this one is gone, or this one was cut short$`)
}

// The only segment of log/ may have no revision that the tables lack, or none at all.
func TestMissingFlushedSegmentGetsAdvice(t *testing.T) {
	const advice = `^    if you have the missing file, put it back into log/$`
	c := newCrashSite(t)
	c.commitOrders(2, 1100, 10) // So many records are flushed at once.
	segment := c.read(c.newestSegment())
	c.must(os.Remove(filepath.Join(crashedDB, c.newestSegment())))
	c.wantScreen("check", `^    the log of revisions 1 to 1100 is missing$`, advice)

	c.write(log.Dir+"/"+log.SegmentName(1), segment)
	succeed(t, crashedDB, "compact")
	c.must(os.Remove(filepath.Join(crashedDB, c.newestSegment())))
	c.wantScreen("check", `\Alog at byte 0, revision 1101$`, advice, `not the log of`)
}

func TestBadSectorIsReportedWithAllItsRevisions(t *testing.T) {
	for _, revs := range [][2]int{{90, 98}, {195, 200}, {90, 90}} {
		c := newCrashSite(t)
		c.commitOrders(2, 200, 400)
		segment := c.newestSegment()
		records := log.Salvage(c.read(segment))
		from, to := int(records[revs[0]-1].End)-20, int(records[revs[1]-1].End)
		c.zero(segment, from, to-from)

		extent := fmt.Sprintf(`revisions %d to %d cannot be read$`, revs[0], revs[1])
		if revs[0] == revs[1] {
			extent = `not revisions`
		}
		for _, line := range []string{"check", "log", "log --oneline", fmt.Sprint("log ..", revs[0]+1)} {
			c.wantScreen(line, extent)
		}
		c.wantStderr("log", extent)
		c.wantStdout("check --json", fmt.Sprintf(`"last_rev":%d}`, revs[1]))
	}
}

// A sector that lies across the keys and the values of one block causes two faults.
func TestKeysOfOneBlockCountOnce(t *testing.T) {
	c := newCrashSite(t)
	c.commitOrders(2, 400, 400)
	c.piped("compact --keep 0s") // Otherwise the repair would find the keys in the log.
	table := c.files("tables")[0]
	values := strings.Index(string(c.read(table)), strings.Repeat("v", 400))
	c.zero(table, values-32, 64)

	_, report, errs := c.piped("check")
	if faults := strings.Count(report, table); faults != 2 {
		t.Fatalf("check finds %d faults, want 2:\n%s", faults, report)
	}
	c.piped("repair --to b.kv")
	var left int
	_, err := fmt.Sscan(succeed(t, "b.kv", "count"), &left)
	c.must(err)
	wantText(t, "check", errs, fmt.Sprintf(`damaged: %d of 400 keys affected`, 400-left))
}

// Blocks of different column families are different keys, although they have the same names.
func TestSameKeysOfSeveralFamiliesAllCount(t *testing.T) {
	c := newCrashSite(t)
	fillsBlock := strings.Repeat("v", 40_000)
	for _, family := range []string{"a", "b", "c", "d"} {
		succeed(t, crashedDB, "set", "--cf", family, "k", fillsBlock)
	}
	c.piped("compact --keep 0s")
	table := c.files("tables")[0]
	c.write(table, []byte(strings.ReplaceAll(string(c.read(table)), "vvvv", "vvv#")))
	c.wantStderr("check", `damaged: 4 of 5 keys affected`)
}

func TestOnlyHistoryAdmitsThatReadsFail(t *testing.T) {
	c := newCrashSite(t)
	c.commitOrders(2, 1100, 200) // So many records are flushed at once, but their last segment stays in log/.
	c.piped("set second 2")
	const onlyHistory = `only history is affected: the tables have the current values\n`

	c.zero(c.files(log.HistoryDir)[0], 4096, 4096)
	c.wantStdout("check", onlyHistory+`\z`)
	c.wantStdout("get second", `\A2`)

	c.zero(c.newestSegment(), 4096, 4096)
	c.wantStdout("check", onlyHistory+`    but reads may fail until it is repaired\n\z`)
	c.wantStderr("get second", `damaged`)
}

// The manual says that damage blocks writes only if it is in the newest file of the log.
func TestWriteBesideOlderDamagedSegmentSurvivesRepair(t *testing.T) {
	c := newCrashSite(t)
	c.commitOrders(2, 1000, 400)
	c.zero(c.files(log.Dir)[0], 8192, 4096)
	succeed(t, "-q", crashedDB, "set", "second", "2")
	c.piped("repair --to b.kv")
	wantText(t, "get in the repaired database", succeed(t, "b.kv", "get", "second"), `\A2`)

	manual := strings.Join(strings.Fields(succeed(t, "help", "recovery")), " ")
	wantText(t, "help recovery", manual, `Otherwise a write may succeed, and a repair keeps it`)
}

// The note has no command, because the user's backups may be encrypted. Nor does it allow the user
// to delete the old directory, which alone has quarantine/.
func TestRepairEndsByAskingForBackup(t *testing.T) {
	c := newCrashSite(t)
	c.must(os.Mkdir("backups", 0o700))
	c.piped("snapshot save --history backups")
	c.wantStderr("repair --from backups --apply", `not new backup`)

	c.zero(c.newestSegment(), 36, 1)
	c.wantStderr("repair --from backups --apply",
		`^repaired a.kv; the damaged database is \S+\nsave a new backup soon: a later repair cannot use the history in older ones\n\z`)
}

func TestCompactRemovesTheTemporaryFileThatCheckNames(t *testing.T) {
	c := newCrashSite(t)
	c.piped("compact")
	c.write("tables/0123456789abcdef.tmp", []byte("part"))
	c.wantStderr("check", `\.tmp: being written, or left by a process that was killed; if so, compact removes it$`)
	c.piped("compact")
	c.wantStderr("check", `\A\z`)
}
