package main

// encryptedMutants weaken the checks of encrypted snapshots.
var encryptedMutants = []mutant{
	{
		name: "encrypted: the checksum of the ciphertext", promise: "P3 damage is found without the private key", file: "cmd/internal/backups/checksum.go",
		old: "!bytes.Equal(hash.Sum(nil), want.sum)", new: "!bytes.Equal(want.sum, want.sum)",
		tests: "^TestFlipsAndCutsAreFound$",
	},
	{
		name: "encrypted: the label describes the content", promise: "P3 damaged bytes are never data", file: "cmd/internal/backups/header_metadata.go",
		old: "slices.Equal(stateArgs(m.Info), stateArgs(content))", new: "true",
		tests: "^TestHeaderMustDescribeTheContent$",
	},
	{
		name: "encrypted: other recipients are a change", promise: "P8 the newest backup opens with the current key", file: "cmd/internal/backups/save.go",
		old: " && b.Recipients == r.To.Digest()", new: "",
		tests: "^TestScripts$/^(snapshot_encrypted|restore_latest)",
	},
	{
		name: "encrypted: a file without a label may be the newest", promise: "P8 restore never falls back to an older state", file: "cmd/internal/backups/choose.go",
		old: "&& !b.MayBeNewerThan(newest)", new: "&& true",
		tests: "^TestScripts$/^snapshot_age_program",
	},
}
