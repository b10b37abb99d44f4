package redis

import (
	"fmt"
	"strings"
	"testing"

	"kvsh/cmd/kvsh-remote/redistest"
	"kvsh/cmd/kvsh-remote/store"
	"kvsh/engine"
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
