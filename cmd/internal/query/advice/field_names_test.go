package advice

import "testing"

func TestIsTypoOf(t *testing.T) {
	for names, want := range map[[2]string]bool{
		{"staus", "status"}:              true,
		{"ID", "id"}:                     true,
		{"nmae", "name"}:                 true,
		{"cty", "city"}:                  true,
		{"annee", "année"}:               true,
		{"adress1", "address1"}:          true,
		{"Sepal.Lenght", "Sepal.Length"}: true,
		{".status", "status"}:            false,
		{"is-an-admin", "is_an_admin"}:   true,
		{"ip", "id"}:                     false,
		{"cost", "host"}:                 false,
		{"addr2", "addr1"}:               false,
		{"phone2", "phone"}:              false,
		{"state", "status"}:              false,
	} {
		if got := IsTypoOf(names[0], names[1]); got != want {
			t.Errorf("IsTypoOf(%q, %q) = %v, want %v", names[0], names[1], got, want)
		}
	}
}

func TestIsExpression(t *testing.T) {
	known := []string{"total", "paid", "user"}
	for want, names := range map[bool][]string{
		true:  {"total*2", "total / 2", "total-paid", "lower(user)", ".items[].sku", "$.user", "NOT paid", " paid"},
		false: {"error", "user-agent", "km/h", "2026-01", "notes", `"Refund (EUR)"`},
	} {
		for _, name := range names {
			if got := IsExpression(name, known); got != want {
				t.Errorf("IsExpression(%q) = %v, want %v", name, got, want)
			}
		}
	}
}
