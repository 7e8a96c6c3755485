package packages_test

// rootLogin gives the operator a ~/.my.cnf. A new server ignores the password.
const rootLogin = `printf '[client]\npassword=secret\n' >root/.my.cnf`

// livedIn makes a packaged server one that has been in use: no binary log, a my.cnf with a nested include, a root
// password, a value from SET GLOBAL, data and an event.
const livedIn = `set -e
systemctl stop mysql
mkdir /etc/mysql/site
echo '!includedir /etc/mysql/site/' >/etc/mysql/conf.d/site.cnf
cat >/etc/mysql/site/crm.cnf <<END
[mysqld]
skip-log-bin
lower_case_table_names = 1
sql_mode = NO_ENGINE_SUBSTITUTION
transaction-isolation = READ-COMMITTED
optimizer_switch = index_merge=off
optimizer_switch = mrr_cost_based=off
event_scheduler = ON
max_allowed_packet = 48M
innodb_buffer_pool_size = 96M
END
if [ ! -e /usr/sbin/mariadbd ]; then
	find /var/lib/mysql -mindepth 1 ! -name 'debian-*' -delete; mv /var/lib/mysql/debian-* /tmp || true
	mysqld --initialize-insecure --user=mysql; mv /tmp/debian-* /var/lib/mysql || true
fi
systemctl start mysql
mysql --no-defaults -e "CREATE DATABASE Crm; CREATE TABLE Crm.Visits (id SERIAL PRIMARY KEY, at DATETIME DEFAULT NOW());
	CREATE EVENT Crm.tidy ON SCHEDULE EVERY 1 DAY DO DELETE FROM Crm.Visits WHERE at < NOW() - INTERVAL 1 YEAR;
	CREATE USER crm IDENTIFIED BY 'crm'; GRANT ALL ON Crm.* TO crm; SET GLOBAL group_concat_max_len = 4242;
	INSERT INTO mysql.time_zone VALUES (9999, 'N'); INSERT INTO mysql.time_zone_name VALUES ('Site/Office', 9999);
	INSERT INTO mysql.time_zone_transition_type VALUES (9999, 0, 32400, 0, 'OFF'); SET GLOBAL time_zone = 'Site/Office';
	ALTER USER root@localhost IDENTIFIED BY 'secret'"
if [ ! -e /usr/sbin/mariadbd ]; then
	mysql -e "INSTALL COMPONENT 'file://component_validate_password'; SET GLOBAL validate_password.policy = LOW, GLOBAL validate_password.length = 4"
	printf 'validate_password.policy = LOW\nvalidate_password.length = 4\n' >>/etc/mysql/site/crm.cnf
fi`

const (
	applicationVariables = `SHOW GLOBAL VARIABLES WHERE Variable_name IN ("lower_case_table_names", "sql_mode", "time_zone", "tx_isolation", ` +
		`"transaction_isolation", "max_allowed_packet", "group_concat_max_len", "character_set_server", "collation_server", ` +
		`"optimizer_switch", "validate_password.length")`
	asApplication = "mysql -h 127.0.0.1 -u crm -pcrm Crm -e "
	// startApplication writes a row on a new connection ten times a second, and notes each result in /run/application.
	startApplication = `cat >/run/application.sh <<'END'
while sleep 0.1; do ` + asApplication + `'INSERT INTO Visits () VALUES ()' && echo written || echo failed; done >/run/application
END
systemd-run --unit=application bash /run/application.sh; until grep -qs written /run/application; do sleep 0.1; done`
)

func (h *host) liveIn() { h.Exec(livedIn) }
