package main

import (
	"testing"

	"kvsh/cmd"
	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/lawtest"
	"kvsh/cmd/kvsh-remote/etcdtest"
	"kvsh/cmd/kvsh-remote/redistest"
)

func TestLawsOnRedis(t *testing.T) {
	checkLaws(t, "redis://"+redistest.Start(t, "--appendonly", "no").Addr())
}

func TestLawsOnEtcd(t *testing.T) {
	checkLaws(t, "etcd://"+etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts())
}

func checkLaws(t *testing.T, server string) {
	dbconn.OpenURL = open
	defer func() { dbconn.OpenURL = nil }()
	lawtest.Check(t, lawtest.Options{Program: cmd.Run, Sessions: 2, Server: server})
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
