// Package serverid defines the identity of a database on a Redis or etcd server.
//
// A local database records in its manifest which database and which copy it is, where it lives, and
// when it was last restored. Its snapshots carry these facts, and so form a series: the backups of
// one database. A server has no manifest, so it stores the same facts as one line of text:
//
//	DATABASE-ID COPY-ID CREATED LOCATION LAST-RESTORE
package serverid

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"kvsh/cmd/internal/dbpath"
	"kvsh/engine/disk/manifest"
)

// An Identity is stored when the database is created or restored. It includes the location, so that
// the series continues when the URL changes.
type Identity struct {
	manifest.Identity
	Location manifest.Location
	Restored manifest.Restore // the last restore, or zero
}

// New returns the identity of a database that has just been created at url.
func New(url string) Identity {
	return Identity{Identity: manifest.NewIdentity(time.Now()), Location: LocationOf(url)}
}

// String returns the text that the server stores.
func (id Identity) String() string {
	return fmt.Sprintf("%x %x %d %s %s", id.ID, id.Copy, id.Created.Unix(), id.Location, id.Restored)
}

// Parse parses the result of String. Releases up to 0.4.0 stored no identity. So if
// text does not parse, the identity is derived from syncID, the ID that sync has assigned, or from
// the URL if syncID is 0.
func Parse(text string, syncID uint64, url string) (id Identity) {
	var (
		databaseID         []byte
		created            int64
		location, restored string
	)
	if _, err := fmt.Sscanf(text, "%x %x %d %s %s", &databaseID, &id.Copy, &created, &location, &restored); err == nil {
		copy(id.ID[:], databaseID)
		id.Created = time.Unix(created, 0)
		id.Location = manifest.ParseLocation(location)
		id.Restored = manifest.ParseRestore(restored)
		return id
	}

	// Unlike the location, the seed omits the name of this machine, so that the IDs match the IDs
	// in existing snapshots.
	id.Location = LocationOf(url)
	seed := manifest.LocationOn(dbpath.SplitURL(url)).String()
	if syncID != 0 {
		seed = fmt.Sprint(syncID)
	}
	sum := sha256.Sum256([]byte(seed))
	// As in manifest.NewIdentity, the lowest bit keeps the copy ID from being 0.
	id.ID, id.Copy = [16]byte(sum[:]), binary.BigEndian.Uint64(sum[16:])|1
	return id
}

// LocationOf returns the location of the database at url. A loopback address leads to a different
// server on each machine, so its location includes the name of this machine.
func LocationOf(url string) manifest.Location {
	hosts, name := dbpath.SplitURL(url)
	if isLoopback(hosts) {
		machine, _ := os.Hostname() // Without a name, the URL alone decides.
		hosts = machine + " " + hosts
	}
	return manifest.LocationOn(hosts, name)
}

// isLoopback reports whether the first of the hosts in a URL is this machine.
func isLoopback(hosts string) bool {
	host, _, _ := strings.Cut(hosts, ",")
	if withoutPort, _, err := net.SplitHostPort(host); err == nil {
		host = withoutPort
	}
	address := net.ParseIP(strings.Trim(host, "[]"))
	return address.IsLoopback() || address.IsUnspecified() || strings.EqualFold(host, "localhost")
}
