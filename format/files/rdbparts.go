package files

import (
	"fmt"
)

// rdbLayouts maps each RDB type code or opcode to the name of the type and the layout of the data that follows:
//
//	n length   s string   f number as text, with its length in a byte   1 4 8 that many bytes
//	( ) a count, and so many times what is between the brackets   m data of a module
var rdbLayouts = map[byte][2]string{
	1: {"list", "(s)"}, 10: {"list", "s"}, 14: {"list", "(s)"}, 18: {"list", "(ns)"},
	2: {"set", "(s)"}, 11: {"set", "s"}, 20: {"set", "s"},
	3: {"zset", "(sf)"}, 5: {"zset", "(s8)"}, 12: {"zset", "s"}, 17: {"zset", "s"},
	4: {"hash", "(ss)"}, 9: {"hash", "s"}, 13: {"hash", "s"}, 16: {"hash", "s"},
	22: {"hash", "(nss)"}, 23: {"hash", "s"}, 24: {"hash", "8(nss)"}, 25: {"hash", "8s"},
	7:  {"module", "nm"},
	28: {"array", ""}, // see skipArray
	15: {"stream", "(ss)nnn(snn(88 8n)(s8(88)))"},
	19: {"stream", "(ss)nnnnnnnn(snnn(88 8n)(s8(88)))"},
	21: {"stream", "(ss)nnnnnnnn(snnn(88 8n)(s88(88)))"},
	26: {"stream", "(ss)nnnnnnnn(snnn(88 8n)(s88(88)))nn(s(snn))nn"},
	27: {"stream", "(ss)nnnnnnnn(snnn(88 8n)(s88(88))(88))nn(s(snn))nn"},

	// Opcodes without a key: functions, metadata and eviction statistics.
	243: {"", "(4m)"}, 244: {"", "nnn"}, 245: {"", "s"}, 247: {"", "nnnm"}, 248: {"", "n"}, 249: {"", "1"}, 250: {"", "ss"}, 251: {"", "nn"},
}

// valkeyLayouts describes the type codes that have a different meaning in Valkey.
var valkeyLayouts = map[byte][2]string{22: {"hash", "(ss8)"}}

// skipLayout skips data that is not imported. parts is a layout from rdbLayouts.
func (m *redisReader) skipLayout(parts string) (err error) {
	for i := 0; i < len(parts) && err == nil; i++ {
		switch part := parts[i]; part {
		case 'n':
			_, _, err = m.readLength()
		case 's':
			_, err = m.readString(nil, 0)
		case '1', '4', '8':
			err = m.discard(uint64(part - '0'))
		case 'f':
			var b []byte
			b, err = m.readBytes(1)
			if err == nil && b[0] < 253 { // 253 to 255 encode NaN and the infinities
				err = m.discard(uint64(b[0]))
			}
		case 'm':
			err = m.skipModule()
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
			for n, _, err = m.readLength(); n > 0 && err == nil; n-- {
				err = m.skipLayout(parts[i+1 : end-1])
			}
			i = end - 1
		}
	}
	return err
}

// skipArray skips an array. Each element has an index, a type, and either a string or 8 bytes.
func (m *redisReader) skipArray() error {
	count, _, err := m.readLength()
	if err != nil {
		return err
	}
	hasNext, _, err := m.readLength()
	if hasNext == 1 && err == nil {
		_, _, err = m.readLength()
	}
	for ; count > 0 && err == nil; count-- {
		var kind uint64
		_, _, err = m.readLength()
		if err == nil {
			kind, _, err = m.readLength()
		}
		if err == nil && (kind == 1 || kind == 2) { // an integer or a float
			err = m.discard(8)
		} else if err == nil {
			_, err = m.readString(nil, 0)
		}
	}
	return err
}

// skipModule skips the data of a Redis module, in which each item is tagged with its type.
func (m *redisReader) skipModule() error {
	for {
		code, _, err := m.readLength()
		if err != nil || code == 0 {
			return err
		}
		if code > 5 {
			return m.errorAt(0, fmt.Sprintf("unknown module data: %d", code))
		}
		if err := m.skipLayout([]string{"n", "n", "4", "8", "s"}[code-1]); err != nil {
			return err
		}
	}
}
