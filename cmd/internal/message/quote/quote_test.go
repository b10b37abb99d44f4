package quote

import (
	"strings"
	"testing"
)

func TestWordKeepsTheNameOfAFile(t *testing.T) {
	long := strings.Repeat("x", 70)
	for word, want := range map[string]string{
		"backups/monday.kvs":           `"backups/monday.kvs"`,
		"/srv/" + long + "/monday.kvs": `"/srv/` + long[:59] + `…/monday.kvs"`,
		"/srv/" + long + "/backups/":   `"/srv/` + long[:59] + `…/backups/"`,
		long + "/a\tb":                 `"` + long[:64] + `…/a\tb"`,
		"backups/" + long + ".kvs":     `"backups/` + long + `.kvs"`,
		long + ".kvs":                  `"` + long + `.kvs"`,

		// The cut neither splits a character nor makes the word longer.
		long[:63] + "é" + long + "/a": `"` + long[:63] + `…/a"`,
		long[:64] + "/a":              `"` + long[:64] + `/a"`,

		// These are not paths.
		long:                                 `"` + long[:64] + `"…`,
		long + "/" + strings.Repeat(long, 4): `"` + long[:64] + `"…`,
		long + `/index.html","size":5}`:      `"` + long[:64] + `"…`,
	} {
		if got := Word(word); got != want {
			t.Errorf("Word(%q) = %s, want %s", word, got, want)
		}
	}
}

func TestHidePasswords(t *testing.T) {
	for text, want := range map[string]string{
		`"valkey://jo:secret@host:1/app"`:              `"valkey://jo:***@host:1/app"`,
		`redis://:se/cr@et@host/app: refused`:          `redis://:***@host/app: refused`,
		`redis://:12/secret@host/app`:                  `redis://:***@host/app`,
		`redis://jo:12,secret@host/app`:                `redis://jo:***@host/app`,
		`redis://jo:open "sesame"@host/app`:            `redis://jo:***@host/app`,
		`https://jo@example.org:secret@host/`:          `https://jo@example.org:***@host/`,
		`/home/jo/https:/jo:secret@host`:               `/home/jo/https:/jo:***@host`,
		`http://host:80/?next=etcd://jo:secret@host`:   `http://host:80/?next=etcd://jo:***@host`,
		`"redis://host:1/app?password=se'c:r@et": bad`: `"redis://host:1/app?password=***": bad`,
		`redis://h/a?Password=x&sentinel_password=y&b`: `redis://h/a?Password=***&sentinel_password=***&b`,

		`redis://jo@host:6379/app`:          "",
		`etcd://a:2379,b:2379/app@night`:    "",
		`redis://[::1]:6379/app@night`:      "",
		`redis://host: written by jo@host`:  "",
		`http://host:80: written by jo@a`:   "",
		`{"url":"http://a:80","to":"jo@a"}`: "",
		`jo@host:/srv/notes.kv`:             "",

		`{"url":"https://a.org","name":"Jo Li","to":"jo@a"}`: "",
		`"{\"url\":\"http://a:80\",\"to\":\"jo@a\"}"`:        "",
		`https://a.org,10:30,jo@a`:                           "",
		`https://a.org?at=10:30&to=jo@a`:                     "",
		`visits:/login:jo@example.org`:                       "",
		`host:/backup-10:30.kv@5`:                            "",
	} {
		if want == "" {
			want = text
		}
		if got := HidePasswords(text); got != want {
			t.Errorf("HidePasswords(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestTruncationShowsNoPartOfAPassword(t *testing.T) {
	for n := 1; n < 60; n++ {
		for _, rest := range []string{"", "/app", "/" + strings.Repeat("x", 300)} {
			url := "valkey://jo:" + strings.Repeat("SECRET", n) + "@host" + rest
			if got := HidePasswords(Word(url)) + HidePasswords(Bare(url)); strings.Contains(got, "SEC") {
				t.Fatalf("%q is shown as %s", url, got)
			}
		}
	}
}
