-- The sysbench client; session.go describes its input and output. Like the bundled OLTP scripts, it also prepares BEGIN
-- and COMMIT. An error ends sysbench.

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
  commit:execute()
  print("ok")
  io.flush()
end
