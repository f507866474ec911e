-- The wrk script that generates the requests of compare.sh. Its arguments are:
--
--   1. the name of the target, which is ignored: all targets have the same REST API
--   2. the operation: fill, create, update or read
--   3. the run number, which keeps the new ids of this run distinct from those of other runs
--   4. the number of users that the fill creates
--   5. the number of threads

local head, tail = '{ "id": "', '", "name": "Ada Lovelace", "email": "ada.lovelace@example.org", "group": 7 }'
local changed = '", "email": "countess@example.org" }'
local digits = {}
for i = 0, 999 do
  digits[i] = ("%03d"):format(i)
end

local function name(n)
  return "bench-" .. digits[math.floor(n / 1000000)] .. digits[math.floor(n / 1000) % 1000] .. digits[n % 1000]
end

local threads = {}

function setup(thread)
  thread:set("number", #threads)
  table.insert(threads, thread)
end

function init(args)
  act, run, users = args[2], tonumber(args[3]), tonumber(args[4])
  done_here, sent = 0, 0
  fresh = (number + 1) * 100000000 + run * 10000000 -- each thread and run has its own id range
  share = math.ceil(users / tonumber(args[5]))
  if act == "fill" then
    fresh = number * share
  end
  math.randomseed(number + 17 * run)
  json = { ["Content-Type"] = "application/json" }
  if act == "fill" then
    response = function()
      done_here = done_here + 1
      if done_here == share + 256 then -- 256 extra, so that no create of this thread's share is still in flight
        wrk.thread:stop()
      end
    end
  end
end

function request()
  if number == 0 and not tried then -- wrk calls request() once on its first thread without sending the result
    tried, sent = true, sent - 1
  end
  local n = fresh + math.max(sent, 0)
  if act == "update" or act == "read" then
    n = math.random(0, users - 1)
  elseif act == "fill" and sent >= share then
    n = 900000000 + number * 1000000 + sent -- surplus requests of the fill use ids that are never read
  end
  sent = sent + 1
  local id = name(n)
  if act == "read" then
    return wrk.format("GET", "/api/user/" .. id)
  elseif act == "update" then
    return wrk.format("PUT", "/api/user/", json, head .. id .. changed)
  end
  return wrk.format("POST", "/api/user/", json, head .. id .. tail)
end

function done(summary, latency)
  local e = summary.errors
  for _, thread in ipairs(threads) do
    if thread:get("act") == "fill" and thread:get("done_here") < thread:get("share") then
      print(("UNFINISHED %d of %d users of a thread"):format(thread:get("done_here"), thread:get("share")))
    end
  end
  print(("RESULT %d %.0f %d %d %.2f %.2f %.2f"):format(summary.requests, summary.requests / summary.duration * 1e6,
    e.status, e.connect + e.read + e.write + e.timeout, latency:percentile(50) / 1e3, latency:percentile(99) / 1e3, latency.max / 1e3))
end
