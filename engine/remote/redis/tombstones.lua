-- Takes one step of a ZSCAN from the cursor ARGV[1]. Returns the next cursor, and pairs of a deleted key and its version.
local data, keys, gone = unpack(KEYS)
local step = redis.call('ZSCAN', gone, ARGV[1], 'COUNT', 1000)
local found = {}
for i = 1, #step[2], 2 do
  local key = step[2][i]
  local version = not redis.call('ZSCORE', keys, key) and redis.call('HGET', data, key) -- gone also has the keys that expire
  if version then found[#found + 1], found[#found + 2] = key, version end
end
return {step[1], found}
