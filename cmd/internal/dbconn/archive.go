package dbconn

import (
	"fmt"

	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/engine/setting"
)

// An Archive says how long a directory that a command creates keeps its history. It has no effect on an existing database.
type Archive uint8

const (
	NoArchive             Archive = iota // the default of history.keep
	FeedArchive                          // ten years, which unlike "forever" leaves the limit on size in force
	BackfillArchive                      // forever, because any limit would erase the oldest versions
	SecretBackfillArchive                // forever, with a warning, because old passwords are kept too
)

// applyTo sets history.keep in o, and mentions it in the notice that the database was created.
func (a Archive) applyTo(o *local.Options) {
	if a == NoArchive {
		return
	}
	keep, howLong := "forever", "forever"
	if a == FeedArchive {
		keep, howLong = "10y", "for 10 years"
	}
	o.Settings = []local.Setting{{Name: setting.Keep, Value: keep}}
	notify := o.OnNotice
	o.OnNotice = func(n engine.Notice) {
		if n.Kind == engine.NoticeCreated {
			n.Text += fmt.Sprintf(", which keeps its history %s (%s)", howLong, setting.Keep)
			if a == SecretBackfillArchive {
				n.Kind = engine.NoticeWarning
				n.Text += ", including old passwords"
			}
		}
		notify(n)
	}
}
