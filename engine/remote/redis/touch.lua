-- Writes to the head KEYS[1] without changing it, because WAIT is only said to cover what its own connection has written.
local rev = redis.call('HGET', KEYS[1], 'rev')
if not rev then return server.error_reply('the database is gone') end
redis.call('HDEL', KEYS[1], '') -- After this first write, even a server that is out of memory accepts the HSET.
return redis.call('HSET', KEYS[1], 'rev', rev)
