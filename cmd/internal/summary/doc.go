// Package summary shows figures about fields and groups of keys, for stats and info.
package summary
