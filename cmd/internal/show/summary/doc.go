// Package summary shows statistics about fields and groups of keys, for stats and info.
package summary
