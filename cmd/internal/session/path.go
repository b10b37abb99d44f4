package session

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Path returns the path of the database: that of --db, or of KVSH_DB, or the default one. It returns "" if KVSH_DB is
// empty, or if there is no home directory for the default one. Then a command that needs a database fails with
// ErrNoName.
func (s *Session) Path() string { return s.Database(s.namedPath()) }

func (s *Session) namedPath() string {
	if s.Settings.DB != "" {
		return s.Settings.DB
	}
	if p, ok := s.LookupEnv("KVSH_DB"); ok {
		return p
	}
	data := s.UserDir("XDG_DATA_HOME", ".local", "share")
	if data == "" {
		return ""
	}
	return filepath.Join(data, "kvsh", "default.kv")
}

// absolutePath returns the database for a program, which may change the directory.
func (s *Session) absolutePath() string {
	path := s.Path()
	if path == "" || CheckHasFiles(path) != nil {
		return path
	}
	if absolute, err := filepath.Abs(path); err == nil {
		return absolute
	}
	return path
}

// Database returns the path of a database that the user has named. In a program that try runs, that is the path of the
// copy. So every name from an argument, a flag or a variable must go through Database.
func (s *Streams) Database(name string) string {
	pairs := s.Getenv(TryVariable)
	if pairs == "" {
		return name // at once, because a script asks for each of its lines
	}
	for tried := strings.Split(pairs, "\n"); len(tried) > 2; tried = tried[2:] {
		named, err := os.Stat(name)
		if original, _ := os.Stat(unquoteTryPath(tried[1])); err == nil && os.SameFile(named, original) {
			name = unquoteTryPath(tried[2])
		}
	}
	return name
}

// TryVariable is a variable of the programs that try runs. It has pairs of paths, each after a newline: a database,
// and the copy to use instead. A path that contains a newline is quoted.
const TryVariable = "KVSH_TRY"

// TryVariableWith returns the value of TryVariable with one more pair. Both paths are absolute.
func (s *Streams) TryVariableWith(database, copied string) string {
	value := s.Getenv(TryVariable)
	for _, path := range []string{database, copied} {
		if strings.Contains(path, "\n") {
			path = strconv.Quote(path)
		}
		value += "\n" + path
	}
	return value
}

// unquoteTryPath reads a path of TryVariable.
func unquoteTryPath(text string) string {
	if path, err := strconv.Unquote(text); err == nil {
		return path
	}
	return text
}

// MakeParents creates the directories above the default database. If the user has named a database, they must exist,
// because the path may be mistyped.
func (s *Session) MakeParents() error {
	if _, named := s.LookupEnv("KVSH_DB"); named || s.Settings.DB != "" {
		return nil
	}
	return os.MkdirAll(filepath.Dir(s.Path()), 0o700)
}

// CheckOutsideDatabase returns an error for a file in the directory of the database. A backup there would be lost with the database.
func (s *Session) CheckOutsideDatabase(target string) error {
	database, err := os.Stat(s.Path())
	if err != nil || !database.IsDir() {
		return nil
	}
	dir, err := filepath.Abs(target)
	for ; err == nil; dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil && os.SameFile(info, database) {
			return Refusedf("%s is inside the database directory", Quoted(target)).
				WithHint("choose a path outside it: a file stored there would be lost along with the database")
		}
		if dir == filepath.Dir(dir) {
			break
		}
	}
	return err
}
