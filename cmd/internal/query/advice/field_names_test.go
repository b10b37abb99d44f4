package advice

import "testing"

func TestSimilarField(t *testing.T) {
	const value = `{"status":1,"id":2,"mailed":3,"addr1":4,"Sepal":{"Length":5}}`
	for path, want := range map[string]string{
		"staus":        "status",
		"ID":           "id",
		"Sepal.Lenght": "Sepal.Length",
		"sepal.Width":  "Sepal.Width",
		"status":       "",
		".staus":       "",
		"failed":       "",
		"ip":           "",
		"addr2":        "",
		"state":        "",
	} {
		if got := SimilarField([]byte(value), path); got != want {
			t.Errorf("SimilarField(%q) = %q, want %q", path, got, want)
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
