"""EVAL commands that use cmsgpack and struct. Each returns its exact values, or the text of its error."""

import struct
from random import Random

Command = list[str | bytes | int]

# Redis would cut a number to an integer, stop a list at nil, and drop named members. NaN has a sign that C leaves open.
SHOW = """
local function show(value)
  if value ~= value then return 'nan' end
  if type(value) == 'number' then return string.format('%.17g', value) end
  if type(value) == 'string' then return '"' .. value .. '"' end
  if type(value) ~= 'table' then return tostring(value) end
  local members = {}
  for name, member in pairs(value) do members[#members + 1] = show(name) .. '=' .. show(member) end
  table.sort(members, function(a, b) return redis.sha1hex(a) < redis.sha1hex(b) end) -- in any locale
  return '{' .. table.concat(members, ',') .. '}'
end
local function all(...) return select('#', ...) .. ' ' .. show({...}) end
"""

EXPRESSIONS = r"""
cmsgpack.pack() ; cmsgpack.pack(nil) ; cmsgpack.pack(true, false, nil, '') ; cmsgpack.pack(type, cjson.null)
cmsgpack.pack({}) ; cmsgpack.pack({1, 'a', {2}}) ; cmsgpack.pack({a = {b = 1}}) ; cmsgpack.pack({[2] = 1})
cmsgpack.pack({[0] = 1}) ; cmsgpack.pack({[1.5] = 1}) ; cmsgpack.pack({[true] = 1}) ; cmsgpack.pack({[{1}] = 2})
cmsgpack.pack({1, nil, 3}) ; cmsgpack.pack({[2] = 'b', [1] = 'a'}) ; cmsgpack.pack({[2^40] = 1})
cmsgpack.pack(0.5, 0.1, 1/0, -1/0, 1e300, 2^63, -2^63, 2^64, -2^64, 2^-149, 2^-150, -0)
#cmsgpack.pack(0/0) ; cmsgpack.pack(setmetatable({}, {__index = function() return 1 end}))
(function() local t = {} t[1] = t return cmsgpack.pack(t) end)()
(function() local t = {} t.a = t return cmsgpack.pack(t) end)()
cmsgpack.unpack() ; cmsgpack.unpack({}) ; cmsgpack.unpack(12) ; cmsgpack.unpack('') ; cmsgpack.unpack('\1\2', 1)
cmsgpack.unpack('\193') ; cmsgpack.unpack('\196\1a') ; cmsgpack.unpack('\129\192\1') ; cmsgpack.unpack('\146\192\1')
cmsgpack.unpack('\129\203\127\248\0\0\0\0\0\0\1') ; cmsgpack.unpack('\207' .. ('\255'):rep(8))
cmsgpack.unpack('\221\255\255\255\255\1') ; cmsgpack.unpack('\223\255\255\255\255')
cmsgpack.unpack('\219\255\255\255\255')
select('#', cmsgpack.unpack(('\1'):rep(7000))) ; cmsgpack.unpack(('\1'):rep(9000))
type(cmsgpack.unpack(('\145'):rep(3000) .. '\1')) ; cmsgpack.unpack(('\129'):rep(100000))
cmsgpack.unpack_one() ; cmsgpack.unpack_one('') ; cmsgpack.unpack_one('\1\2', 2) ; cmsgpack.unpack_one('\1', 'x')
cmsgpack.unpack_one('\1\2', 3) ; cmsgpack.unpack_one('\1\2', -1) ; cmsgpack.unpack_one('\1\193', nil, 1)
cmsgpack.unpack_limit('\1') ; cmsgpack.unpack_limit('\1\2', 0) ; cmsgpack.unpack_limit('\1\2', 0, 1)
cmsgpack.unpack_limit('\1\2\3', -1) ; cmsgpack.unpack_limit('\1\2\3', 1.9, '1')
struct.pack() ; struct.pack('') ; struct.pack('b') ; struct.pack('bb', 1) ; struct.pack('b', 'x')
struct.pack('b', '7')
struct.pack('s') ; struct.pack('s', {}) ; struct.pack('sc2', 12, 345) ; struct.pack('c3', 'ab')
struct.pack('b\0b', 1)
struct.pack('i33', 1) ; struct.pack('c99999999999', 'a') ; struct.pack('!3b', 1) ; struct.pack('!0b', 1)
struct.pack('>i16<i16', -2, -2) ; struct.pack('!16bi16', 1, 2) ; struct.pack('>I8i8', 2^63, -2^63)
struct.pack('f', 1e300) ; struct.pack('Bc0', 3, 'abc') ; struct.pack('=b', 1) ; struct.pack('!1073741824bd', 1, 2)
struct.unpack() ; struct.unpack('b') ; struct.unpack('', '', 5) ; struct.unpack('b', 'a', 0)
struct.unpack('b', 'a', 3)
struct.unpack('b', 'a', -1) ; struct.unpack('b', 'a', 'x') ; struct.unpack('s', 'abc') ; struct.unpack('c0', 'abc')
struct.unpack('c0', 'abc', 1) ; struct.unpack('Bc0B', '\2abc') ; struct.unpack('bc0', '\255abc')
struct.unpack('sc0', '2\0abc') ; struct.unpack('sc0', 'x\0abc') ; struct.unpack('c2147483647', 'a')
struct.unpack('>I16', ('\1'):rep(16)) ; struct.unpack('i16', '\254' .. ('\255'):rep(15))
struct.unpack(('b'):rep(9000), ('a'):rep(9000)) ; struct.size() ; struct.size('') ; struct.size('z9') ; struct.size('?')
struct.size('s') ; struct.size('c0') ; struct.size('!bdbi3c5h') ; struct.size('c2147483647c2147483647')
"""

NUMBERS = [
    *(sign * 2**power + step for sign in (1, -1) for power in (0, 5, 7, 8, 15, 16, 31, 32, 53) for step in (-1, 0, 1)),
    *(0.5, -1.25, 0.1, 1e-300, 1e18),
]
LENGTHS = [0, 1, 15, 16, 31, 32, 255, 256, 65_535, 65_536]
STRUCT_OPTIONS = "b B h H l L T i I i1 i3 I3 I5 i7 i8 i0 f d x c c2 c0 s < > > ! !2 !4 z".split()


def shown(expression: str, *arguments: str | bytes | int) -> Command:
    return ["eval", f"{SHOW}return all(pcall(function() return {expression} end))", 0, *arguments]


def fixed_commands() -> list[Command]:
    expressions = EXPRESSIONS.strip().replace("\n", " ; ").split(" ; ")
    filled = "(function() local t = {} for i = 1, ARGV[1] do t[%s] = 1 end return t end)()"
    sized = ["('x'):rep(ARGV[1])", filled % "i", filled % "-i"]
    return [
        *(shown(expression) for expression in expressions),
        *(shown(f"cmsgpack.pack({number}), cmsgpack.unpack(cmsgpack.pack({number}))") for number in NUMBERS),
        *(shown(f"redis.sha1hex(cmsgpack.pack({value}))", length) for value in sized for length in LENGTHS),
        *(shown(f"#cmsgpack.pack(cmsgpack.unpack(cmsgpack.pack({value})))", LENGTHS[-1]) for value in sized),
    ]


def msgpack_value(random: Random, depth: int = 0) -> bytes:
    """In any of its spellings, not only the shortest."""
    length = random.randrange(4)

    def header(short: int, longer: dict[int, str]) -> bytes:
        spellings = [struct.pack(f">B{width}", tag, length) for tag, width in longer.items()]
        return random.choice([bytes([short + length]), *spellings])

    kind = random.randrange(6 if depth < 3 else 4)
    if kind == 0:
        return bytes([random.choice([0xC0, 0xC2, 0xC3, 0x00, 0x7F, 0xE0, 0xFF])])
    if kind in (1, 2):
        tag, width = random.choice(list(zip(range(0xCA, 0xD4), [4, 8, 1, 2, 4, 8, 1, 2, 4, 8], strict=True)))
        return bytes([tag]) + random.randbytes(width)
    if kind == 3:
        return header(0xA0, {0xD9: "B", 0xDA: "H", 0xDB: "I"}) + random.randbytes(length)
    if kind == 4:
        return header(0x90, {0xDC: "H", 0xDD: "I"}) + b"".join(msgpack_value(random, depth + 1) for _ in range(length))
    return header(0x80, {0xDE: "H", 0xDF: "I"}) + b"".join(msgpack_value(random, depth + 1) for _ in range(2 * length))


def msgpack_unpacking(random: Random) -> Command:
    packed = b"".join(msgpack_value(random) for _ in range(random.randrange(4)))
    if random.random() < 0.3:
        at = random.randrange(len(packed) + 1)
        packed = packed[:at] + random.randbytes(random.randrange(2)) + packed[at + 1 :]
    function = random.choice(["unpack(ARGV[1])", "unpack_one(ARGV[1], ARGV[2])", "unpack_limit(unpack(ARGV))"])
    return shown(f"cmsgpack.{function}", packed, random.randrange(3), random.choice([0, 0, 1, 5]))


def struct_format(random: Random) -> str:
    return " ".join(random.choices(STRUCT_OPTIONS, k=random.randrange(6)))


def struct_packing(random: Random) -> Command:
    values = [str(random.choice(NUMBERS)) for _ in range(random.choice([2, 5, 5, 5]))]
    function = random.choice(["pack(unpack(ARGV))", "pack(unpack(ARGV))", "size(ARGV[1])"])
    return shown(f"struct.{function}", struct_format(random), *values)


def struct_unpacking(random: Random) -> Command:
    """It has no floats before `c0`, because C leaves open which size a NaN or a huge number is."""
    options = struct_format(random)
    if "c0" in options:
        options = options.replace("f", "B").replace("d", "B")
    data = bytes(random.choices([0, 0, 1, 2, 0x31, 0x7F, 0x80, 0xFF], k=random.randrange(40)))
    return shown("struct.unpack(unpack(ARGV))", options, data, random.choice([1, 1, 2, 7]))
