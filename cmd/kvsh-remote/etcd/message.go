package etcd

import "encoding/binary"

// A message is a protocol buffer: https://protobuf.dev/programming-guides/encoding/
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

// number appends a field with a number, unless that is 0.
func (m message) number(field int, n uint64) message {
	if n == 0 {
		return m
	}
	return binary.AppendUvarint(binary.AppendUvarint(m, uint64(field)<<3|wireNumber), n)
}

// bytes appends a field with bytes, also if there are none.
func (m message) bytes(field int, b string) message {
	m = binary.AppendUvarint(binary.AppendUvarint(m, uint64(field)<<3|wireBytes), uint64(len(b)))
	return append(m, b...)
}

// message appends a field with a message.
func (m message) message(field int, inner message) message { return m.bytes(field, string(inner)) }

// A field of a message is a number or bytes.
type field struct {
	number uint64
	bytes  message
}

// fields yields the fields. It ends early at one that is damaged or of a type that etcd does not use.
func (m message) fields(yield func(int, field) bool) {
	for len(m) > 0 {
		tag, n := binary.Uvarint(m)
		if n <= 0 {
			return
		}
		m = m[n:]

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

// get returns a field, or an empty one.
func (m message) get(number int) (found field) {
	for n, f := range m.fields {
		if n == number {
			found = f
		}
	}
	return found
}
