#!/bin/sh
# dpkg passes "remove", "purge" or "upgrade". rpm passes the number of remaining versions.
set -e
case $1 in
purge | 0)
	# Remove the dangling links made by `systemctl enable`. Data and secrets are kept.
	for unit in ha ha-step-down ha-router; do
		link=/etc/systemd/system/multi-user.target.wants/$unit.service
		if [ -L "$link" ] && [ ! -e "$link" ]; then rm "$link"; fi
	done
	;;
remove) ;;
*) exit 0 ;;
esac
[ ! -d /run/systemd/system ] || systemctl daemon-reload
