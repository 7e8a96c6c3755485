#!/bin/sh
# dpkg passes "remove" or "upgrade". rpm passes the number of remaining versions.
set -e
case $1 in
remove | 0) ;;
*) exit 0 ;;
esac
[ -d /run/systemd/system ] || exit 0
# Stopping a router would cut applications off, and one that is left running could not be restarted.
if systemctl -q is-active ha-router.service; then
	echo "ha: applications may be using the router on this host. Stop it first: systemctl disable --now ha-router" >&2
	exit 1
fi
# An agent that waits for its cluster, or is in a restart loop, is "activating".
case $(systemctl show --value -p ActiveState ha.service) in
inactive | failed | "") exit 0 ;;
esac

# If this check fails, the package stays installed.
/usr/bin/ha removable
# Do not stop ha-step-down.service: that would move the primary role off this host.
systemctl stop ha.service
echo "ha: the agent has ended. mysqld runs on, and its data and /etc/ha stay"
