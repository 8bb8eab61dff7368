-- POST /batch. An answer that has a problem in a result counts as 5xx.
-- args: "add" key, or "transfer" prefix accounts
dofile(debug.getinfo(1, "S").source:match("@(.*/)") .. "result.lua")

local function batch(body)
  return wrk.format("POST", "/batch", { ["Content-Type"] = "application/json" }, body)
end

function init(args)
  local requests = {}
  if args[1] == "add" then
    requests[1] = batch(('{"operations":[{"op":"add","key":"%s"}]}'):format(args[2]))
  else
    local form = '{"atomic":true,"operations":[{"op":"add","key":"%s%d","amount":-1},{"op":"add","key":"%s%d"}]}'
    local accounts = tonumber(args[3])
    math.randomseed(thread_index)
    for i = 1, 10000 do
      local payer = math.random(accounts)
      requests[i] = batch(form:format(args[2], payer, args[2], (payer + math.random(accounts - 1) - 1) % accounts + 1))
    end
  end
  local step = 0
  request = function()
    step = step % #requests + 1
    return requests[step]
  end
  classes = {}
  response = function(status, _, body)
    local class = body:find('"problem"', 1, true) and "5xx" or math.floor(status / 100) .. "xx"
    classes[class] = (classes[class] or 0) + 1
  end
end
