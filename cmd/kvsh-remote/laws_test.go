package main

import (
	"testing"
	"time"

	"kvsh/cmd"
	"kvsh/cmd/acceptance/lawtest"
	"kvsh/cmd/internal/dbconn"
	"kvsh/engine"
	"kvsh/scripts/etcdtest"
	"kvsh/scripts/redistest"
)

func TestLawsOnRedis(t *testing.T) {
	checkLaws(t, "redis://"+redistest.Start(t, "--appendfsync", "no").Addr())
}

func TestLawsOnEtcd(t *testing.T) {
	checkLaws(t, "etcd://"+etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts())
}

// openWithStoppedClock opens a store whose clock stands still until the command ends. With a
// running clock, a TTL of 1 ms may run out before the commit, which then deletes the key instead.
// Two runs of the same session would have different histories, and the laws could not compare them.
func openWithStoppedClock(key dbconn.OpenKey, missing error, notify func(engine.Notice)) (engine.Store, error) {
	openedAt := time.Now()
	return openUsingClock(key, missing, notify, func() time.Time { return openedAt })
}

func checkLaws(t *testing.T, server string) {
	dbconn.OpenURL = openWithStoppedClock
	defer func() { dbconn.OpenURL = nil }()
	lawtest.Check(t, lawtest.Options{Program: cmd.Run, Sessions: 2, Server: server})
	t.Run("restores", func(t *testing.T) {
		lawtest.CheckRestores(t, lawtest.Options{Program: cmd.Run, Sessions: 3, Server: server})
	})
	t.Run("strict", func(t *testing.T) {
		lawtest.CheckStrict(t, lawtest.Options{Program: cmd.Run, Sessions: 3, Server: server})
	})
	t.Run("init", func(t *testing.T) {
		lawtest.CheckInit(t, lawtest.Options{Program: cmd.Run, Sessions: 1, Server: server})
	})
	t.Run("merge", func(t *testing.T) {
		lawtest.CheckMerge(t, lawtest.Options{Program: cmd.Run, Sessions: 1, Server: server}, 10)
	})
	t.Run("merged ranges", func(t *testing.T) {
		lawtest.CheckRanges(t, lawtest.Options{Program: cmd.Run, Sessions: 1, Server: server}, 10)
	})
}
