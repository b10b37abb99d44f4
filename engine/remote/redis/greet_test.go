package redis

import (
	"fmt"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/remote/store"
	"kvsh/scripts/redistest"
)

func TestServerWithoutAuthRevealsNoPassword(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--rename-command", "AUTH", "LOGIN")
	for _, user := range []string{"", "ada@"} {
		for _, password := range []string{"hunter2", strings.Repeat("hunter2", 40)} { // Redis truncates the second.
			db := connect(t, "redis://"+user+server.Addr()+"/app", store.Connection{Password: password})
			err := engine.Set(t.Context(), db, "a", nil)
			if !strings.HasSuffix(fmt.Sprint(err), "unknown command 'AUTH'") {
				t.Errorf("as %q, Set() = %v, want the command without its arguments", user, err)
			}
		}
	}
}

// A replica is an error only for a client that expects a master.
func TestRoleOfTheServer(t *testing.T) {
	const hasBecomeReplica = "has become a replica"
	for _, c := range []struct {
		mode, role   string
		masterName   string
		hasMetMaster bool
		want         string // a part of the error
		wantMet      bool
	}{
		{mode: "standalone", role: "master", wantMet: true},
		{mode: "standalone", role: "replica"},
		{mode: "standalone", role: "replica", hasMetMaster: true, want: hasBecomeReplica, wantMet: true},
		{mode: "standalone", role: "replica", masterName: "main", want: hasBecomeReplica},
		{mode: "cluster", role: "master"},
		{mode: "cluster", role: "replica", hasMetMaster: true, wantMet: true},
		{mode: "sentinel", want: "is a Sentinel"},
		{mode: "sentinel", masterName: "main"},
	} {
		cl := &client{masterName: c.masterName, hasMetMaster: c.hasMetMaster}
		got := ""
		if err := cl.roleCheck().check([]any{"mode", c.mode, "role", c.role}, nil); err != nil {
			got = explain("host", err).Error()
		}
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") || cl.hasMetMaster != c.wantMet {
			t.Errorf("%+v: the error is %q, and hasMetMaster = %v", c, got, cl.hasMetMaster)
		}
	}
}

func TestCheckInfo(t *testing.T) {
	const cutOff = "role:slave master_link_status:down "
	for _, c := range []struct {
		fields     string
		rescues    bool
		want       error
		wantPolicy string
	}{
		{fields: "role:master"},
		{fields: "role:slave master_link_status:up"},
		{fields: cutOff + "cluster_enabled:0", want: errCutOff},
		{fields: cutOff + "cluster_enabled:0", rescues: true},
		{fields: cutOff + "cluster_enabled:1"},
		{fields: "maxmemory:0 maxmemory_policy:allkeys-lru"},
		{fields: "maxmemory:100 maxmemory_policy:volatile-lru"},
		{fields: "maxmemory:100 maxmemory_policy:allkeys-lfu", wantPolicy: "allkeys-lfu"},
	} {
		cl := &client{ReadsCutOffReplica: c.rescues}
		err := cl.checkInfo(strings.ReplaceAll(c.fields, " ", "\r\n"), nil)
		if err != c.want || cl.server.risks.EvictingPolicy != c.wantPolicy {
			t.Errorf("%+v: checkInfo() = %v, and the policy is %q", c, err, cl.server.risks.EvictingPolicy)
		}
	}
}
