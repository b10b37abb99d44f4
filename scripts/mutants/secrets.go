package main

// secretMutants weaken the guards around secrets.
var secretMutants = []mutant{
	{
		name: "secrets: the server checks blind writes", promise: "plain text never replaces a secret", file: "cmd/internal/server/secrets.go",
		old: "case secret.CheckReplace(old.Value, value) != nil:", new: "case secret.CheckReplace(old.Value, value) != nil && false:",
		tests: "^TestServeRefusesSecrets$",
	},
	{
		name: "secrets: an import checks what it replaces", promise: "plain text never replaces a secret", file: "cmd/import.go",
		old: "engine.WithReplaceCheck(ctx, secret.CheckReplace)", new: "engine.WithReplaceCheck(ctx, func(_, v []byte) error { return secret.CheckReplace(nil, v) })",
		tests: "^TestLargeImportKeepsSecrets$",
	},
	{
		name: "secrets: scans skip them", promise: "ciphertext is never searched or counted as a value", file: "cmd/internal/query/parallel.go",
		old: "*p.skippedSecrets = true\n\t\treturn nil", new: "*p.skippedSecrets = true",
		tests: "^TestScanReportsSkippedSecretsInOrder$",
	},
}
