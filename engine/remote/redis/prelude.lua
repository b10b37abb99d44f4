-- Every script begins with this file.
local server = redis

local function failed(reply) return type(reply) == 'table' and reply.err end
local function deny(command) error("this user has no permissions to run the '" .. command:lower() .. "' command") end
local function denied(reply)
  return failed(reply) and (reply.err:find("can't run this command") or reply.err:find('no permissions to run'))
end

-- The scripts get a redis.call that names a command that the user may not run. Before 7.2, Redis does not.
local redis = {call = function(command, ...)
  local reply = server.pcall(command, ...)
  if denied(reply) then deny(command) end
  if failed(reply) then return server.call(command, ...) end -- fails again, in the words of the server
  return reply
end}

-- Redis does not roll a script back. So before its first write, a script calls permit with the commands that follow.
-- Redis 6 has no acl_check_cmd. There permit runs each command, with arguments that are invalid or change nothing.
local function permit(...)
  local k = KEYS[1]
  local harmless = {
    EXISTS = {k}, HDEL = {k, 'x'}, HGET = {k, 'x'}, HKEYS = {k}, HSET = {k, 'x', 'x', 'x'}, RENAME = {k, k}, SET = {k, 'x', 'x'},
    WAIT = {0, 0}, XADD = {k, 'x', 'x', 'x'}, ZADD = {k, 'x', 'x'}, ZRANGEBYSCORE = {k, 'x', 'x'}, ZREM = {k, 'x'},
  }
  for _, command in ipairs({...}) do
    if server.acl_check_cmd then
      local exists, allowed = pcall(server.acl_check_cmd, command, unpack(harmless[command]))
      if exists and not allowed then deny(command) end
    elseif denied(server.pcall(command, unpack(harmless[command]))) then
      deny(command)
    end
  end
end

-- Returns the error for a write that fewer than acks replicas could confirm, or nil.
local function tooFewReplicas(acks)
  if acks == 0 then return nil end
  permit('WAIT')
  local info = server.pcall('INFO', 'replication') -- which this user may not be permitted to do
  if type(info) == 'string' and select(2, info:gsub('state=online', '')) < acks then
    return server.error_reply('NOREPLICAS too few')
  end
end

-- Returns a text that identifies the last commit or trim. Nothing else changes the sorted set of keys. A commit or trim that
-- leaves the set in place stores this text in the head's field "listed". Releases up to 0.4.0 did not write that field,
-- and may have left an empty database without the set.
local function lastChange(head)
  local h = redis.call('HMGET', head, 'rev', 'trimmed')
  return (h[1] or '') .. ' ' .. (h[2] or '')
end

-- Records in the head's field "empty" from when on the database has none of the user's keys, in Unix milliseconds. An eviction
-- takes nothing from such a database, but afterwards only the head can tell. Every commit and trim ends with this.
local function recordEmptiness()
  local data, keys, gone, _, head = unpack(KEYS)
  local before, after = server.pcall('ZLEXCOUNT', keys, '(', '(.'), server.pcall('ZLEXCOUNT', keys, '[/', '+') -- the reserved families
  if failed(before) or failed(after) then return end
  local from = 0
  if before + after > 0 then
    local stored, ended = server.pcall('HLEN', data), server.pcall('ZCOUNT', gone, '-inf', '(+inf')
    if failed(stored) or stored ~= ended or stored < before + after then return end -- some key never expires
    from = (server.pcall('ZREVRANGEBYSCORE', gone, '(+inf', '-inf', 'WITHSCORES', 'LIMIT', 0, 1))[2]
  end
  if from then redis.call('HSET', head, 'empty', lastChange(head) .. ' ' .. from) end
end

-- Reports whether the database is known to be empty, whatever the server has evicted.
local function isEmpty()
  local head = KEYS[5]
  local change, from = (redis.call('HGET', head, 'empty') or ''):match('^(.*) (%d+)$')
  if change ~= lastChange(head) then return false end
  local now = server.pcall('TIME') -- which a user for backups may not be permitted to do
  return tonumber(from) <= (failed(now) and 0 or now[1] * 1000 + now[2] / 1000)
end

-- Removes the sets of an empty database if the server has evicted the versions that they refer to.
local function dropRemains()
  local data, keys, gone = unpack(KEYS)
  if redis.call('EXISTS', data) == 0 and isEmpty() then server.pcall('DEL', keys, gone) end
end

-- Reports whether the server has evicted the set of keys. A missing set counts as evicted if the last change left it in place,
-- or if data still holds keys that were not deleted.
local function lacksKeys()
  local data, keys, gone, _, head = unpack(KEYS)
  if server.pcall('ZCARD', keys) ~= 0 or isEmpty() then return false end
  if redis.call('HGET', head, 'listed') == lastChange(head) then return true end
  local stored, ended = server.pcall('HLEN', data), server.pcall('ZCOUNT', gone, '-inf', '(+inf')
  return not failed(stored) and not failed(ended) and stored > ended
end

