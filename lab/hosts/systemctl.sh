#!/bin/bash
# A stand-in for systemctl on hosts without systemd. It follows the host's unit files, as far as ha
# and mysqld need it. /run/unit-UNIT holds the process group of a running unit.
set -e

file() { # of a unit; the administrator's comes first
	for dir in /etc/systemd/system /usr/lib/systemd/system; do
		[[ ! -f $dir/$1 ]] || { realpath "$dir/$1"; return; }
	done
	echo "Unit $1 does not exist" >&2
	return 1
}
get() { sed -n "s/^$2=//p" "$(file "$1")"; } # unit, key
running() { [[ -e /run/unit-$1 ]] && kill -0 "$(cat "/run/unit-$1")" 2>/dev/null; }
active() { running "$1" || [[ -e /run/remains-$1 ]]; }

start() {
	local user dir command as=()
	! running "$1" || return 0
	if [[ $1 == *.socket ]]; then # systemd holds the port
		setsid perl -MIO::Socket::INET -e '$s = IO::Socket::INET->new(LocalPort => 3306, Listen => 1, ReuseAddr => 1); sleep' &>/dev/null </dev/null &
		echo $! >"/run/unit-$1"
		return
	fi
	user=$(get "$1" User)
	dir=$(get "$1" RuntimeDirectory)
	[[ -z $dir ]] || install -d -m "$(get "$1" RuntimeDirectoryMode)" -o "${user:-root}" "/run/$dir"
	local clean=(env -i "PATH=/usr/local/sbin:/usr/local/bin:/opt/bin:/opt/sbin:/usr/sbin:/usr/bin")
	get "$1" ExecStartPre | sed /galera_recovery/d | while read -r command; do "${clean[@]}" $command; done
	[[ -z $user ]] || as=(setpriv "--reuid=$user" "--regid=$user" --init-groups)
	command=$(get "$1" ExecStart | sed 's/ \$[A-Z_]*//g') # no variable is set
	if [[ $(get "$1" Type) == oneshot ]]; then
		"${clean[@]}" $command
		[[ $(get "$1" RemainAfterExit) != yes ]] || touch "/run/remains-$1"
		return
	fi
	[[ $(get "$1" Restart) != always ]] || command="$0 supervise $1 $command"
	setsid "${as[@]}" "${clean[@]}" $command >>"/var/log/${1%.service}.log" 2>&1 </dev/null &
	echo $! >"/run/unit-$1"
	[[ $1 != mariadb.service ]] || until mariadb-admin ping &>/dev/null || ! running "$1"; do sleep 0.1; done
}

# Runs a unit's command with Restart=always and KillMode=process.
supervise() {
	local final child code
	final=$(get "$1" RestartPreventExitStatus)
	trap 'kill "$child"; wait "$child"; exit 0' TERM
	while :; do
		"${@:2}" &
		child=$! code=0
		wait "$child" || code=$?
		[[ " $final " != *" $code "* ]] || exit "$code"
		((code == 128 + 9)) || echo "systemctl: restarting $1 after exit status $code" # tests use kill -9 on purpose
		sleep 0.5
	done
}

# Boots: creates the package's directories in /run, and starts the enabled units of the server and of ha.
default() {
	local path mode user unit
	[[ ! -e /usr/lib/tmpfiles.d/mariadb.conf ]] ||
		sed -n 's/^d //p' /usr/lib/tmpfiles.d/mariadb.conf | while read -r path mode user _; do install -d -m "$mode" -o "$user" "$path"; done
	# The stand-in cannot hand a socket to its service, so the socket only counts if the service is disabled.
	[[ -e $wants/mariadb.service || ! -e ${wants%/*}/sockets.target.wants/mariadb.socket ]] || start mariadb.socket
	for unit in ha.service mysql.service mariadb.service; do
		[[ ! -e $wants/$unit ]] || start "$unit"
	done
}

stop() {
	local dir
	rm -f "/run/remains-$1"
	running "$1" || return 0
	kill "$(cat "/run/unit-$1")"
	while running "$1"; do sleep 0.1; done
	dir=$(get "$1" RuntimeDirectory)
	[[ -z $dir || $(get "$1" RuntimeDirectoryPreserve) == yes ]] || rm -r "/run/${dir:?}"
}

verb=$1 now=""
shift
[[ $verb != daemon-reload ]] || exit 0
[[ $verb != supervise ]] || supervise "$@"
[[ ${1:-} != --now ]] || { now=1; shift; }
[[ ${1:-} != --no-block ]] || shift
wants=/etc/systemd/system/multi-user.target.wants
[[ $verb != default ]] || default
for unit; do
	[[ $unit == *.* ]] || unit+=.service
	unit=$(file "$unit") # resolves an alias
	unit=${unit##*/}
	wants=/etc/systemd/system/$(get "$unit" WantedBy).wants
	case $verb in
	enable)
		mkdir -p "$wants"
		ln -sf "$(file "$unit")" "$wants/$unit"
		[[ -z $now ]] || start "$unit"
		;;
	disable)
		rm -f "$wants/$unit"
		[[ -z $now ]] || stop "$unit"
		;;
	is-enabled) [[ -e $wants/$unit ]] && echo enabled || echo disabled ;;
	is-active) active "$unit" && echo active || echo inactive ;;
	start | stop) "$verb" "$unit" ;;
	*)
		echo "systemctl $verb: not supported by the stand-in" >&2
		exit 1
		;;
	esac
done
