package child

import (
	"encoding/binary"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"time"
)

// Start runs a program through a keeper, a second kvsh process that supervises the program and its
// descendants (the run); see keeper.go. kvsh and the keeper talk over a Unix socket that is the
// keeper's stdin. kvsh sends orders, and the keeper sends reports. For example, if a program
// succeeds but leaves a process behind:
//
//	kvsh                     keeper
//	orderStart, launch  -->
//	                    <--  reportStarted
//	                    <--  reportExited
//	orderLeave          -->
//
// The messages carry no version, because a keeper runs the same executable as its kvsh; see
// startKeeper.

// A message is an order or a report. It is encoded as follows:
//
//	offset  size  field
//	0       1     kind
//	1       4     value, little-endian
//	5       -     only for orderStart: an encoded launch, whose size is value
type message struct {
	kind   kind
	value  int
	launch *launch // nil unless kind is orderStart
}

const headerSize = 5

// A kind says what a message means, and how its value is used.
type kind byte

const (
	orderStart           kind = iota // start a program
	orderForward                     // send the signal in value to the program, unless its process group has received it
	orderStop                        // the same, for a signal that stops the run
	orderTimeOut                     // send SIGTERM to all processes of the run at once, except its loggers
	orderWait                        // after reportExited: wait for the remaining processes, but do not signal them
	orderCleanUp                     // after reportExited: terminate the processes that remain value milliseconds after the exit
	orderCleanUpAttached             // like orderCleanUp, but the processes that ignore SIGHUP no longer belong to the run
	orderLeave                       // after reportExited: exit, and leave the remaining processes alone
	orderKill                        // kill all processes of the run

	reportStarted    // value is the process ID of the program
	reportNotStarted // value is an errno
	reportSignal     // the keeper itself has received the signal in value
	reportExited     // the program has exited with the wait status in value, and left processes behind
	reportEnded      // the run is over and its lock file is closed; value is the wait status of the program
)

// A launch is everything that a keeper needs to start a program.
type launch struct {
	path         string
	args, env    []string
	files        []int         // descriptors of stdin, stdout, stderr and, optionally, a lock file
	inheritsLock bool          // the program gets the lock file too
	programOnly  bool          // if kvsh dies, the processes that outlive the program may live on
	killDelay    time.Duration // between SIGTERM and SIGKILL if kvsh dies; 0: no SIGKILL
}

const (
	standardFiles = 3
	maxFiles      = standardFiles + 1
)

// The flags of an encoded launch.
const (
	flagInheritsLock = 1 << iota
	flagProgramOnly
)

// encode returns the launch without its files, which travel as ancillary data. The numbers are
// little-endian:
//
//	offset  size  field
//	0       8     killDelay, in nanoseconds
//	8       4     the number of arguments
//	12      1     flags
//	13      -     the path, the arguments and the environment, separated by NULs
func (l *launch) encode() []byte {
	b := binary.LittleEndian.AppendUint64(nil, uint64(l.killDelay))
	b = binary.LittleEndian.AppendUint32(b, uint32(len(l.args)))
	b = append(b, 0)
	if l.inheritsLock {
		b[12] |= flagInheritsLock
	}
	if l.programOnly {
		b[12] |= flagProgramOnly
	}

	b = append(b, l.path...)
	for _, texts := range [][]string{l.args, l.env} {
		for _, text := range texts {
			b = append(append(b, 0), text...)
		}
	}
	return b
}

// decodeLaunch is the inverse of encode. It does not validate b, which comes from kvsh itself.
func decodeLaunch(b []byte, files []int) *launch {
	texts := strings.Split(string(b[13:]), "\x00")
	envStart := 1 + binary.LittleEndian.Uint32(b[8:])
	return &launch{
		path: texts[0], args: texts[1:envStart], env: texts[envStart:], files: files,
		inheritsLock: b[12]&flagInheritsLock != 0, programOnly: b[12]&flagProgramOnly != 0,
		killDelay: time.Duration(binary.LittleEndian.Uint64(b)),
	}
}

// A link is one end of the socket between kvsh and a keeper.
type link struct {
	socket   *net.UnixConn
	messages chan message // closed when either end closes the socket
}

// newLink starts a goroutine that receives messages from the socket f. The link uses a duplicate of
// f, so the caller may close f.
func newLink(f *os.File) (*link, error) {
	conn, err := net.FileConn(f)
	if err != nil {
		return nil, err
	}
	socket, ok := conn.(*net.UnixConn)
	if !ok {
		conn.Close()
		return nil, syscall.ENOTSOCK
	}

	l := &link{socket: socket, messages: make(chan message)}
	go func() {
		defer close(l.messages)
		for {
			m, err := l.receive()
			if err != nil {
				return
			}
			l.messages <- m
		}
	}()
	return l, nil
}

// send sends a message without a launch. It ignores errors: a write can fail only if the other
// process has died, and the caller learns of that when l.messages is closed.
func (l *link) send(k kind, value int) { _, _ = l.socket.Write(header(k, value)) }

// sendLaunch sends orderStart. The descriptors of the launch are attached to the header.
func (l *link) sendLaunch(launch *launch) error {
	body := launch.encode()
	_, _, err := l.socket.WriteMsgUnix(header(orderStart, len(body)), syscall.UnixRights(launch.files...), nil)
	if err == nil {
		_, err = l.socket.Write(body)
	}
	return err
}

func header(k kind, value int) []byte {
	return binary.LittleEndian.AppendUint32([]byte{byte(k)}, uint32(value))
}

// receive waits for the next message. For orderStart, the receiver must close the descriptors in
// the launch.
func (l *link) receive() (message, error) {
	// rights receives the ancillary data, in which a descriptor takes 4 bytes.
	head, rights := make([]byte, headerSize), make([]byte, syscall.CmsgSpace(4*maxFiles))
	n, rightsSize, _, _, err := l.socket.ReadMsgUnix(head, rights)
	if err != nil {
		return message{}, err
	}
	if _, err := io.ReadFull(l.socket, head[n:]); err != nil {
		return message{}, err
	}
	m := message{kind: kind(head[0]), value: int(binary.LittleEndian.Uint32(head[1:]))}
	if m.kind != orderStart {
		return m, nil
	}

	controls, err := syscall.ParseSocketControlMessage(rights[:rightsSize])
	if err != nil || len(controls) != 1 {
		return message{}, syscall.EBADMSG
	}
	files, err := syscall.ParseUnixRights(&controls[0])
	if err != nil {
		return message{}, err
	}

	body := make([]byte, m.value)
	if _, err := io.ReadFull(l.socket, body); err != nil {
		return message{}, err
	}
	m.launch = decodeLaunch(body, files)
	return m, nil
}
