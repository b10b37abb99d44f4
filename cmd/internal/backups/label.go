package backups

import (
	"bufio"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/manifest"

	"filippo.io/age"
)

// An encrypted snapshot is an ordinary age file whose plaintext is an ordinary snapshot. So that a machine without the
// private key can list and prune such files, the age header has one more stanza, the label. Other age programs ignore it.
// Its body is empty, and its arguments are:
//
//	-> kvsh-snapshot-v1 SOURCE PLACE REVISION STAMP CREATED RECIPIENTS CRC
//
//	SOURCE      the IDs of the database and of its copy; see backup.Info
//	PLACE       the directory of the database; see manifest.Place
//	REVISION    decimal
//	STAMP       the hybrid timestamp of that revision, decimal
//	CREATED     RFC 3339 in UTC, in milliseconds
//	RECIPIENTS  the first 8 bytes of the SHA-256 of the sorted public keys, each followed by a newline; hexadecimal
//	CRC         CRC-32 (IEEE) of the other arguments, joined by spaces; hexadecimal
//
// The MAC of the header covers the label, but checking it takes the private key. The CRC only detects accidents.
const labelType = "kvsh-snapshot-v1"

// The label continues in a second stanza, because release 0.3.0 accepts no further arguments in the first. Its arguments are
// the fields of a manifest.Provenance, and their CRC:
//
//	-> kvsh-provenance-v1 LOCATION RESTORED SETTINGS CRC
const provenanceType = "kvsh-provenance-v1"

// A snapshot with history has a third stanza, whose argument is a manifest.History:
//
//	-> kvsh-history-v1 HISTORY CRC
const historyType = "kvsh-history-v1"

// UnknownKeys is the key count of an encrypted snapshot that has no checksum file and has not been decrypted.
const UnknownKeys = -1

var errBadLabel = errors.New("the label in the age header is corrupt")

// A label is what an encrypted snapshot says about itself in the clear.
type label struct {
	backup.Info        // without path, counts and sizes
	recipients  string // a digest of the age recipients
}

// state returns the arguments of a label that follow from the snapshot.
func state(i backup.Info) []string {
	return []string{i.Source, i.Place.String(), fmt.Sprint(uint64(i.Rev)), fmt.Sprint(uint64(i.Stamp)), i.Created.UTC().Format(time.RFC3339Nano)}
}

func (l *label) stanza() *age.Stanza {
	return sealedStanza(labelType, append(state(l.Info), l.recipients)...)
}

func (l *label) provenanceStanza() *age.Stanza {
	p := l.Provenance
	return sealedStanza(provenanceType, p.Location.String(), p.Restored.String(), fmt.Sprintf("%016x", p.Settings))
}

func (l *label) historyStanza() *age.Stanza { return sealedStanza(historyType, l.History.String()) }

// readHistory sets l.History if the header has a stanza for it.
func (l *label) readHistory(stanzas []*age.Stanza) error {
	i := slices.IndexFunc(stanzas, func(s *age.Stanza) bool { return s.Type == historyType })
	if i < 0 {
		return nil
	}
	args := stanzas[i].Args
	if len(args) > 0 {
		l.History = manifest.ParseHistory(args[0])
	}
	if !slices.Equal(l.historyStanza().Args, args) {
		return errBadLabel
	}
	return nil
}

// sealedStanza returns a stanza with the arguments and their CRC.
func sealedStanza(kind string, args ...string) *age.Stanza {
	crc := crc32.ChecksumIEEE([]byte(strings.Join(args, " ")))
	return &age.Stanza{Type: kind, Args: append(args, fmt.Sprintf("%08x", crc))}
}

// findLabel returns the label among the stanzas of a header, or nil if another program has encrypted the file.
func findLabel(stanzas []*age.Stanza) (*label, error) {
	i := slices.IndexFunc(stanzas, func(s *age.Stanza) bool { return s.Type == labelType })
	if i < 0 {
		return nil, nil
	}
	args := stanzas[i].Args
	if len(args) != 7 {
		return nil, errBadLabel
	}

	// An argument that does not parse is caught below, because it is not formatted the same way again.
	l := &label{Info: backup.Info{Source: args[0], Keys: UnknownKeys}, recipients: args[5]}
	_, _ = fmt.Sscanf(args[1], "%d.%d.%d", &l.Place.Inode, &l.Place.Born, &l.Place.Path)
	rev, _ := strconv.ParseUint(args[2], 10, 64)
	stamp, _ := strconv.ParseUint(args[3], 10, 64)
	l.Rev, l.Stamp = engine.Rev(rev), engine.Stamp(stamp)
	l.Created, _ = time.Parse(time.RFC3339Nano, args[4])
	if !slices.Equal(l.stanza().Args, args) {
		return nil, errBadLabel
	}

	if err := l.readHistory(stanzas); err != nil {
		return nil, err
	}

	i = slices.IndexFunc(stanzas, func(s *age.Stanza) bool { return s.Type == provenanceType })
	if i < 0 {
		return l, nil
	}
	args = stanzas[i].Args
	if len(args) != 4 {
		return nil, errBadLabel
	}

	l.Provenance.Location, l.Provenance.Restored = manifest.ParseLocation(args[0]), manifest.ParseRestore(args[1])
	l.Provenance.Settings, _ = strconv.ParseUint(args[2], 16, 64)
	if !slices.Equal(l.provenanceStanza().Args, args) {
		return nil, errBadLabel
	}
	return l, nil
}

// ReadLabel describes an encrypted snapshot by what can be read without the private key: its label and its checksum file.
// recipients is the Digest of its Recipients. If another program has encrypted the file, the error is ErrLocked.
func ReadLabel(path string) (info backup.Info, recipients string, err error) {
	f, err := os.Open(path)
	if err != nil {
		return info, "", err
	}
	defer f.Close()
	file, err := f.Stat()
	if err != nil {
		return info, "", err
	}

	d := &decoder{name: filepath.Base(path)}
	_, err = d.stream(bufio.NewReader(f)) // fails after the header, for lack of a key
	sum, _ := readChecksum(path)          // the label is of use without it
	switch {
	case sum.hasComment && sum.size != file.Size():
		reason := fmt.Sprintf("its %s file says that it had %d bytes", ChecksumSuffix, sum.size)
		return info, "", &engine.CorruptError{File: d.name, Offset: min(sum.size, file.Size()), Reason: reason}
	case sum.hasComment && d.label == nil && errors.Is(err, ErrLocked): // kvsh has written the file, so it had a label
		return info, "", d.classify(errBadLabel, 0)
	case d.label == nil:
		return info, "", err
	case sum.isCopy && d.label.Provenance == manifest.Provenance{}:
		return info, "", d.classify(errBadLabel, 0)
	}

	info = d.label.Info
	info.Path, info.Size = path, file.Size()
	if sum.hasComment {
		info.Keys = sum.keys
	}
	return info, d.label.recipients, nil
}

// check returns an error if the label does not describe the decrypted snapshot. l may be nil.
func (l *label) check(name string, content backup.Info) error {
	if l == nil || slices.Equal(state(l.Info), state(content)) {
		return nil
	}
	return &engine.CorruptError{File: name, Reason: "the label in the age header describes another snapshot than the file contains"}
}

// A labeler is a recipient that also adds the label to the header, and keeps the file key for reading the file back.
type labeler struct {
	age.Recipient
	label   label
	fileKey []byte
}

// WrapWithLabels implements age.RecipientWithLabels. Those labels are unrelated to the label of a snapshot: age uses them to
// keep post-quantum and classic recipients apart.
func (l *labeler) WrapWithLabels(fileKey []byte) (stanzas []*age.Stanza, properties []string, err error) {
	l.fileKey = slices.Clone(fileKey)
	if r, ok := l.Recipient.(age.RecipientWithLabels); ok {
		stanzas, properties, err = r.WrapWithLabels(fileKey)
	} else {
		stanzas, err = l.Wrap(fileKey)
	}
	stanzas = append(stanzas, l.label.stanza(), l.label.provenanceStanza())
	if HasHistory(l.label.Info) {
		stanzas = append(stanzas, l.label.historyStanza())
	}
	return stanzas, properties, err
}
