package main

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

const formulaHeader = `# Homebrew installs a formula only from a tap. To make a local one:
#
#   brew tap-new local/kvsh
#   cp kvsh* "$(brew --repository local/kvsh)/Formula/"
#   brew install local/kvsh/kvsh
`

// writeFormula writes kvsh.rb, with which Homebrew installs the archives: https://docs.brew.sh/Formula-Cookbook
func (r *release) writeFormula(archives map[string]string) error {
	base := r.address
	if base == "" {
		base = "file://#{__dir__}" // of the formula
	}
	var b strings.Builder
	b.WriteString(formulaHeader)
	fmt.Fprintf(&b, "class Kvsh < Formula\n  desc %q\n  version %q\n  license %q\n", summary, packageVersion(r.version), license)
	for _, system := range []struct{ goos, name string }{{"darwin", "macos"}, {"linux", "linux"}} {
		for _, machine := range []struct{ goarch, name string }{{"arm64", "arm"}, {"amd64", "intel"}} {
			archive := archives[system.goos+"/"+machine.goarch]
			if archive == "" {
				continue
			}
			text, err := os.ReadFile(filepath.Join(r.out, archive))
			if err != nil {
				return err
			}
			fmt.Fprintf(&b, "  on_%s do\n    on_%s do\n      url \"%s/%s\"\n      sha256 \"%x\"\n    end\n  end\n",
				system.name, machine.name, strings.TrimSuffix(base, "/"), archive, sha256.Sum256(text))
		}
	}
	b.WriteString(`
  def install
    prefix.install Dir["*"]
  end

  test do
    system bin/"kvsh", "-q", "test.kv", "set", "a", "1"
    assert_equal "1\n", shell_output("#{bin}/kvsh test.kv get a")
  end
end
`)
	return os.WriteFile(filepath.Join(r.out, "kvsh.rb"), []byte(b.String()), 0o644)
}
