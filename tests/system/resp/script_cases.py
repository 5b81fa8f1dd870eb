"""Lua scripts for the differential test."""

# Runs the command in ARGV, so that every reply is converted to Lua and back.
FORWARDERS = [
    b"return redis.call(unpack(ARGV))",
    b"return redis.pcall(unpack(ARGV))",
    b"redis.setresp(3) return redis.pcall(unpack(ARGV))",
    b"local reply = redis.pcall(unpack(ARGV)) "
    b"return {type(reply), type(reply) == 'table' and reply.err or cjson.encode({reply})}",
    b"redis.call('set', 'k4', 'before') local reply = redis.call(unpack(ARGV)) "
    b"redis.call('append', 'k4', ', after') return reply",
]
# Their replies do not depend on the time or on the order of keys.
FORWARDED_COMMANDS = frozenset(
    b"set get setnx getset append getdel strlen type persist incr decr incrby decrby incrbyfloat "
    b"mget mset msetnx del unlink exists touch rename renamenx copy move getrange setrange getex "
    b"setex psetex expire pexpire expireat setbit getbit bitcount bitpos bitop bitfield".split())

# Each gets one key and one argument.
SCRIPTS = [(line.replace("\\n", "\n") if line[0] == "#" else line).encode() for line in r"""
if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0
local n = redis.call('incr', KEYS[1]) if n == 1 then redis.call('expire', KEYS[1], 99) end return n
return redis.call('set', KEYS[1], #ARGV[1] / 4)
redis.call('select', 1) return redis.call('append', KEYS[1], ARGV[1])
return {KEYS[1], ARGV[1], #ARGV[1], redis.sha1hex(ARGV[1])}
return {string.find(ARGV[1], '%a+')}
return {string.gsub(ARGV[1], '(%d)(.)', '%2%1')}
local t = {} for w in string.gmatch(ARGV[1], '%w') do t[#t + 1] = w end table.sort(t) return t
return {bit.band(#ARGV[1], 6), bit.tohex(#ARGV[1]), math.floor(#ARGV[1] / 3)}
return cjson.decode(cjson.encode({ARGV[1], 1.5, {true}}))
return cjson.encode(cjson.decode('{"a":[1,null,"\\u00e9"]}'))
return cjson.decode('{')
return {1, 2.9, -2.9, 'a', true, false, {}, {{2}}, nil, 5}
return {double = 1.5}
return {big_number = '12'}
return {map = {a = 1}}
return {set = {a = true}}
return {verbatim_string = {format = 'md', string = 'x'}}
return {ok = 'a\r\nb'}
return {err = 'a\r\nb'}
return {1, {err = 'MY inner'}, {ok = 'fine'}}
return 1e30
return true
return false
return
return function() end
return redis.status_reply('FINE')
return redis.error_reply('oops')
return redis.error_reply('-MY oops')
return redis.error_reply(1)
return redis.sha1hex()
return #redis.call('time')
return redis.call('ping')
redis.setresp(3) return {redis.call('get', 'absent') == nil, true, false}
redis.setresp(4)
return redis.call('nope')
return redis.call('get')
return redis.call()
return redis.call('get', {})
return redis.call('multi')
return redis.call('eval', '1', 0)
return {pcall(redis.call, 'incr', KEYS[1])}
return {xpcall(function() error('a') end, function(cause) return cause .. '!' end)}
return coroutine.wrap(function() coroutine.yield(redis.call('exists', KEYS[1])) end)()
redis.call('set', KEYS[1], 'kept') error('boom')
error({err = 'MY error'})
error()
return undefined
undefined = 1
redis.call = 1
return +
#!lua\nreturn 1
#!lua flags=no-writes\nreturn redis.call('set', KEYS[1], 1)
#!lua flags=x\nreturn 1
#!py\nreturn 1
""".strip().split("\n")]

# Redis 7.0 writes these numbers with 17 digits, so only Valkey is compared.
# For a few others, such as 1e23, Valkey finds a longer text of the same value than the node does.
FRACTION_SCRIPTS = [
    b"return redis.call('set', KEYS[1], tonumber(ARGV[1]) or 0.1)",
    b"local t = {} for e = -25, 22 do for _, n in ipairs{1, -19.99, 1234.567, 1.23456789} do "
    b"n = tonumber(n .. 'e' .. e) t[#t + 1] = {{double = n}, redis.call('echo', n)} "
    b"end end return t",
    b"local t = {} for _, n in ipairs{1 / 0, -1 / 0, 0 / 0, tonumber('-0'), 2^62, 2^63, 1e300} do "
    b"t[#t + 1] = {{double = n}, redis.call('echo', n)} end return t",
]
