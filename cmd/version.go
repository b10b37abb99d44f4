package cmd

import (
	"cmp"
	"runtime"
	"runtime/debug"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/session"

	"github.com/spf13/cobra"
)

// lastRelease is the release that these sources descend from. scripts/version.sh reads this line.
const lastRelease = "v2.0.0"

// Version is the output of scripts/version.sh, set by the linker. It is empty after a plain go build.
var Version string

var versionSpec = cmdline.Spec{
	Name:   "version",
	Exits:  cmdline.Exits{exit.Yes: "success"},
	Stores: cmdline.NoStore,
	Build:  newVersion,

	SelfContained: true,
}

func newVersion(s *session.Session) *cobra.Command {
	return &cobra.Command{
		Short:   "Print the version of kvsh",
		Hidden:  true, // from completion
		Example: "kvsh version\nkvsh version --json",
		RunE:    func(*cobra.Command, []string) error { return version(s) },
	}
}

// version prints the version of kvsh. Structured output, such as --json, also has the commit, the
// version of Go and the platform.
func version(s *session.Session) error {
	version, commit := cmp.Or(Version, lastRelease+"+devel"), ""
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, setting := range info.Settings {
			if setting.Key == "vcs.revision" {
				commit = setting.Value
			}
		}
	}

	return s.Result("kvsh "+version, session.Columns("version", "commit", "go", "platform"), version, commit, runtime.Version(), runtime.GOOS+"/"+runtime.GOARCH)
}
