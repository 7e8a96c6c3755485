// The mysql2 client; session.go describes its input and output.
const mysql = require("mysql2/promise");
const readline = require("node:readline");
const env = process.env;

async function main() {
  let db;
  for await (const attempt of readline.createInterface({ input: process.stdin })) {
    try {
      if (!db) {
        db = await mysql.createConnection({
          host: env.DB_HOST, port: env.DB_PORT, user: env.DB_USER, password: env.DB_PASSWORD, database: env.DB_NAME,
          allowPublicKeyRetrieval: true,
        });
        db.on("error", () => {}); // the next statement reports a lost connection
      }
      await db.beginTransaction();
      await db.execute("INSERT INTO attempts (attempt) VALUES (?)", [Number(attempt)]);
      console.log("commit");
      await db.commit();
      console.log("ok");
    } catch (e) {
      if (e.errno === 1213) {
        console.log("deadlock");
        continue;
      }
      db?.destroy();
      db = undefined;
      console.log("error", e.message);
    }
  }
  db?.destroy();
}

main();
