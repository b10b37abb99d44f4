-- Sets the field ARGV[1] of the hash KEYS[1] to ARGV[2]. A server that is out of memory accepts that only after a write that
-- frees some, and history.keep must be changeable then. If there is an ARGV[3], the field is set only if it has that value.
if ARGV[3] and ARGV[3] ~= (redis.call('HGET', KEYS[1], ARGV[1]) or '') then return 0 end
permit('HSET')
redis.call('HDEL', KEYS[1], ARGV[1])
return redis.call('HSET', KEYS[1], ARGV[1], ARGV[2])
