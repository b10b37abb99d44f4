package dbconn

import (
	"context"

	"kvsh/cmd/internal/message/notice"
	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/engine/setting"
)

// An Archive says how long a database in a directory keeps its history if an import is its first
// write. Two kinds of import need more than the default. A feed is a recurring import that mirrors
// its input (import --delete, unless the input may have passwords), and a backfill imports old
// versions under their own dates (import --time).
//
// Either the import creates the directory with the setting history.keep (applyTo), or it finds a
// directory that kvsh init has created, and changes the setting just before its commit
// (StartArchive).
type Archive uint8

const (
	NoArchive             Archive = iota // the default of history.keep
	FeedArchive                          // ten years, within the limit on size
	BackfillArchive                      // forever, because any limit would erase the oldest versions
	SecretBackfillArchive                // forever, with a warning, because old passwords are kept too
)

// keep returns the value of history.keep.
func (a Archive) keep() string {
	if a == FeedArchive {
		return setting.FeedKeep
	}
	return "forever"
}

// describe returns the predicate of a sentence about a database with this archive, such as "keeps
// its history forever (history.keep)".
func (a Archive) describe() string {
	const forever = "keeps its history forever (" + setting.Keep + ")"
	switch a {
	case FeedArchive:
		return "keeps its history for 10 years (" + setting.Keep + "), up to about 1 GiB"
	case SecretBackfillArchive:
		return forever + ", including old passwords"
	}
	return forever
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

// AcceptsArchive reports whether an archive may be applied to the open database. That requires a
// directory that init has created, that has never been written to, and whose history.keep is unset.
func (c *Conn) AcceptsArchive(ctx context.Context) bool {
	man, err := readManifest(c.openedAs.Path)
	return err == nil && man.Setting(setting.Keep, "") == "" && c.IsFreshFromInit(ctx)
}

// StartArchive sets history.keep in the open database, if AcceptsArchive allows it. Call it just
// before the write: the notice about the new setting is held until that write has succeeded. A dry
// run changes nothing.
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

// HasFeedArchive reports whether the database in the directory at path has the history.keep of a
// FeedArchive. It compares the spelling, because ten years that the user has chosen are the same
// span without the limit on size.
func HasFeedArchive(path string) bool {
	man, err := readManifest(path)
	return err == nil && man.Setting(setting.Keep, "") == setting.StoredFeedKeep
}
