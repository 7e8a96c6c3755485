#!/usr/bin/env bash
# root.sh ROOT mysql|mariadb DEBIAN DEPS lays out the new directory ROOT like the official image of MySQL 8.4 or MariaDB.
# DEBIAN is a root directory with MariaDB, and DEPS is the directory of scripts/deps.sh.
set -euo pipefail
root=$1 flavor=$2 debian=$3 deps=$4

cp -a "$debian/." "$root"
rm -rf "$root"/var/lib/mysql/* "$root"/var/{cache,lib}/apt "$root"/usr/share/{doc,locale,man,perl}
mkdir -p "$root/docker-entrypoint-initdb.d"
if [[ $flavor == mariadb ]]; then
	sed -i 's/^bind-address.*/skip-name-resolve/' "$root/etc/mysql/mariadb.conf.d/50-server.cnf"
else
	rm -rf "$root"/usr/{bin,sbin}/{maria,mysql,aria,myisam}* "$root/etc/mysql"
	mkdir -p "$root/opt" "$root/etc/mysql/conf.d" "$root/var/lib/mysql-files"
	cp -a "$deps/mysql-8.4" "$root/opt/mysql"
	chmod 1777 "$root/var/lib/mysql"
	printf '%s\n' '[mysqld]' host-cache-size=0 skip-name-resolve datadir=/var/lib/mysql socket=/var/run/mysqld/mysqld.sock \
		secure-file-priv=/var/lib/mysql-files user=mysql pid-file=/var/run/mysqld/mysqld.pid \
		'[client]' socket=/var/run/mysqld/mysqld.sock '!includedir /etc/mysql/conf.d/' >"$root/etc/my.cnf"
fi
