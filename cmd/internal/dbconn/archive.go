package dbconn

import (
	"context"
	"fmt"

	"kvsh/cmd/internal/notice"
	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/engine/setting"
)

// An Archive says how long a directory keeps its history if an import is its first write. Either
// the import creates the directory with that setting (applyTo), or it finds one that init has
// created, and changes the setting just before its commit (StartArchive).
type Archive uint8

const (
	NoArchive             Archive = iota // the default of history.keep
	FeedArchive                          // ten years, which unlike "forever" leaves the limit on size in force
	BackfillArchive                      // forever, because any limit would erase the oldest versions
	SecretBackfillArchive                // forever, with a warning, because old passwords are kept too
)

// keep returns the value of history.keep.
func (a Archive) keep() string {
	if a == FeedArchive {
		return "10y"
	}
	return "forever"
}

// describe says what the archive means for a database, which is the subject of the phrase.
func (a Archive) describe() string {
	howLong := "forever"
	if a == FeedArchive {
		howLong = "for 10 years"
	}
	text := fmt.Sprintf("keeps its history %s (%s)", howLong, setting.Keep)
	if a == SecretBackfillArchive {
		text += ", including old passwords"
	}
	return text
}

// applyTo sets history.keep in o, and mentions it in the notice that the database was created.
func (a Archive) applyTo(o *local.Options) {
	if a == NoArchive {
		return
	}
	o.Settings = []local.Setting{{Name: setting.Keep, Value: a.keep()}}
	notify := o.OnNotice
	o.OnNotice = func(n engine.Notice) {
		if n.Kind == engine.NoticeCreated {
			n.Text += ", which " + a.describe()
			if a == SecretBackfillArchive {
				n.Kind = engine.NoticeWarning
			}
		}
		notify(n)
	}
}

// AcceptsArchive reports whether the open database is a directory that IsFreshFromInit, and for
// which nobody has chosen history.keep.
func (c *Conn) AcceptsArchive(ctx context.Context) bool {
	man, err := readManifest(c.openedAs.Path)
	return err == nil && man.Setting(setting.Keep, "") == "" && c.IsFreshFromInit(ctx)
}

// StartArchive applies an archive to the open database if that AcceptsArchive. Call it just before
// the write, which then tells the user. A dry run changes nothing.
func (c *Conn) StartArchive(ctx context.Context, a Archive) error {
	if a == NoArchive || c.options.DryRun || !c.AcceptsArchive(ctx) {
		return nil
	}
	if err := c.store.SetSetting(ctx, setting.Keep, a.keep()); err != nil {
		return err
	}

	text := c.openedAs.Path + " now " + a.describe()
	if a == SecretBackfillArchive {
		c.Hold(notice.Warning(text))
	} else {
		c.Hold(notice.Note(text))
	}
	return nil
}

// thenStartArchive returns the same writes, and starts the archive of the running command after the
// last one. So input that turns out to be invalid leaves the setting alone.
func (c *Conn) thenStartArchive(ctx context.Context, writes Writes) Writes {
	if c.openedAs.Archive == NoArchive {
		return writes
	}
	return func(yield func(engine.Write, error) bool) {
		for w, err := range writes {
			if !yield(w, err) || err != nil {
				return
			}
		}
		if err := c.StartArchive(ctx, c.openedAs.Archive); err != nil {
			yield(engine.Write{}, err)
		}
	}
}

// HasFeedArchive reports whether the directory at path keeps its history as long as a feed's.
func HasFeedArchive(path string) bool {
	man, err := readManifest(path)
	feedKeep, _ := setting.Stored(setting.Keep, FeedArchive.keep()) // That value is valid.
	return err == nil && man.Setting(setting.Keep, "") == feedKeep
}
