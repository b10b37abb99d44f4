package remote

import "strings"

// Risks are the ways in which a Redis server can lose writes that it has acknowledged. The zero
// value means that none is known.
type Risks struct {
	LacksAOF       bool   // the server has no append-only file
	MayFailOver    bool   // a replica may take over, and writes do not wait for replicas
	EvictingPolicy string // the maxmemory-policy, if it lets the server evict any key
	IsUnknown      bool   // the server has refused INFO, or has left out a field that matters
}

// An UnsafeError means that no database was created, because its server could lose writes.
type UnsafeError struct {
	Risks
	URL string // of the database; it has no password

	// These fields say how the client has reached the server, which need not be a host of the URL.
	Server      string // HOST:PORT
	User        string
	HasPassword bool
}

func (e *UnsafeError) Error() string {
	var reasons []string
	if e.LacksAOF {
		reasons = append(reasons, "it has no append-only file")
	}
	if e.EvictingPolicy != "" {
		reasons = append(reasons, "it evicts keys (maxmemory-policy is "+e.EvictingPolicy+")")
	}
	if e.MayFailOver {
		reasons = append(reasons, "a replica that lacks them may take over")
	}
	if e.IsUnknown {
		reasons = append(reasons, "INFO does not show whether it keeps them")
	}
	return "no database was created, because " + e.Server + " could lose writes: " + strings.Join(reasons, ", and ")
}

func (e *UnsafeError) Unwrap() error { return ErrUnsafe }
