// Package files writes records to files and reads them back, in the formats of kvsh and of
// other programs. It knows no database and no command.
//
// An Exporter writes records and an Importer reads them, both in memory that the largest
// record decides. The same bytes come back through every format that is both written and
// read. An Importer accounts for every row: it is a record, the header, or counted as skipped.
// It refuses what has no single meaning, and says where that is and how the file could be
// imported; each such way has been tried on the input. What a format looks like, and which cuts of a file
// show, is said beside its encoder or reader.
//
// Other programs should not use this package.
package files
