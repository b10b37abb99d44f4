package codec

import (
	"bytes"
)

// JoinKey appends to dst a composite key that consists of the cells separated by colons. Colons and backslashes within
// a cell are escaped with a backslash, so different cells never produce the same key.
func JoinKey(dst []byte, cells [][]byte) []byte {
	for i, cell := range cells {
		if i > 0 {
			dst = append(dst, ':')
		}
		for _, c := range cell {
			if c == ':' || c == '\\' {
				dst = append(dst, '\\')
			}
			dst = append(dst, c)
		}
	}
	return dst
}

// SplitKey is the inverse of JoinKey. It returns nil if JoinKey cannot produce key.
func SplitKey(key []byte) [][]byte {
	cells := [][]byte{{}}
	for i := 0; i < len(key); i++ {
		if key[i] == ':' {
			cells = append(cells, []byte{})
			continue
		}
		if key[i] == '\\' && i+1 < len(key) {
			i++
		}
		cells[len(cells)-1] = append(cells[len(cells)-1], key[i])
	}
	if !bytes.Equal(JoinKey(nil, cells), key) {
		return nil
	}
	return cells
}
