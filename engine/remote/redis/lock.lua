-- Takes, renews or frees the first locks of a list that nobody else holds. Returns the holder of each lock afterwards, or ''.
-- KEYS has the locks, the head and the set of keys. ARGV has: the holder, the milliseconds (0 frees),
-- how many replicas there must be, how many locks to change, and for each lock its field and the key that must exist, or ''.
--
-- A server that runs out of memory may remove a lock, because it expires. So its field in the head has the holder too.
local me, millis, acks, wanted = ARGV[1], ARGV[2], tonumber(ARGV[3]), tonumber(ARGV[4])
local count = (#ARGV - 4) / 2
local head, keys = KEYS[count + 1], KEYS[count + 2]
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)

local function holderOf(lock, field)
  local holder = redis.call('GET', lock)
  if holder then return holder end
  local ends, who = (redis.call('HGET', head, field) or ''):match('^(%d+) (.*)$')
  return ends and tonumber(ends) > now and who or ''
end

-- For a user who may not run ZSCORE, every key counts as existing.
local function exists(key) return key == '' or server.pcall('ZSCORE', keys, key) end

local holders, chosen = {}, {}
for i = 1, count do
  local field, key = ARGV[3 + 2 * i], ARGV[4 + 2 * i]
  holders[i] = holderOf(KEYS[i], field)
  local isAvailable = holders[i] == '' or holders[i] == me
  if #chosen < wanted and isAvailable and exists(key) then chosen[#chosen + 1] = i end
end
if #chosen == 0 then return holders end

if millis == '0' then
  permit('HDEL')
else
  local refusal = tooFewReplicas(acks)
  if refusal then return refusal end
  permit('SET', 'HSET')
end
for _, i in ipairs(chosen) do
  local lock, field = KEYS[i], ARGV[3 + 2 * i]
  redis.call('DEL', lock) -- also before SET: a server that is out of memory accepts more writes only after one that frees some
  if millis == '0' then
    redis.call('HDEL', head, field)
    holders[i] = ''
  else
    redis.call('SET', lock, me, 'PX', millis)
    redis.call('HSET', head, field, string.format('%.0f ', now + millis) .. me)
    holders[i] = me
  end
end
return holders
