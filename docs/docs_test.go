package docs

import (
	"strings"
	"testing"

	"kvsh/man"
)

// Every topic is marked in its page and fits a terminal.
func TestTopics(t *testing.T) {
	for _, entry := range topicPages {
		t.Run(entry.name, func(t *testing.T) {
			topic, ok := Lookup(entry.name)
			if !ok {
				t.Fatalf("%s has no heading below <!-- help %s: SUMMARY -->", entry.page, entry.name)
			}
			text := topic.Text(80)
			t.Log("\n" + text)
			if text == "" {
				t.Error("the topic is empty")
			}
			for line := range strings.SplitSeq(text, "\n") {
				if columns(line) > 80 {
					t.Errorf("line of %d columns, want at most 80: %q", columns(line), line)
				}
			}
		})
	}
}

// samplePage uses ' in place of backquotes.
const samplePage = `# Title

Before the topic.

<!-- help sample: A sample -->
## Sample

Text with **strong** and *emphasised* words, 'a*b*[c](d)', 2 * 3 * 4,
a [local link](#the---x-flag), [the shell](shell.md) and [backups](backup.md#cron).

- first item, which is long enough to be wrapped when it is
  rendered
- second

<!-- setup: hidden
# not a heading -->

    $ indented

    # code

### The '--x' flag

'''console
## fenced
'''

| Key | Action |
|---|---|
| 'a\|b' | a description that does not fit on one line of the table |
| c |

| Name | Example | Notes |
|---|---|---|
| one | 'an example that takes most of the line' | no room for this column |

## Next

After the topic.
`

func sampleTopic(t *testing.T) Topic {
	t.Helper()
	topic, ok := findTopic("sample", "sample.md", Parse(strings.ReplaceAll(samplePage, "'", "`")))
	if !ok || topic.Summary != "A sample" {
		t.Fatalf("findTopic = %+v, %v, want the summary %q", topic, ok, "A sample")
	}
	return topic
}

func TestText(t *testing.T) {
	want := strings.ReplaceAll(`Text with strong and emphasised words, 'a*b*[c](d)', 2 * 3 *
4, a local link, the shell ('kvsh help shell') and backups
('kvsh help backup cron').

  - first item, which is long enough to be wrapped when it
    is rendered
  - second

  $ indented

  # code

The --x flag
------------

  ## fenced

  Key  Action
  a|b  a description that does not fit on one line of the
       table
  c

  one
      Example: 'an example that takes most of the line'
      Notes: no room for this column
`, "'", "`")
	if got := sampleTopic(t).Text(60); got != want {
		t.Errorf("Text(60) =\n%s\nwant\n%s", got, want)
	}
}

func TestManSections(t *testing.T) {
	roff := string(man.Page{Name: "sample", Sections: sampleTopic(t).ManSections("Description")}.Roff())
	for _, want := range []string{
		".SH DESCRIPTION\nText with strong and emphasised words, \\fBa*b*[c](d)\\fR,",
		".TP 4\n\\-\nsecond\n",
		".nf\n$ indented\n.sp\n# code\n.fi\n",
		".SH THE \\-\\-X FLAG\n.RS 4\n.nf\n## fenced\n",
		".TP\n\\fBa|b\\fR\na description",
		"\n.br\nNotes: no room",
	} {
		if !strings.Contains(roff, want) {
			t.Errorf("the man page lacks %q:\n%s", want, roff)
		}
	}
}
