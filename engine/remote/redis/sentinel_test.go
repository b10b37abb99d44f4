package redis

import (
	"fmt"
	"syscall"
	"testing"

	"kvsh/engine/remote/store"
	"kvsh/scripts/redistest"
	"kvsh/scripts/storetest"
)

// The first sentinel is believed, unless it says that it has no quorum and another sentinel has one.
func TestSentinelWithQuorumIsPreferred(t *testing.T) {
	t.Parallel()
	masters := map[*redistest.Server]string{}
	start := func(quorum int, more string) *redistest.Server { // Each sentinel is alone, so it reaches only a quorum of 1.
		master := redistest.Start(t, "--appendfsync", "no")
		sentinel := redistest.StartSentinel(t, fmt.Sprintf("sentinel monitor main 127.0.0.1 %d %d\n%s", master.Port, quorum, more))
		masters[sentinel] = master.Addr()
		return sentinel
	}
	healthy, cutOff, alsoCutOff := start(1, ""), start(2, ""), start(2, "")
	restricted := start(2, "user default on nopass -@all +ping +sentinel|get-master-addr-by-name\n")
	silent := redistest.StartSentinel(t, "")
	silent.Signal(syscall.SIGSTOP)

	for _, test := range []struct {
		name  string
		hosts []*redistest.Server
		want  *redistest.Server
	}{
		{"the first has a quorum", []*redistest.Server{healthy, cutOff}, healthy},
		{"the last has a quorum", []*redistest.Server{cutOff, silent, alsoCutOff, restricted, healthy}, healthy},
		{"none has a quorum", []*redistest.Server{cutOff, alsoCutOff, restricted, silent}, cutOff},
		{"there is no other", []*redistest.Server{cutOff}, cutOff},
		{"CKQUORUM is not allowed", []*redistest.Server{restricted, healthy}, restricted},
	} {
		b, err := Open("redis://"+redistest.Addrs(test.hosts)+"/app?sentinel=main", store.Connection{})
		if err != nil {
			t.Fatal(err)
		}
		got, err := b.(*backend).findMaster(t.Context(), test.hosts[0].Addr(), storetest.Limit)
		if got != masters[test.want] || err != nil {
			t.Errorf("%s: findMaster() = %q, %v, want %q", test.name, got, err, masters[test.want])
		}
	}
}
