package redis

import (
	"errors"
	"strings"
	"testing"

	"kvsh/engine/remote"
	"kvsh/engine/remote/store"
)

func TestCheckServer(t *testing.T) {
	const safe = "aof_enabled:1 connected_slaves:0 maxmemory:0 maxmemory_policy:noeviction"
	for _, c := range []struct {
		info       string // the first occurrence of a field counts
		options    string
		storedAcks int
		want       remote.Risks
	}{
		{info: safe},
		{info: "aof_enabled:0 " + safe, options: "?acks=1", want: remote.Risks{LacksAOF: true}},
		{info: "connected_slaves:2 " + safe, want: remote.Risks{MayFailOver: true}},
		{info: "connected_slaves:2 " + safe, options: "?acks=1"},
		{info: "connected_slaves:2 " + safe, storedAcks: 1},
		{info: safe, options: "?sentinel=main", want: remote.Risks{MayFailOver: true}},
		{info: safe, options: "?sentinel=main&acks=1"},
		{info: "role:slave " + safe, options: "?acks=1", want: remote.Risks{MayFailOver: true}},
		{info: "", options: "?acks=1", want: remote.Risks{IsUnknown: true}},
		{info: "role:master connected_slaves:0", want: remote.Risks{IsUnknown: true}}, // as from a proxy
	} {
		opened, err := Open("redis://host/app"+c.options, store.Connection{})
		if err != nil {
			t.Fatal(err)
		}
		b := opened.(*backend)
		b.rememberHead(headSummary{wasRead: true, acks: c.storedAcks})
		if err := b.checkInfo(strings.ReplaceAll(c.info, " ", "\r\n"), nil); err != nil {
			t.Fatal(err)
		}

		var got remote.Risks
		if unsafe, ok := errors.AsType[*remote.UnsafeError](b.checkServer()); ok {
			got = unsafe.Risks
		}
		if got != c.want {
			t.Errorf("%+v: the risks are %+v", c, got)
		}
	}
}
