package manifest

import (
	"fmt"
	"strings"
	"syscall"
	"time"

	"kvsh/engine/vfs"
)

// A copy of a database that was made with cp, tar or rsync has the same Identity as the original,
// and after that both can change. Only the directory tells them apart. So a backup records its
// Place, which identifies the directory by its inode, and its Location (see provenance.go), which
// identifies the host and path.

// settingPlace is a hidden setting. In a snapshot, it is the Place of the database that was saved.
//
// In MANIFEST, it matters after restore, repair or forget has replaced the directory with a new
// one. The new directory has another inode, but must continue the backups of the old one. So the
// setting is "OWN INHERITED": the Place of the new directory, and the Place that its backups go on
// naming. A copy made with cp has the setting too, but OWN is not its Place, so it inherits
// nothing:
//
//	directory            its Place  setting  PlaceOf
//	the original         A          none     A
//	after a repair       B          "B A"    A
//	a cp of that         C          "B A"    C
const settingPlace = "place"

// A Place identifies a directory on its disk. The zero Place is unknown.
type Place struct {
	Inode uint64
	Born  int64 // when the directory was created, in Unix nanoseconds; 0: unknown

	// Path is a hash of the path below the mount point. It is only set on file systems whose inode numbers may change
	// with every mount, and then it identifies the directory instead.
	Path uint64
}

func (p Place) String() string {
	if p.Path != 0 {
		return fmt.Sprintf("%d.%d.%d", p.Inode, p.Born, p.Path)
	}
	return fmt.Sprintf("%d.%d", p.Inode, p.Born)
}

// PlaceIn returns the place in the settings of a snapshot. Version 0.1.0 did not store it.
func PlaceIn(settings []Setting) (p Place) {
	m := Manifest{Settings: settings}
	_, _ = fmt.Sscanf(m.Setting(settingPlace, ""), "%d.%d.%d", &p.Inode, &p.Born, &p.Path) // Path is optional
	return p
}

// Saved reports whether a backup may have been saved from the directory p. named is the Place that
// the backup records, and created is the backup's date.
func (p Place) Saved(named Place, created time.Time) bool {
	switch {
	case p == Place{}:
		// Nothing is known about the directory, so nothing rules the backup out.
		return true
	case named == Place{}:
		// Release 0.1.0 stored no Place, but a backup cannot be older than its directory. Its date may be in whole seconds.
		return !created.Before(time.Unix(0, p.Born).Truncate(time.Second))
	case p.Path != 0 && named.Path != 0:
		// On FAT and on network file systems, the same directory can have another inode after the next mount.
		return p.Path == named.Path
	}
	// File systems reuse the inode of a removed directory, so the time of creation must match too.
	return p.Inode == named.Inode && p.Born == named.Born
}

// PlaceOf returns the Place that backups of the database in dir record. m is its manifest. The
// result is the inherited Place if the directory has replaced another, and otherwise its own.
func (m *Manifest) PlaceOf(dir *vfs.Dir) Place {
	here := placeOf(dir)
	own, inherited, _ := strings.Cut(m.Setting(settingPlace, ""), " ")
	if inherited != "" && own == here.String() {
		return PlaceIn([]Setting{{settingPlace, inherited}})
	}
	return here
}

// placeOf returns the directory's own Place, or the zero Place if it cannot be determined.
func placeOf(dir *vfs.Dir) Place {
	info, err := dir.Stat(".")
	if err != nil {
		return Place{}
	}
	of, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return Place{} // a file system in memory
	}

	place := Place{Inode: uint64(of.Ino), Born: vfs.BornAt(dir.SystemPath("."))}
	if volume := vfs.VolumeOf(dir.SystemPath(".")); !volume.FAT && volume.Network == "" {
		return place
	}
	if path, err := vfs.PathOnVolume(dir.Path()); err == nil {
		place.Path = hashOf(path)
	}
	return place
}

// Succeed prepares m, the manifest of the new database in fresh, to take over from the database in
// dir, whose manifest is old. It gives m a successor identity and lets it inherit the old Place, so
// that its backups continue the old series. It writes no file.
func (m *Manifest) Succeed(fresh *vfs.Dir, old *Manifest, dir *vfs.Dir, now time.Time) {
	m.Ident = old.Ident.Successor(now)
	m.Set(settingPlace, placeOf(fresh).String()+" "+old.PlaceOf(dir).String())
}

// SucceedAfterErasure is Succeed for a database that has all the commits of the old one, apart from
// erased values. It keeps the SyncID.
func (m *Manifest) SucceedAfterErasure(fresh *vfs.Dir, old *Manifest, dir *vfs.Dir, now time.Time) {
	m.Succeed(fresh, old, dir, now)
	m.Set(settingSyncID, fmt.Sprintf("%x %x", m.Ident.Copy, old.SyncID()))
}

// settingSyncID is a hidden setting. It has the copy ID for which it is valid, and the SyncID.
const settingSyncID = "sync.id"

// SyncID returns the copy ID that the database had before any erasure. A restore or a repair
// changes it, which makes the next sync examine every key. An erasure gives no reason for that.
func (m *Manifest) SyncID() uint64 {
	var validFor, id uint64
	_, err := fmt.Sscanf(m.Setting(settingSyncID, ""), "%x %x", &validFor, &id)
	if err != nil || validFor != m.Ident.Copy {
		return m.Ident.Copy
	}
	return id
}
