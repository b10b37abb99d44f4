module kvsh/scripts/bench/peers

go 1.27.0

require (
	github.com/tidwall/wal v1.2.1
	go.etcd.io/bbolt v1.5.1
	kvsh v0.0.0
)

require (
	github.com/tidwall/gjson v1.22.4 // indirect
	github.com/tidwall/match v1.2.3 // indirect
	github.com/tidwall/pretty v1.4.0 // indirect
	github.com/tidwall/tinylru v1.2.1 // indirect
	golang.org/x/sys v0.51.0 // indirect
)

replace kvsh => ../../..
