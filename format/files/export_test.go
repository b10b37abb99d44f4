package files

var WithFlags = ImportOptions.with
