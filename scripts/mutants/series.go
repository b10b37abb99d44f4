package main

// seriesMutants weaken the checks of a job that saves into a directory of backups.
var seriesMutants = []mutant{
	{
		name: "stand-in: the job fails", promise: "a lost database does not go unnoticed", file: "cmd/internal/backups/save.go",
		old: "if r.life.isStandIn() {\n\t\terr :=", new: "if false {\n\t\terr :=",
		tests: "^TestStandIns$",
	},
	{
		name: "stand-in: the monitor fails", promise: "a lost database does not go unnoticed", file: "cmd/internal/backups/age.go",
		old: "database.lifeIn(intact); l.isStandIn()", new: "database.lifeIn(intact); false",
		tests: "^TestStandIns$",
	},
	{
		name: "stand-in: --latest stops", promise: "P8 restore never falls back to an older state", file: "cmd/internal/backups/choose.go",
		old: "standInThatSaved(newest, all); l != nil", new: "standInThatSaved(newest, all); false",
		tests: "^TestChoose$",
	},
	{
		name: "stand-in: a second loss hides no first one", promise: "a lost database does not go unnoticed", file: "cmd/internal/backups/succession.go",
		old: "case previous.standsInFor != nil &&", new: "case false &&",
		tests: "^TestStandIns$",
	},
	{
		name: "stand-in: a job that rebuilds is exempt", promise: "a correct job does not fail", file: "cmd/internal/backups/succession.go",
		old: " && !previous.isOfRebuildingJob():", new: ":",
		tests: "^TestStandIns$",
	},
	{
		name: "stand-in: its first snapshot stays", promise: "a copy of the backups shows the loss too", file: "cmd/internal/backups/save.go",
		old: "spared = append(spared, r.life.saved.oldest())", new: "_ = spared",
		tests: "^TestScripts$/^stand_in$",
	},
	{
		name: "keep: the oldest stays while a rule has room", promise: "P8 the first backup outlasts its day", file: "cmd/internal/backups/keep.go",
		old: "rule.count; hasRoom", new: "rule.count; hasRoom && false",
		tests: "^TestKeepRules$",
	},
	{
		name: "keep: not with --readonly", promise: "--readonly deletes no backup", file: "cmd/internal/backups/save.go",
		old: "if j.ReadOnly {", new: "if false {",
		tests: "^TestReadOnlyJobSavesButDoesNotPrune$",
	},
	{
		name: "prune: wait as long as the directory had saved", promise: "P8 no backup of another database goes", file: "cmd/internal/backups/prune.go",
		old: "max(timeInUse, waitForDirectory)", new: "max(0*timeInUse, waitForDirectory)",
		tests: "^TestKeepWaitsAsLongAsTheEarlierDirectoryHadSaved$",
	},
	{
		name: "prune: remember what a failover has lost", promise: "P8 the only backup with the lost data stays", file: "cmd/internal/backups/prune.go",
		old: " || b.isRecordedAsForked()", new: "",
		tests: "^TestBackupWithWhatAFailoverLostStays$",
	},
	{
		name: "repeat: an idle database gets a fresh file", promise: "P8 pruning by age leaves a backup", file: "cmd/internal/backups/repeat.go",
		old: ">= repeatAfter", new: ">= 1000*repeatAfter",
		tests: "^TestIdleDatabaseGetsARepeat$",
	},
	{
		name: "repeat: the first file stays", promise: "an uploaded backup is never touched", file: "cmd/internal/backups/repeat.go",
		old: "len(sameContent)-1", new: "len(sameContent)",
		tests: "^TestIdleDatabaseGetsARepeat$",
	},
	{
		name: "encrypted: no plain snapshot among them", promise: "an encrypted series stays encrypted", file: "cmd/recovery/snapshot_encryption.go",
		old: "if !ok {", new: "if !ok || true {",
		tests: "^TestScripts$/^snapshot_stays_encrypted$",
	},
	{
		name: "encrypted: an unreadable snapshot counts", promise: "an encrypted series stays encrypted", file: "cmd/internal/backups/database.go",
		old: "d.mayOwnByName(b) && b.IsEncryptedByName()", new: "false",
		tests: "^TestScripts$/^snapshot_unreadable$",
	},
	{
		name: "stand-in: a read error fails the job", promise: "a lost database does not go unnoticed", file: "cmd/internal/backups/unreadable.go",
		old: "if i < 0 {", new: "if true {",
		tests: "^TestScripts$/^snapshot_unreadable$",
	},
	{
		name: "encrypted: not to a replaced key", promise: "nothing is encrypted to a leaked key", file: "cmd/recovery/snapshot_encryption.go",
		old: "slices.DeleteFunc(recipients, replaced.Has)", new: "recipients",
		tests: "^TestScripts$/^secret_replaced$",
	},
	{
		name: "encrypted: an unreadable identity hides no replaced key", promise: "nothing is encrypted to a leaked key", file: "format/secret/replaced.go",
		old: "err != nil && !isMissing &&", new: "false && !isMissing &&",
		tests: "^TestScripts$/^secret_replaced$",
	},
}
