package tables_test

import (
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
)

func TestLinedUpTableLosesItsPadding(t *testing.T) {
	const fruit = `fig={"state":"open","n":"12"} apricot={"state":"shipped","n":"7"}`
	for table, want := range map[string]string{
		"name    , state   , n\nfig     , open    , 12\napricot , shipped , 7\n":                                        fruit,
		"name   ,state  ,n\r\nfig    ,open   ,12  \r\napricot,shipped,7\r\n":                                            fruit,
		"   name,  state, n\n    fig,   open,12\napricot,shipped, 7":                                                    fruit,
		"Fruit\n\nname   ,state  ,n\nfig    ,open   ,12\n       ,       ,\napricot,shipped,7\n":                         fruit,
		`"name"    , "state"   , "n"` + "\n" + `"fig"     , "open"    , 12` + "\n" + `"apricot" , "shipped" , 7` + "\n": fruit,

		"name,n\nfig ,1\nplum,\n":                               `fig={"n":"1"} plum={"n":""}`,
		"name,n  \nkiwi,1  \nplum,   \n":                        `kiwi={"n":"1"} plum={"n":""}`,
		"name ,n\nfig  ,1\napricot,2\nplum ,3\n":                `fig={"n":"1"} apricot={"n":"2"} plum={"n":"3"}`,
		"name  ,n\nZürich,1\nBern  ,2\n":                        `Zürich={"n":"1"} Bern={"n":"2"}`,
		"name  ,n\n東京  ,1\n":                                    `東京={"n":"1"}`,
		"name     ,n\n\" a \"    ,\"1 \" \nb        ,C:\\dir\n": ` a ={"n":"1 "} b={"n":"C:\\dir"}`,

		// These tables are not lined up.
		"name,shown\nkiwi,foo: \nplum,bar> \n": `kiwi={"shown":"foo: "} plum={"shown":"bar> "}`,
		"name,n\nfig ,1\n":                     `fig ={"n":"1"}`,
		"name,n\nfig  , 1 \napricot ,2\n":      `fig  ={"n":" 1 "} apricot ={"n":"2"}`,
		"name,n\nkiwi, 1 \nplum,2 \n":          `kiwi={"n":" 1 "} plum={"n":"2 "}`,
		"name, n\nfig  , 1 \napricot, 2\n":     `fig  ={"n":"1 "} apricot={"n":"2"}`,
		"name,n\n\"a \",1\n\" b\",2\n":         `a ={"n":"1"}  b={"n":"2"}`,
	} {
		for _, separator := range []string{",", ";", "|"} {
			filetest.CheckImport(t, files.ImportOptions{Key: "name"}, strings.ReplaceAll(table, ",", separator), want)
		}
	}
}

func TestSeparatorOfLinedUpTable(t *testing.T) {
	for table, want := range map[string]string{
		"name  ;n\n\"a;b\" ;1,5\n\"c;d\" ;2,5\ne     ;3,5\n": `a;b={"n":"1,5"} c;d={"n":"2,5"} e={"n":"3,5"}`,
		"name \tn\nfig  \t1\n":                               `fig={"n":"1"}`,

		// This may be an export.
		"name\tn\nfig \t1\n": `fig ={"n":"1"}`,
	} {
		filetest.CheckImport(t, files.ImportOptions{Key: "name"}, table, want)
	}
}
