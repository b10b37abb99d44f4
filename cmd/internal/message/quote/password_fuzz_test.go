package quote

import (
	"net/url"
	"strings"
	"testing"
)

// FuzzHidePasswords checks that whatever net/url takes for a password is hidden.
func FuzzHidePasswords(f *testing.F) {
	f.Add("jo", "p@ss", "cannot open")
	f.Fuzz(func(t *testing.T, user, password, message string) {
		const mark = "HUNTER"
		if strings.Contains(user+message, mark) || strings.Contains(user, ",") { // a comma ends a URL in CSV
			return
		}
		for _, login := range []string{user + ":" + password + mark, url.UserPassword(user, password+mark).String()} {
			address := "redis://" + login + "@db.invalid:1/app"
			u, err := url.Parse(address)
			if err != nil {
				continue
			}
			parsed, _ := u.User.Password()
			if got := HidePasswords(message + " " + address); strings.Contains(parsed, mark) && strings.Contains(got, mark) {
				t.Fatalf("the password shows in %q", got)
			}
		}
	})
}
