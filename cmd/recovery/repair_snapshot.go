package recovery

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/format"
)

// This file has what is special about the repair of a snapshot file.

// repairReadablePart is repair.To for a database, or for a snapshot in any encoding.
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

// isRescue reports whether a plan is for a snapshot that cannot be opened, so that nothing says how many keys it had. Its last loss
// stands for the end of the file.
func isRescue(s *session.Session, p *repair.Plan) bool {
	return p.AtLeast && dbpath.IsSnapshot(s.Path())
}

// gapText describes a loss of a rescue other than the last one. The keys around the gap could be read.
func gapText(l *repair.Loss) string {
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

// missingEndText describes the last loss of a rescue.
func missingEndText(l *repair.Loss) string {
	key, _ := l.Range()
	family, _ := l.Families()
	switch {
	case key == "":
		return lossPlace(l) + ": no key can be read"
	case engine.IsReserved(family): // These families sort between the default family and the user's.
		return lossPlace(l) + ": any column families other than the default one are missing"
	}
	return lossPlace(l) + ": any keys after " + keyText(family, key) + " are missing, as are any later column families"
}

func keyText(family, key string) string { return strconv.Quote(key) + familiesText(family, family) }

// snapshotLossError returns the result of a repair that could not read all of a snapshot.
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

// countAllKeys returns the number of keys in all column families of the database at path.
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
