// Package files exports records to files and imports them again, in the formats of kvsh and of
// other programs. It knows nothing about databases or commands.
//
// An Exporter writes records and an Importer reads them. Both stream, so their memory use normally
// depends on the largest record and not on the size of the file. YAML, TOML and JSON with comments
// are read whole, and so have size limits. Importing the output of the log command takes some
// memory for each key.
//
// Every format that can be both exported and imported preserves keys and values byte for byte. An
// Importer accounts for every row as a record, the header or a skipped row. It rejects ambiguous
// input with an error that gives the position and suggests how to import the file. Each format is
// documented beside its encoder or reader, including whether a truncated file is detected.
//
// This package detects the format (detect.go), and calls its reader or writer (import.go,
// export.go). The table of all formats is in formats.go. The readers and writers are in packages
// under internal, one for each family of formats, such as tables or jsonfile. The families share
// package codec, and none imports another.
//
// Other programs should not use this package.
//
// # Adding a format
//
//  1. Write a reader in the package of its family. It takes a codec.Job: it parses In, passes
//     records to Out, and tells Report what it assumed. A writer is a codec.Encoder.
//     internal/dumps/dump.go has both. A format that maps to JSON needs only a conversion, like
//     internal/tomlfile. In a comment, say how a truncated file is detected.
//  2. In formats.go, add a constant after the existing formats, and an entry to the table formats.
//  3. Test it in its package, with filetest. Add a new package to scripts/arch/arch_test.go. Add a
//     format that is also exported to bothWays in roundtrip_test.go. Test another program's format
//     against that program.
//  4. Add it to docs/import-export.md, and run make generate.
package files
