package manifest

// An OldDatabaseError means that a path, such as a bind mount, has followed a replaced database to
// its new name. Opening the path again does not help. Package local detects this.
type OldDatabaseError struct{ Text string }

func (e *OldDatabaseError) Error() string { return e.Text }
