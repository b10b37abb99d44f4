package etcd

import "encoding/binary"

// A message is an encoded protocol buffer: https://protobuf.dev/programming-guides/encoding/
//
// kvsh builds and parses the few messages that it needs without generated code. A message is a
// series of fields. Each begins with a varint tag, the field number << 3 | the wire type, and goes
// on with either a varint, or a length and that many bytes. For example, a RangeRequest:
//
//	message(nil).bytes(rangeFrom, "a").number(rangeLimit, 5)   is   0a 01 61  18 05
//
// Like append, the methods that add a field may reuse the memory of their receiver.
type message []byte

// These are the numbers of the fields that kvsh uses, by message. They are from etcd's api/etcdserverpb/rpc.proto and
// api/mvccpb/kv.proto.
const (
	responseHeader                = 1       // every response
	headerCluster, headerRevision = 1, 3    // ResponseHeader
	pairKey, pairMod, pairValue   = 1, 3, 5 // KeyValue

	rangeFrom, rangeTo                    = 1, 2    // RangeRequest, DeleteRangeRequest and WatchCreateRequest
	rangeLimit, rangeOrder, rangeKeysOnly = 3, 5, 8 // RangeRequest
	rangePairs, rangeCount                = 2, 4    // RangeResponse
	putKey, putValue, putLease            = 1, 2, 3 // PutRequest

	txnCondition, thenBranch, elseBranch                 = 1, 2, 3    // TxnRequest
	txnSucceeded, txnResponses                           = 2, 3       // TxnResponse
	kindRange, kindPut, kindRemove, kindTxn              = 1, 2, 3, 4 // RequestOp and ResponseOp
	compareResult, compareTarget, compareKey, compareMod = 1, 2, 3, 6 // Compare

	watchCreate, watchStart, watchEvents = 1, 3, 11 // WatchRequest, WatchCreateRequest and WatchResponse
	leaseSeconds, leaseID                = 1, 2     // LeaseGrantRequest and LeaseGrantResponse
	authUser, authPassword, authToken    = 1, 2, 2  // AuthenticateRequest (the first two) and AuthenticateResponse
)

// These are values of the fields rangeOrder, compareResult and compareTarget.
const orderDescending, resultGreater, targetMod = 2, 1, 2

const wireNumber, wireBytes = 0, 2 // the types of fields, in the low three bits of a tag

// number appends a varint field. It omits 0, which is the default value of a missing field.
func (m message) number(field int, n uint64) message {
	if n == 0 {
		return m
	}
	return binary.AppendUvarint(binary.AppendUvarint(m, uint64(field)<<3|wireNumber), n)
}

// bytes appends a string or bytes field, even if b is empty.
func (m message) bytes(field int, b string) message {
	m = binary.AppendUvarint(binary.AppendUvarint(m, uint64(field)<<3|wireBytes), uint64(len(b)))
	return append(m, b...)
}

// message appends a field that holds a nested message.
func (m message) message(field int, inner message) message { return m.bytes(field, string(inner)) }

// A field is the value of a decoded field. If the field holds bytes, number is their length, and
// bytes points into the enclosing message.
type field struct {
	number uint64
	bytes  message
}

// fields yields the field number and the value of each field. It stops without an error at a field
// that is malformed, or has a wire type other than wireNumber and wireBytes.
func (m message) fields(yield func(int, field) bool) {
	for len(m) > 0 {
		tag, n := binary.Uvarint(m)
		if n <= 0 {
			return
		}
		m = m[n:]

		// Both wire types go on with a varint: the value itself, or the length of the bytes.
		var f field
		if f.number, n = binary.Uvarint(m); n <= 0 {
			return
		}
		m = m[n:]
		switch tag & 7 {
		case wireNumber:
		case wireBytes:
			if f.number > uint64(len(m)) {
				return
			}
			f.bytes, m = m[:f.number], m[f.number:]
		default:
			return
		}

		if !yield(int(tag>>3), f) {
			return
		}
	}
}

// get returns the last field with the given field number, or the zero field if there is none.
func (m message) get(number int) (found field) {
	for n, f := range m.fields {
		if n == number {
			found = f
		}
	}
	return found
}
