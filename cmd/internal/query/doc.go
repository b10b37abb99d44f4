// Package query selects keys by glob pattern, prefix, regular expression, --where condition, revision or column family.
// It also groups keys into namespaces, such as user: in user:1.
package query
