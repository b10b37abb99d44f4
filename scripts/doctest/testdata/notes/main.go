// Command notes is a program of another module that uses the packages of kvsh for other programs. Its
// output is that of the first release.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/local"
	"kvsh/engine/progress"
	"kvsh/engine/repair"
	"kvsh/engine/syncer"
	"kvsh/engine/vfs"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// show prints all keys of a state.
func show(what string, db engine.Store, at engine.Rev) {
	fmt.Print(what, ":")
	must(db.ViewAt(context.Background(), at, func(tx engine.Tx) error {
		for e, err := range tx.Scan(engine.Range{}) {
			if err != nil {
				return err
			}
			fmt.Printf(" %s=%s", e.Key, e.Value)
		}
		return nil
	}))
	fmt.Println()
}

func main() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "notes")
	must(err)
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "notes.kv")
	db, err := local.Open(path, local.Options{Author: "ada", Wait: time.Minute})
	must(err)

	must(engine.Set(ctx, db, "user:7", []byte("Ada")))
	must(db.Update(engine.WithMessage(ctx, "why"), func(tx engine.Tx) error {
		return errors.Join(tx.Set("user:8", []byte("Kay")), tx.In("drafts").Set("a", nil), tx.Delete("user:7"))
	}))
	show("now", db, engine.Newest)
	show("before", db, 1)
	_, err = engine.Get(ctx, db, "user:7")
	fmt.Println("missing:", errors.Is(err, engine.ErrNotFound))

	tx, err := db.Begin(ctx)
	must(err)
	_, err = tx.Get("user:8")
	must(err)
	must(engine.Set(ctx, db, "user:8", []byte("Alan")))
	must(tx.Set("user:8", []byte("Grace")))
	fmt.Println("conflict:", errors.Is(tx.Commit(ctx), engine.ErrConflict))

	for c, err := range db.Watch(ctx, 1) {
		must(err)
		fmt.Println("revision", c.Rev, "by", c.Author+":", c.Message)
		if c.Rev == 3 {
			break
		}
	}
	writes := func(yield func(engine.Write, error) bool) { yield(engine.Write{Key: "loaded", Value: []byte("1")}, nil) }
	loaded, err := db.Load(progress.With(ctx, func(progress.Progress) {}), writes, engine.Keep)
	fmt.Println("loaded:", loaded.Added, err)
	undone, err := local.Undo(ctx, db, local.UndoOptions{})
	fmt.Println("undone:", undone.Keys, err)

	snapshot := filepath.Join(dir, "notes.kvs")
	info, err := db.Snapshot(ctx, snapshot)
	fmt.Println("saved:", info.Keys, err)
	_, err = backup.Restore(ctx, snapshot, filepath.Join(dir, "restored.kv"), backup.Options{})
	must(err)
	var stream bytes.Buffer
	_, err = db.Send(ctx, &stream, nil, false)
	must(err)
	received, err := local.Receive(ctx, filepath.Join(dir, "copy.kv"), &stream, nil, false, local.Options{})
	fmt.Println("received:", received.Rev, err)
	other := local.Memory(local.Options{})
	must(syncer.Sync(ctx, db, other, syncer.Options{Once: true}))
	show("synced", other, engine.Newest)
	must(errors.Join(other.Close(), db.Close()))
	report, err := repair.Check(ctx, vfs.OS, path, true)
	fmt.Println("checked:", report.Verdict, err)
}
