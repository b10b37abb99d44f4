package shell

import (
	"context"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/session"
	"kvsh/format/words"
)

// confirmRedirect asks before > or >> changes a file such as a snapshot, unless the line has -y. The
// command export applies its own rules instead.
func (r *Runner) confirmRedirect(ctx context.Context, s *session.Session, args []string, c words.Command) error {
	if c.Redirect != words.ToFile && c.Redirect != words.AddFile {
		return nil
	}
	line := cmdline.Parse(r.Tree(s, args), args)
	if line.Spec().Name == "export" || isSwitchedOn(&line, args, "yes") {
		return nil
	}

	content := s.DescribeIrreplaceable(ctx, c.Target)
	if content == "" {
		return nil
	}
	return s.ConfirmOverwrite(c.Target, content, c.Redirect == words.AddFile)
}
