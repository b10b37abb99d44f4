// Package dumps reads and writes the formats that list keys and values without any dialect to
// detect: the dumps of Berkeley DB and LMDB, SQL, scripts of kvsh, and NUL-terminated pairs.
//
// Package files lists these formats in its table. For a format, a Starts function recognizes the
// first bytes of a file, a Read function imports the file, and a New function returns an encoder.
package dumps
