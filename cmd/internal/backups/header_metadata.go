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
	"kvsh/engine/disk/manifest"

	"filippo.io/age"
)

// An encrypted snapshot is an ordinary age file whose plaintext is an ordinary snapshot. So that a
// machine without the private key can list and prune such files, the age header has one more stanza
// with metadata, which error messages call the label. Other age programs ignore it. Its body is
// empty, and its arguments are:
//
//	-> kvsh-snapshot-v1 SOURCE PLACE REVISION STAMP CREATED RECIPIENTS CRC
//
//	SOURCE      the database ID and the copy ID; see backup.Info
//	PLACE       the directory of the database; see manifest.Place
//	REVISION    decimal
//	STAMP       the hybrid timestamp of that revision, decimal
//	CREATED     RFC 3339 in UTC, in milliseconds
//	RECIPIENTS  the first 8 bytes of the SHA-256 of the sorted public keys, each followed by a newline; hexadecimal
//	CRC         CRC-32 (IEEE) of the other arguments, joined by spaces; hexadecimal
//
// The MAC of the header covers the metadata, but checking it takes the private key. The CRC only
// detects accidents.
const metadataType = "kvsh-snapshot-v1"

// The metadata continues in a second stanza. Its arguments are the fields of a manifest.Provenance,
// and their CRC:
//
//	-> kvsh-provenance-v1 LOCATION RESTORED SETTINGS CRC
const provenanceType = "kvsh-provenance-v1"

// A snapshot with history has a third stanza, whose argument is a manifest.History:
//
//	-> kvsh-history-v1 HISTORY CRC
const historyType = "kvsh-history-v1"

// A fallback snapshot (fallback.go) has a stanza without arguments instead:
//
//	-> kvsh-fallback-v1
const fallbackType = "kvsh-fallback-v1"

// UnknownKeys is the key count of an encrypted snapshot that has not been decrypted, if no checksum
// or info file (checksum.go) gives the count.
const UnknownKeys = -1

var errBadMetadata = errors.New("the label in the age header is corrupt")

// A headerMetadata is what an encrypted snapshot says about itself in the clear, in its age header.
type headerMetadata struct {
	backup.Info        // without path, counts and sizes
	recipients  string // a digest of the age recipients
}

// stateArgs returns the first five arguments of the first stanza, SOURCE to CREATED. They can be
// checked against the decrypted snapshot.
func stateArgs(i backup.Info) []string {
	return []string{i.Source, i.Place.String(), fmt.Sprint(uint64(i.Rev)), fmt.Sprint(uint64(i.Stamp)), i.Created.UTC().Format(time.RFC3339Nano)}
}

func (m *headerMetadata) stanza() *age.Stanza {
	return stanzaWithCRC(metadataType, append(stateArgs(m.Info), m.recipients)...)
}

func (m *headerMetadata) provenanceStanza() *age.Stanza {
	p := m.Provenance
	return stanzaWithCRC(provenanceType, p.Location.String(), p.Restored.String(), fmt.Sprintf("%016x", p.Settings))
}

func (m *headerMetadata) historyStanza() *age.Stanza {
	return stanzaWithCRC(historyType, m.History.String())
}

// readHistory sets m.History if the header has a stanza for it.
func (m *headerMetadata) readHistory(stanzas []*age.Stanza) error {
	i := slices.IndexFunc(stanzas, func(s *age.Stanza) bool { return s.Type == historyType })
	if i < 0 {
		return nil
	}
	args := stanzas[i].Args
	if len(args) > 0 {
		m.History = manifest.ParseHistory(args[0])
	}
	if !slices.Equal(m.historyStanza().Args, args) {
		return errBadMetadata
	}
	return nil
}

// stanzaWithCRC returns a stanza with the arguments and their CRC.
func stanzaWithCRC(kind string, args ...string) *age.Stanza {
	crc := crc32.ChecksumIEEE([]byte(strings.Join(args, " ")))
	return &age.Stanza{Type: kind, Args: append(args, fmt.Sprintf("%08x", crc))}
}

// findMetadata returns the metadata among the stanzas of a header, or nil if another program has
// encrypted the file.
func findMetadata(stanzas []*age.Stanza) (*headerMetadata, error) {
	i := slices.IndexFunc(stanzas, func(s *age.Stanza) bool { return s.Type == metadataType })
	if i < 0 {
		return nil, nil
	}
	args := stanzas[i].Args
	if len(args) != 7 {
		return nil, errBadMetadata
	}

	// Parse errors are ignored. Instead, each stanza is formatted again and compared with the
	// original, which catches a malformed argument as well as a wrong CRC.
	m := &headerMetadata{Source: args[0], Keys: UnknownKeys, recipients: args[5]}
	_, _ = fmt.Sscanf(args[1], "%d.%d.%d", &m.Place.Inode, &m.Place.Born, &m.Place.Path)
	rev, _ := strconv.ParseUint(args[2], 10, 64)
	stamp, _ := strconv.ParseUint(args[3], 10, 64)
	m.Rev, m.Stamp = engine.Rev(rev), engine.Stamp(stamp)
	m.Created, _ = time.Parse(time.RFC3339Nano, args[4])
	if !slices.Equal(m.stanza().Args, args) {
		return nil, errBadMetadata
	}

	if err := m.readHistory(stanzas); err != nil {
		return nil, err
	}

	m.Provenance.IsFallback = slices.ContainsFunc(stanzas, func(s *age.Stanza) bool { return s.Type == fallbackType })

	// The files of release 0.3.0 have no provenance stanza.
	i = slices.IndexFunc(stanzas, func(s *age.Stanza) bool { return s.Type == provenanceType })
	if i < 0 {
		return m, nil
	}
	args = stanzas[i].Args
	if len(args) != 4 {
		return nil, errBadMetadata
	}

	m.Provenance.Location, m.Provenance.Restored = manifest.ParseLocation(args[0]), manifest.ParseRestore(args[1])
	m.Provenance.Settings, _ = strconv.ParseUint(args[2], 16, 64)
	if !slices.Equal(m.provenanceStanza().Args, args) {
		return nil, errBadMetadata
	}
	return m, nil
}

// ReadHeaderMetadata describes an encrypted snapshot by what can be read without the private key:
// its header and its checksum file. recipients is the Digest of its Recipients. If another program
// has encrypted the file, the error is ErrLocked.
func ReadHeaderMetadata(path string) (info backup.Info, recipients string, err error) {
	f, err := os.Open(path)
	if err != nil {
		return info, "", err
	}
	defer f.Close()
	file, err := f.Stat()
	if err != nil {
		return info, "", err
	}

	// d has no keys, so decrypting fails, but not before d.Unwrap has set d.metadata.
	d := &decoder{name: filepath.Base(path)}
	_, err = d.stream(bufio.NewReader(f))
	sum, _ := readChecksum(path) // The checksum file is optional.
	switch {
	case sum.hasComment && sum.size != file.Size():
		reason := fmt.Sprintf("its %s file says that it had %d bytes", ChecksumSuffix, sum.size)
		return info, "", &engine.CorruptError{File: d.name, Offset: min(sum.size, file.Size()), Reason: reason}
	case sum.hasComment && d.metadata == nil && errors.Is(err, ErrLocked):
		// The comment shows that kvsh has written the file, so the header must have had metadata.
		return info, "", d.classify(errBadMetadata, 0)
	case d.metadata == nil:
		return info, "", err
	case sum.isFromInfoFile && d.metadata.Provenance == manifest.Provenance{}:
		// The releases that write an info file also write the provenance stanza.
		return info, "", d.classify(errBadMetadata, 0)
	}

	info = d.metadata.Info
	info.Path, info.Size = path, file.Size()
	if sum.hasComment {
		info.Keys = sum.keys
	}
	return info, d.metadata.recipients, nil
}

// check returns an error if the metadata and the decrypted snapshot differ in one of the fields of
// stateArgs. m may be nil.
func (m *headerMetadata) check(name string, content backup.Info) error {
	if m == nil || slices.Equal(stateArgs(m.Info), stateArgs(content)) {
		return nil
	}
	return &engine.CorruptError{File: name, Reason: "the label in the age header describes another snapshot than the file contains"}
}

// A metadataRecipient is a recipient that also adds the metadata to the header, and keeps the file
// key for reading the file back.
type metadataRecipient struct {
	age.Recipient
	metadata headerMetadata
	fileKey  []byte
}

// WrapWithLabels implements age.RecipientWithLabels. It returns the stanzas of the wrapped
// recipient, followed by the metadata stanzas. It passes on that recipient's labels, with which age
// keeps post-quantum and classic recipients apart.
func (m *metadataRecipient) WrapWithLabels(fileKey []byte) (stanzas []*age.Stanza, properties []string, err error) {
	m.fileKey = slices.Clone(fileKey)
	if r, ok := m.Recipient.(age.RecipientWithLabels); ok {
		stanzas, properties, err = r.WrapWithLabels(fileKey)
	} else {
		stanzas, err = m.Wrap(fileKey)
	}
	stanzas = append(stanzas, m.metadata.stanza(), m.metadata.provenanceStanza())
	if HasHistory(m.metadata.Info) {
		stanzas = append(stanzas, m.metadata.historyStanza())
	}
	if m.metadata.Provenance.IsFallback {
		stanzas = append(stanzas, &age.Stanza{Type: fallbackType})
	}
	return stanzas, properties, err
}
