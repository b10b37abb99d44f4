package store

import (
	"net/url"
	"slices"
	"strings"
	"testing"
)

// FuzzAddress compares addresses with net/url. It opens no connection.
func FuzzAddress(f *testing.F) {
	f.Add("jo:p%40ss@db.invalid:1/app?db=2")
	f.Add("a.invalid:1,[::1]:2/app@night")
	f.Fuzz(func(t *testing.T, rest string) {
		address := "redis://" + rest
		without, password := CutPassword(address)
		a, err := ParseAddress(without, "1", "db")
		u, urlErr := url.Parse(address)
		if err != nil || urlErr != nil {
			return
		}
		// kvsh has lists of hosts and unescaped slashes in passwords, but no fragments.
		if strings.ContainsAny(rest, ",#") || strings.Contains(u.Path+u.RawQuery, "@") {
			return
		}
		wantPassword, _ := u.User.Password()
		got := []string{a.User, password, strings.Trim(a.Name, "/"), a.Options.Encode()}
		want := []string{u.User.Username(), wantPassword, strings.Trim(u.Path, "/"), u.Query().Encode()}
		if !slices.Equal(got, want) {
			t.Fatalf("the parts of %q = %q, want %q", address, got, want)
		}
	})
}
