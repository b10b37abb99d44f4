// Command embedder saves a snapshot of a database. It must not import package syncer.
package main

import (
	"context"
	"errors"
	"log"
	"os"

	"kvsh/engine/local"
)

func main() {
	db, err := local.Open(os.Args[1], local.Options{})
	if err != nil {
		log.Fatal(err)
	}
	_, err = db.Snapshot(context.Background(), os.Args[2])
	if err := errors.Join(err, db.Close()); err != nil {
		log.Fatal(err)
	}
}
