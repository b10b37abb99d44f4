// Package redisfile reads the dumps and append-only files of Redis and Valkey, and writes Redis
// commands.
//
// A dump (RDB) is a binary snapshot; see rdb.go. An append-only file is a log of commands in the
// Redis protocol (RESP), which the reader replays; see resp.go. It may begin with a dump, and may
// be split into several files; see aof.go.
package redisfile
