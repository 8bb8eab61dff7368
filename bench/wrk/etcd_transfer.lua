-- The write half of a transfer in etcd: one transaction that compares and writes two accounts. Its comparisons always
-- hold. A real client also reads both accounts first, and repeats after a conflict, so this favours etcd.
-- args: the accounts' keys in base64
dofile(debug.getinfo(1, "S").source:match("@(.*/)") .. "result.lua")

function init(args)
  local compare = '{"key":"%s","target":"MOD","result":"LESS","mod_revision":"9000000000000"}'
  local put = '{"request_put":{"key":"%s","value":"MTAw"}}'
  local form = ('{"compare":[%s,%s],"success":[%s,%s]}'):format(compare, compare, put, put)
  local requests = {}
  math.randomseed(thread_index)
  for i = 1, 10000 do
    local first = math.random(#args)
    local payer, payee = args[first], args[(first + math.random(#args - 1) - 1) % #args + 1]
    local body = form:format(payer, payee, payer, payee)
    requests[i] = wrk.format("POST", "/v3/kv/txn", { ["Content-Type"] = "application/json" }, body)
  end
  local step = 0
  request = function()
    step = step % #requests + 1
    return requests[step]
  end
  classes = {}
  response = function(_, _, body)
    local class = body:find('"succeeded":true', 1, true) and "2xx" or "5xx"
    classes[class] = (classes[class] or 0) + 1
  end
end
