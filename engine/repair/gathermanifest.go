package repair

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/log"
	"kvsh/engine/manifest"
	"kvsh/engine/table"
)

// undatedStamp stands in for the stamp of an imported table if both its record and MANIFEST are lost.
const undatedStamp engine.Stamp = 1

// readManifest reads MANIFEST and MARK. If MANIFEST cannot be read, it makes a new one.
func (g *gathering) readManifest() error {
	if _, err := manifest.CheckPlain(g.from); err != nil {
		return err // a link could lead to the files of another user
	}
	man, err := manifest.Find(g.from)
	isLost := errors.Is(err, engine.ErrDamaged)
	if err != nil && !isLost {
		return err
	}
	if b, err := manifest.ReadFile(g.from, log.MarkFile); err == nil {
		m, reason := log.DecodeMark(b)
		if g.marked = reason == "" && (isLost || m.Copy == man.Ident.Copy); g.marked {
			g.mark = m
		}
	}
	if g.man = man; !isLost {
		g.inTables = man.Folded.Rev
		return g.listLog()
	}
	g.lostManifest = true
	g.man = &manifest.Manifest{Ident: manifest.NewIdentity(g.o.now()), Generation: 1, HistoryFrom: 1}
	g.man.Ident.ID = manifest.Identity{}.ID // until a table or a snapshot tells it
	if g.marked {
		g.man.Ident.Copy = g.mark.Copy
	}
	if err := g.listLog(); err != nil {
		return err
	}
	return g.findTables()
}

// findTables adds every file in tables/ to the new MANIFEST. Some of them may have been merged
// already. So if the log does not go back to the beginning, a key that was deleted may come back.
// The tables are read like damaged ones, because without MANIFEST the check did not read them.
func (g *gathering) findTables() error {
	loads := make(map[uint64]table.Assigned) // the records that added tables, by table
	err := g.walk(func(p *log.Piece) error {
		if p.Rec != nil {
			_ = p.Rec.Each(func(o *log.Operation) error {
				loads[o.Table.ID] = table.Assigned{Rev: p.Rec.Rev, Stamp: p.Rec.Stamp, Origin: p.Rec.Origin}
				return nil
			})
		}
		return nil
	})
	if err != nil {
		return err
	}
	entries, err := g.from.ReadDir(table.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		line := manifest.TableLine{Ref: table.Ref{Entries: -1}, Run: g.man.NextRun()}
		if _, err := fmt.Sscanf(e.Name(), "%016x"+table.Suffix, &line.Ref.ID); err != nil {
			continue
		}
		name := table.FileName(line.Ref.ID)
		g.suspect[name] = true
		if t, err := table.Open(g.from, filepath.FromSlash(name), name, table.Assigned{}); err == nil {
			g.man.Ident.ID = t.Info.Database
			line = manifest.LineOf(&t.Info, line.Run)
			g.man.Folded.Stamp = max(g.man.Folded.Stamp, t.Info.MaxStamp)
			t.Release()
		} else if id, ok := table.DatabaseOf(g.from, filepath.FromSlash(name)); ok {
			g.man.Ident.ID = id
		}
		if line.MinRev == 0 {
			line.As = table.Assigned{Rev: 1, Stamp: undatedStamp} // older than all others, unless a record added it
			as, ok := loads[line.Ref.ID]
			if ok {
				line.As = as
			}
			g.isUndated = g.isUndated || !ok
			line.MinRev, line.MaxRev = line.As.Rev, line.As.Rev
		}
		g.inTables = max(g.inTables, line.MaxRev)
		g.man.Tables = append(g.man.Tables, line)
	}
	return nil
}

// loseManifest adds what only MANIFEST had to the losses, if it is lost. The log names tables that were merged since, so
// it searches their versions in the tables that are there.
func (g *gathering) loseManifest() error {
	if !g.lostManifest {
		return nil
	}
	merged := make(map[engine.Rev]*Loss)
	for _, l := range g.losses {
		if l.lo != nil && l.First == l.Last {
			merged[l.First] = l
		}
	}
	if len(merged) > 0 {
		err := g.scan(g.log.tables, table.Query{KeysOnly: true}, func(v *table.Version) error {
			if l := merged[v.Rev]; l != nil {
				l.find(v)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	l := &Loss{File: manifest.File, First: 1, Last: g.log.at.Rev, N: 1, open: true, Reason: "cannot be read: settings are reset"}
	if n := len(g.given); n > 0 {
		g.man.Settings = backup.ManifestOf(&g.given[n-1].Info).Settings
		l.Reason = "cannot be read: settings are those of the newest snapshot"
	}
	g.losses = append(g.losses, l)
	return nil
}
