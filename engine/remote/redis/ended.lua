-- Returns the newest revision, and the keys that were deleted or expire after the time ARGV[1], up to the time ARGV[2].
-- Returns {} if the set gone may be incomplete, or if there are more than ARGV[3] such keys.
local data, keys, gone, _, head = unpack(KEYS)
local after, upTo = '(' .. ARGV[1], ARGV[2]
local h = redis.call('HMGET', head, 'rev', 'expiries')
if h[2] == 'evicted' or redis.call('EXISTS', gone) == 0 then return {} end
if h[2] and not redis.call('ZSCORE', gone, 'indexed') then return {} end
if redis.call('HLEN', data) < redis.call('ZLEXCOUNT', keys, '(', '+') then return {} end -- The values were evicted.
if redis.call('ZCOUNT', gone, after, upTo) > tonumber(ARGV[3]) then return {} end
return {h[1], redis.call('ZRANGEBYSCORE', gone, after, upTo)}
