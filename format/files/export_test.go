package files

const TrialSize = trialSize

func (o ImportOptions) With(flags []string) ImportOptions { return o.with(flags) }
