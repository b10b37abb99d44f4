-- Returns transactions from revision ARGV[1] to ARGV[2]: at most 1000 and about 1 MiB. Of each it returns the first ARGV[3]
-- fields and values; the changes come last. It returns 0 instead if the changes exceed ARGV[4] bytes.
-- The ID of revision N is N-0, so N-1 lies before the next one. An exclusive range would need Redis 6.2.
local entries, size, from = {}, 0, ARGV[1]
while #entries < 1000 and size < 1048576 do
  local e = redis.call('XRANGE', KEYS[4], from, ARGV[2], 'COUNT', 1)[1]
  if not e then break end
  entries[#entries + 1], size, from = {e[1], {unpack(e[2], 1, ARGV[3])}}, size + #e[2][10], (e[1]:gsub('0$', '1'))
end
if size > tonumber(ARGV[4]) then return 0 end
return entries
