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

// readManifest reads MANIFEST and MARK. If both copies of MANIFEST are unreadable, it reconstructs one from the tables.
func (g *gatherer) readManifest() error {
	if _, err := manifest.CheckPlain(g.source); err != nil {
		return err // a link could lead to the files of another user
	}
	man, err := manifest.Find(g.source)
	isLost := errors.Is(err, engine.ErrDamaged)
	if err != nil && !isLost {
		return err
	}
	b, err := manifest.ReadFile(g.source, log.MarkFile)
	if err == nil {
		m, reason := log.DecodeMark(b)
		g.hasMark = reason == "" && (isLost || m.Copy == man.Ident.Copy)
		if g.hasMark {
			g.mark = m
		}
	}
	g.man = man
	if !isLost {
		g.tablesEnd = man.Flushed.Rev
		return g.listLog()
	}
	g.lostManifest = true
	g.man = &manifest.Manifest{Ident: manifest.NewIdentity(g.options.now()), Generation: 1, HistoryFrom: 1}
	g.man.Ident.ID = manifest.Identity{}.ID // unknown until a table or a snapshot supplies it
	if g.hasMark {
		g.man.Ident.Copy = g.mark.Copy
	}
	if err := g.listLog(); err != nil {
		return err
	}
	return g.findTables()
}

// findTables adds every file in tables/ to the reconstructed MANIFEST. Some files may be obsolete inputs of a merge, so
// a deleted key can come back unless the log is complete. All tables are treated as damaged, because the check could
// not verify them without MANIFEST.
func (g *gatherer) findTables() error {
	loads := make(map[uint64]table.Assigned) // the records that added tables, by table
	err := g.walkLog(func(p *log.Piece) error {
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
	entries, err := g.source.ReadDir(table.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		line := manifest.TableLine{Ref: table.Ref{Entries: -1}, Run: g.man.NextRun()}
		if _, err := fmt.Sscanf(e.Name(), "%016x"+table.Suffix, &line.Ref.ID); err != nil {
			continue
		}
		name := table.FileName(line.Ref.ID)
		g.isDamaged[name] = true
		t, err := table.Open(g.source, filepath.FromSlash(name), name, table.Assigned{})
		if err == nil {
			g.man.Ident.ID = t.Info.Database
			line = manifest.LineOf(&t.Info, line.Run)
			g.man.Flushed.Stamp = max(g.man.Flushed.Stamp, t.Info.MaxStamp)
			t.Release()
		} else if id, ok := table.DatabaseOf(g.source, filepath.FromSlash(name)); ok {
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
		g.tablesEnd = max(g.tablesEnd, line.MaxRev)
		g.man.Tables = append(g.man.Tables, line)
	}
	return nil
}

// addManifestLoss records the loss of the settings and the table list if MANIFEST is unreadable. The log may refer to
// imported tables that were later merged away, so it first looks for their versions in the remaining tables.
func (g *gatherer) addManifestLoss() error {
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
		err := scan(g.ctx, g.log.tables, table.Query{KeysOnly: true}, func(v *table.Version) error {
			l := merged[v.Rev]
			if l != nil {
				l.markFound(v)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	l := &Loss{File: manifest.File, First: 1, Last: g.log.lastKept.Rev, N: 1, isLowerBound: true, Reason: "cannot be read: settings are reset"}
	n := len(g.snapshots)
	if n > 0 {
		g.man.Settings = backup.ManifestOf(&g.snapshots[n-1].Info).Settings
		l.Reason = "cannot be read: settings are those of the newest snapshot"
	}
	g.losses = append(g.losses, l)
	return nil
}
