-- Replaces the changes of some transactions in the log KEYS[1]. ARGV has, for each: its stream ID, the SHA-1 of
-- the changes that the client has read, and the new changes. If any transaction has other changes by now, nothing is replaced.
--
-- An entry of a stream cannot be edited, and XDEL leaves its bytes in memory. So the log is copied to KEYS[2] and renamed.
local log, copy = unpack(KEYS)
local changes = {}
for i = 1, #ARGV, 3 do
  local id, readHash, new = ARGV[i], ARGV[i + 1], ARGV[i + 2]
  local entry = redis.call('XRANGE', log, id, id)[1]
  if entry and server.sha1hex(entry[2][10]) ~= readHash then return 0 end
  changes[id] = new
end
permit('RENAME')
redis.call('DEL', copy)
local entries = redis.call('XRANGE', log, '-', '+', 'COUNT', 100)
if #entries == 0 then return 0 end
while #entries > 0 do
  for _, entry in ipairs(entries) do
    local id, fields = entry[1], entry[2]
    fields[10] = changes[id] or fields[10]
    redis.call('XADD', copy, id, unpack(fields))
  end
  entries = redis.call('XRANGE', log, (entries[#entries][1]:gsub('0$', '1')), '+', 'COUNT', 100) -- as in log.lua
end
redis.call('RENAME', copy, log)
return 1
