package manifest

import (
	"kvsh/engine"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// On a network file system, two hosts can hold the write lock at the same time, and one host's
// commits then replace the other's without a trace. A database there is safe only if one host at a
// time writes to it, which kvsh cannot verify. So a first write does not create a database there.
// The user has to ask for one, as with kvsh init.

// A NetworkError means that a write has not created a database, because Path is on a network file
// system. It is also an engine.ErrUnsupported.
type NetworkError struct {
	Path    string
	Network string // the name of the file system, such as "NFS"
}

func (e *NetworkError) Error() string {
	return e.Path + " does not exist, and a write creates no database on a network file system (" +
		e.Network + "), where two hosts could lose each other's writes"
}

// Is makes every NetworkError an engine.ErrUnsupported.
func (e *NetworkError) Is(target error) bool { return target == engine.ErrUnsupported }

// CheckNotOnNetwork returns a *NetworkError if a new database at path would be on a network file
// system. The directory need not exist yet.
func CheckNotOnNetwork(path string) error {
	volume := vfs.VolumeOf(path)
	if !volume.FreeKnown {
		volume = vfs.VolumeOf(ospath.Parent(path))
	}

	// WSL and virtual machines use 9P to reach the disks of their own host.
	if volume.Network == "" || volume.Network == "9P" {
		return nil
	}
	return &NetworkError{Path: path, Network: volume.Network}
}
