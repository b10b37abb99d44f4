// Package redisfile reads the dumps and append-only files of Redis and Valkey, and writes Redis
// commands.
package redisfile
