-- Posts its argument again and again. wrk runs no Lua per request, so it takes little time from the server.

function init(arguments)
  wrk.method = "POST"
  wrk.headers["Content-Type"] = "application/json"
  wrk.body = arguments[1]
end

function done(summary)
  local e = summary.errors
  print("result", summary.requests, e.connect + e.read + e.write + e.status + e.timeout, summary.duration / 1e6)
end
