package main

import (
	"bufio"
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/scripts/redistest"
)

func TestPasswordFor(t *testing.T) {
	for _, c := range []struct{ db, general, address, want string }{
		{"redis://:own@a,b/app", "", "redis://a,b/app", "own"},
		{"redis://:own@a,b/app", "general", "redis://B:6379/other?acks=1", "own"},
		{"redis://:own@a/app", "", "redis://c/app", ""},
		{"redis://:own@a/app", "general", "redis://c/app", "general"},
		{"redis://:own@a/app", "", "redis://a:6380/app", ""},
		{"redis://:own@a/app", "", "redis://a,c/app", ""},
		{"redis://:own@a/app", "", "redis://ada@a/app", "own"},
		{"redis://:own@a/app", "general", "redis://ada@a/app", "general"},
		{"rediss://:own@a/app", "", "redis://a/app", ""},
		{"redis://:own@a/app", "", "etcd://root@a:6379/app", ""},
		{"etcd://root:own@a,b/app", "general", "etcd://root@b:2379/other", "own"},
		{"etcd://root:own@a/app", "", "etcd://root@c/app", ""},
		{"redis://:own@a/app?sentinel=m", "general", "redis://a:26379/other?sentinel=m", "own"},
		{"redis://:own@a/app?sentinel=m", "", "redis://a/app?sentinel=other", ""},
		{"redis://:own@a/app?sentinel=m", "", "redis://a/app", ""},
		{"redis://a/app", "general", "redis://a/app", "general"},
		{"app.kv", "general", "redis://a/app", "general"},
	} {
		t.Setenv("KVSH_DB", c.db)
		t.Setenv(passwordVariable, c.general)
		t.Setenv(loginVariable, "")
		movePassword()
		if got := passwordFor(c.address); got != c.want {
			t.Errorf("with KVSH_DB=%s and KVSH_PASSWORD=%s, passwordFor(%q) = %q, want %q", c.db, c.general, c.address, got, c.want)
		}
		if db := os.Getenv("KVSH_DB"); strings.Contains(db, "own") {
			t.Errorf("KVSH_DB is still %s", db)
		}
	}
}

// startWithPassword starts a server that requires a password, and returns its address.
func startWithPassword(t *testing.T, password string) string {
	return redistest.Start(t, "--appendfsync", "no", "--requirepass", password).Addr()
}

// The password in KVSH_DB reaches no other server, however a command names that server.
func TestPasswordStaysWithItsServer(t *testing.T) {
	own, other := startWithPassword(t, "first"), redistest.Start(t, "--appendfsync", "no")
	url := "redis://" + other.Addr()
	t.Setenv("KVSH_DB", "redis://:first@"+own+"/app")
	mustRunKvsh(t, "", "set", "a", "1")

	for _, args := range [][]string{
		{url + "/app", "set", "a", "1"},
		{"-d", url + "/app", "get", "a"},
		{"-c", ".open " + url + "/app\nget a"},
		{"redis://" + other.Addr() + "," + own + "/app", "get", "a"},
		{"diff", url + "/app"},
		{"sync", "--once", "--create", url + "/synced"},
		{"restore", url + "/app", "--to", filepath.Join(t.TempDir(), "copy.kv")},
		{"restore", "redis://" + own + "/app", "--to", url + "/restored"},
		{"lock", "job", "--", "kvsh", url + "/app", "get", "a"},
	} {
		mustRunKvsh(t, "", args...)
		if strings.Contains(other.Ask("info", "commandstats"), "cmdstat_auth") {
			t.Fatalf("kvsh %q has sent the password to the other server", args)
		}
	}
}

// Each server gets its own password, also from a program that kvsh runs.
func TestPasswordsOfTwoServers(t *testing.T) {
	own := startWithPassword(t, "first")
	t.Setenv("KVSH_DB", "redis://:first@"+own+"/app")
	for _, password := range []string{"", "first", "second"} {
		host := startWithPassword(t, password)
		t.Setenv("KVSH_PASSWORD", password)
		mustRunKvsh(t, "", "redis://"+host+"/app", "set", "a", "1")
		script := `kvsh set a 1 && kvsh redis://$1/more set a 1 && kvsh redis://$2/app set b 2 && printf "<%s>" "$KVSH_PASSWORD"`
		out := mustRunKvsh(t, "", "lock", "job", "--", "sh", "-c", script, "sh", own, host)
		if want := "<" + password + ">"; !strings.HasSuffix(out, want) {
			t.Errorf("with KVSH_PASSWORD=%s, the program prints %q, want %s", password, out, want)
		}
	}
}

// A child program can set the password of another user or server, and keeps the one in KVSH_DB.
func TestChildSetsAnotherPassword(t *testing.T) {
	server := redistest.Start(t, "--appendfsync", "no", "--requirepass", "first", "--user", "admin", "on", ">third", "~*", "+@all")
	t.Setenv("KVSH_DB", "redis://:first@"+server.Addr()+"/app")
	child := []string{"lock", "job", "--", "env", "KVSH_PASSWORD=third", "kvsh"}
	mustRunKvsh(t, "", append(child, "redis://admin@"+server.Addr()+"/app", "set", "a", "1")...)
	mustRunKvsh(t, "", append(child, "sync", "--once", "--create", "redis://"+startWithPassword(t, "third")+"/app")...)
}

// Clients of serve log in with KVSH_PASSWORD, and never with the password in KVSH_DB.
func TestServeHasItsOwnPassword(t *testing.T) {
	t.Setenv("KVSH_DB", "redis://:first@"+startWithPassword(t, "first")+"/app")
	mustRunKvsh(t, "", "set", "a", "1")
	mustFail(t, 6, "a port needs a password", "--timeout", "1m", "serve", "--listen", "127.0.0.1:0")

	t.Setenv("KVSH_PASSWORD", "second")
	serve := exec.CommandContext(t.Context(), "kvsh", "serve", "--listen", "127.0.0.1:0")
	said, err := serve.StderrPipe()
	if err := cmp.Or(err, serve.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = serve.Wait() })
	address, isReady := "", false
	for lines := bufio.NewScanner(said); !isReady && lines.Scan(); {
		address, isReady = strings.CutPrefix(lines.Text(), "ready: redis-cli ")
	}
	if !isReady {
		t.Fatalf("serve ends with %q", address)
	}
	for password, want := range map[string]bool{"first": false, "second": true} {
		out, _ := exec.Command("redis-cli", append(strings.Fields(address), "-a", password, "get", "a")...).Output()
		if isLoggedIn := string(out) == "1\n"; isLoggedIn != want {
			t.Errorf("with the password %s, a client gets %q", password, out)
		}
	}
}

// The password in KVSH_DB reaches the master that the sentinel of its URL names.
func TestPasswordReachesMasterOfSentinel(t *testing.T) {
	master := strings.Replace(startWithPassword(t, "first"), ":", " ", 1)
	sentinel := redistest.StartSentinel(t, "sentinel monitor m "+master+" 1\nsentinel auth-pass m first\n")
	t.Setenv("KVSH_DB", "redis://:first@"+sentinel.Addr()+"/app?sentinel=m&loss=allow")
	mustRunKvsh(t, "", "lock", "job", "--", "kvsh", "set", "a", "1")
}
