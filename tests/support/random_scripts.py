"""Random EVAL commands: scripts around another command, and scripts that only compute."""

import json

PASSING_ON = [
    "return redis.call(unpack(ARGV))",
    "return redis.pcall(unpack(ARGV))",
    "local ok, answer = pcall(redis.call, unpack(ARGV))\nreturn ok and answer or not ok and {err = answer}",
    "redis.setresp(3)\nreturn redis.call(unpack(ARGV))",
]
WHOLE_WALK = """
local all = {}
repeat
  local page = redis.call(unpack(ARGV))
  for _, word in ipairs(page[2]) do all[#all + 1] = word end
  ARGV[3] = page[1]
until page[1] == '0'
return {'0', all}
"""
# Each command in ARGV follows the number of its words.
ONE_AFTER_ANOTHER = """
local answers, at = {}, 1
while at <= #ARGV do
  answers[#answers + 1] = redis.pcall(unpack(ARGV, at + 1, at + ARGV[at]))
  at = at + ARGV[at] + 1
end
return answers
"""

EXPRESSIONS = r"""
nil ; true ; false ; 3.99 ; -3.99 ; 2^53 ; 'text' ; '' ; {} ; {1, 'a', {2, {false, true}}, nil, 5} ; {a = 1} ; type
{ok = 'FINE'} ; {err = 'MINE went wrong'} ; {err = 'alone'} ; {ok = 'a\r\nb'} ; {err = 'A a\r\nb'} ; {ok = 1, 2}
{{err = 'E inner'}, {ok = 'S'}} ; {double = 3.5} ; {double = 1/0} ; {double = 12} ; {double = 'x', 1}
{map = {a = 1}} ; {map = {}} ; {set = {a = true}} ; {big_number = '123456789012345678901234567890'}
{verbatim_string = {format = 'txt', string = 'hi'}} ; {redis.setresp(3), 1} ; {redis.setresp(3) or true, false}
redis.setresp(4) ; redis.setresp() ; redis.status_reply('GOOD') ; redis.status_reply() ; redis.status_reply(1)
redis.error_reply('MY error') ; redis.error_reply('-MY error') ; redis.error_reply('word') ; redis.error_reply()
redis.error_reply('') ; redis.error_reply('A b\r\n') ; redis.sha1hex('') ; redis.sha1hex(12) ; redis.sha1hex()
redis.replicate_commands() ; redis.log(redis.LOG_DEBUG, 'x') ; redis.log(redis.LOG_DEBUG) ; redis.log(9, 'x')
redis.set_repl(redis.REPL_ALL) ; {redis.LOG_VERBOSE, redis.LOG_NOTICE, redis.LOG_WARNING, redis.REPL_NONE}
redis.call() ; redis.pcall() ; redis.call('nosuch') ; redis.call('get') ; redis.call('echo', {}) ; redis.call('multi')
redis.pcall('echo', true) ; redis.call('echo', 12) ; redis.call('echo', -0.5) ; redis.call('echo', 1234567890123456)
redis.call('echo', 100000000000) ; redis.call('echo', 1/0) ; redis.call('ping').ok ; #redis.call('time')
redis.call('eval', 'return 1', 0) ; type(redis.pcall('nosuch').err) ; {pcall(redis.call, 'nosuch')}
error('boom') ; error('boom', 0) ; error({err = 'MINE boom'}) ; error(42) ; error() ; error(true) ; assert(false, 'no')
{pcall(error, 'x')} ; {pcall(error, {1})} ; {xpcall(function() error('x') end, function(e) return e .. '!' end)}
{xpcall(function() return 1, 2 end, error)} ; nosuch ; (function() x = 1 end)() ; (function() redis.x = 1 end)()
rawset(_G, 'x', 1) ; rawset({}, 1, 2) ; table.insert(redis, 1) ; _G.tostring(1) ; getmetatable(setmetatable({}, {7}))
1 + {} ; #nil ; ) ; 'open ; tonumber('0x1f') ; tonumber('12', 8) ; tonumber('x') ; tostring(1e15) ; tostring(0.1)
{unpack({1, 2, 3}, 2)} ; select('#', unpack({})) ; select(-1, 'a', 'b') ; table.concat({1, 'b'}, ', ')
string.format('%d %5.2f %s %q %x', 3.7, 2.5, 'a', 'b\n', 255) ; string.format('%d', 'x') ; ('ab'):rep(3):upper()
string.rep('', 5) ; string.rep('a', -1) ; {('abc'):byte(1, -1)} ; ('abc'):sub(-2) ; math.floor(-1.5) ; math.max()
math.random(5, 5) ; math.random(0) ; math.randomseed(1) ; math.mod(7, 4) ; math.fmod(-7, 4) ; table.getn({1, 2})
(function() local t = {3, 1, 2} table.sort(t) table.insert(t, 1, 9) table.remove(t) return t end)()
(function() local t = {3, 'a'} table.sort(t) end)() ; string.find('a.b', '.', 1, true) ; {string.find('abc', '', 9)}
{string.gsub('abc', '%w', {a = 1, b = false})} ; {string.gsub('abc', '(a)(b)', function(a, b) return b .. a end)}
string.gsub('abc', 'b', {b = {}}) ; string.gsub('abc', 'b') ; {string.gsub('abc', '', '-', 2)} ; string.match(12, 2)
{string.match('k=f(a(b))c', '(%w+)=%a(%b())')} ; {string.gsub('THE (quick) fox', '%f[%a]%a+', '<%0>')}
{bit.band(0xff, 0x0f, 7), bit.bor(1, 2, 4), bit.bxor(5, 1), bit.bnot(0), bit.tobit(2^32 + 5), bit.tobit(-1.5)}
{bit.lshift(1, 31), bit.rshift(-1, 28), bit.arshift(-256, 4), bit.rol(0x12345678, 40), bit.ror(1, 1), bit.bswap(258)}
{bit.tohex(255), bit.tohex(-1, -4), bit.tohex(0x1234, 2), bit.tohex(1, 20), bit.tohex(1, 0)} ; bit.band() ; bit.bor('x')
cjson.encode({}) ; cjson.encode({1, nil, 3}) ; cjson.encode({[20] = 1}) ; cjson.encode({[1.5] = 1}) ; cjson.encode(nil)
cjson.encode({[true] = 1}) ; cjson.encode(type) ; cjson.encode(0/0) ; cjson.encode(1/3) ; cjson.encode(2^53)
cjson.encode('a/\0\127\255"\\\n') ; cjson.encode({a = cjson.null}) ; cjson.encode() ; cjson.encode({[0] = 1})
cjson.decode('null') == cjson.null ; cjson.decode('[1,null,2]') ; cjson.decode({}) ; cjson.decode(12)
cjson.decode(('['):rep(1001)) ; #cjson.encode(cjson.decode(('['):rep(1000) .. (']'):rep(1000)))
(function() local t = {} t[1] = t return cjson.encode(t) end)() ; cjson.decode('0.1') == 0.1 ; {KEYS, ARGV}
"""
WHOLE_SCRIPTS = [
    "",
    "return",
    "local a = 1\n\nreturn redis.call('nosuch')",
    "local function f()\nerror('deep')\nend\nf()",
    "#!lua\nreturn 1",
    "#!lua flags=no-writes,allow-stale\nreturn redis.call('del', KEYS[1])",
    "#!lua flags=\n\nerror('third line')",
    "#!lua flags=nosuch\nreturn 1",
    "#!lua name=x\nreturn 1",
    "#!python\nreturn 1",
    "#!lua",
]

MATCHING = [
    "return {string.find(ARGV[1], ARGV[2], ARGV[4])}",
    "return {string.match(ARGV[1], ARGV[2], ARGV[4])}",
    "return {string.gsub(ARGV[1], ARGV[2], ARGV[3])}",
    "local all = {} for a, b in string.gmatch(ARGV[1], ARGV[2]) do all[#all + 1] = {a, b} end return all",
]
PATTERN_PARTS = (
    "a b 1 . . %a %d %s %w %W %p %u %l %x %c %z %. % * + - ? * + ^ $ ( ) () (.) (a*) (%w+) [ab] [^a] [a-c] [%d.] []] "
    "[a-] [ ] %1 %2 %0 %b() %b %f[%w] %f"
)
TEXT_PARTS = ["a", "a", "b", "ab", "c", "B", "1", "23", " ", ".", "(", ")", "]", "-", "^", "$", "\0", "é"]
REPLACEMENTS = ["", "x", "%0%0", "<%1>", "%2", "%%", "%x", "%"]

JSON_AND_BACK = "return cjson.encode(cjson.decode(ARGV[1]))"
JSON_LEAVES = [None, True, False, 0, -1, 1.5, 1e21, 1e-7, 123456789012345678, "", "a/b", "é\n\0", "😀", '"\\']
JSON_JUNK = ["", ",", "]", "}", ":", '"', "\\", " ", "x", "-", "+1", "0x1f", "\\u12", "\\ud800", "tru", "\n", ".", "e"]


def around(random, command, keys):
    """Declares all of the keys, some, or none."""
    declared = random.sample(keys, random.choice([0, 0, 3, len(keys)]))
    return [random.choice(["eval", "eval", "eval_ro"]), random.choice(PASSING_ON), len(declared), *declared, *command]


def whole_walk(command):
    return ["eval", WHOLE_WALK, 0, *command]


def one_after_another(commands):
    return ["eval", ONE_AFTER_ANOTHER, 0, *(word for command in commands for word in (len(command), *command))]


def commands_inside(command):
    """What `one_after_another` was given, or nothing."""
    commands, rest = [], command[3:] if command[1:2] == [ONE_AFTER_ANOTHER] else []
    while rest:
        commands.append(rest[1 : 1 + rest[0]])
        rest = rest[1 + rest[0] :]
    return commands


def command_inside(command):
    """What `around` or `whole_walk` was given, or the command itself."""
    is_around = command[0] in ("eval", "eval_ro") and command[1] in (*PASSING_ON, WHOLE_WALK)
    return command[3 + command[2] :] if is_around else command


def fixed_scripts():
    expressions = EXPRESSIONS.strip().replace("\n", " ; ").split(" ; ")
    return [*WHOLE_SCRIPTS, *(f"return {expression}" for expression in expressions)]


def computation(random):
    draw = random.random()
    if draw < 0.05:
        return ["eval", "return {KEYS, ARGV}", random.choice(["0", "1", "2", "3", "-1", "x"]), "a", "b"]
    return matching(random) if draw < 0.7 else json_and_back(random)


def matching(random):
    text = "".join(random.choices(TEXT_PARTS, k=random.randrange(9)))
    pattern = "".join(random.choices(PATTERN_PARTS.split(), k=random.randrange(5)))
    start = random.choice([1, 1, 1, 0, 2, -2, 50, -50])
    return ["eval", random.choice(MATCHING), 0, text, pattern, random.choice(REPLACEMENTS), start]


def json_value(random, depth=0):
    draw = random.random()
    if depth == 3 or draw < 0.4:
        return random.choice(JSON_LEAVES)
    if draw < 0.75:
        return [json_value(random, depth + 1) for _ in range(random.randrange(4))]
    return {random.choice(["a", "é", ""]): json_value(random, depth + 1)}  # one member, since order means nothing


def json_and_back(random):
    text = json.dumps(json_value(random), ensure_ascii=random.random() < 0.5, indent=random.choice([None, 1]))
    if random.random() < 0.5:
        at = random.randrange(len(text) + 1)
        text = text[:at] + random.choice(JSON_JUNK) + text[at + random.randint(0, 1) :]
    return ["eval", JSON_AND_BACK, 0, text]
