package main

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
)

// The file testdata/stored/VERSION.txtar holds the database that a release has stored on each kind
// of server, as text (stored_servers_test.go), and the log as that release has printed it.
//
//	release  what sets its data apart
//	0.2.0    It is the first release with servers.
//	0.4.0    It is the last release that stores no identity, and no field "listed" in the Redis head.
//	1.0.0    It is the last release that does not record what forget has erased.
//	1.2.0    It is the last release whose Redis set "gone" has no placeholder "indexed".
//
// To make the fixture of a release, put its kvsh and kvsh-remote into one directory, and run:
//
//	go test ./cmd/kvsh-remote -run TestStoredByReleases -record /PATH/TO/kvsh -release VERSION
//
// A fixture never changes afterward.
var (
	recordedProgram = flag.String("record", "", "make a fixture with the kvsh at this absolute path")
	recordedRelease = flag.String("release", "", "the version of the kvsh that -record names")
)

const storedDir = "testdata/stored"

// withoutErasures lists the fixtures that do not record what forget has erased.
var withoutErasures = []string{"0.2.0", "0.4.0", "1.0.0"}

const binaryValue = "one\x00two\xff"

// A database that a release has stored on a server reads as it was written, and accepts writes.
func TestStoredByReleases(t *testing.T) {
	t.Setenv("KVSH_AUTHOR", "jo")
	t.Setenv("HOME", t.TempDir())
	if *recordedProgram != "" {
		recordFixture(t, *recordedProgram, *recordedRelease)
	}

	paths, _ := filepath.Glob(storedDir + "/*.txtar")
	if len(paths) == 0 {
		t.Fatalf("%s has no fixtures", storedDir)
	}
	for _, kind := range serverKinds {
		t.Run(kind.name, func(t *testing.T) {
			server := kind.start(t)
			for _, path := range paths {
				release := strings.TrimSuffix(filepath.Base(path), ".txtar")
				t.Run(release, func(t *testing.T) {
					server.load(t, readSection(t, path, kind.name))
					db := storedDatabase{t, server.url(release)}
					db.want(readSection(t, path, kind.name+".log"), "log", "--json")
					db.checkReads()
					db.checkBackup()
					if !slices.Contains(withoutErasures, release) {
						db.checkErasure()
					}
					db.checkWrites()
				})
			}
		})
	}
}

// recordFixture has the kvsh of a release write to each kind of server, and saves the result.
func recordFixture(t *testing.T, program, release string) {
	if release == "" {
		t.Fatal("-record needs -release")
	}
	fixture := &txtar.Archive{Comment: []byte("kvsh " + release + " has stored this. See stored_test.go.\n")}
	for _, kind := range serverKinds {
		server := kind.start(t)
		log := writeSample(t, program, release, server.url(release))
		fixture.Files = append(fixture.Files,
			txtar.File{Name: kind.name, Data: []byte(server.dump(t))},
			txtar.File{Name: kind.name + ".log", Data: []byte(log)})
	}
	if err := os.WriteFile(filepath.Join(storedDir, release+".txtar"), txtar.Format(fixture), 0o644); err != nil {
		t.Fatal(err)
	}
}

// writeSample writes the database of a fixture, and returns its log.
func writeSample(t *testing.T, program, release, url string) (log string) {
	run := func(stdin string, args ...string) string {
		c := exec.Command(program, append([]string{"-q", "-d", url}, args...)...)
		c.Stdin, c.Stderr = strings.NewReader(stdin), t.Output()
		out, err := c.Output()
		if err != nil {
			t.Fatalf("kvsh %q: %v", args, err)
		}
		return string(out)
	}

	// Release 0.2.0 can neither compact nor forget on a server.
	canErase := release != "0.2.0"

	// These are revisions 1 to 4. A compaction commits a revision, and the log then begins there.
	run("", "mset", "a", "trimmed", "early", "1")
	run("", "del", "early")
	run("", "mset", "a", "first", "gone", "soon", "user:1", `{"name":"Zoë"}`)
	if canErase {
		run("", "compact", "-y", "--keep", "0s")
	} else {
		run("", "set", "a", "first")
	}
	run("", "config", "history.keep", "forever")

	// These are revisions 5 to 11.
	run("", "set", "a", "second")
	run("", "del", "gone")
	run("", "--cf", "notes", "set", "a", "in a family")
	run(binaryValue, "set", "-i", "binary")
	run("", "set", "--ttl", "876000h", "later", "for a century")
	run("", "set", "user:1", "a mistake")
	run("", "undo", "-y")

	// These are revisions 12 and 13.
	if canErase {
		run("", "set", "leak", "a password")
		run("", "forget", "-y", "leak")
	}
	return run("", "log", "--json")
}

// readSection returns one of the files in a fixture.
func readSection(t *testing.T, path, name string) string {
	fixture, err := txtar.ParseFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range fixture.Files {
		if f.Name == name {
			return string(f.Data)
		}
	}
	t.Fatalf("%s has no section %s", path, name)
	return ""
}

// A storedDatabase is the result of writeSample, or a copy of it.
type storedDatabase struct {
	t    *testing.T
	path string // a URL or a directory
}

func (db storedDatabase) run(args ...string) string {
	db.t.Helper()
	return mustRunKvsh(db.t, "", append([]string{"-q", "-d", db.path}, args...)...)
}

func (db storedDatabase) want(output string, args ...string) {
	db.t.Helper()
	if got := db.run(args...); got != output {
		db.t.Errorf("kvsh %q prints\n%s\nwant\n%s", args, got, output)
	}
}

// checkReads checks the values, the past states and the settings.
func (db storedDatabase) checkReads() {
	db.want("a\nbinary\nlater\nuser:1\n", "list")
	db.want("4\n", "count")
	db.want("second", "get", "a")
	db.want(binaryValue, "get", "binary")
	db.want(`{"name":"Zoë"}`, "get", "user:1")
	db.want("a\tin a family\n", "--cf", "notes", "list", "-v")
	db.want("for a century", "get", "later")
	db.want("forever\n", "config", "history.keep")

	db.want("a\tfirst\ngone\tsoon\nuser:1\t{\"name\":\"Zoë\"}\n", "list", "-v", "--at", "4")
	db.want("a mistake", "get", "--at", "10", "user:1")
	versions := regexp.MustCompile(`^{"rev":5,.*"value":"second"}\n{.*"value":"first"}\n`)
	if got := db.run("history", "--json", "a"); !versions.MatchString(got) {
		db.t.Errorf("the history of a is\n%s\nwant second and first", got)
	}
}

// checkBackup checks that a snapshot has the whole database, with its history.
func (db storedDatabase) checkBackup() {
	dir := db.t.TempDir()
	snapshot, restored := filepath.Join(dir, "app.kvs"), storedDatabase{db.t, filepath.Join(dir, "app.kv")}
	db.run("snapshot", "save", "--history", snapshot)
	restored.run("restore", "--history", snapshot)
	restored.checkReads()
}

// checkErasure checks that an undo does not take a forgotten value for a key that did not exist.
func (db storedDatabase) checkErasure() {
	db.run("set", "leak", "a new password")
	mustFail(db.t, 1, "forget has erased", db.path, "undo", "-y", "--at", "12")
	db.want("a new password", "get", "leak")
	db.run("del", "leak")
}

// checkWrites checks a write, undos of new and of stored commits, and a compaction.
func (db storedDatabase) checkWrites() {
	db.run("undo", "-y", "--rev", "11")
	db.want("a mistake", "get", "user:1")
	db.run("set", "a", "third")
	db.want("third", "get", "a")
	db.run("undo", "-y")
	db.want("second", "get", "a")
	db.run("undo", "-y", "--rev", "6")
	db.want("soon", "get", "gone")

	db.run("compact", "-y", "--keep", "0s")
	db.want("a\nbinary\ngone\nlater\nuser:1\n", "list")
	mustFail(db.t, 1, "history", db.path, "get", "--at", "4", "a")
}
