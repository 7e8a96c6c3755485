// Checks with mysql2; commands.go describes how they are run.
const assert = require("node:assert");
const fs = require("node:fs");
const mysql = require("mysql2/promise");
const { once } = require("node:events");
const env = process.env;

async function connect() {
  const db = await mysql.createConnection({
    host: env.DB_HOST, port: env.DB_PORT, user: env.DB_USER, password: env.DB_PASSWORD, database: env.DB_NAME,
    allowPublicKeyRetrieval: true,
  });
  db.on("error", () => {}); // the next statement reports a lost connection
  return db;
}

async function value(db, expression) {
  const [rows] = await db.query(`SELECT ${expression} AS v`);
  return rows[0].v;
}

async function switchover() {
  console.log("switchover");
  await once(process.stdin, "data");
}

const checks = {
  async change_user() {
    const db = await connect();
    for (const [user, password] of [[env.OTHER_USER, env.OTHER_PASSWORD], [env.DB_USER, env.DB_PASSWORD]]) {
      await db.query("SET @old = 1, time_zone = '+03:00'");
      await db.changeUser({ user, password, database: env.DB_NAME });
      const state = "CONCAT_WS(' ', CURRENT_USER(), DATABASE(), @old IS NULL, @@time_zone)";
      const want = `${user}@% ${env.DB_NAME} 1 SYSTEM`;
      assert.equal(await value(db, state), want);
      await switchover();
      assert.equal(await value(db, state), want);
    }
    await assert.rejects(db.changeUser({ user: env.OTHER_USER, password: "wrong" }), { errno: 1045 });
  },

  async kill() {
    const killer = await connect();
    // A client knows its ID from the handshake, or asks the server for the current one.
    const ids = [(db) => db.threadId, (db) => value(db, "CONNECTION_ID()")];
    const victims = await Promise.all([connect(), connect(), connect(), connect()]);
    for (const [i, victim] of victims.entries()) {
      if (i === ids.length) await switchover();
      const id = await ids[i % ids.length](victim);
      const sleep = value(victim, "SLEEP(10)").catch((e) => e.errno);
      while (!(await value(killer, "(SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep')")));
      await killer.query(`KILL QUERY ${id}`);
      assert([1, 1317].includes(await sleep), "KILL QUERY did not interrupt the statement");
      assert.equal(await value(victim, "1"), 1);
      await killer.query(`KILL ${id}`);
      await assert.rejects(value(victim, "1"), "the session survived KILL");
    }
  },

  async load_data() {
    const db = await connect();
    for (const moved of [false, true]) {
      if (moved) await switchover();
      await db.query("DELETE FROM loaded");
      await db.query({
        sql: "LOAD DATA LOCAL INFILE 'rows' INTO TABLE loaded (line)",
        infileStreamFactory: () => fs.createReadStream(env.LOAD_FILE),
      });
      assert.equal(await value(db, "(SELECT COUNT(*) FROM loaded WHERE line = REPEAT('x', 100))"), env.LOAD_ROWS);
    }
  },
};

checks[process.argv[2]]().then(() => process.exit(0));
