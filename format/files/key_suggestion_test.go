package files_test

import (
	"fmt"
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
)

// In a small table, most columns are unique by chance, so their names must decide.
func TestSuggestedKeyIdentifiesTheRow(t *testing.T) {
	for _, test := range []struct{ name, header, want string }{
		// A postcode or a foreign key comes after the first column and an email address.
		{"t.csv", "email,name,zip", "--key email | --number"},
		{"t.csv", "zip,name,E-Mail", "--key E-Mail | --number"},
		{"t.csv", "sku,title,country_code", "--key sku | --number"},
		{"t.csv", "order,customer_id,total", "--key order | --number"},
		{"t.csv", "name,office_id,work_email", "--key work_email | --number"},
		{"t.csv", "name,department_id,city", "--number | --key name"},
		{"t.csv", "title,publisher_id,ISBN", "--key ISBN | --number"},

		// A reference to another table comes after --number, and so does a first column whose name says nothing.
		{"t.csv", "date,product_id,quantity", "--number | --key product_id"},
		{"t.csv", "plate,customerId,total", "--number | --key plate"},
		{"t.csv", "plate,color,total", "--number | --key plate"},

		// The table's own identifier comes first, wherever it is.
		{"t.csv", "email,name,id", "--key id | --number"},
		{"t.csv", "user_id,name,email", "--key user_id | --number"},
		{"t.csv", "zip,city,state", "--key zip | --number"},
		{"t.csv", "name,employee_id,email", "--key employee_id | --number"},
		{"t.csv", "date,customer_id,InvoiceNo", "--key InvoiceNo | --number"},
		{"t.csv", "country,country_code,capital", "--key country_code | --number"},
		{"t.csv", "airport,code,city", "--key code | --number"},
		{"t.csv", "timestamp,request_id,path", "--key request_id | --number"},
		{"t.csv", ",user_id,city", "--key user_id | --number"},
		{"in/countries.csv", "name,country_code,capital", "--key country_code | --number"},
		{"Orders-2026.csv", "customer_id,order_id,total", "--key order_id | --number"},
		{"product_feedback.csv", "review_id,product_id,text", "--key review_id | --number"},

		// The names and postcodes of people are never suggested.
		{"t.csv", "first,last,email", "--key email | --number"},
		{"t.csv", "firstName,lastName,zip", "--number"},
	} {
		file := test.header + "\nA-1,B-1,C-1\nA-2,B-2,C-2\n"
		_, err := filetest.Imported(t, strings.NewReader(file), files.ImportOptions{Name: test.name, Header: "1"})
		if got := filetest.Ways(err); got != test.want {
			t.Errorf("import of %s with %s suggests %s, want %s", test.name, test.header, got, test.want)
		}
	}
}

// In a few order lines, the product is unique only by chance.
func TestSuggestedKeyIsNoReference(t *testing.T) {
	const file = "order_id,product_id,quantity\n1,31,2\n1,32,1\n2,40,5\n"
	_, err := filetest.Imported(t, strings.NewReader(file), files.ImportOptions{})
	if got, want := filetest.Ways(err), "--number | --key product_id"; got != want {
		t.Errorf("import of %q suggests %s, want %s", file, got, want)
	}
}

func TestSuggestedKeyMayBeANumber(t *testing.T) {
	for file, want := range map[string]string{
		`[{"order_number":1001,"n":1},{"order_number":1002,"n":1}]`:       "--key order_number | --number",
		`[{"order":1001,"customer_id":7},{"order":1002,"customer_id":8}]`: "--key order | --number",
		`[{"title":"a","isbn":9780131103627},{"title":"b","isbn":97802}]`: "--key isbn | --number",
		`[{"phone":"+15550101","zip":1},{"phone":"+15550102","zip":2}]`:   "--key phone | --number",
		`[{"invoice":12.5,"n":1},{"invoice":7.25,"n":1}]`:                 "--key invoice | --number",
		`[{"house_number":4,"n":1},{"house_number":9,"n":1}]`:             "--number | --key house_number",
	} {
		_, err := filetest.Imported(t, strings.NewReader(file), files.ImportOptions{})
		if got := filetest.Ways(err); got != want {
			t.Errorf("import of %s suggests %s, want %s", file, got, want)
		}
	}
}

// A hint must not lead to an import in which records replace each other.
func TestSuggestedKeyDoesNotRepeat(t *testing.T) {
	const first, second = `{"account_id":"A","transaction_id":"t1"}`, `{"account_id":"A","transaction_id":"t2"}`
	longTable := "order_id,item\n"
	for i := range 1000 {
		longTable += fmt.Sprintf("%d,tea\n", i)
	}

	for file, want := range map[string]string{
		first + "\n" + second + "\n":                        "--key transaction_id | --number",
		"[" + first + ",\n" + second + "]":                  "--key transaction_id | --number",
		`{"total":2,"data":[` + first + "," + second + "]}": "--key transaction_id | --number | --format jsonmap",
		`[{"id":1,"item":"tea"},{"id":1,"item":"jam"}]`:     "--number",
		`[{"id":{"S":"u1"}},{"id":{"S":"u1"}}]`:             "--number",
		longTable:                                           "--key order_id | --number",
		`[{"id":1}][{"id":1}]`:                              "--number",
		"id,n\n1,a\nid,n\n2,b\nid,n\n3,c\n":                 "--key id | --number",
		"key,user_id\na,1\nb,1\n,2\n":                       "--number",
		`{"key":"a","value":1,"user_id":1} {"key":"b","value":1,"user_id":1} {"value":1,"user_id":2}`: "--number",
		longTable + "1,jam\n": "--number",
	} {
		_, err := filetest.Imported(t, strings.NewReader(file), files.ImportOptions{})
		if got := filetest.Ways(err); got != want {
			t.Errorf("import of %.80q suggests %s, want %s", file, got, want)
		}
	}
}
