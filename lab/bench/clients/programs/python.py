"""The PyMySQL client; session.go describes its input and output. PyMySQL turns autocommit off and prepares nothing."""

import sys
from os import environ as env

import pymysql

db = None
for attempt in sys.stdin:
    try:
        db = db or pymysql.connect(host=env["DB_HOST"], port=int(env["DB_PORT"]), user=env["DB_USER"],
                                   password=env["DB_PASSWORD"], database=env["DB_NAME"])
        db.cursor().execute("INSERT INTO attempts (attempt) VALUES (%s)", [int(attempt)])
        print("commit", flush=True)
        db.commit()
        print("ok", flush=True)
    except pymysql.Error as e:
        if e.args[0] == 1213:
            print("deadlock", flush=True)
            continue
        db = None
        print("error", e, flush=True)
