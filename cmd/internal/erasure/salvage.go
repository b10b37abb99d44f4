package erasure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/engine/vfs"
)

// A damaged old copy cannot be rewritten, and its unreadable parts may have the values too. So
// forget salvages it first: it repairs the copy, which drops these parts, just as forget drops
// quarantined records. It fails instead if a table is damaged, because the user can often rescue
// more keys from that than a repair does. An encryption has not been confirmed, and never salvages.

// needsSalvage reports whether the old copy at path is damaged, and forget is to salvage it. readErr
// is the result of selecting its values. It returns an error if the copy cannot be erased.
func (p *Plan) needsSalvage(ctx context.Context, path string, readErr error) (bool, error) {
	if p.isEncryption() || (readErr != nil && !errors.Is(readErr, engine.ErrDamaged)) {
		return false, readErr
	}
	report, err := repair.Check(ctx, nil, path, false)
	if err != nil || report.Verdict != repair.VerdictDamaged {
		return false, cmp.Or(readErr, err)
	}

	for _, f := range report.Faults {
		if filepath.Ext(f.File) == table.Suffix && !manifest.IsMended(vfs.At(vfs.OS, p.s.Path()), f.File) {
			return false, fmt.Errorf("%s is damaged or missing, and may have keys to rescue", f.File)
		}
	}
	if _, err := repair.PlanFor(ctx, nil, path, repair.Options{}); err != nil {
		return false, cmp.Or(readErr, err)
	}
	return true, nil
}

// salvageCopies salvages the damaged old copies that the plan has named.
func (p *Plan) salvageCopies(ctx context.Context) error {
	for _, c := range p.copies {
		if !c.isDamaged {
			continue
		}
		// Another forget may have removed the copy meanwhile.
		if err := p.salvage(ctx, c.path); err != nil && !errors.Is(p.checkIsOldCopy(c.path), engine.ErrReplaced) {
			return p.copyError(ctx, c.path, err)
		}
	}
	return nil
}

// salvage replaces an old copy with what is readable in it. After a kill, the next forget
// deals with the damaged files.
func (p *Plan) salvage(ctx context.Context, path string) error {
	return local.ReplaceForGood(ctx, path, optionsFor(p.s, path), func(onBuilt func(*vfs.Dir) error) (string, error) {
		options := repair.Options{Wait: p.s.Settings.EngineWait(), OnBuilt: onBuilt}
		for {
			plan, err := repair.InPlace(ctx, nil, path, options)
			if err == nil {
				return plan.Kept, nil
			}

			// The loss changes again if another forget has salvaged the copy meanwhile.
			if !errors.As(err, new(*repair.LossError)) || plan.LossN == options.AcceptLoss {
				return "", err
			}
			options.AcceptLoss = plan.LossN
		}
	})
}
