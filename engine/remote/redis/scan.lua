-- Returns the newest revision, and keys of a range with their versions: at most ARGV[4] keys and about 1 MiB. ARGV has
-- the command, its two ends, the limit, and 1 to leave out the values. The last result is how many keys are left.
local found = redis.call(ARGV[1], KEYS[2], ARGV[2], ARGV[3], 'LIMIT', 0, ARGV[4])
local evicted = 'part of the database is missing, probably evicted; restore a backup under another name'
if redis.call('HGET', KEYS[5], 'evicted') or #found == 0 and lacksKeys() then return server.error_reply(evicted) end
local keys, versions, size = {}, {}, 0
for i, key in ipairs(found) do
  local v = redis.call('HGET', KEYS[1], key)
  if not v and isEmpty() then return {redis.call('HGET', KEYS[5], 'rev'), {}, {}, 0} end
  if not v then return server.error_reply(evicted) end
  if ARGV[5] == '1' then v = v:match('^%S+ %S+ %S+ %S+ %S+ ') or v end -- The client reports a malformed version.
  keys[i], versions[i], size = key, v, size + #v
  if size > 1048576 then break end
end
local left = 0
if #keys == tonumber(ARGV[4]) or #keys < #found then
  local from, to = ARGV[2], ARGV[3]
  if ARGV[1] == 'ZREVRANGEBYLEX' then from, to = to, from end
  left = redis.call('ZLEXCOUNT', KEYS[2], from, to) - #keys
end
return {redis.call('HGET', KEYS[5], 'rev') or '0', keys, versions, left}
