package setting

// A restore into a new database on a server commits the keys again, so their stamps say when they were restored. Its last write is
// this key, whose value is the stamp of the snapshot in 8 big-endian bytes. It tells the first sync how old those keys really are.
const (
	RestoreFamily   = ".restore"
	RestoreStampKey = "stamp"
)
