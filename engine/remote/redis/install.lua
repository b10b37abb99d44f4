-- Applies a store.Step. It returns 1, or 0 if the step does not follow the last change of the database. ARGV has:
--
--   1, 2   its id, and the id of the previous step or ''
--   3      the revision and the two parts of the stamp that the head must have
--   4      the key that marks an unfinished restore
--   5, 6   'true' if the step clears the database, and if it ends the restore
--   7      how many replicas there must be
--   8-12   the new fields rev, hi, lo, first and trimmed of the head
--   13, 14 the number of versions, and of records
--
-- Then follow, for each version: key, version, 'true' for a tombstone, when it ends or ''. For each record: revision, id, stamp,
-- author, message, changes. For each setting: name, value.
local data, keys, gone, log, head = unpack(KEYS)
local id, after, since, marker = unpack(ARGV, 1, 4)
local clears, ends = ARGV[5] == 'true', ARGV[6] == 'true'
local acks = tonumber(ARGV[7])
local versions = 15
local records = versions + 4 * ARGV[13]
local settings = records + 6 * ARGV[14]

local rev, hi, lo, lastStep = unpack(redis.call('HMGET', head, 'rev', 'hi', 'lo', 'step'))
if lastStep == id then -- The first answer was lost. See touch.lua for these writes.
  redis.call('HDEL', head, '')
  redis.call('HSET', head, 'step', id)
  return 1
end
local exists = tonumber(rev or 0) > 0
if (exists and rev .. ' ' .. hi .. ' ' .. lo or '0 0 0') ~= since then return 0 end
if after ~= '' and after ~= lastStep then return 0 end
if exists and not redis.call('HGET', data, marker) then return 0 end

-- Reports whether the server has evicted the head of an earlier database, or something that this restore has written.
local function isEvicted()
  if not exists then return redis.call('EXISTS', log) == 1 end
  if clears then return false end
  return lacksKeys() or ends and #redis.call('XRANGE', log, ARGV[11], ARGV[11]) == 0
end
if isEvicted() then return server.error_reply('part of the database is missing, probably evicted; restore a backup under another name') end
local refusal = tooFewReplicas(acks)
if refusal then return refusal end

-- Redis checks maxmemory only at the first write of a script, and never for DEL.
if clears and redis.call('EXISTS', data, keys, gone, log) > 0 then
  permit('HSET', 'HDEL', 'ZADD')
  redis.call('DEL', data, keys, gone, log)
  redis.call('HDEL', head, 'evicted')
else
  redis.call('HSETNX', head, 'step', '')
  permit('HSET', 'HDEL', 'ZADD', 'ZREM', 'XADD')
end
redis.call('HDEL', head, 'empty')
if ARGV[8] == '0' then
  redis.call('HDEL', head, 'rev', 'hi', 'lo', 'first', 'trimmed', 'listed', 'expiries', 'acks')
  redis.call('HSET', head, 'step', id)
  return 1
end

if clears then -- As in commit.lua, this placeholder reveals a later eviction of the set gone.
  redis.call('HSET', head, 'expiries', 'indexed')
  redis.call('ZADD', gone, '+inf', 'indexed')
end

local stored, live, ending = {}, {}, {}
for i = versions, records - 1, 4 do
  local key, version, isTombstone, endsAt = unpack(ARGV, i, i + 3)
  stored[#stored + 1], stored[#stored + 2] = key, version
  if isTombstone ~= 'true' then live[#live + 1], live[#live + 2] = 0, key end
  if endsAt ~= '' then ending[#ending + 1], ending[#ending + 2] = endsAt, key end
end
if #stored > 0 then redis.call('HSET', data, unpack(stored)) end
if #live > 0 then redis.call('ZADD', keys, unpack(live)) end
if #ending > 0 then redis.call('ZADD', gone, unpack(ending)) end
for i = records, settings - 1, 6 do
  redis.call('XADD', log, ARGV[i] .. '-0',
    'id', ARGV[i + 1], 'stamp', ARGV[i + 2], 'author', ARGV[i + 3], 'message', ARGV[i + 4], 'changes', ARGV[i + 5])
end
if ends then
  redis.call('HDEL', data, marker)
  redis.call('ZREM', keys, marker)
end

-- As in commit.lua, no set is ever empty.
if redis.call('EXISTS', keys) == 0 then redis.call('ZADD', keys, 0, '') end
if redis.call('EXISTS', gone) == 0 then redis.call('ZADD', gone, '+inf', '') end
redis.call('HSET', head, 'step', id, 'rev', ARGV[8], 'hi', ARGV[9], 'lo', ARGV[10], 'first', ARGV[11], 'trimmed', ARGV[12],
  unpack(ARGV, settings))
redis.call('HSET', head, 'listed', lastChange(head))
if not exists and acks > 0 then redis.call('HSET', head, 'acks', acks) end -- See acks.go.
if ends then recordEmptiness() end
if clears then pcall(function() collectgarbage() end) end -- See trim.lua.
return 1
