package main

// serverMutants break the stores on Redis and etcd. Their tests must need no server, because a skipped test notices nothing.
var serverMutants = []mutant{
	{
		name: "server: a malformed version", promise: "P3 damaged bytes are never data", file: "cmd/kvsh-remote/store/encode.go",
		old: "if !hasHeader || !hasExpiry || !hasRightSize {", new: "if !hasHeader && !hasExpiry && !hasRightSize {",
		tests: "^TestMalformedVersion$",
	},
	{
		name: "server: time for an upload", promise: "P4 a slow write has a known outcome", file: "cmd/kvsh-remote/etcd/client.go",
		old: "firstByteTime += limits.upload", new: "firstByteTime += 0",
		tests: "^TestSlowUpload$",
	},
}
