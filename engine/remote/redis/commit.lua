-- Commits a transaction. commitCommand in commit.go lists the named arguments, and programOf in script.go replaces each name
-- here by its position. The two ends of each span that was read follow, and then for each write: key, expiry (0: never,
-- -: delete), value.
--
-- Redis does not roll a script back, so the checks come before the writes:
--
--   1. The revision that the transaction has read must still exist.
--   2. No later commit may have changed what it has read. If one of them is this transaction, only its answer was lost.
--   3. No other client may have the turn, and the caller must have allowed time for the old values.
--   4. There must be enough replicas, memory and permissions.
--   5. The script records whether the server has evicted a part of the database.
--   6. It chooses the stamp.
--   7. It writes the log, which may refuse the entry, then the versions and their indexes, and then the head.
--
-- It returns one of the following answers, which parseVerdict in commit.go reads.
--
-- After a refusal, the caller has to look at the log.
--
--   {COMMITTED, revision, stamp}
--   {REFUSED, newest revision}
--   {GRANTED, newest revision, turn}                    refused, but the others now wait for the caller
--   {WAITING, newest revision, turn, milliseconds left} refused, and another client has the turn
--   {SLOW, newest revision, bytes of old values}        to be sent again, with time for that many
--   {}                                                  the revision since is lost, perhaps with another one in its place
local REFUSED, COMMITTED, GRANTED, WAITING, SLOW = 0, 1, 2, 3, 4
local data, keys, gone, log, head = unpack(KEYS)
local h = redis.call('HMGET', head, 'rev', 'hi', 'lo', 'turn', 'resumed', 'expiries')
local lastTurnEnd, expiries = tonumber(h[5] or 0), h[6]
local rev, hi, lo, turn = tonumber(h[1] or 0), tonumber(h[2] or 0), tonumber(h[3] or 0), h[4] or ''
local id, since, now, acks = ARGV[$id], tonumber(ARGV[$since]), tonumber(ARGV[$now]), tonumber(ARGV[$acks])
local turnTime, turnGap, ownTurn, namedKeys = tonumber(ARGV[$turnTime]), tonumber(ARGV[$turnGap]), ARGV[$ownTurn], ARGV[$namedKeys]
local spans, writes = $UNNAMED, $UNNAMED + 2 * ARGV[$spanCount]

-- Returns the server's time in milliseconds, or nil if this user may not ask. Such a user neither waits nor gets a turn.
local function serverTime()
  local time = server.pcall('TIME')
  if failed(time) then return nil end
  return time[1] * 1000 + math.floor(time[2] / 1000)
end

-- A turn is the time and the newest revision when it was granted, and the id of the transaction that asked for it. It is valid
-- only at that revision.
local grantedAt, grantedRev, grantedTo = turn:match('^(%d+) (%d+) (.*)$')
local function turnTimeLeft()
  local time = tonumber(grantedRev or '') == rev and serverTime()
  if not time or time < tonumber(grantedAt) then return 0 end
  return math.max(grantedAt + turnTime - time, 0)
end
local turnLeft = turnTimeLeft()
local mustWait = turnLeft > 0 and turn ~= ownTurn and grantedTo ~= id

local function refuse()
  if mustWait then return {WAITING, rev, turn, turnLeft} end
  if turnGap < 0 then return {REFUSED, rev} end
  if turnLeft > 0 then return {GRANTED, rev, turn} end -- The first answer was lost.
  local time = serverTime()
  if not time then return {REFUSED, rev} end
  local isTooSoon = lastTurnEnd - turnTime <= time and time < lastTurnEnd + turnGap -- The clock may have been set back.
  if turnGap > 0 and isTooSoon then return {REFUSED, rev} end
  local granted = string.format('%.0f %.0f %s', time, rev, id)
  -- After HDEL, even a full server accepts HSET. A delete may need a turn there.
  redis.call('HDEL', head, 'turn')
  redis.call('HSET', head, 'turn', granted, 'resumed', string.format('%.0f', time + turnTime))
  return {GRANTED, rev, granted}
end

-- Returns the set of the keys that were read by name.
local function parseNamedKeys()
  local set, at = {}, 1
  while at <= #namedKeys do
    local _, space, size = namedKeys:find('^(%d+) ', at)
    set[namedKeys:sub(space + 1, space + size)] = true
    at = space + size + 1
  end
  return set
end

-- Lua compares strings by the rules of a language, not by their bytes.
local function less(a, b)
  for i = 1, math.min(#a, #b) do
    local x, y = a:byte(i), b:byte(i)
    if x ~= y then return x < y end
  end
  return #a < #b
end

-- Returns a stored version, or '' if it is missing or malformed (see store/encode.go). A write repairs a damaged version, which
-- must not spread to the log.
local function ifIntact(version)
  local expires, size, valueAt = (version or ''):match('^[1-9]%d* %d+ %d+ (%S+) (%d+) ()')
  if not expires then return '' end
  local hasExpiry = expires == '-' or expires:find('^%d+$')
  local hasRightSize = tonumber(size) == #version - valueAt + 1
  return hasExpiry and hasRightSize and version or ''
end

if rev < since or rev == since and rev > 0 and h[2] .. ' ' .. h[3] ~= ARGV[$sinceStamp] then return {} end

-- Returns the transaction of a revision, or nil if it was trimmed.
local function logEntry(at)
  local entryID = string.format('%.0f-0', at)
  return redis.call('XRANGE', log, entryID, entryID)[1]
end

-- Redis serves nobody else while this script checks the commits that the transaction has missed. So it checks only so many commits
-- and bytes, and leaves more to the client. A large transaction may miss more, because each of its tries is long on its way.
local function missedLimits()
  local size = #namedKeys
  for i = writes, #ARGV do size = size + #ARGV[i] end
  return math.min(100 + size / 50, 100000), math.min(4 * 2^20 + size, 32 * 2^20)
end

if rev > since then
  local base = logEntry(since)
  if base and base[2][4] ~= ARGV[$sinceStamp] then return {} end
  local isNamed, hasReads = parseNamedKeys(), namedKeys ~= '' or writes > spans
  local maxMissed, bytesLeft = missedLimits()
  for missed = since + 1, rev do
    local entry = logEntry(missed)
    if not entry then return {REFUSED, rev} end
    local fields = entry[2]
    if fields[2] == id then
      redis.call('HSET', head, 'rev', h[1]) -- changes nothing, but WAIT is only said to cover what its own connection has written
      return {COMMITTED, missed, fields[4]}
    end
    local changes, at = fields[10], 1
    if rev - since > maxMissed or bytesLeft < 0 then return refuse() end
    bytesLeft = bytesLeft - #changes - #fields[8]
    while at <= #changes and hasReads do
      local _, e, k, old, new = changes:find('^(%d+) (%d+) (%d+) ', at)
      local key = changes:sub(e + 1, e + k)
      if isNamed[key] then return refuse() end
      for i = spans, writes - 1, 2 do
        if not less(key, ARGV[i]) and less(key, ARGV[i + 1]) then return refuse() end
      end
      at = e + 1 + k + old + new
    end
  end
end
if mustWait then return refuse() end

-- Copying the old values to the log can take a minute, and the caller may not know their size. Its
-- usual time limit covers any two values, or 16 MiB plus as much as it has sent.
local maxLogBytes, oldBytes, sentBytes = 2^30, 0, 0
local writeCount = (#ARGV - writes + 1) / 3
if writeCount > 2 then
  for i = writes, #ARGV, 3 do
    local size = server.pcall('HSTRLEN', data, ARGV[i])
    if failed(size) then break end -- A user may lack HSTRLEN.
    oldBytes, sentBytes = oldBytes + size, sentBytes + #ARGV[i] + #ARGV[i + 2]
  end
end
if oldBytes + sentBytes > maxLogBytes then return server.error_reply('TOOLARGE for the log') end
if oldBytes > ARGV[$oldBytes] + 16 * 2^20 + sentBytes then return {SLOW, rev, oldBytes} end

local refusal = tooFewReplicas(acks)
if refusal then return refusal end

-- Redis checks maxmemory only until a script's first write, and only for commands that can take memory. So such a command
-- comes first, unless the transaction only deletes.
for i = writes + 1, #ARGV, 3 do
  if ARGV[i] ~= '-' then
    redis.call('HSETNX', head, 'rev', 0)
    break
  end
end
redis.call('HDEL', head, 'turn') -- This counts as the first write even if there is no turn.
permit('ZREM', 'ZADD', 'HSET', 'EXISTS', 'XADD')
if turnLeft > 0 then redis.call('HSET', head, 'resumed', string.format('%.0f', grantedAt + turnTime - turnLeft)) end

-- Record an eviction now. This commit creates a new set of keys, which a listing or a backup would take to be complete.
if lacksKeys() then redis.call('HSET', head, 'evicted', 1) end
dropRemains()

-- count.lua and ended.lua rely on the set gone. Once it has a placeholder that no trim removes, only an eviction can take it away.
-- A set that release 1.2.0 began after an eviction has another placeholder, the empty text. No
-- internal key is like either.
local hasPlaceholder = server.pcall('ZSCORE', gone, 'indexed')
if failed(hasPlaceholder) then hasPlaceholder = redis.call('EXISTS', gone) == 1 end -- A user may lack ZSCORE.
if not expiries or not hasPlaceholder then
  local isEvicted = expiries and redis.call('EXISTS', data) == 1
  redis.call('HSET', head, 'expiries', isEvicted and 'evicted' or 'indexed')
  redis.call('ZADD', gone, '+inf', 'indexed')
end

-- As engine.Stamp.Next. The high part is the number of times that the clock was set back, and 42 bits of milliseconds.
local ahi, alo = tonumber(ARGV[$afterHigh]), tonumber(ARGV[$afterLow])
if ahi > hi or ahi == hi and alo > lo then hi, lo = ahi, alo end
local ms = hi % 2^42
if now > ms then
  hi, lo = hi - ms + now, 0
elseif ms - now < 60000 or hi - ms == 63 * 2^42 then
  lo = lo + 1
  if lo == 65536 then hi, lo = hi + 1, 0 end
else
  hi, lo = hi - ms + 2^42 + now, 0
end

rev = rev + 1
local stamp = string.format('%.0f %.0f', hi, lo)
local version = string.format('%.0f %s ', rev, stamp)
local changes, logBytes, batches = {}, 0, {}
for first = writes, #ARGV, 3000 do -- a call takes at most about 8,000 values
  local names, set = {}, {}
  for i = first, math.min(first + 2999, #ARGV), 3 do names[#names + 1] = ARGV[i] end
  local before = redis.call('HMGET', data, unpack(names))
  for n, key in ipairs(names) do
    local expires, value, old = ARGV[first + 3 * n - 2], ARGV[first + 3 * n - 1], ifIntact(before[n])
    local new = version .. expires .. ' ' .. #value .. ' ' .. value
    set[2 * n - 1], set[2 * n] = key, new
    changes[#changes + 1] = #key .. ' ' .. #old .. ' ' .. #new .. ' '
    changes[#changes + 1] = key
    changes[#changes + 1] = old
    changes[#changes + 1] = new
    logBytes = logBytes + #key + #old + #new
  end
  -- Redis would refuse the entry too, but only after it has been busy joining the changes.
  if logBytes > maxLogBytes then return server.error_reply('TOOLARGE for the log') end
  batches[#batches + 1] = {first, names, before, set}
end
redis.call('XADD', log, string.format('%.0f-0', rev),
  'id', id, 'stamp', stamp, 'author', ARGV[$author], 'message', ARGV[$message], 'changes', table.concat(changes))

for _, batch in ipairs(batches) do
  local first, names, before, set = unpack(batch)
  local live = {}
  for n, key in ipairs(names) do
    local expires = ARGV[first + 3 * n - 2]
    if expires == '-' then
      redis.call('ZREM', keys, key)
      redis.call('ZADD', gone, now, key)
    else
      live[#live + 1], live[#live + 2] = 0, key
      if expires ~= '0' then
        redis.call('ZADD', gone, expires, key)
      elseif before[n] then
        redis.call('ZREM', gone, key)
      end
    end
  end
  redis.call('HSET', data, unpack(set))
  if #live > 0 then redis.call('ZADD', keys, unpack(live)) end
end
-- While a cluster moves a database to another server, it accepts no script for which a key is missing. So no set is ever empty.
if redis.call('EXISTS', keys) == 0 then redis.call('ZADD', keys, 0, '') end
redis.call('HSET', head, 'rev', string.format('%.0f', rev), 'hi', string.format('%.0f', hi), 'lo', lo)
redis.call('HSET', head, 'listed', lastChange(head))
if rev == 1 and acks > 0 then redis.call('HSET', head, 'acks', acks) end -- See acks.go.
recordEmptiness()
return {COMMITTED, rev, stamp}
