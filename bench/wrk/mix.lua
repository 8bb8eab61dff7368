-- PUTs and GETs of random keys. Arguments:
--   KEYS     how many different keys; all exist before
--   VALUE    bytes of a value
--   PAUSE    milliseconds before each request of a connection; 0: none
--   METHOD…  PUT, GET or STRONG (a GET past the cache). Several take turns
dofile(debug.getinfo(1, "S").source:match("@(.*/)") .. "result.lua")

-- The requests are made in advance, because wrk shares the cores with the servers.
function init(args)
  keys = tonumber(args[1])
  local value = ("v"):rep(tonumber(args[2]))
  local pause = tonumber(args[3])
  if pause > 0 then delay = function() return pause end end
  by_method = {}
  for at = 4, #args do
    local requests = {}
    for key = 1, keys do
      local path = "/store/mix-" .. key
      requests[key] = args[at] == "GET" and wrk.format("GET", path, {})
        or args[at] == "STRONG" and wrk.format("GET", path, {["Cache-Control"] = "no-cache"})
        or wrk.format("PUT", path, {["Content-Type"] = "text/plain"}, value)
    end
    by_method[#by_method + 1] = requests
  end
  sent = 0
  math.randomseed(os.time() + thread_index)
end

function request()
  sent = sent + 1
  return by_method[sent % #by_method + 1][math.random(keys)]
end
