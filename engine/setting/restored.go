package setting

// In releases up to 1.2.0, a restore into a new database on a server committed the keys again, so their stamps say when they were
// restored. Its last write was this key, whose value is the stamp of the snapshot in 8 big-endian bytes. It tells the first sync
// how old those keys really are.
const (
	RestoreFamily   = ".restore"
	RestoreStampKey = "stamp"
)
