package settings_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"

	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// checkAgainst compares the import of a file with what another program has printed as keys and values that end in NUL.
func checkAgainst(t *testing.T, f files.Format, file string, printed []byte) {
	t.Helper()
	got, want := filetest.LastRecords(filetest.MustImport(t, f, []byte(file))), filetest.LastRecords(filetest.MustImport(t, files.NUL, printed))
	if d := filetest.Differ(got, want); d != "" || len(want) == 0 {
		for i := range min(len(got), len(want)) {
			if filetest.Differ(got[i:i+1], want[i:i+1]) != "" {
				t.Fatalf("%s: read %q = %q, want %q = %q, in\n%s", f, got[i].Key, got[i].Value, want[i].Key, want[i].Value, file)
			}
		}
		t.Fatalf("%s: %s in\n%s", f, d, file)
	}
}

// Quotes and comments of a .env file mean what they mean to sh.
func TestEnvAsSh(t *testing.T) {
	testenv.NeedPrograms(t, "settings are read as sh reads them", "sh")
	r := search.Rand(t)
	var file, print strings.Builder
	for i := range 500 {
		value := ""
		for range r.IntN(4) {
			lineFeed := "\n"
			if !strings.HasPrefix(value, `"`) && !strings.HasPrefix(value, "'") && value != "" {
				lineFeed = "" // only a value that begins with a quote may span lines
			}
			switch r.IntN(3) {
			case 0:
				value += filetest.PickText(r, 3, "a", "#", "=", "é", `\ `, `\'`, `\"`, `\\`, `\#`, `\$`)
			case 1:
				value += "'" + filetest.PickText(r, 3, "a", " #", `"`, `\`, "$x", "\t", "`", lineFeed) + "'"
			case 2:
				value += `"` + filetest.PickText(r, 3, "a", " #", "'", `\"`, `\\`, `\$`, "\\`", `\a`, lineFeed) + `"`
			}
		}
		fmt.Fprintf(&file, "%sV%d=%s%s\n", filetest.PickText(r, 1, "export ", "  ", "# it's\n", "\n"), i, value, filetest.PickText(r, 1, " ", " # it's", "\t# \"", "  #"))
		fmt.Fprintf(&print, "printf 'V%d\\0%%s\\0' \"$V%d\"\n", i, i)
	}
	checkAgainst(t, files.Env, file.String(), filetest.Run(t, []byte(file.String()+print.String()), "sh"))
}

// Values that sh would garble, or not read as one word, are kept as they are.
func TestEnvBeyondSh(t *testing.T) {
	for _, value := range []string{"two words", "it's", `{"a":"b"}`, `C:\Users\ada`, `say "hi" twice`, "$(rm x)", "a;b&c"} {
		got := filetest.MustImport(t, files.Env, []byte("A="+value+" # note\nB=it's\n"))
		if want := "A=" + value + " B=it's"; filetest.Show(got) != want {
			t.Errorf("import = %s, want %s", filetest.Show(got), want)
		}
	}
}

// A setting that is not read as sh reads it gets a warning, and no other does.
func TestEnvWarnsUnlikeSh(t *testing.T) {
	for line, warns := range map[string]bool{
		"A=1 B=2": true, "export A=1;": true, "A=3;D=4": true, "A=a&b": true, "A=~/x": true, "A=a:~/x": true, "A=`date`": true,
		"A = 1": true, `A= "1"`: true, "A-B=x": true, `A={"a":"b"}`: true, `A=C:\temp`: true, "A=it's": true,
		"A=1": false, "A=": false, "A= # note": false, "A=a~b # a;b": false, "A='~ ;`'": false, `A="a;b"`: false, `A=a\;b`: false,
	} {
		m, err := files.NewImporter(strings.NewReader("FIRST=1\n"+line+"\n"), files.ImportOptions{Format: files.Env})
		if err != nil {
			t.Fatal(err)
		}
		for _, err := range m.Records() {
			if err != nil {
				t.Errorf("import of %s = %v", line, err)
			}
		}
		got, isDoubtful := m.Reading()
		if isDoubtful != warns || strings.HasSuffix(got, "1 setting taken literally, unlike sh (first in line 2)") != warns {
			t.Errorf("import of %s warns %q, want a warning: %v", line, got, warns)
		}
	}
}

// A value that loses characters which dotenv would keep gets a warning with its name. The quoting that programs write for sh gets none.
func TestEnvWarnsUnlikeDotenv(t *testing.T) {
	for value, warns := range map[string]bool{
		`k9'x2'Lm`: true, `k9"x2"Lm`: true, `k9'x2'`: true, `'k9'x2'Lm'`: true, `"k9""x2"`: true, `k9\$x2`: true,
		`k9`: false, `'k9 x2' # it's`: false, `"k9'x2'Lm"`: false, `k9'x2`: false, `'k9'\''x2'`: false, `'k9'"'"'x2'`: false,
		`{"k9":"x2"}`: false, `k9 "x2"s`: false, `""`: false, "'k9'\r": false,
	} {
		m, err := files.NewImporter(strings.NewReader("FIRST=1\nPW="+value+"\n"), files.ImportOptions{Format: files.Env})
		if err != nil {
			t.Fatal(err)
		}
		for _, err := range m.Records() {
			if err != nil {
				t.Errorf("import of %s = %v", value, err)
			}
		}
		got := strings.Join(filetest.Texts(m.Warnings), "\n")
		if strings.Contains(got, "value of PW,") != warns || strings.Contains(got, "k9") {
			t.Errorf("import of %s warns %q, want a warning without the value: %v", value, got, warns)
		}
	}
}

// The error of an ambiguous escape names the one that the value has.
func TestEnvNamesTheEscape(t *testing.T) {
	for _, escape := range []string{`\n`, `\r`, `\t`} {
		_, err := filetest.Imported(t, strings.NewReader(`A="a`+escape+`b"`), files.ImportOptions{Format: files.Env})
		if err == nil || !strings.Contains(err.Error(), escape+" in this value") {
			t.Errorf("import of a value with %s = %v", escape, err)
		}
	}
}

func TestPropertiesAsJava(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "properties are read as Java reads them", "java", "javac")
	const program = `public class Print { public static void main(String[] args) throws Exception {
		var p = new java.util.Properties();
		p.load(new java.io.InputStreamReader(System.in, "UTF-8"));
		for (var name : p.stringPropertyNames()) System.out.write((name + "\0" + p.getProperty(name) + "\0").getBytes("UTF-8"));
		System.out.flush();
	} }`
	source := filepath.Join(t.TempDir(), "Print.java")
	if err := os.WriteFile(source, []byte(program), 0o600); err != nil {
		t.Fatal(err)
	}
	r := search.Rand(t)
	var file strings.Builder
	for i := range 500 {
		fmt.Fprintf(&file, "%sk%d%s%s", filetest.PickText(r, 2, " ", "\t", "\n", "# note\\\n", "! note\n"), i,
			filetest.PickText(r, 8, "a", " ", "=", ":", "#", "!", "é", `"`, "\f", `\ `, `\=`, `\:`, `\\`, `\n`, `\t`, `\q`, `\u00fc`, `\ud83d\ude00`, "\\\n  x", "\\\r\n#"),
			[]string{"\n", "\r\n", "\r"}[r.IntN(3)])
	}
	text := "first=1\n" + file.String() + "last=a\\"
	checkAgainst(t, files.Properties, text, filetest.Run(t, []byte(text), "java", source))
}

func TestINIAsPython(t *testing.T) {
	testenv.NeedPrograms(t, "INI files are read as Python reads them", "python3")
	const program = `
import configparser, sys
p = configparser.ConfigParser(interpolation=None)
p.optionxform = str
p.read_string(sys.stdin.buffer.read().decode())
for section in p.sections():
    for name, value in p[section].items():
        sys.stdout.buffer.write(f"{section}.{name}\0{value}\0".encode())`
	r := search.Rand(t)
	var file bytes.Buffer
	for i := range 300 {
		if i%5 == 0 {
			fmt.Fprintf(&file, "[section %d]\n", i)
		}
		fmt.Fprintf(&file, "Name%d%s%s\n%s", i%5, []string{"=", " = ", ": "}[r.IntN(3)],
			filetest.PickText(r, 4, "a", " ", "=", ":", " ; b", `"`, "é", "[c]"), filetest.PickText(r, 3, "\n", "; note\n", "# note\n", "  more\n", "  a = b\n"))
	}
	checkAgainst(t, files.INI, file.String(), filetest.Run(t, file.Bytes(), "python3", "-c", program))
}

func TestEnvFromBash(t *testing.T) {
	testenv.NeedPrograms(t, "the output of export -p is read back", "bash")
	r := search.Rand(t)
	script := "for name in $(compgen -e); do unset $name; done; export A; declare -irx N=7\n"
	want := map[string]string{"N": "7"}
	for i := range 300 {
		name := fmt.Sprint("V", i)
		want[name] = filetest.PickText(r, 6, "n", "1", " #", "'", `"`, `\`, "$", "`", "\n", "\t", "\r", "\x1b", "\x02", "é", "\xff", ",")
		script += "export " + name + "='" + strings.ReplaceAll(want[name], "'", `'\''`) + "'\n"
	}
	records, said := filetest.ImportSaying(t, string(filetest.Run(t, []byte(script+"export -p"), "bash")), files.ImportOptions{})
	for _, r := range records {
		if want[string(r.Key)] == string(r.Value) {
			delete(want, string(r.Key))
		}
	}
	if len(want) > 0 || strings.Contains(said, "doubtful") || strings.Contains(said, "\n") {
		t.Errorf("the import says %q, and lacks %q", said, want)
	}
}

func TestEnvDollarQuotesAndComments(t *testing.T) {
	const cut = ": 1 value ended by a # comment (first in line 1)"
	const stripped = ": 1 value with a $ not expanded\n" +
		"quotes or backslashes were removed from the value of A, as in sh; dotenv libraries keep them"
	for _, test := range []struct{ file, want, said string }{
		{`export A=$'a\nb #\'\x41\1011\u00e9\cA' # note`, "A=a\nb #'AA1é\x01", ""},
		{`export A="$'a'"`, `A=$'a'`, ": 1 value with a $ not expanded"},
		{`A=$'a\nb'`, `A=$a\nb`, stripped},
		{`export A=$'\C-A'`, `A=$\C-A`, stripped},
		{"A=bug #12", "A=bug", cut},
		{"A= #12", "A=", cut},
		{"A=a bug #12", "A=a bug", cut + ", 1 setting taken literally, unlike sh (first in line 1) (doubtful)"},
		{"A='bug #12' # note\nB=#fff", "A=bug #12 B=#fff", ""},
	} {
		records, said := filetest.ImportSaying(t, test.file+"\n", files.ImportOptions{})
		if filetest.Show(records) != test.want || said != "read as .env"+test.said {
			t.Errorf("import of %q = %q, %q, want %q, %q", test.file, filetest.Show(records), said, test.want, test.said)
		}
	}
}

// For sh, a final backslash joins all of these lines, but they must not be parsed again and again.
func TestEnvDirectoriesTakeLinearWork(t *testing.T) {
	const lines = 2000
	for _, c := range []struct{ value, lastLine string }{
		{`C:\dir\`, ""},
		{`C:\`, `A=C:\dir`},
		{`C:\`, "A=two words"},
		{`C:\`, "A=it's"},
	} {
		file := strings.Repeat("D="+c.value+"\n", lines) + c.lastLine + "\n"
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		records := filetest.MustImport(t, files.Env, []byte(file))
		runtime.ReadMemStats(&after)
		if len(records) < lines || string(records[lines/2].Value) != c.value {
			t.Errorf("%q: the lines were not taken literally", c)
		}
		if size := after.TotalAlloc - before.TotalAlloc; size > 16<<20 {
			t.Errorf("%q: a file of %d bytes has allocated %d", c, len(file), size)
		}
	}

	// A continued word after such lines is still joined.
	records := filetest.MustImport(t, files.Env, []byte("A=C:\\a\\\nB=C:\\b\\\nC=x\\\ny\n"))
	if len(records) != 3 || string(records[2].Value) != "xy" {
		t.Errorf("records = %v, want C=xy as the third", records)
	}
}

func TestEnvJoinsAWordAfterAStrayQuote(t *testing.T) {
	records := filetest.MustImport(t, files.Env, []byte("A=5\"\\\nB=x\\\ny\n"))
	if len(records) != 2 || string(records[1].Value) != "xy" {
		t.Errorf("records = %v, want B=xy as the second", records)
	}
}

func TestINIRefusesLineWithoutName(t *testing.T) {
	for _, line := range []string{"= 1", "[]", "[open"} {
		filetest.CheckImport(t, files.ImportOptions{Format: files.INI}, "a = 1\n"+line+"\n", "error: want [SECTION] or NAME = VALUE")
	}
}
