package files

const TrialSize = trialSize

var WithFlags = ImportOptions.with
