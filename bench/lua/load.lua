-- A wrk script that generates requests for small users. Its arguments are:
--
--   1. the name of the target, which is ignored: all targets have the same REST API
--   2. the operation: create, update or read; or signup or lookup, for which each user has its own email
--   3. the run number, which keeps the new ids of this run distinct from those of other runs
--   4. the number of users that exist: bench-000000000 and up

local head, tail = '{ "id": "', '", "name": "Ada Lovelace", "email": "ada.lovelace@example.org", "group": 7 }'
local before_email, domain = '", "name": "Ada Lovelace", "email": "', "@example.org"
local changed = '", "email": "countess@example.org" }'
local digits = {}
for i = 0, 999 do
  digits[i] = ("%03d"):format(i)
end

local function name(n)
  return "bench-" .. digits[math.floor(n / 1000000)] .. digits[math.floor(n / 1000) % 1000] .. digits[n % 1000]
end

local threads = 0

function setup(thread)
  thread:set("number", threads)
  threads = threads + 1
end

function init(args)
  act, run, users = args[2], tonumber(args[3]), tonumber(args[4])
  sent = 0
  fresh = (number + 1) * 100000000 + run * 10000000 -- each thread and run has its own id range
  math.randomseed(number + 17 * run)
  json = { ["Content-Type"] = "application/json" }
end

function request()
  local n = fresh + sent
  if act == "update" or act == "read" or act == "lookup" then
    n = math.random(0, users - 1)
  end
  sent = sent + 1
  local id = name(n)
  if act == "read" then
    return wrk.format("GET", "/api/user/" .. id)
  elseif act == "lookup" then
    return wrk.format("GET", "/api/user?email=" .. id .. domain)
  elseif act == "signup" then
    return wrk.format("POST", "/api/user/", json, head .. id .. before_email .. id .. domain .. '", "group": 7 }')
  elseif act == "update" then
    return wrk.format("PUT", "/api/user/", json, head .. id .. changed)
  end
  return wrk.format("POST", "/api/user/", json, head .. id .. tail)
end

function done(summary, latency)
  local e = summary.errors
  print(("RESULT %d %.0f %d %d %.2f %.2f %.2f"):format(summary.requests, summary.requests / summary.duration * 1e6,
    e.status, e.connect + e.read + e.write + e.timeout, latency:percentile(50) / 1e3, latency:percentile(99) / 1e3, latency.max / 1e3))
end
