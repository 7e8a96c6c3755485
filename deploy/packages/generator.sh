#!/bin/sh
# A systemd generator (systemd.generator(7)). While ha runs this host's server, the server's own units must not start it,
# and `systemctl stop` or `restart` for them must fail instead of doing nothing. Enabling such a unit, or disabling
# ha.service, ends that.
wants=/etc/systemd/system/multi-user.target.wants
config=/etc/ha/ha.toml
[ -L $wants/ha.service ] && [ -r $config ] || exit 0

value() { sed -n "s/^[[:space:]]*$1[[:space:]]*=[[:space:]]*[\"']\{0,1\}\([^\"' #]*\).*/\1/p" $config | tail -n 1; }
[ "$(value witness)" != true ] || exit 0
case $(value defaults_file) in
/etc/my.cnf | /etc/mysql/my.cnf) ;;
*) [ -e /var/lib/mysql/ha.cluster ] || [ -e /var/lib/mariadb/ha.cluster ] || exit 0 ;; # the units may be for another server
esac

for unit in mariadb.service mysql.service mysqld.service; do
	[ ! -L $wants/$unit ] && [ ! -L "/run/systemd/units/invocation:$unit" ] || exit 0 # it is enabled, or runs
done
for unit in mariadb.service mysql.service mysqld.service; do
	mkdir -p "$1/$unit.d"
	{
		echo '[Unit]'
		echo 'Description=ha runs this server: use "ha mysqld stop|start|restart NODE" and "ha status"'
		echo "ConditionPathExists=!$wants/ha.service"
		# The scripts of the server's package fail if they cannot stop the unit: see dpkg.cfg.
		[ -e /run/ha-dpkg ] || printf '%s\n' RefuseManualStart=yes RefuseManualStop=yes
	} >"$1/$unit.d/ha-runs-it.conf"
done
