package shell

var CheckDryRunPipe = (*Runner).checkDryRunPipe
