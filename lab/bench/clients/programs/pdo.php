<?php
// The PDO client; session.go describes its input and output. Session 1 logs in for each transaction, as a web page does.

$env = getenv();
$db = null;
while (($attempt = fgets(STDIN)) !== false) {
    try {
        if (!$db) {
            $db = new PDO("mysql:host=$env[DB_HOST];port=$env[DB_PORT];dbname=$env[DB_NAME]", $env['DB_USER'], $env['DB_PASSWORD'],
                [PDO::ATTR_ERRMODE => PDO::ERRMODE_EXCEPTION, PDO::ATTR_EMULATE_PREPARES => false]);
            $insert = $db->prepare('INSERT INTO attempts (attempt) VALUES (?)');
        }
        $db->beginTransaction();
        $insert->bindValue(1, (int) $attempt, PDO::PARAM_INT);
        $insert->execute();
        echo "commit\n";
        $db->commit();
        echo "ok\n";
        if ($env['SESSION'] === '1') {
            $insert = $db = null;
        }
    } catch (PDOException $e) {
        if (($e->errorInfo[1] ?? 0) === 1213) {
            if ($db->inTransaction()) {
                $db->rollBack();
            }
            echo "deadlock\n";
            $e = null;
            continue;
        }
        echo 'error ', $e->getMessage(), "\n";
        $insert = $db = $e = null;
    }
}
