-- PUTs of random keys. Arguments:
--   KEYS   how many different keys
--   LABEL  begins each Idempotency-Key, and must differ from run to run; "none": the header is left out
dofile(debug.getinfo(1, "S").source:match("@(.*/)") .. "result.lua")

function init(args)
  local keys, label, sent = tonumber(args[1]), args[2], 0
  local headers = { ["Content-Type"] = "text/plain" }
  if label ~= "none" then headers["Idempotency-Key"] = label .. "-%024d" end
  local template = wrk.format("PUT", "/store/key-%08d", headers, ("v"):rep(100))
  request = function()
    sent = sent + 1
    return template:format(math.random(keys), sent)
  end
end
