package backups

import (
	"fmt"

	"kvsh/cmd/internal/notice"
)

// Notices are notices in the order in which they arose. They are valid even if they come with an error.
type Notices []notice.Notice

func (n *Notices) notef(format string, args ...any) {
	*n = append(*n, notice.Note(fmt.Sprintf(format, args...)))
}

func (n *Notices) warnf(format string, args ...any) {
	*n = append(*n, notice.Warning(fmt.Sprintf(format, args...)))
}
