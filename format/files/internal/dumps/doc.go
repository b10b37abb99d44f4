// Package dumps reads and writes the formats that list keys and values without any dialect to
// detect: the dumps of Berkeley DB and LMDB, SQL, scripts of kvsh, and NUL-terminated pairs.
package dumps
