package files_test

import (
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
	"kvsh/format/files/internal/tables"
)

func TestReading(t *testing.T) {
	const excel = "id\titem\tfolder\r\n1\t\"27\"\" screen\"\tC:\\temp\r\n"
	for _, test := range []struct {
		o                files.ImportOptions
		file, want, said string
	}{
		{
			files.ImportOptions{Key: "id"},
			"id,rate\n#1,1\nEUR\n# estimates\nUSD,2\n", `#1={"rate":"1"} EUR={"rate":""} # estimates={"rate":""} USD={"rate":"2"}`,
			"read as CSV: comma, header in line 1 (id, rate), Excel quotes, 2 short rows padded, " +
				"line 4 stored although it begins with # and may be a comment, key = id",
		},
		{
			files.ImportOptions{Number: true},
			"Norway,NO,Oslo\nPeru,PE,Lima\n", `000000001={"Norway":"Peru","NO":"PE","Oslo":"Lima"}`,
			"read as CSV: comma, header in line 1 (Norway, NO, Oslo), Excel quotes, key = row number",
		},
		{
			files.ImportOptions{},
			"People\t\nname\temail\nann\ta@b.org\n", `People= name=email ann=a@b.org`,
			"read as TSV: tab, no header, line 2 stored although it may be a header below a title (see --header), Excel quotes (doubtful)",
		},
		{
			files.ImportOptions{},
			"a\t\n\nb\t2\nc\t3\n", `a= b=2 c=3`,
			"read as TSV: tab, no header, Excel quotes, more records after a blank line (line 3)",
		},
		{
			files.ImportOptions{Number: true, Secret: true},
			"root;hunter\nann;swordfish\n", `000000001={"root":"ann","hunter":"swordfish"}`,
			"read as CSV: semicolon, header in line 1, Excel quotes, key = row number",
		},
		{
			files.ImportOptions{Key: "id", Format: files.TSV},
			excel, `1={"item":"27\" screen","folder":"C:\\temp"}`,
			"read as TSV: tab, header in line 1 (id, item, folder), Excel quotes, key = id",
		},
		{
			files.ImportOptions{Key: "id", Format: files.TSV},
			"id\tv\n1\t\"a\\tb\"\n", `1={"v":"\"a\tb\""}`,
			"read as TSV: tab, header in line 1 (id, v), backslash escapes, key = id",
		},
		{
			files.ImportOptions{},
			"a\tC:\\temp\n", "a=C:\temp",
			"read as TSV: tab, no header, backslash escapes, which is a guess (see --quotes) (doubtful)",
		},
		{
			files.ImportOptions{},
			"Variable_name\tValue\nautocommit\tON\nport\t3306\n", "autocommit=ON port=3306",
			"read as TSV: tab, header in line 1 (Variable_name, Value), which may be a record (see --header), Excel quotes (doubtful)",
		},
		{
			files.ImportOptions{},
			"id\tname\nu1\tAda\n", "u1=Ada",
			"read as TSV: tab, header in line 1 (id, name), which may be a record (see --header), Excel quotes (doubtful)",
		},
		{
			files.ImportOptions{},
			"Variable Name \tValue\nport\t3306\n", "port=3306",
			"read as TSV: tab, header in line 1 (Variable Name, Value), which may be a record (see --header), Excel quotes (doubtful)",
		},
		{
			files.ImportOptions{},
			"db_user\tuser\nport\t5432\n", "db_user=user port=5432",
			"read as TSV: tab, no header, first row (db_user, user) stored although it may be a header (see --header), Excel quotes (doubtful)",
		},
		{
			files.ImportOptions{},
			"option_name\toption_value\nblogname\tAda\n", "blogname=Ada",
			"read as TSV: tab, header in line 1 (option_name, option_value), which may be a record (see --header), Excel quotes (doubtful)",
		},
		{
			files.ImportOptions{Header: "1"},
			"username\temail\nada\tada@x.org\n", "ada=ada@x.org",
			"read as TSV: tab, header in line 1 (username, email), Excel quotes, columns taken as key and value",
		},
		{
			files.ImportOptions{Header: "1"},
			"name,value\nada,1\n", "ada=1",
			"read as CSV: comma, header in line 1 (name, value), Excel quotes, columns taken as key and value",
		},
		{files.ImportOptions{}, "[a]\nroot=C:\\temp\\\nshare=\\\\nas\\team\\\n[b]\nx=1\n", `a.root=C:\temp\ a.share=\\nas\team\ b.x=1`, "read as INI"},
		{
			files.ImportOptions{},
			"[a]\nrun=C:\\app \\\nx=1\ndir=C:\\temp\\\nlogs\n", `a.run=C:\app \ a.x=1 a.dir=C:\temp\ a.logs=`,
			"read as INI: 2 lines after a final backslash not joined to the value above (first in line 3; indent it to join it) (doubtful)",
		},
		{
			files.ImportOptions{},
			"sort_key\tvalue\nport\t5432\n", "sort_key=value port=5432",
			"read as TSV: tab, no header, first row (sort_key, value) stored although it may be a header (see --header), Excel quotes (doubtful)",
		},
		{
			files.ImportOptions{},
			"[Service]\nExecStart=app \\\n# why\n--port=80\nDir=C:\\\n\nUser=ada\n", `Service.ExecStart=app \ Service.--port=80 Service.Dir=C:\ Service.User=ada`,
			"read as INI: 1 line after a final backslash not joined to the value above (first in line 4; indent it to join it) (doubtful)",
		},
		{files.ImportOptions{}, "foo\tvalue\nk\tv\n", "foo=value k=v", "read as TSV: tab, no header, Excel quotes"},
		{
			files.ImportOptions{Header: "2"},
			"Vouchers\nkey,value,Expires\na,1,2100-01-31 08:00Z\n", "a=1@2100-01-31T08:00:00.000Z",
			"read as CSV: comma, header in line 2 (key, value, Expires), Excel quotes, expiry = Expires, left out: lines above the header (1)",
		},
		{
			files.ImportOptions{},
			"[user]\n\tname = Ann\n    email = a@x\n", "user.name=Ann\nemail = a@x",
			"read as INI: 1 indented line joined to the value above (first in line 3) (doubtful)",
		},
		{
			files.ImportOptions{},
			"[options]\nscripts =\n  a = b\n  c = d\n", "options.scripts=\na = b\nc = d",
			"read as INI: 2 indented lines joined to the value above (first in line 3)",
		},
		{files.ImportOptions{}, `{"key":"a","value_b64":"MQ=="}`, "a=1", "read as JSON: base64 decoded"},
		{
			files.ImportOptions{Key: "metadata.name"},
			`{"items":[{"metadata":{"name":"web"},"n":1}]}`, `web={"metadata":{"name":"web"},"n":1}`,
			`read as JSON: records in the field "items", key = metadata.name`,
		},
		{
			files.ImportOptions{Key: `m.ns,m."a.b"`, Value: "m.v"},
			`{"m":{"ns":"x","a.b":7,"v":[1]}}`, `x:7=[1]`,
			"read as JSON: key = m.ns,m.\"a.b\", value = m.v\nfields left out: m (1)",
		},
		{files.ImportOptions{Key: "id"}, "A=1\nVALID=2\n", "A=1 VALID=2", "read as .env"},
		{files.ImportOptions{Key: "id"}, "a=1,id\nx,2\n", `2={"a=1":"x"}`, "read as CSV: comma, header in line 1 (a=1, id), Excel quotes, key = id"},
		{files.ImportOptions{}, string(filetest.RDBFile(11, "\xfe\x03\x00\x01g\x01h")), "db3/g=h", "read as a Redis dump: databases other than 0 as the column families db1, db2, …"},
		{files.ImportOptions{Key: "a.b"}, `{"a.b":1,"a":{"b":2}}`, `1={"a":{"b":2}}`, "read as JSON: key = a.b"},
	} {
		records, said := filetest.ImportSaying(t, test.file, test.o)
		if got := filetest.Show(records); got != test.want || said != test.said {
			t.Errorf("import of %q = %q with %q\nwant %q with %q", test.file, got, said, test.want, test.said)
		}
	}
}

// An ambiguous field far into a TSV file is read with backslash escapes, and the user is told.
func TestLateAmbiguousField(t *testing.T) {
	file := "id\tpath\n" + strings.Repeat("1\tplain\n", tables.SampleRows) + "2\ta\\tb\n"
	records, said := filetest.ImportSaying(t, file, files.ImportOptions{Key: "id", Value: "path"})
	if got := filetest.Show(records[tables.SampleRows:]); got != "2=a\tb" || !strings.HasSuffix(said, "(doubtful)") {
		t.Errorf("import = %q with %q, want a tab and a doubt", got, said)
	}
}

// Decoding the backslashes of a Windows path is doubtful, however far into the file it is and whatever else is escaped.
func TestWindowsPathIsDoubtful(t *testing.T) {
	table := "id\tpath\n1\ta\\\\b\n" + strings.Repeat("1\tplain\n", 2*tables.SampleRows) + "2\t"
	for path, isUnescaped := range map[string]bool{
		`D:\temp\new`: true, `see c:\reports`: true, `\\server\team`: true, `C:\new`: true, `run C:\nginx\temp`: true,
		`Q:\nWhat is it`: false, `Plan B:\nretry`: false,
		`D:\\temp\\new`: false, `\\\\server\\team`: false, `Dear Ada:\nthanks`: false, `a:\n  b`: false,
	} {
		for _, test := range []struct {
			o    files.ImportOptions
			file string
		}{
			{files.ImportOptions{Key: "id"}, table},
			{files.ImportOptions{Key: "id", Format: files.TSV}, table},
			{files.ImportOptions{Key: "id", Quotes: "backslash"}, table},
			{files.ImportOptions{Format: files.Properties}, "path="},
		} {
			_, said := filetest.ImportSaying(t, test.file+path+"\n", test.o)
			want := isUnescaped && test.o.Quotes == ""
			if strings.HasSuffix(said, "(doubtful)") != want {
				t.Errorf("import of %s with %+v says %q, want a doubt: %v", path, test.o, said, want)
			}
		}
	}
}

// A listing that escapes its backslashes has no unescaped drive path, whatever follows a colon.
func TestWindowsPathInListing(t *testing.T) {
	for file, want := range map[string]bool{
		"a\tPlan B:\\nretry\nb\ta\\\\b\n":  false,
		"a\tA:\\nyes B:\\tno\nb\ta\\\\b\n": false,
		"a\tC:\\temp\n":                    true,
		"a\t\\\\nas\\temp\n":               true,
	} {
		if _, said := filetest.ImportSaying(t, file, files.ImportOptions{}); strings.HasSuffix(said, "(doubtful)") != want {
			t.Errorf("import of %q says %q, want a doubt: %v", file, said, want)
		}
	}
}

// A caller can make an Importer from its exported fields, for example in a test of its own.
func TestImporterLiteral(t *testing.T) {
	m := files.Importer{Format: files.CSV, Number: true}
	if line, _ := m.Reading(); line != "read as CSV: key = row number" {
		t.Errorf("Reading() = %q", line)
	}
	if !m.HasCells() || m.HasRows() || m.IsOwnExport() || m.ImpliedFamily() != "" {
		t.Error("wrong facts about a table that was not read")
	}
	if text := m.DroppedFieldsWarning(); text != "fields left out: " {
		t.Errorf("DroppedFieldsWarning() = %q", text)
	}
}

func TestOmittingKeyOfWrapperMakesItsLossExpected(t *testing.T) {
	const file = `{"data":{"id":"order","page":1,"items":[{"id":1,"a":2},{"id":2,"a":3}]}}`
	for _, c := range []struct {
		path                string
		isFound, isExpected bool
	}{{"data.id", true, true}, {"data.page", true, false}, {"a", false, false}} {
		m, err := files.NewImporter(strings.NewReader(file), files.ImportOptions{Format: files.JSON, Key: "id"})
		if err != nil {
			t.Fatal(err)
		}
		for _, err := range m.Records() {
			if err != nil {
				t.Fatal(err)
			}
		}
		isFound := m.OmitWrapperField(c.path)
		isExpected := m.Expects(files.Warning{Kind: files.FieldsLeftOut})
		if isFound != c.isFound || isExpected != c.isExpected {
			t.Errorf("OmitWrapperField(%q) = %v, then Expects() = %v, want %v, %v", c.path, isFound, isExpected, c.isFound, c.isExpected)
		}
	}
}
