package manifest

import (
	"fmt"
	"hash/fnv"
	"os"
	"path/filepath"

	"kvsh/engine"
	"kvsh/engine/ospath"
	"kvsh/engine/setting"
	"kvsh/engine/vfs"
)

// A directory of backups may hold snapshots of several copies of one database. To tell which of
// them belong together, each snapshot records where it comes from:
//
//	Identity  the database and its copy; see identity.go
//	Place     the directory, by its inode; see place.go
//	Location  the host and the path
//	Restore   the latest restore that the database has been through
//
// This file stores the last two in hidden settings, and also the mark of a fallback snapshot.

const (
	// settingLocation is "LOCATION PLACE" in a snapshot. Releases up to 0.3.0 copied the setting into
	// a restored database, and from there into its snapshots. So the Location counts only if PLACE
	// is the snapshot's own Place.
	settingLocation = "location"

	// settingRestored is the latest Restore of a database.
	settingRestored = "restored"

	// settingFallback marks a fallback snapshot; see Provenance.IsFallback. Its value is the Restore
	// of the saved database, and the mark counts only while the two match. Releases before 2.0 copied
	// the setting into a restored database, and from there into its regular snapshots.
	settingFallback = "fallback"
)

// A Provenance holds what a snapshot says about its database besides the identity and the Place. Location and Restored are
// zero in the snapshots of releases up to 0.3.0.
type Provenance struct {
	Location Location
	Restored Restore
	Settings uint64 // a hash of the settings that a restore brings back

	// IsFallback means that a backup job has found the history damaged, and has saved only the
	// current values.
	IsFallback bool
}

// A Location is a path on a host. It holds hashes, because an encrypted snapshot shows it in the clear.
type Location struct{ Host, Path uint64 }

// A Restore records that a database was restored from a snapshot.
type Restore struct {
	Stamp engine.Stamp // the snapshot's last commit time; later commits are not in the restored database
	Rev   engine.Rev   // the revision that the restored state got
	Copy  uint64       // the ID of the copy that the restore created
}

const (
	locationFormat = "%016x.%016x"
	restoreFormat  = "%d.%d.%x"
)

func (l Location) String() string { return fmt.Sprintf(locationFormat, l.Host, l.Path) }

func (r Restore) String() string {
	return fmt.Sprintf(restoreFormat, uint64(r.Stamp), uint64(r.Rev), r.Copy)
}

// IsNewSince reports whether the database has been restored between two observations: earlier was
// its latest Restore at the first, and r is its latest Restore at the second. A zero r does not
// count as a restore, because it also results from a repair that has lost MANIFEST.
func (r Restore) IsNewSince(earlier Restore) bool { return r != earlier && r != Restore{} }

// ParseLocation parses the result of Location.String. Other text gives the zero Location.
func ParseLocation(text string) (l Location) {
	if _, err := fmt.Sscanf(text, locationFormat, &l.Host, &l.Path); err != nil {
		return Location{}
	}
	return l
}

// ParseRestore parses the result of Restore.String. Other text gives the zero Restore.
func ParseRestore(text string) (r Restore) {
	if _, err := fmt.Sscanf(text, restoreFormat, &r.Stamp, &r.Rev, &r.Copy); err != nil {
		return Restore{}
	}
	return r
}

// LocationOf returns the location of a path on this host. The path need not exist.
func LocationOf(path string) Location {
	host, _ := os.Hostname() // without a name, the path alone decides
	return LocationOn(host, realPath(path))
}

// LocationOn returns the location of a path on any host.
func LocationOn(host, path string) Location { return Location{Host: hashOf(host), Path: hashOf(path)} }

// realPath returns the absolute form of a path, with the symbolic links resolved in the part that exists.
func realPath(path string) string {
	path, _ = ospath.Label(path)
	if real, err := filepath.EvalSymlinks(path); err == nil {
		return real
	}
	parent := ospath.Dir(path)
	if parent == path {
		return path
	}
	return ospath.Join(realPath(parent), filepath.Base(path))
}

func hashOf(text string) uint64 {
	hash := fnv.New64a()
	hash.Write([]byte(text))
	return hash.Sum64()
}

// ProvenanceIn returns the provenance in the settings of a snapshot.
func ProvenanceIn(settings []Setting) Provenance {
	m := Manifest{Settings: settings}
	p := Provenance{
		Restored: ParseRestore(m.Setting(settingRestored, "")),
		Settings: hashOf(m.Setting(setting.Fsync, "") + " " + m.Setting(setting.Keep, "")),
	}
	p.IsFallback = m.Setting(settingFallback, "") == p.Restored.String()
	text := m.Setting(settingLocation, "")
	if location := ParseLocation(text); text == location.String()+" "+PlaceIn(settings).String() {
		p.Location = location
	}
	return p
}

// SetOrigin stores the Place and the Location of the database in dir in m, which is the manifest
// for a snapshot of that database.
func (m *Manifest) SetOrigin(dir *vfs.Dir) {
	place, location := m.PlaceOf(dir), ""
	if place != (Place{}) { // otherwise the database is in memory
		location = LocationOf(dir.Path()).String() + " " + place.String()
	}
	m.Set(settingPlace, place.String())
	m.Set(settingLocation, location)
}

// MarkFallback records in m, the manifest for a snapshot, whether that is a fallback snapshot.
func (m *Manifest) MarkFallback(isFallback bool) {
	mark := ""
	if isFallback {
		mark = ProvenanceIn(m.Settings).Restored.String()
	}
	m.Set(settingFallback, mark)
}

// SetProvenance is SetOrigin for a database on a server, which has no Place.
func (m *Manifest) SetProvenance(location Location, restored Restore) {
	m.Set(settingLocation, location.String()+" "+Place{}.String())
	m.Set(settingRestored, restored.String())
}

// SetRestored records in m, the manifest of a database that is being restored, that it comes from
// the snapshot with the given stamp. m must already have its final revision and identity.
func (m *Manifest) SetRestored(snapshot engine.Stamp) {
	m.Set(settingLocation, "")
	m.Set(settingFallback, "")
	// The keys that forget has erased are absent from the restored state, not merely unknown. A
	// restore that brings back the history records the erasures again.
	m.Set(settingErased, "")
	m.Set(settingRestored, Restore{Stamp: snapshot, Rev: m.Flushed.Rev, Copy: m.Ident.Copy}.String())
}
