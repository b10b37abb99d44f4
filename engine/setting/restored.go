package setting

// RestoreFamily and RestoreStampKey name a key that only releases up to 1.2.0 wrote.
//
// When those releases restored a snapshot into a new database on a server, they committed the keys
// again, so the timestamps of the keys say when they were restored. The restore's last write was
// this key, whose value is the snapshot's engine.Stamp in 8 big-endian bytes. It tells the first
// sync how old the restored keys really are.
const (
	RestoreFamily   = ".restore"
	RestoreStampKey = "stamp"
)
