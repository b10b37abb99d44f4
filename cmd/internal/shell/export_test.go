package shell

var (
	CheckDryRunPipe   = (*Runner).checkDryRunPipe
	CheckPipeDatabase = (*Runner).checkPipeDatabase
	AcceptLineBreaks  = (*Runner).acceptLineBreaks
)
