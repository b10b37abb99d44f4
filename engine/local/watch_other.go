//go:build !linux

package local

// A fileWatch reports changes of a file on Linux. On this system newFileWatch returns nil, so
// DB.Watch polls for new commits instead.
type fileWatch struct{ wake chan struct{} }

func newFileWatch() *fileWatch          { return nil }
func (n *fileWatch) follow(string) bool { return false }
func (n *fileWatch) close()             {}
