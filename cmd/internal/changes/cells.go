package changes

// OpName returns the command that stands for a change in the output.
func OpName(isDelete bool) string {
	if isDelete {
		return "del"
	}
	return "set"
}

// ValueCell returns the cell of a written value. After a delete, it is absent.
func ValueCell(isDelete bool, value []byte) any {
	if isDelete {
		return nil
	}
	return value
}

// OrAbsent returns the cell of a text. An empty text is an absent cell.
func OrAbsent(text string) any {
	if text == "" {
		return nil
	}
	return text
}
