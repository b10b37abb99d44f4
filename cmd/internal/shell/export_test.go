package shell

var (
	CheckPipeDatabase = (*Runner).checkPipeDatabase
	AcceptLineBreaks  = (*Runner).acceptLineBreaks
)
