-- Removes the transactions before revision ARGV[1]. Of the keys that were deleted or have expired at the time ARGV[2], it
-- removes up to 1000, but none that was written after that revision, which can be if a clock is wrong. Returns 1 if there may
-- be more such keys. A client whose clock is ahead, ARGV[3], removes nothing. The fields of locks that have ended go too, see
-- lock.lua.
--
-- It works on a server that is out of memory, because its first write frees some.
local data, keys, gone, log, head = unpack(KEYS)
local now = redis.call('TIME')[1] * 1000
if tonumber(ARGV[3]) > now + 60000 then return 0 end
local h = redis.call('HMGET', head, 'rev', 'first')
local newest, first = tonumber(h[1] or 0), math.max(tonumber(ARGV[1]), tonumber(h[2] or 0))
if first > newest then return 0 end -- the server has lost transactions meanwhile
if lacksKeys() then return 0 end -- a trim would hide the eviction
permit('EXISTS', 'HKEYS', 'HGET', 'HDEL', 'ZRANGEBYSCORE', 'ZADD', 'ZREM', 'HSET')
redis.call('XTRIM', log, 'MAXLEN', string.format('%.0f', newest - first + 1)) -- MINID needs Redis 6.2
dropRemains()
for _, field in ipairs(redis.call('HKEYS', head)) do
  if field:find('^lock:') and tonumber(redis.call('HGET', head, field):match('^%d+')) < now then redis.call('HDEL', head, field) end
end
local ended = redis.call('ZRANGEBYSCORE', gone, '-inf', ARGV[2], 'LIMIT', 0, 1000)
for _, key in ipairs(ended) do
  local version = redis.call('HGET', data, key)
  if version:find('^%d+ %d+ %d+ 0 ') then
    -- This value never expires. The entry is left from a version that the server has evicted.
    redis.call('ZREM', gone, key)
  elseif tonumber(version:match('^%d+')) > first then
    redis.call('ZADD', gone, ARGV[2] + 1, key)
  else
    redis.call('HDEL', data, key)
    redis.call('ZREM', keys, key)
    redis.call('ZREM', gone, key)
  end
end
redis.call('HSET', head, 'first', string.format('%.0f', first), 'trimmed', ARGV[2])
redis.call('HSET', head, 'listed', redis.call('EXISTS', keys) == 1 and lastChange(head) or '')
recordEmptiness()
local hasMore = #ended == 1000
-- Redis 8 counts the garbage of scripts against maxmemory, so a full server would stay full. Not every server offers the function.
if not hasMore then pcall(function() collectgarbage() end) end
return hasMore and 1 or 0
