// Package doctest tests the documentation. In each of the project's own Markdown files, links,
// source paths and test names must resolve, and examples must print what the page shows. To test
// one page:
//
//	go test ./scripts/doctest -run Pages/backup.md
//
// # Writing a page
//
// The pages in docs/ are installed with kvsh, and those for users are also built into its help. So
// keep to the Markdown that the help renderer supports: headings, paragraphs, flat lists, tables,
// code blocks, inline links and emphasis. List each page in docs/README.md. The comment of package
// docs says how a section becomes a help topic and a man page. Run make generate after you change a
// topic or a help string.
//
// The page of a task begins with the most common command, its whole output and what that means, and
// then varies it. Exceptions come last, under "Pitfalls", unless ignoring one on the main path loses
// data. What concerns only sync, replicas, servers or secrets goes into one closing section. Explain
// a term where it is first used, and add it to docs/glossary.md.
//
// Flags and exact rules belong in docs/reference.md, limits in docs/guarantees.md, and corner cases
// in docs/corner-cases.md.
//
// # Examples
//
// In a code block, a line that begins with "$ " is a command, and the lines below it are its output. Here-documents and
// lines that end in \, | or && continue a command. The commands of a page run in order in one bash process, which starts
// in an empty directory. Their output goes to a terminal of 80 columns. Output lines that begin with a kvsh prompt, such
// as "notes.kv> ", are typed into the interactive shell.
//
// In the expected output, "…" matches any text within a line, and a line of just "…" matches any number of lines.
// Timestamps, ages, sizes and hexadecimal IDs match any other of their kind, and the notices "created DB" and "OK rev N"
// may be left out, like those that only a slow machine prints.
// A command must exit with 0, unless its output shows a "kvsh: " error or "echo $?" follows it.
//
// Comments, which readers do not see, control the test:
//
//	<!-- setup: COMMANDS -->    run commands that must succeed, and ignore their output
//	<!-- file: NAME -->         save the next block as a file, as the page tells its reader to
//	<!-- exit: 1 4 -->          allow these exit statuses in the next block
//	<!-- not run: REASON -->    skip the next block; required if it has a kvsh command without "$ "
//	<!-- stdout: pipe -->       from here on, output is not a terminal; "stdout: terminal" switches back
//
// Examples stay on this machine. The programs in scripts/stand-ins replace ssh, curl and others. The directories /srv,
// /mnt and /media are redirected to temporary ones. redis:// and etcd:// addresses and redis-cli lead to servers that
// the test starts.
//
// A recipe also has a test in recipes_test.go, which runs the lines of its page and checks that they achieve their purpose.
//
// Other programs should not use this package.
package doctest
