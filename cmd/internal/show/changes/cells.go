package changes

// OpName returns the name under which the output shows a write: "del" or "set".
func OpName(isDelete bool) string {
	if isDelete {
		return "del"
	}
	return "set"
}

// ValueCell returns a written value as a cell for format.Rows. For a delete it returns nil, which
// is an absent cell and differs from an empty value.
func ValueCell(isDelete bool, value []byte) any {
	if isDelete {
		return nil
	}
	return value
}

// OrAbsent returns a text as a cell for format.Rows, or nil, the absent cell, if the text is empty.
func OrAbsent(text string) any {
	if text == "" {
		return nil
	}
	return text
}
