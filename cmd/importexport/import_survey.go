package importexport

import (
	"context"
	"io"
	"os"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/engine/vfs"
	"kvsh/format/files"
)

// surveysInBackground starts the survey of a large file beside its import, which saves a third of
// the time. It returns false unless the import can start over if the survey contradicts it.
func (l *fileLoader) surveysInBackground(ctx context.Context, file *os.File) bool {
	canStartOver := terminal.CanReadAgain(l.name) && l.o.Batch == 0 && !l.s.DB.InTx()
	if !canStartOver || l.o.surveysFirst {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Size() > files.SurveyedStart && l.o.SurveyInBackground(ctx, file, l.o.Omit)
}

// survey reads the whole input for --decimal and --dates, which convert a column only if its
// cells fit. It rewinds a regular file. Any other input is used up, so survey returns a temporary
// copy of it, which the caller must close. file is the file behind in, or nil.
func (l *fileLoader) survey(in io.Reader, file *os.File) (copied *vfs.Unlinked, err error) {
	if l.o.IsLive {
		return nil, exit.Usagef("--decimal and --dates need the whole input first, so --batch cannot read a pipe with them").
			WithHint("save the input to a file, or leave out --batch")
	}
	read := func(r io.Reader) error { return l.o.Survey(l.c.Context(), l.progress.Reading(r, file), l.o.Omit) }

	if regular, ok := in.(*os.File); ok && l.o.IsFile {
		start, err := regular.Seek(0, io.SeekCurrent)
		if err != nil {
			return nil, err
		}
		if err := read(regular); err != nil {
			return nil, err
		}
		_, err = regular.Seek(start, io.SeekStart)
		return nil, err
	}

	copied, err = vfs.WriteUnlinked(os.TempDir(), "input", func(out io.Writer) error { return read(io.TeeReader(in, out)) })
	if err != nil {
		return nil, err
	}
	if _, err := copied.Seek(0, io.SeekStart); err != nil {
		copied.Close()
		return nil, err
	}
	return copied, nil
}
