package cmd

import (
	"runtime"
	"runtime/debug"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/session"

	"github.com/spf13/cobra"
)

// Version is the release, set by the linker; "" in other builds.
var Version string

func newVersion(s *session.Session) *cobra.Command {
	return &cobra.Command{
		Use:         "version",
		Short:       "Print the version of kvsh",
		Example:     "kvsh version\nkvsh version --json",
		Annotations: cmdline.Exits("0 success"),
		RunE:        func(*cobra.Command, []string) error { return version(s) },
	}
}

func version(s *session.Session) error {
	version, commit := Version, ""
	if info, ok := debug.ReadBuildInfo(); ok {
		if version == "" {
			version = info.Main.Version
		}
		for _, setting := range info.Settings {
			if setting.Key == "vcs.revision" {
				commit = setting.Value
			}
		}
	}
	if version == "" {
		version = "(devel)"
	}
	if !s.WritesRecords() {
		_, err := s.Data.WriteString("kvsh " + version + "\n")
		return err
	}
	return s.Row(session.Columns("version", "commit", "go", "platform"), version, commit, runtime.Version(), runtime.GOOS+"/"+runtime.GOARCH)
}
