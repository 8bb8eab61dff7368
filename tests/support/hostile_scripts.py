"""Lua scripts that would hold up all writes if nothing stopped them: (source, arguments)."""

# A string of 10 GB exceeds the default limits at once, on any machine.
REFUSED_AT_ONCE = "return ('x'):rep(1e5):rep(1e5)"
LONG_TABLE = "local t = {} for i = 1, 2^17 do t[i] = 0.1 end "
FEW_INSTRUCTIONS = {
    "sort-of-long-strings": ("local t = {} for i = 1, 9999 do t[i] = ARGV[1] end table.sort(t)", [b"\0" * 100_000]),
    "sort-by-the-library": (
        "local t = {} for i = 1, 9999 do t[i] = ARGV[1] end table.sort(t, math.randomseed)",
        [b"0" * 1_000_000],
    ),
    "gsub-by-the-library": (LONG_TABLE + "ARGV[1]:gsub('.', setmetatable(t, {__index = table.maxn}))", [b"x" * 9999]),
    "concat-of-numbers": (LONG_TABLE + "while true do table.concat(t) end", []),
    "comparisons-of-zeros": ("local s = ARGV[1] while not (s < s) do end", [b"\0" * 4_000_000]),
    "long-number": ("local s = ARGV[1] while true do local n = s + 0 end", [b"0" * 4_000_000]),
}
ENDLESS = {
    "loop": ("while true do end", []),
    "loop-around-pcall": ("while true do pcall(function() while true do end end) end", []),
    "pcall-in-pcall": ("local function f() while true do pcall(f) end end f()", []),
    "handler-of-xpcall": ("local function f() while true do end end while true do xpcall(f, f) end", []),
    "pattern": ("return ('a'):rep(20000):find('.-.-.-.-b')", []),
    "pattern-in-pcall": ("while true do pcall(string.gsub, ('a'):rep(20000), 'a*a*a*b', '') end", []),
    "json-that-doubles": ("local t = {} for i = 1, 99 do t = {t, t} end return cjson.encode(t)", []),
    "tail-calls": ("local function f() return f() end return f()", []),
    "metamethod": ("return setmetatable({}, {__index = function() while true do end end}).x", []),
    "sort": ("table.sort({1, 2, 3}, function() while true do end end)", []),
    **FEW_INSTRUCTIONS,
    "msgpack-that-doubles": ("local t = {} for i = 1, 16 do t = {t, t, t, t} end return cmsgpack.pack(t)", []),
    "answer-that-doubles": ("local t = {} t[1] = t t[2] = t return t", []),
    "slow-to-compile": ("local a = 1 return a" + " and a" * 21_000, []),
}
HUNGRY = {
    "rep": ("return #string.rep('x', 2^30)", []),
    "rep-in-pcall": ("pcall(string.rep, 'x', 2^30) return 1", []),
    "doubling": ("local s = 'x' while true do s = s .. s end", []),
    "concat": ("local t = {} for i = 1, 999 do t[i] = ARGV[1] end return #table.concat(t)", [b"x" * 100_000]),
    "gsub": ("return #ARGV[1]:gsub('.', ARGV[1])", [b"x" * 100_000]),
    "many-strings": ("local t = {} for i = 1, 1e9 do t[i] = ARGV[1] .. i end", [b"x" * 100_000]),
    "many-tables": ("local t while true do t = {t, t, t, t, t, t, t, t} end", []),
}
