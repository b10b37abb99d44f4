package field

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func compareNaturally(a, b string) int {
	x := NaturalSortKey(Value{Text, []byte(a)}, Ascending)
	y := NaturalSortKey(Value{Text, []byte(b)}, Ascending)
	return x.Compare(&y, Ascending)
}

func TestNaturalOrder(t *testing.T) {
	long := strings.Repeat("9", 254)
	ascending := []string{
		"1", "1.2", "1.9", "1.10~rc1", "1.10", "1.10a", "1.10-1", "1.10.1",
		"2.0.0-alpha", "2.0.0-rc1", "2.0.0-rc10", "2.0.0", "2.0.0+build", "10", long, long + "0", long + "00",
		"job", "job:2", "job:2-a", "job:10", "job:é", "",
	}
	for i, a := range ascending {
		for _, b := range ascending[i+1:] {
			if compareNaturally(a, b) >= 0 || compareNaturally(b, a) <= 0 {
				t.Errorf("%.20q does not come before %.20q", a, b)
			}
		}
	}
}

// The versions have no label after a hyphen, which sort -V does not know, and nothing that it would
// take for the extension of a file.
func TestLawNaturalOrderIsThatOfSort(t *testing.T) {
	if version, _ := exec.Command("sort", "--version").Output(); !bytes.Contains(version, []byte("GNU")) {
		t.Skip("needs GNU sort")
	}

	r := rand.New(rand.NewPCG(7, 8))
	joints := []string{".", ".", ".", "-", ":", "+dfsg", "~rc", "a", "B", "_"}
	var versions []string
	for range 5000 {
		version := []string{"", "v", "job:"}[r.IntN(3)] + fmt.Sprint(1+r.IntN(12))
		for range r.IntN(5) {
			version += joints[r.IntN(len(joints))] + fmt.Sprint(1+r.IntN(120))
		}
		versions = append(versions, version)
	}

	sort := exec.Command("sort", "-V")
	sort.Env = []string{"LC_ALL=C"}
	sort.Stdin = strings.NewReader(strings.Join(versions, "\n"))
	out, err := sort.Output()
	if err != nil {
		t.Fatal(err)
	}

	slices.SortFunc(versions, compareNaturally)
	for i, want := range strings.Fields(string(out)) {
		if versions[i] != want {
			t.Fatalf("version %d is %q, but sort -V has %q", i, versions[i], want)
		}
	}
}
