package files

import (
	"fmt"
)

// rdbParts describes what follows a byte in a dump by the name of the type and its parts:
//
//	n length   s string   f number as text, with its length in a byte   1 4 8 that many bytes
//	( ) a count, and so many times what is between the brackets   m data of a module
var rdbParts = map[byte][2]string{
	1: {"list", "(s)"}, 10: {"list", "s"}, 14: {"list", "(s)"}, 18: {"list", "(ns)"},
	2: {"set", "(s)"}, 11: {"set", "s"}, 20: {"set", "s"},
	3: {"zset", "(sf)"}, 5: {"zset", "(s8)"}, 12: {"zset", "s"}, 17: {"zset", "s"},
	4: {"hash", "(ss)"}, 9: {"hash", "s"}, 13: {"hash", "s"}, 16: {"hash", "s"},
	22: {"hash", "(nss)"}, 23: {"hash", "s"}, 24: {"hash", "8(nss)"}, 25: {"hash", "8s"},
	7:  {"module", "nm"},
	28: {"array", ""}, // see array
	15: {"stream", "(ss)nnn(snn(88 8n)(s8(88)))"},
	19: {"stream", "(ss)nnnnnnnn(snnn(88 8n)(s8(88)))"},
	21: {"stream", "(ss)nnnnnnnn(snnn(88 8n)(s88(88)))"},
	26: {"stream", "(ss)nnnnnnnn(snnn(88 8n)(s88(88)))nn(s(snn))nn"},
	27: {"stream", "(ss)nnnnnnnn(snnn(88 8n)(s88(88))(88))nn(s(snn))nn"},

	// What is not about a key: functions, figures, what Redis keeps for eviction.
	243: {"", "(4m)"}, 244: {"", "nnn"}, 245: {"", "s"}, 247: {"", "nnnm"}, 248: {"", "n"}, 249: {"", "1"}, 250: {"", "ss"}, 251: {"", "nn"},
}

// valkeyParts describes the types that mean something else in a dump of Valkey.
var valkeyParts = map[byte][2]string{22: {"hash", "(ss8)"}}

// pass reads parts that are not imported, as rdbParts describes them.
func (m *redisReader) pass(parts string) (err error) {
	for i := 0; i < len(parts) && err == nil; i++ {
		switch part := parts[i]; part {
		case 'n':
			_, _, err = m.length()
		case 's':
			_, err = m.string(nil, 0)
		case '1', '4', '8':
			err = m.discard(uint64(part - '0'))
		case 'f':
			var b []byte
			if b, err = m.take(1); err == nil && b[0] < 253 { // else it is infinite or no number
				err = m.discard(uint64(b[0]))
			}
		case 'm':
			err = m.module()
		case '(':
			end := i + 1
			for depth := 1; depth > 0; end++ {
				if parts[end] == '(' {
					depth++
				} else if parts[end] == ')' {
					depth--
				}
			}
			var n uint64
			for n, _, err = m.length(); n > 0 && err == nil; n-- {
				err = m.pass(parts[i+1 : end-1])
			}
			i = end - 1
		}
	}
	return err
}

// array reads an array, of elements with a place, a type, and a string or 8 bytes.
func (m *redisReader) array() error {
	count, _, err := m.length()
	if err != nil {
		return err
	}
	hasNext, _, err := m.length()
	if hasNext == 1 && err == nil {
		_, _, err = m.length()
	}
	for ; count > 0 && err == nil; count-- {
		var kind uint64
		if _, _, err = m.length(); err == nil {
			kind, _, err = m.length()
		}
		if err == nil && (kind == 1 || kind == 2) { // an integer or a float
			err = m.discard(8)
		} else if err == nil {
			_, err = m.string(nil, 0)
		}
	}
	return err
}

// module reads the data of a module, which says of itself how it is built.
func (m *redisReader) module() error {
	for {
		code, _, err := m.length()
		if err != nil || code == 0 {
			return err
		}
		if code > 5 {
			return m.fail(0, fmt.Sprintf("unknown module data: %d", code))
		}
		if err := m.pass([]string{"n", "n", "4", "8", "s"}[code-1]); err != nil {
			return err
		}
	}
}
