package words

import (
	"strings"
	"testing"
)

func findIn(t *testing.T, src string) *SyntaxError {
	t.Helper()
	commands, err := Split(nil, src, ShellGrammar)
	if err != nil {
		t.Fatalf("Split(%q): %v", src, err)
	}
	return FindShSyntax(src, commands)
}

func TestFindShSyntax(t *testing.T) {
	// ‸ marks the offset of the error.
	for _, marked := range []string{
		"del a ‸&& get b", "del a‸&&get b", "del 'a'‸&& get b", `mset a {"b":1}‸&& get b`, "set a 1; del a ‸&",
		"del a‸& get b", "del a ‸&>f", "del a ‸|| echo", "del a‸|| echo", "del a ‸|& cat", "del a‸| wc",
		"del a ‸2> f", "del a ‸2>&1", "del a ‸1>>f", "get a >‸&2", "get a > ‸$HOME/f", "get a > f‸&",
		"del ‸< keys", "set a ‸<<EOF\nb\nEOF", "del ‸<(ls a)", "del ‸$(cat keys)", "del a:‸${ID}", "del ‸`cat keys`",
		"set a ‸$HOME", `del my‸\ key`, "del a ‸\\\n b",
		"list u:*‸|sort", "count u:*‸>n", "count u:*‸>>n", "list‸|wc -l", "list 'u:*'‸|sort", "list [a-z]*‸|sort", "list [1]‸>f",
		"count --prefix u‸|cat", "count -w a=b‸>n", "list -w age>30‸>f", "list -w age>30‸|cat", "kvsh list -w age‸>30", "get auth0‸|7", "get a > f‸|g",
		"kvsh del a‸|tee log", "kvsh set a b‸>f", "$ kvsh set a:‸$id 1", `kvsh set a "x ‸$HOME"`, `kvsh set a "\"‸$(date)"`,
		`kvsh set a "C:‸\new"`, `get a; kvsh del a‸\*`,
		"$ kvsh mset a‸{1,2} b", "kvsh del k‸{1..9}", "kvsh del ‸{a,b}:1", "kvsh del {u}:‸{a,}", "kvsh get a > f‸{1,2}",
	} {
		src := strings.Replace(marked, "‸", "", 1)
		if e, want := findIn(t, src), strings.Index(marked, "‸"); e == nil || e.Offset != want {
			t.Errorf("FindShSyntax(%q) = %#v, want an error at %d", src, e, want)
		}
	}
	for _, src := range []string{
		`mset '&&' "||" '2>' "<" '$(a)' "$HOME" "a\n" ''`, "set u http://h/?a=1&b=2", "get 'auth0|7'", "list -w 'age>30' -w n<4", "list -w age>30 --where n>=4",
		`set j {"a": "b|c>d"}`, `set j ["|", ">"]`, "list u:* |sort", "count u:* >n",
		"mset price $5 $ref $", `set j {"a": "$(b) && c <d>"}`, `kvsh set j {"a": "$b"}`, `list a\* [a-z]*`, `\q`,
		"get a | cat && echo $HOME 2>&1", "!a && b", "get a # b && c", `$ kvsh set '$a' "5$ \"b\" \\"`, "kvsh grep a$ > f",
		"set a{1,2} b", "kvsh mset {u}:a,{v} {} 'a{1,2}' b{1,", `kvsh set j {"a":1,"b":2}`,
	} {
		if e := findIn(t, src); e != nil {
			t.Errorf("FindShSyntax(%q) = %v, want nil", src, e)
		}
	}
}

func TestFindShSyntaxSaysHowToReadFile(t *testing.T) {
	for _, src := range []string{"set w < j", "kvsh set -i w <j", "import - < a.csv"} {
		if e := findIn(t, src); e == nil || !strings.Contains(e.Hint, "set --file FILE KEY and import FILE") {
			t.Errorf("FindShSyntax(%q) = %#v, want a hint about files", src, e)
		}
	}
}
