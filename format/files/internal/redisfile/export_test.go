package redisfile

const MaxCacheSize = maxCacheSize

var (
	AppendLZF      = appendLZF
	UnpackIntset   = unpackIntset
	UnpackListpack = unpackListpack
	UnpackZiplist  = unpackZiplist
)
