package log

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"kvsh/engine"
	"kvsh/engine/vfs"
)

const testSegmentSize = 10 << 10

var testBoot = vfs.BootID{1}

// A parityLog is a log on the disk, with its MARK.
type parityLog struct {
	t      testing.TB
	dir    *vfs.Dir
	mark   Mark
	parity Parity
}

// newParityLog returns a log with one record for each size of a value.
func newParityLog(t testing.TB, sizes ...int) *parityLog {
	l := &parityLog{t: t, dir: vfs.At(vfs.OS, t.TempDir()), mark: Mark{Boot: testBoot, Pos: Position{Segment: 1}}}
	l.must(l.dir.Mkdir(Dir, 0o700))
	l.put(Dir+"/"+SegmentName(1), nil)
	l.parity.Cover(l.dir, []engine.Rev{1}, 0, l.mark.Pos)
	for _, size := range sizes {
		l.commit(size, 'a')
	}
	return l
}

func (l *parityLog) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *parityLog) get(name string) []byte {
	content, err := vfs.ReadFrom(l.dir, name, 0)
	l.must(err)
	return content
}

func (l *parityLog) put(name string, content []byte) {
	l.must(os.WriteFile(filepath.Join(l.dir.Path(), name), content, 0o600))
}

// commit appends a record with a random value, which depends on the seed.
func (l *parityLog) commit(size int, seed byte) {
	at := l.mark.Pos
	value := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed, byte(at.Rev)}).Read(value)
	record, sum := AppendRecord(nil, &Record{Rev: at.Rev + 1, Prev: at.Sum}, []Operation{{Op: OpSet, Key: []byte("k"), Value: value}})

	appender, err := OpenAppender(l.dir.SystemPath(Dir), false, testSegmentSize)
	l.must(err)
	l.must(errors.Join(appender.Append(at.Rev+1, [][]byte{record}), appender.Close()))

	l.parity.Add(at, record, testSegmentSize)
	l.mark.Pos = NextPosition(at, len(record), testSegmentSize)
	l.mark.Pos.Sum, l.mark.Durable = sum, l.mark.Pos.Rev
	l.writeMark()
}

func (l *parityLog) writeMark() {
	f, err := OpenMark(l.dir, os.O_RDWR)
	l.must(err)
	l.must(l.parity.WriteMark(l.dir, &f, &l.mark))
	l.must(f.Close())
}

func (l *parityLog) rebuild(boot vfs.BootID) *Rebuilt {
	rebuilt, err := Rebuild(l.t.Context(), l.dir, boot)
	l.must(err)
	return rebuilt
}

// withBadSector returns a copy of content in which a sector is filled with one byte.
func withBadSector(content []byte, offset int, filler byte) []byte {
	bad := bytes.Clone(content)
	copy(bad[offset:], bytes.Repeat([]byte{filler}, sectorSize))
	return bad
}

var firstSegment = Dir + "/" + SegmentName(1)

// Any one sector of any segment is rebuilt.
func TestRebuild(t *testing.T) {
	l := newParityLog(t, 10, 5000, 300, 30_000, 100, 4000, 4000, 4000, 1, 700)
	if rebuilt := l.rebuild(testBoot); rebuilt != nil {
		t.Fatalf("Rebuild returns %s for an intact log", rebuilt.File)
	}

	segments, _, err := List(l.dir)
	l.must(err)
	for _, s := range segments {
		good := l.get(s.File())
		var damaged [][]byte
		for offset := 0; offset < len(good); offset += sectorSize {
			damaged = append(damaged, withBadSector(good, offset, 0), withBadSector(good, offset, 0x55))
		}

		for i, bad := range damaged {
			l.put(s.File(), bad)
			rebuilt := l.rebuild(testBoot)
			if rebuilt == nil || rebuilt.File != s.File() || !bytes.Equal(rebuilt.Content, good) {
				t.Fatalf("damage %d of %s is not rebuilt", i, s.File())
			}

			info, err := l.dir.Stat(rebuilt.File)
			if err != nil {
				t.Fatal(err)
			}
			patched := &vfs.Patched{FS: vfs.OS}
			patched.Add(info, vfs.Content(rebuilt.Content))
			dir := vfs.At(patched, l.dir.Path())
			if got, err := ReadSegmentFrom(dir, s.File(), 0); err != nil || !bytes.Equal(got, good) {
				t.Fatalf("with the patch, %s has %d bytes, %v; want the %d original ones", s.File(), len(got), err, len(good))
			}
		}
		l.put(s.File(), good)
	}
}

// The parity that commits have added up equals the one that is computed from the files.
func TestCover(t *testing.T) {
	l := newParityLog(t, 10, 5000, 30_000, 100, 11_000, 1, 700)
	firsts, _, err := ListSegments(l.dir, Dir)
	l.must(err)

	var computed Parity
	computed.Cover(l.dir, firsts, 0, l.mark.Pos)
	if !bytes.Equal(computed.file[parityFirstAt:], l.parity.file[parityFirstAt:]) {
		t.Error("the computed parity differs from the one in MARK")
	}
	if computed.Cover(l.dir, firsts, 2, l.mark.Pos) {
		t.Error("Cover computes the parity again although the first segment still has an unflushed record")
	}
	if !computed.Cover(l.dir, firsts, 3, l.mark.Pos) || computed.first() != 4 {
		t.Errorf("after a flush of revision 3, the parity begins at segment %d, want 4", computed.first())
	}

	l.put(firstSegment, withBadSector(l.get(firstSegment), sectorSize, 0))
	if computed.Cover(l.dir, firsts, 0, l.mark.Pos); computed.first() != 0 {
		t.Error("Cover makes a parity of a damaged log")
	}
}

func TestRebuildRefuses(t *testing.T) {
	otherBoot := vfs.BootID{2}
	damage := func(l *parityLog, offset int) { l.put(firstSegment, withBadSector(l.get(firstSegment), offset, 0)) }
	for name, prepare := range map[string]func(*parityLog){
		"two bad sectors": func(l *parityLog) {
			damage(l, 0)
			damage(l, sectorSize)
		},
		"the end is cut off": func(l *parityLog) { l.put(firstSegment, l.get(firstSegment)[:5000]) },
		"MARK is torn": func(l *parityLog) {
			older := l.get(MarkFile)
			l.commit(4100, 'a')
			l.put(MarkFile, append(l.get(MarkFile)[:sectorSize], older[sectorSize:]...))
			damage(l, 0)
		},
		"the mark was moved without the parity": func(l *parityLog) {
			older := l.get(MarkFile)
			l.commit(10, 'a')
			l.put(MarkFile, append(l.get(MarkFile)[:MarkSize], older[MarkSize:]...))
			damage(l, 0)
		},
		"MARK is from another history": func(l *parityLog) {
			other := newParityLog(l.t, 3000, 3000)
			other.commit(10, 'b')
			l.commit(20, 'a')
			l.put(MarkFile, other.get(MarkFile))
		},
		"a power failure has cut a record that was not durable": func(l *parityLog) {
			l.mark.Durable = 1
			l.writeMark()
			l.put(firstSegment, l.get(firstSegment)[:5000])
		},
		"a power failure has torn a record that was not durable": func(l *parityLog) {
			l.mark.Durable = 1
			l.writeMark()
			damage(l, sectorSize)
		},
		"the sector had a commit that an older MARK lacks": func(l *parityLog) {
			older := l.get(MarkFile)
			l.commit(10, 'a')
			l.put(MarkFile, older)
			damage(l, sectorSize)
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newParityLog(t, 3000, 3000)
			prepare(l)
			if rebuilt := l.rebuild(otherBoot); rebuilt != nil {
				t.Errorf("Rebuild returns %s, changed at %d", rebuilt.File, rebuilt.Offset)
			}
		})
	}
}

func TestRebuildCanceled(t *testing.T) {
	l := newParityLog(t, 3000)
	l.put(firstSegment, withBadSector(l.get(firstSegment), 0, 0))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Rebuild(ctx, l.dir, testBoot); !errors.Is(err, context.Canceled) {
		t.Errorf("Rebuild = %v, want context.Canceled", err)
	}
}

// Whatever a parity with the right checksum says, Rebuild returns the original segment or nothing.
func FuzzParity(f *testing.F) {
	l := newParityLog(f, 3000, 3000, 5000, 10)
	good, intact := l.get(firstSegment), l.parity
	f.Add([]byte{}, uint16(0), uint16(0))
	f.Add([]byte{1}, uint16(5000), uint16(0))
	f.Add([]byte{0, 0, 0, 0, 0, 0, 0, 0, 0, 1}, uint16(0), uint16(300))
	f.Fuzz(func(t *testing.T, change []byte, badAt, cut uint16) {
		l.t, l.parity = t, intact
		for i, b := range change[:min(len(change), sectorSize)] {
			l.parity.file[parityFirstAt+i] ^= b
		}
		l.writeMark()
		bad := bytes.Clone(good)
		bad[int(badAt)%len(bad)]++
		l.put(firstSegment, bad[:len(bad)-int(cut)%len(bad)])

		if rebuilt := l.rebuild(testBoot); rebuilt != nil && !bytes.Equal(rebuilt.Content, good) {
			t.Errorf("Rebuild returns wrong bytes for %s", rebuilt.File)
		}
	})
}
