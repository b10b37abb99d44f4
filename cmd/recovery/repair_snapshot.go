package recovery

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/format"
)

// "kvsh FILE repair --to DB" copies the readable keys of a damaged snapshot file to a new database.
// This file unpacks such a snapshot and words the outcome. There are two cases:
//
//   - The file can be opened, but some of its blocks are damaged. The losses can then be counted,
//     as for a database.
//   - The file cannot be opened, as when it is truncated. Such a repair is called a rescue. The
//     number of lost keys is unknown, so the messages name the readable keys around each gap. The
//     result has lost its settings, and gets a new database ID.

// repairReadablePart calls repair.To for the session's database or snapshot. repair.To reads only
// plain files, so a compressed or encrypted snapshot is first unpacked, up to the first damage.
func repairReadablePart(ctx context.Context, s *session.Session, to string, o repair.Options) (*repair.Plan, error) {
	path := s.Path()
	if backups.EncodingOf(path) == backups.Plain {
		return repair.To(ctx, path, to, o)
	}

	plain, notices, err := backups.UnpackReadable(ctx, path, os.TempDir(), s.Keys.ForSnapshots(ctx))
	if err != nil {
		return nil, err
	}
	defer plain.Close()
	s.Tell(notices...)

	plan, err := repair.To(ctx, plain.Path, to, o)
	return plan, backups.WithPath(path, err)
}

// isRescue reports whether a plan is for a snapshot that cannot be opened, so that its number of
// keys is unknown. The last of the plan's losses then stands for the unreadable end of the file.
func isRescue(s *session.Session, p *repair.Plan) bool {
	return p.AtLeast && dbpath.IsSnapshot(s.Path())
}

// missingKeysText describes a loss of a rescue other than the last one. The bounds of its range are the
// keys around the gap, which could be read.
func missingKeysText(l *repair.Loss) string {
	from, to := l.Range()
	fromFamily, toFamily := l.Families()
	var bounds []string
	if from != "" {
		bounds = append(bounds, " after "+keyText(fromFamily, from))
	}
	if to != "" {
		bounds = append(bounds, " before "+keyText(toFamily, to))
	}
	return fmt.Sprintf("%s at byte %d: keys are missing%s", format.Safe(l.File), l.Offset, strings.Join(bounds, " and"))
}

// missingEndText describes the last loss of a rescue, whose range begins at the last key that could
// be read.
func missingEndText(l *repair.Loss) string {
	key, _ := l.Range()
	family, _ := l.Families()
	switch {
	case key == "":
		return lossPlace(l) + ": no key can be read"
	case engine.IsReserved(family):
		// kvsh's internal families begin with a dot. So they sort after the default family, and
		// before any of the user's families whose name does not begin with "-".
		return lossPlace(l) + ": any column families other than the default one are missing"
	}
	return lossPlace(l) + ": any keys after " + keyText(family, key) + " are missing, as are any later column families"
}

func keyText(family, key string) string { return strconv.Quote(key) + familiesText(family, family) }

// snapshotLossError returns the error for a repair that has built the database to, but could not
// read all of the snapshot. After a rescue, it also prints what the new database lacks.
func snapshotLossError(ctx context.Context, s *session.Session, to string, p *repair.Plan) error {
	keys, err := countAllKeys(ctx, to)
	if err != nil {
		return err
	}

	e := &exit.Error{Err: engine.ErrDamaged, Msg: fmt.Sprintf("recovered %s into %s; ", format.HumanPlural(keys, "key"), to)}
	if !isRescue(s, p) {
		e.Msg += lossCount(p) + " could not be recovered"
		return e.WithHint("the damaged snapshot is unchanged")
	}

	e.Msg += "the file does not show how many it had"
	if keys == 0 {
		return e.WithHint("another snapshot may be intact")
	}
	s.Warn("any history is lost, and so are settings such as history.keep; set them again with config")
	s.Note(to + " counts as a different database, so it needs its own backup directory and replicas")
	e.Hint = notice.Hint("a sync may prefer a peer's values even if they are older, so compare first, with its path in place of PEER",
		"-d", to, "diff", "PEER")
	return e
}

// countAllKeys returns the number of keys in the database at path, in the default column family and
// the user's other families.
func countAllKeys(ctx context.Context, path string) (keys int64, err error) {
	db, err := local.Open(path, local.Options{ReadOnly: true})
	if err != nil {
		return 0, err
	}
	defer db.Close()

	err = db.View(ctx, func(tx engine.Tx) error {
		families, err := tx.Families()
		if err != nil {
			return err
		}
		for _, family := range append(families, "") {
			if engine.IsReserved(family) {
				continue
			}
			n, err := tx.In(family).Count(engine.Range{})
			if err != nil {
				return err
			}
			keys += n
		}
		return nil
	})
	return keys, err
}

// withUnusedSources adds to the error of snapshotLossError that the paths of --from were not used,
// and how to take the missing keys from the first of them.
func withUnusedSources(err error, to string, sources []string) error {
	e, ok := errors.AsType[*exit.Error](err)
	if !ok || len(sources) == 0 {
		return err
	}
	e.Msg += "; --from cannot fill the gaps of a snapshot"

	source := "BACKUP"
	if dbpath.IsSnapshot(sources[0]) || dbpath.IsDatabase(sources[0]) {
		source = sources[0]
	}
	fill := fmt.Sprintf("kvsh -d %s export --all | kvsh -d %s import --on-conflict keep", quote.ForSh(source), quote.ForSh(to))
	const label = "to add the missing keys from an older backup, including any that were deleted since"
	e.Hint.Commands = append(e.Hint.Commands, notice.Written(fill).WithLabel(notice.Indent+label))
	return e
}
