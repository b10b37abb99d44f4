package shell

var AcceptLineBreaks = (*Runner).acceptLineBreaks
