-- Returns the fields of the head that parseHead reads, and the versions of the first keys in ARGV: about 1 MiB of them, but at
-- least two.
local data, head = unpack(KEYS)
local versions, size = {}, 0
for i, key in ipairs(ARGV) do
  versions[i] = redis.call('HGET', data, key)
  size = size + #(versions[i] or '')
  if size > 2^20 and i >= 2 then break end
end
return {redis.call('HMGET', head, 'rev', 'first', 'trimmed', 'id', 'acks', 'hi', 'lo'), versions}
