package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"kvsh/scripts/etcdtest"
	"kvsh/scripts/redistest"
)

// A textServer is a server whose data can be saved and loaded as text. It does not use kvsh's own
// clients or codecs, so a change to them cannot also change what a fixture means.
type textServer interface {
	url(database string) string
	dump(t *testing.T) string
	load(t *testing.T, text string)
}

var serverKinds = []struct {
	name  string
	start func(t *testing.T) textServer
}{
	{"redis", func(t *testing.T) textServer { return textRedis{redistest.Start(t, "--appendfsync", "no")} }},
	{"etcd", func(t *testing.T) textServer { return textEtcd{etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts()} }},
}

// The text of a textRedis is input for redis-cli, with one command for each field, member or entry.
type textRedis struct{ *redistest.Server }

// dumpScript returns the lines of that text. It leaves out the keys that expire, such as locks.
const dumpScript = `
local lines = {}
local function escape(c) return string.format('\\x%02x', c:byte()) end
local function add(command, key, ...)
  local line = command .. ' ' .. key
  for _, word in ipairs({...}) do line = line .. ' "' .. word:gsub('[%c"\\\128-\255]', escape) .. '"' end
  table.insert(lines, line)
end

local keys = redis.call('KEYS', '*')
table.sort(keys)
for _, key in ipairs(keys) do
  local kind = redis.call('TYPE', key).ok
  if kind == 'hash' then
    local all = redis.call('HGETALL', key)
    for i = 1, #all, 2 do add('HSET', key, all[i], all[i+1]) end
  elseif kind == 'zset' then
    local all = redis.call('ZRANGE', key, 0, -1, 'WITHSCORES')
    for i = 1, #all, 2 do add('ZADD', key, all[i+1], all[i]) end
  elseif kind == 'stream' then
    for _, entry in ipairs(redis.call('XRANGE', key, '-', '+')) do add('XADD', key, entry[1], unpack(entry[2])) end
  elseif redis.call('TTL', key) < 0 then
    error('cannot dump the ' .. kind .. ' ' .. key)
  end
end
return lines`

func (r textRedis) url(database string) string { return "redis://" + r.Addr() + "/" + database }

func (r textRedis) dump(t *testing.T) string {
	text := r.Ask("EVAL", dumpScript, "0")
	if !strings.HasPrefix(text, "HSET ") {
		t.Fatalf("the dump of Redis fails: %s", text)
	}
	return text + "\n"
}

func (r textRedis) load(t *testing.T, text string) {
	// With --no-raw, redis-cli marks each error. Its exit status does not show them.
	c := exec.Command("redis-cli", "--no-raw", "-p", fmt.Sprint(r.Port))
	c.Stdin = strings.NewReader(text)
	out, err := c.CombinedOutput()
	if err != nil || bytes.Contains(out, []byte("(error)")) || bytes.Contains(out, []byte("Invalid")) {
		t.Fatalf("redis-cli: %v: %s", err, out)
	}
}

// The text of a textEtcd has a line for each key: the key and its value, both quoted as in Go.
type textEtcd struct{ host string }

func (e textEtcd) url(database string) string { return "etcd://" + e.host + "/" + database }

// dump leaves out the keys that expire, such as locks.
func (e textEtcd) dump(t *testing.T) string {
	var answer struct {
		KVs []struct {
			Key, Value []byte
			Lease      string
		}
	}
	everyKey := map[string][]byte{"key": {0}, "range_end": {0}}
	if err := json.Unmarshal(e.call(t, "range", everyKey), &answer); err != nil {
		t.Fatal(err)
	}

	var text strings.Builder
	for _, kv := range answer.KVs {
		if kv.Lease == "" {
			fmt.Fprintf(&text, "%+q %+q\n", kv.Key, kv.Value)
		}
	}
	return text.String()
}

func (e textEtcd) load(t *testing.T, text string) {
	for line := range strings.Lines(text) {
		var key, value []byte
		if _, err := fmt.Sscanf(line, "%q %q\n", &key, &value); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		e.call(t, "put", map[string][]byte{"key": key, "value": value})
	}
}

// call calls a method of etcd's JSON gateway, and returns the answer.
func (e textEtcd) call(t *testing.T, method string, request map[string][]byte) []byte {
	body, _ := json.Marshal(request) // Bytes can always be encoded.
	response, err := http.Post("http://"+e.host+"/v3/kv/"+method, "application/json", bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s = %s, %v: %s", method, response.Status, err, answer)
	}
	return answer
}
