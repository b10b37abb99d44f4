// Package docs turns sections of the manual into help topics, so that "kvsh help", the man pages
// and the Markdown pages in this directory share one source.
//
// topicPages names the page of each topic. A comment above a heading of that page marks the topic
// and gives its one-line summary:
//
//	<!-- help modes: Output modes -->
//	## Output modes
//
// The topic ends at the next heading of the same or a higher level. In addition, each page in the
// tables of README.md is a guide, which help can show and search. Pages are parsed only on demand.
//
// Other programs should not use this package.
package docs

import (
	"embed"
	"slices"
	"strings"
)

// pages holds the index and the guides. The pages for contributors are left out.
//
//go:embed README.md tutorial.md shell.md scripting.md recipes.md log-and-undo.md queries.md
//go:embed import-export.md secrets.md backup.md recovery.md replication.md redis-etcd.md
//go:embed redis-clients.md go.md reference.md glossary.md guarantees.md corner-cases.md
var pages embed.FS

// topicPages names the page that holds each topic, in the order in which help lists them.
var topicPages = []struct{ name, page string }{
	{"shell", "shell.md"},
	{"patterns", "reference.md"},
	{"where", "queries.md"},
	{"modes", "reference.md"},
	{"formats", "import-export.md"},
	{"times", "reference.md"},
	{"environment", "reference.md"},
	{"scripts", "scripting.md"},
}

// A Topic is a page or section of the manual that is also available as "kvsh help NAME".
type Topic struct {
	Name    string
	Summary string // one line, capitalised, without a full stop
	page    string // the name of the Markdown file
	heading Block
	body    []Block
}

// Topics returns all help topics.
func Topics() []Topic {
	var topics []Topic
	for _, entry := range topicPages {
		if topic, ok := Lookup(entry.name); ok {
			topics = append(topics, topic)
		}
	}
	return topics
}

// Lookup returns the topic with the given name.
func Lookup(name string) (Topic, bool) {
	for _, entry := range topicPages {
		if entry.name != name {
			continue
		}
		return findTopic(name, entry.page, readPage(entry.page))
	}
	return Topic{}, false
}

// readPage parses an embedded page, given its file name. It panics if there is no such page.
func readPage(page string) []Block {
	source, err := pages.ReadFile(page)
	if err != nil {
		panic(err) // topicPages or README.md names a page that does not exist
	}
	return Parse(string(source))
}

// findTopic extracts the section that is marked as the named topic from the blocks of a page.
func findTopic(name, page string, blocks []Block) (Topic, bool) {
	for i := 1; i < len(blocks); i++ {
		marker, heading := blocks[i-1], blocks[i]
		summary, marked := strings.CutPrefix(marker.Text, "help "+name+": ")
		if !marked || marker.Kind != Comment || heading.Kind != Heading {
			continue
		}
		return Topic{Name: name, Summary: summary, page: page, heading: heading, body: sectionBody(blocks[i:])}, true
	}
	return Topic{}, false
}

// sectionBody returns the blocks that belong to the heading blocks[0].
func sectionBody(blocks []Block) []Block {
	heading, body := blocks[0], blocks[1:]
	end := slices.IndexFunc(body, func(b Block) bool { return b.Kind == Heading && b.Level <= heading.Level })
	if end < 0 {
		return body
	}
	return body[:end]
}
