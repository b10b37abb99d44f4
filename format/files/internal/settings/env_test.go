package settings_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
	"kvsh/scripts/testenv"

	"kvsh/scripts/search"
)

func exportedEnv(t *testing.T, value string) []byte {
	t.Helper()
	return filetest.Exported(t, files.Env, []files.Record{{Key: []byte("A"), Value: []byte(value)}})
}

func TestEnvExportQuotesOnlyWhereItMust(t *testing.T) {
	for value, want := range map[string]string{
		"":                       ``,
		"8080":                   `8080`,
		"Zürich":                 `Zürich`,
		"pg://u:p!@h/~db?x=1,2":  `pg://u:p!@h/~db?x=1,2`,
		"/bin:~/bin":             `'/bin:~/bin'`,
		"two words":              `'two words'`,
		"pa$$word":               `'pa$$word'`,
		`C:\temp`:                `'C:\temp'`,
		`C:\temp\`:               `"C:\\temp\\"`,
		`\\host\share`:           `"\\\\host\\share"`,
		"\\\\`":                  "'\\\\`'",
		`{"title":"Bob's shop"}`: `"{\"title\":\"Bob's shop\"}"`,
		"it's $5":                `"it's \$5"`,
	} {
		if got := string(exportedEnv(t, value)); got != "A="+want+"\n" {
			t.Errorf("export of %q = %q, want A=%s", value, got, want)
		}
	}
}

// randomSettings returns settings whose values have the characters that some reader treats specially.
func randomSettings(r *rand.Rand) []files.Record {
	pieces := append(strings.Split("an1é'\"\\$`#~=:,;&|<>()[]{}*?!^%@/.- \t\r\n\u00a0\u2028\x1b", ""), `\\`, "$HOME", "${HOME}", "$(echo x)", "\xff")
	records := make([]files.Record, 500)
	for i := range records {
		records[i] = files.Record{Key: fmt.Appendf(nil, "V%03d", i), Value: []byte(filetest.PickText(r, 5, pieces...))}
	}
	return records
}

// sh and kvsh read every value of an export exactly, so sh expands and runs nothing.
func TestEnvExportReadsBack(t *testing.T) {
	search.Run(t, func(t *testing.T, r *rand.Rand) {
		want := randomSettings(r)
		file := filetest.Exported(t, files.Env, want)
		got, err := filetest.Imported(t, bytes.NewReader(file), files.ImportOptions{Format: files.Env, Encoding: "bytes"})
		if d := filetest.Differ(got, want); d != "" || err != nil {
			t.Errorf("import: %s, %v", d, err)
		}

		script := bytes.Clone(file)
		for _, record := range want {
			script = fmt.Appendf(script, "printf '%s\\0%%s\\0' \"$%[1]s\"\n", record.Key)
		}
		if d := filetest.Differ(filetest.MustImport(t, files.NUL, filetest.Run(t, script, "sh")), want); d != "" {
			t.Errorf("sh: %s", d)
		}
	})
}

// python-dotenv reads an export exactly, except for the values that the manual lists.
func TestEnvExportForPythonDotenv(t *testing.T) {
	testenv.NeedPrograms(t, "python-dotenv reads an export", "python3")
	if exec.Command("python3", "-c", "import dotenv").Run() != nil {
		t.Skip("python-dotenv is not installed")
	}
	records := slices.DeleteFunc(randomSettings(search.Rand(t)), func(r files.Record) bool {
		value := string(r.Value)
		hasNoCommonForm := strings.ContainsAny(value, "$`") && (strings.Contains(value, "'") || strings.Contains(value, `\\`))
		isMisread := strings.Contains(value, "${") || strings.Contains(value, "\r") || strings.HasSuffix(value, `\`)
		return hasNoCommonForm || isMisread || strings.Contains(value, "\xff")
	})

	const program = `import dotenv, sys
for name, value in dotenv.dotenv_values(stream=open(0, encoding="utf-8")).items():
    sys.stdout.buffer.write(f"{name}\0{value}\0".encode())`
	file := filetest.Exported(t, files.Env, records)
	checkAgainst(t, files.Env, string(file), filetest.Run(t, file, "python3", "-c", program))
}

// An export is recognized without a name, whatever its first value resembles.
func TestEnvExportIsDetected(t *testing.T) {
	for _, value := range []string{"", "1", "a,b", "[1,2]", "a:b", "a=b", `\\host b=1`, `C:\a b=1\`} {
		got, err := filetest.Imported(t, bytes.NewReader(exportedEnv(t, value)), files.ImportOptions{})
		if err != nil || len(got) != 1 || string(got[0].Value) != value {
			t.Errorf("import of %s = %s, %v, want A=%s", exportedEnv(t, value), filetest.Show(got), err, value)
		}
	}
}
