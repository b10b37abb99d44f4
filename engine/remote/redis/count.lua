-- Counts the keys from ARGV[1] (inclusive) to ARGV[2] (exclusive) that have not expired at the time ARGV[3]. Returns the newest
-- revision and the count, or {} if the set gone cannot tell, or if it would take a look at more than ARGV[4] of its members.
local data, keys, gone, _, head = unpack(KEYS)
local from, to, now = ARGV[1], ARGV[2], ARGV[3]
local h = redis.call('HMGET', head, 'rev', 'trimmed', 'expiries')
if h[3] == 'evicted' or redis.call('EXISTS', data, keys, gone) < 3 then return {} end
if h[3] and not redis.call('ZSCORE', gone, 'indexed') then return {} end

local listed = redis.call('ZLEXCOUNT', keys, '[' .. from, '(' .. to)
local tombstones = redis.call('HLEN', data) - redis.call('ZLEXCOUNT', keys, '(', '+')
if tombstones < 0 then return {} end -- The values were evicted, which a scan will report.
if redis.call('ZCOUNT', gone, '-inf', '(+inf') == tombstones then return {h[1], listed} end -- No key has a TTL.

local postponed = redis.call('ZCOUNT', gone, '(' .. now, (h[2] or 0) + 1) -- These may have expired; see trim.lua.
if postponed > 0 or redis.call('ZCOUNT', gone, '-inf', now) > tonumber(ARGV[4]) then return {} end
local first, expired = redis.call('ZLEXCOUNT', keys, '-', '(' .. from), 0
for _, key in ipairs(redis.call('ZRANGEBYSCORE', gone, '-inf', now)) do
  local rank = redis.call('ZRANK', keys, key) -- A deleted key has none.
  if rank and first <= rank and rank < first + listed then expired = expired + 1 end
end
return {h[1], listed - expired}
