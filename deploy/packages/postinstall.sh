#!/bin/sh
# dpkg passes "configure" and the previous version. rpm passes the number of installed versions.
set -e
case $1 in
configure) upgraded=$2 ;;
abort-*) # the removal was aborted
	if [ -d /run/systemd/system ] && systemctl -q is-enabled ha.service 2>/dev/null; then systemctl --no-block start ha.service; fi
	exit 0
	;;
1) upgraded="" ;;
*) upgraded=$1 ;;
esac

[ ! -d /run/systemd/system ] || systemctl daemon-reload

for unit in ha ha-step-down ha-router; do
	if [ -f "/etc/systemd/system/$unit.service" ]; then
		echo "ha: /etc/systemd/system/$unit.service hides the unit of this package: see /usr/share/doc/ha/docs/start/install.md" >&2
	fi
done
if [ -z "$upgraded" ]; then
	echo "ha: nothing is started yet. Next: /usr/share/doc/ha/docs/start/install.md"
	exit 0
fi

# Restarting a router closes its clients' sessions, so the operator chooses the time.
if [ -d /run/systemd/system ] && systemctl -q is-active ha-router.service; then
	echo "ha: the router was not restarted. When its clients can reconnect: systemctl restart ha-router"
fi

# Restart only the agent. mysqld keeps running and the lease lasts 5 s, so clients are not
# affected. An agent that already runs this binary is not restarted.
[ -d /run/systemd/system ] && [ ! -f /etc/systemd/system/ha.service ] || exit 0
agent=$(systemctl show --value -p MainPID ha.service)
if [ "${agent:-0}" = 0 ] || cmp -s "/proc/$agent/exe" /usr/bin/ha; then
	exit 0
fi
status=0
/usr/bin/ha agent --check --config /etc/ha/ha.toml >/dev/null 2>&1 || status=$?
if [ "$status" = 2 ]; then
	echo "ha: the agent was NOT restarted, as its configuration has a mistake since it was started:" >&2
	/usr/bin/ha agent --check --config /etc/ha/ha.toml >&2 || true
	echo "ha: correct it, then: systemctl restart ha" >&2
	exit 0
fi
if timeout 60 systemctl restart ha.service; then
	echo "ha: the agent was restarted, mysqld was not"
else
	echo "ha: the agent is not back yet: journalctl -u ha" >&2
fi
