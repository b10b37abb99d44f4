package acceptance

import (
	"strings"
	"testing"
)

func TestGetOfADottedKeyNamesTheField(t *testing.T) {
	t.Chdir(t.TempDir())
	invoke(t, "", "t.kv", "mset", "db", `{"host":"hidden","tls":{"on":1}}`, "example.org", `{"port":1}`, "name", "shop")
	invoke(t, "", "t.kv", "--cf", "test", "set", "db", `{"user":"hidden"}`)
	for operands, want := range map[string]string{
		"db.host":           "get -F host db",
		"db.host name":      "get -F host db",
		"db.tls.on":         "get -F tls.on db",
		"example.org.port":  "get -F port example.org",
		"db.user --cf test": "get -F user --cf test db",
		"db.user":           "",
		"name.first":        "",
	} {
		out, said := atTerminal(t, 80, nil, strings.Fields("t.kv get "+operands)...)
		if _, command, _ := strings.Cut(said, "kvsh t.kv "); strings.TrimSpace(command) != want {
			t.Errorf("get %s says %q, want the command %q", operands, said, want)
		}
		if strings.Contains(out+said, "hidden") || strings.Contains(out, "shop") != strings.HasSuffix(operands, " name") {
			t.Errorf("get %s prints %q and %q, want only the values of the keys that exist", operands, out, said)
		}
	}
	if code, _, said := invoke(t, "", "t.kv", "get", "db.host"); code != 1 || strings.Contains(said, "-F") {
		t.Errorf("in a pipe, get db.host = %d, %q, want 1 and no hint", code, said)
	}
}
