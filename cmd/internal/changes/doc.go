// Package changes shows how a database has changed: the commits in its log, the versions of a key, and the differences
// between two states.
package changes
