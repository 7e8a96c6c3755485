-- The sysbench client; session.go describes its input and output. Like the bundled OLTP scripts, it also prepares BEGIN
-- and COMMIT. Any error but a deadlock ends sysbench.

local function say(line)
  print(line)
  io.flush()
end

function sysbench.hooks.before_restart_event()
  say("deadlock")
end

function thread_init()
  con = sysbench.sql.driver():connect()
  begin, commit = con:prepare("BEGIN"), con:prepare("COMMIT")
  insert = con:prepare("INSERT INTO attempts (attempt) VALUES (?)")
  attempt = insert:bind_create(sysbench.sql.type.INT)
  insert:bind_param(attempt)
end

function event()
  attempt:set(tonumber(io.read() or os.exit()))
  begin:execute()
  insert:execute()
  say("commit")
  commit:execute()
  say("ok")
end
