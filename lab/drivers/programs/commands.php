<?php
// Checks with mysqli; commands.go describes how they are run.

mysqli_report(MYSQLI_REPORT_ERROR | MYSQLI_REPORT_STRICT);

function connect(): mysqli
{
    $db = mysqli_init();
    $db->options(MYSQLI_OPT_LOAD_DATA_LOCAL_DIR, dirname(getenv('LOAD_FILE')));
    $db->real_connect(getenv('DB_HOST'), getenv('DB_USER'), getenv('DB_PASSWORD'), getenv('DB_NAME'), (int) getenv('DB_PORT'));
    return $db;
}

function value(mysqli $db, string $expression)
{
    return $db->query("SELECT $expression")->fetch_column();
}

// Returns the result of $f, or the number of its error.
function outcome(callable $f)
{
    try {
        return $f();
    } catch (mysqli_sql_exception $e) {
        return $e->getCode();
    }
}

function expect($got, ...$allowed): void
{
    if (!in_array((string) $got, $allowed)) {
        throw new Exception("got '$got', want " . implode(' or ', $allowed));
    }
}

function switchover(): void
{
    echo "switchover\n";
    fgets(STDIN);
}

function check_change_user(): void
{
    $db = connect();
    $schema = getenv('DB_NAME');
    foreach (['OTHER', 'DB'] as $account) {
        $user = getenv("{$account}_USER");
        $db->query("SET @old = 1, time_zone = '+03:00'");
        $db->change_user($user, getenv("{$account}_PASSWORD"), $schema);
        $state = "CONCAT_WS(' ', CURRENT_USER(), DATABASE(), @old IS NULL, @@time_zone)";
        expect(value($db, $state), "$user@% $schema 1 SYSTEM");
        switchover();
        expect(value($db, $state), "$user@% $schema 1 SYSTEM");
    }
    expect(outcome(fn () => $db->change_user(getenv('OTHER_USER'), 'wrong', $schema)), 1045);
}

function check_kill(): void
{
    $killer = connect();
    foreach ([connect(), connect()] as $moved => $victim) {
        if ($moved) {
            switchover();
        }
        $victim->query('SELECT SLEEP(10)', MYSQLI_ASYNC);
        while (!value($killer, "COUNT(*) FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep'"));
        $killer->query("KILL QUERY $victim->thread_id");
        expect(outcome(fn () => $victim->reap_async_query()->fetch_column()), 1, 1317);
        expect(value($victim, '1'), 1);
        // kill() sends COM_PROCESS_KILL, which newer servers do not know.
        if (outcome(fn () => $killer->kill($victim->thread_id)) === 1047) {
            $killer->query("KILL $victim->thread_id");
        }
        expect(outcome(fn () => value($victim, '1')), 2006, 2013, 1927);
    }
}

function check_load_data(): void
{
    $db = connect();
    $file = getenv('LOAD_FILE');
    foreach ([false, true] as $moved) {
        if ($moved) {
            switchover();
        }
        $db->query('DELETE FROM loaded');
        $db->query("LOAD DATA LOCAL INFILE '$file' INTO TABLE loaded (line)");
        expect(value($db, "COUNT(*) FROM loaded WHERE line = REPEAT('x', 100)"), getenv('LOAD_ROWS'));
    }
}

"check_$argv[1]"();
