package engine

// A Notice tells the caller about an event that is not an error and was not requested, such as the
// creation of the database or the recovery from a crash.
type Notice struct {
	Kind NoticeKind // zero if the notice is of none of the kinds below
	Text string     // one line to show to the user; its wording may change
}

// A NoticeKind lets a program act on a notice without reading its text. Later releases may add kinds.
type NoticeKind int

const (
	NoticeCreated     NoticeKind = iota + 1 // the database was created
	NoticeQuarantined                       // recovery moved data from the log to quarantine/
	NoticeWarning                           // something needs attention, such as lost data, so even a quiet program should show it
	NoticeNetwork                           // the database is on a network file system, which is not supported
)
