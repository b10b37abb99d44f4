package local

import (
	"sync"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/vfs"
)

// A networkState caches the result of DB.networkWriter.
type networkState struct {
	once   sync.Once
	writer *manifest.Writer
}

// networkWriter returns this process as a writer on a network file system, or nil on a local disk.
// The first call finds that out, and warns of a network file system. The database must exist.
func (db *DB) networkWriter() *manifest.Writer {
	db.network.once.Do(func() {
		if db.opts.FS != vfs.OS {
			return
		}
		volume := vfs.VolumeOf(db.dir.Path())
		volume.WarnOfNetwork(db.path, func(text string) { db.opts.notify(engine.Notice{Kind: engine.NoticeNetwork, Text: text}) })
		db.network.writer = manifest.WriterOn(volume, db.dir)
	})
	return db.network.writer
}
