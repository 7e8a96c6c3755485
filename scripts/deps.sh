#!/usr/bin/env bash
# deps.sh installs whatever the tests need and this machine lacks. It returns immediately if nothing
# has changed since its last run.
#
#   deps.sh               Debian packages (ip, iptables, ps, gcc, ...), the Go modules, and MySQL 9.7
#                         or newer in a private prefix (docs/design/adr/0001-mysql-from-sid-into-prefix.md)
#   deps.sh tests         HAProxy, Prometheus, Chromium, ansible-lint, and SeaweedFS and Helm if conda-forge is available
#   deps.sh bench-backup  restic and sysbench, for the backup benchmark
#   deps.sh bench-writes  sysbench and Galera, for the benchmarks of writes and peers
#   deps.sh bench-router  HAProxy and sysbench, for the router benchmark
#   deps.sh clients       those three, Django, and the MySQL drivers for Node.js, PHP, Python and Java
#   deps.sh mariadb [SERIES]
#                         MariaDB 10.11 from Debian 12, or 11.8 from Debian 13, in a private prefix
#   deps.sh mysql SERIES  MySQL 8.0 or 8.4 from conda-forge, using micromamba, mamba or conda
#   deps.sh corpus FLAVOR the test suite of mysql or mariadb, and the client that plays it, from Debian
#   deps.sh debian [mariadb]  a root directory of Debian unstable with mysql-server, or of Debian 12
#                         with mariadb-server, for the installation test (needs root)
#   deps.sh systemd [mariadb]  the same with systemd, for the test of the first week (needs root)
#   deps.sh ansible [mariadb]  the same with systemd, sshd and Ansible (needs root)
#   deps.sh confined [mariadb]  Debian unstable with systemd, AppArmor and user-mode Linux (needs root)
#   deps.sh packages      a root directory with systemd and no server, for the test of the packages (needs root)
#   deps.sh container     Podman, Docker Compose, and the parts of the container test's images (needs root)
#   deps.sh kubernetes    Kubernetes, containerd, Helm, SeaweedFS, and the parts of the images (needs root)
#
#   HA_DEPS_DIR       where to install (default: .deps in the repository); clones can share it
#   HA_MYSQLD         the path of your own mysqld; MySQL is then not downloaded
#   HA_DEPS_OPTIONAL  set to 1 to make a missing dependency a warning instead of an error
set -euo pipefail
umask 022 # a test runs mysqld as another user
cd "$(dirname "${BASH_SOURCE[0]}")/.."
PATH=$PATH:/usr/sbin:/sbin

deps=${HA_DEPS_DIR:-.deps}
mkdir -p "$deps"
deps=$(realpath "$deps")
prefix=$deps/mysql
want_mysql=9.7
# Increase this when the contents of the prefix change, so that it is rebuilt.
prefix_layout=1
missing=()

say() { printf 'deps: %s\n' "$*"; }
lack() { # what, advice
	missing+=("$1")
	printf 'deps: MISSING %s\n' "$1: $2" >&2
}

# --- System tools -----------------------------------------------------------

# Prints the Debian packages whose command or file is absent.
absent_packages() {
	local have
	while read -r package have; do
		case $have in
		/*) [[ -e $have ]] || echo "$package" ;;
		*) command -v "$have" >/dev/null || echo "$package" ;;
		esac
	done <<-'LIST'
		iproute2 ip
		iptables iptables
		procps ps
		ca-certificates /etc/ssl/certs/ca-certificates.crt
		make make
		gcc gcc
		libc6-dev /usr/include/stdio.h
		git git
		jq jq
		age age
		zstd zstd
	LIST
}

get_tools() {
	local absent
	mapfile -t absent < <(absent_packages)
	((${#absent[@]} == 0)) || install_packages "${absent[@]}"
}

install_packages() {
	local absent=("$@")
	local install=(apt-get install -y --no-install-recommends "${absent[@]}")
	if ! command -v apt-get >/dev/null; then
		lack "${absent[*]}" "install them with this system's package manager"
		return
	fi
	if ((EUID != 0)); then
		lack "${absent[*]}" "run: sudo ${install[*]}"
		return
	fi
	say "installing ${absent[*]}"
	export DEBIAN_FRONTEND=noninteractive
	local quiet=(-qq -o Dpkg::Use-Pty=0 -o DPkg::Lock::Timeout=300) log=$deps/tools.log
	if ! apt-get "${quiet[@]}" "${install[@]:1}" >"$log" 2>&1; then
		apt-get "${quiet[@]}" update >>"$log" 2>&1 || true
		if ! apt-get "${quiet[@]}" "${install[@]:1}" >>"$log" 2>&1; then
			tail -n 20 "$log" >&2
			lack "${absent[*]}" "apt-get failed (log: $log); run: ${install[*]}"
		fi
	fi
}

# --- Servers from another Debian release --------------------------------------

# Writes an apt source for the suite $2 into directory $1 and prints its path. It copies this
# machine's Debian source and changes only the suite, so the mirror, keys and options stay the same.
suite_source() {
	local dir=$1 suite=$2 codename file
	# shellcheck source=/dev/null
	codename=$(. /etc/os-release && echo "${VERSION_CODENAME:-stable}")
	local suites=" $codename stable oldstable testing unstable sid "

	for file in /etc/apt/sources.list.d/*.sources; do
		[[ -e $file ]] || continue
		if awk -v suites="$suites" -v suite="$suite" '
			function take(   ok, n, i, s, want) {
				want = 0
				n = split(field["suites"], s, /[ \t\n]+/)
				for (i = 1; i <= n; i++) if (s[i] != "" && index(suites, " " s[i] " ")) want = 1
				ok = want && (" " field["types"] " ") ~ /[ \t\n]deb[ \t\n]/ \
					&& (" " field["components"] " ") ~ /[ \t\n]main[ \t\n]/ \
					&& tolower(field["enabled"]) !~ /no|false|off|0/
				if (ok) {
					print "Types: deb\nSuites: " suite "\nComponents: main\nTargets: Packages"
					printf "%s", rest
					found = 1
					exit
				}
			}
			function reset() { split("", field); rest = ""; name = "" }
			/^#/ { next }
			/^[ \t]*$/ { take(); reset(); next }
			/^[ \t]/ { field[name] = field[name] "\n" $0; if (keep) rest = rest $0 "\n"; next }
			{
				name = tolower($0); sub(/:.*/, "", name)
				value = $0; sub(/^[^:]*:[ \t]*/, "", value)
				field[name] = value
				keep = name !~ /^(types|suites|components|targets|architectures|enabled|pdiffs|snapshot)$/
				if (keep) rest = rest $0 "\n"
			}
			END { if (!found) take(); exit !found }
		' "$file" >"$dir/$suite.sources"; then
			echo "$dir/$suite.sources"
			return
		fi
	done
	rm -f "$dir/$suite.sources"

	for file in /etc/apt/sources.list /etc/apt/sources.list.d/*.list; do
		[[ -e $file ]] || continue
		if awk -v suites="$suites" -v suite="$suite" '
			$1 != "deb" { next }
			{
				line = $0; sub(/[ \t]*#.*/, "", line); sub(/^[ \t]*deb[ \t]+/, "", line)
				options = ""
				if (match(line, /^\[[^]]*\]/)) {
					options = substr(line, 2, RLENGTH - 2)
					line = substr(line, RLENGTH + 1)
				}
				n = split(line, part, /[ \t]+/); at = part[1] == "" ? 2 : 1
				if (!index(suites, " " part[at + 1] " ")) next
				main = 0
				for (i = at + 2; i <= n; i++) if (part[i] == "main") main = 1
				if (!main) next
				gsub(/(arch|target|pdiffs|snapshot)[+-]?=[^ \t]*/, "", options)
				print "deb [ " options " target=Packages ] " part[at] " " suite " main"
				found = 1
				exit
			}
			END { exit !found }
		' "$file" >"$dir/$suite.list"; then
			echo "$dir/$suite.list"
			return
		fi
	done
	rm -f "$dir/$suite.list"
	return 1
}

# unpack_suite NAME SUITE MB ADVICE PACKAGES [BARE_PACKAGES] unpacks packages of a Debian suite into
# $work/root: PACKAGES with all their dependencies, BARE_PACKAGES without any. It sets triple and
# loader for write_wrapper.
unpack_suite() {
	local name=$1 suite=$2 advice=$4 tool packages bare
	read -ra packages <<<"$5"
	read -ra bare <<<"${6:-}"
	for tool in apt-get dpkg awk; do
		if ! command -v "$tool" >/dev/null; then
			lack "$name" "no $tool here; $advice"
			return 1
		fi
	done
	local arch source
	arch=$(dpkg --print-architecture)
	case $arch in
	amd64) triple=x86_64-linux-gnu loader=ld-linux-x86-64.so.2 ;;
	arm64) triple=aarch64-linux-gnu loader=ld-linux-aarch64.so.1 ;;
	*)
		lack "$name" "unsupported architecture $arch; $advice"
		return 1
		;;
	esac

	rm -rf "$work"
	mkdir -p "$work"/{etc,state/lists/partial,cache/archives/partial,root/bin}
	: >"$work/state/status"
	if ! source=$(suite_source "$work/etc" "$suite"); then
		lack "$name" "no Debian source in this machine's apt configuration; $advice"
		return 1
	fi
	# apt reads this file (-c) after the machine's own, so proxy and authentication settings still
	# apply. The empty status file makes apt download every dependency, including the C library.
	cat >"$work/etc/apt.conf" <<-EOF
		Dir::State "$work/state";
		Dir::State::lists "$work/state/lists";
		Dir::State::status "$work/state/status";
		Dir::Cache "$work/cache";
		Dir::Cache::archives "$work/cache/archives";
		Dir::Etc::sourcelist "$source";
		Dir::Etc::sourceparts "/dev/null";
		Dir::Etc::preferences "/dev/null";
		Dir::Etc::preferencesparts "/dev/null";
		Dir::Log "$work";
		APT::Default-Release "";
		APT::Install-Recommends "false";
		APT::Install-Suggests "false";
		APT::Sandbox::User "";
		Acquire::Languages { "none"; };
		Acquire::Retries "3";
		#clear APT::Architectures;
		APT::Architectures { "$arch"; };
		#clear APT::Update::Pre-Invoke;
		#clear APT::Update::Post-Invoke;
		#clear APT::Update::Post-Invoke-Success;
		#clear DPkg::Pre-Invoke;
		#clear DPkg::Post-Invoke;
		#clear DPkg::Pre-Install-Pkgs;
	EOF
	local log=$deps/$name.log
	say "downloading $name (about $3 MB) into $deps/$name"
	if ! { apt-get -c "$work/etc/apt.conf" -q update &&
		apt-get -c "$work/etc/apt.conf" -q -y --download-only install "${packages[@]}" &&
		{ ((${#bare[@]} == 0)) || (cd "$work/cache/archives" && apt-get -c "$work/etc/apt.conf" -q download "${bare[@]}"); }; } >"$log" 2>&1; then
		tail -n 20 "$log" >&2
		lack "$name" "download failed (log: $log)"
		return 1
	fi

	local root=$work/root deb
	for deb in "$work"/cache/archives/*.deb; do
		dpkg -x "$deb" "$root"
	done
	# Debian 12 still has some libraries in /lib.
	if [[ -d $root/lib && ! -L $root/lib ]]; then
		cp -al --remove-destination "$root/lib/." "$root/usr/lib"
		rm -rf "$root/lib"
	fi
	# Remove what the server does not need: documentation, translations and Perl.
	rm -rf "$root"/usr/share/{doc,man,locale,lintian,perl,perl5,gdb,gcc,info,bash-completion} \
		"$root"/usr/share/perl* "$root/usr/lib/$triple"/perl* "$root/usr/lib/$triple"/libperl* \
		"$root"/usr/bin/{*perl*,pod*,cpan*} "$root/usr/lib/$triple/gconv"
}

# Writes one wrapper into $1/bin for the program $2 (path in the prefix); the
# other arguments are options that tell it where its own files are.
write_wrapper() {
	local root=$1 program=$2 options=""
	shift 2
	(($# == 0)) || printf -v options ' "%s"' "$@"
	local wrapper=$root/bin/${program##*/}
	cat >"$wrapper" <<-EOF
		#!/bin/sh
		# Written by scripts/deps.sh. Runs PREFIX/$program with the C library and
		# the libraries of the prefix, not the system's. PREFIX is where this file is:
		# the directory can move. It replaces itself (exec), so the pid stays.
		self=\$(readlink -f -- "\$0")
		prefix=\${self%/*/*}
		lib=\$prefix/usr/lib/$triple
		# Options about option files must come before all others.
		first=0
		for arg do
			case \$arg in
			--no-defaults | --print-defaults | --no-login-paths | --defaults-*=* | --login-path=*) first=\$((first + 1)) ;;
			*) break ;;
			esac
		done
		left=\$#
		while [ "\$left" -gt 0 ]; do
			[ "\$first" -ne 0 ] || set -- "\$@"$options
			first=\$((first - 1))
			arg=\$1
			shift
			set -- "\$@" "\$arg"
			left=\$((left - 1))
		done
		[ "\$first" -ne 0 ] || set -- "\$@"$options
		# A host's openssl.cnf must not pull in a module built for its own C library.
		export OPENSSL_MODULES="\$lib/ossl-modules"
		exec "\$lib/$loader" --library-path "\$lib:\$prefix/usr/lib/mysql/private" \\
			--argv0 "\$prefix/$program" "\$prefix/$program" "\$@"
	EOF
	chmod 755 "$wrapper"
}

# --- MySQL ------------------------------------------------------------------

# Starts the server in $1 on a throw-away data directory and loads the plugins
# that ha needs.
try_mysql() {
	local root=$1 dir pid="" user=() plugin status=1
	((EUID != 0)) || user=(--user=root)
	# Keep the path short: a socket's path is limited to 107 bytes.
	dir=$(mktemp -d /tmp/ha-deps.XXXXXX)
	local log=$dir/log
	local client=("$root/bin/mysql" --no-defaults -uroot -S "$dir/s" -N -B)
	if "$root/bin/mysqld" --no-defaults "${user[@]}" --datadir="$dir/d" --initialize-insecure >"$log" 2>&1; then
		"$root/bin/mysqld" --no-defaults "${user[@]}" --datadir="$dir/d" --socket="$dir/s" \
			--pid-file="$dir/pid" --skip-networking --mysqlx=OFF >>"$log" 2>&1 &
		pid=$!
		for _ in {1..300}; do
			"${client[@]}" -e 'DO 1' >/dev/null 2>&1 && break
			kill -0 "$pid" 2>/dev/null || break
			sleep 0.1
		done
		status=0
		for plugin in rpl_semi_sync_source=semisync_source.so rpl_semi_sync_replica=semisync_replica.so clone=mysql_clone.so; do
			"${client[@]}" -e "INSTALL PLUGIN ${plugin%=*} SONAME '${plugin#*=}'" >>"$log" 2>&1 || status=1
		done
		"${client[@]}" -e SHUTDOWN >>"$log" 2>&1 || kill -9 "$pid" 2>/dev/null || true
		wait "$pid" || status=1
	fi
	((status == 0)) || tail -n 20 "$log" >&2
	rm -rf "$dir"
	return "$status"
}

get_mysql() {
	if [[ -n ${HA_MYSQLD:-} && -x $HA_MYSQLD && $(realpath "$HA_MYSQLD") != "$prefix/bin/mysqld" ]]; then
		[[ $(realpath "$HA_MYSQLD") == "$deps"/* ]] || say "using your own mysqld, $HA_MYSQLD"
		return
	fi
	[[ $(cat "$prefix/.layout" 2>/dev/null) != "$prefix_layout" ]] || return 0

	local triple loader tool version work=$deps/work root=$deps/work/root
	unpack_suite mysql sid 80 "install MySQL >= $want_mysql and set HA_MYSQLD to its mysqld" \
		"mysql-server-core mysql-client-core" || return 0

	local place=('$prefix/usr/share/mysql' '$prefix/usr/lib/mysql/plugin')
	write_wrapper "$root" usr/sbin/mysqld '--basedir=$prefix/usr' \
		"--lc-messages-dir=${place[0]}" "--plugin-dir=${place[1]}" --secure-file-priv=
	for tool in mysql mysqladmin mysqlbinlog mysqldump; do
		[[ -x $root/usr/bin/$tool ]] || continue
		write_wrapper "$root" "usr/bin/$tool" "--character-sets-dir=${place[0]}/charsets" "--plugin-dir=${place[1]}"
	done
	for tool in innochecksum ibd2sdi mysql_config_editor; do
		[[ ! -x $root/usr/bin/$tool ]] || write_wrapper "$root" "usr/bin/$tool"
	done

	if ! version=$("$root/bin/mysqld" --no-defaults --version 2>&1); then
		lack mysql "the downloaded server does not start: $version"
		return
	fi
	version=$(sed -n 's/.* Ver \([0-9][0-9.]*\).*/\1/p' <<<"$version")
	if [[ $(printf '%s\n' "$want_mysql" "$version" | sort -V | head -n 1) != "$want_mysql" ]]; then
		lack mysql "the mirror has MySQL $version, and $want_mysql or newer is needed"
		return
	fi
	say "testing MySQL $version: start, semi-sync, clone, stop"
	if ! try_mysql "$root"; then
		lack mysql "MySQL $version was downloaded but does not work here (see above)"
		return
	fi
	echo "$version" >"$root/.version"
	echo "$prefix_layout" >"$root/.layout"
	rm -rf "$prefix"
	mv "$root" "$prefix"
	rm -rf "$work"
}

# --- MariaDB ----------------------------------------------------------------

# The Debian release that has each series.
declare -A mariadb_suites=([10.11]=bookworm [11.8]=trixie)
# Increase this when the contents of the prefix change, so that it is rebuilt.
mariadb_layout=1

# Prints the name of a series' directory in $deps.
mariadb_name() { if [[ $1 == 10.11 ]]; then echo mariadb; else echo "mariadb-$1"; fi; }

# Creates a throw-away data directory with the programs in $1.
try_mariadb() {
	local dir user=() status=0
	((EUID != 0)) || user=(--user=root)
	dir=$(mktemp -d /tmp/ha-deps.XXXXXX)
	"$1/bin/mariadb-install-db" --no-defaults "${user[@]}" --datadir="$dir/d" --tmpdir="$dir" --skip-test-db >"$dir/log" 2>&1 || status=1
	((status == 0)) || tail -n 20 "$dir/log" >&2
	rm -rf "$dir"
	return "$status"
}

get_mariadb() {
	local series=$1 suite=${mariadb_suites[$1]:-} name
	if [[ -z $suite ]]; then
		lack "mariadb $series" "use MARIADB=10.11 or MARIADB=11.8; for another series, set HA_MYSQLD to its mariadbd"
		return
	fi
	name=$(mariadb_name "$series")
	[[ $(cat "$deps/$name/.layout" 2>/dev/null) != "$mariadb_layout" ]] || return 0

	local triple loader tool version work=$deps/work root=$deps/work/root
	# The last three packages have the plugins, the remaining clients and Galera. They come without their dependencies.
	unpack_suite "$name" "$suite" 45 "install MariaDB $series and set HA_MYSQLD to its mariadbd" \
		"mariadb-server-core mariadb-client-core mariadb-backup" "mariadb-server mariadb-client galera-4" || return 0
	# mariadb-install-db would make the PAM helper setuid root.
	rm -rf "$root"/usr/lib/mysql/plugin/auth_pam*

	local share=usr/share/mariadb
	[[ -d $root/$share/english ]] || share=usr/share/mysql
	write_wrapper "$root" usr/sbin/mariadbd '--basedir=$prefix/usr' \
		"--lc-messages-dir=\$prefix/$share" '--plugin-dir=$prefix/usr/lib/mysql/plugin'
	for tool in mariadb mariadb-admin mariadb-binlog mariadb-dump; do
		write_wrapper "$root" "usr/bin/$tool" "--character-sets-dir=\$prefix/$share/charsets" \
			"--plugin-dir=\$prefix/usr/lib/$triple/libmariadb3/plugin"
	done
	for tool in mariadb-backup mbstream innochecksum my_print_defaults resolveip; do
		write_wrapper "$root" "usr/bin/$tool"
	done
	# mariadb-install-db is a script that runs programs in bin and sbin of its --basedir. With these
	# links the prefix is such a directory, and the programs are the wrappers.
	rm -rf "$root"/{sbin,share,lib}
	ln -s bin "$root/sbin"
	ln -s usr/share usr/lib "$root"
	cat >"$root/bin/mariadb-install-db" <<-'EOF'
		#!/bin/sh
		# Written by scripts/deps.sh. Runs mariadb-install-db with the programs and files of this prefix.
		self=$(readlink -f -- "$0")
		prefix=${self%/*/*}
		exec "$prefix/usr/bin/mariadb-install-db" "$@" --basedir="$prefix"
	EOF
	chmod 755 "$root/bin/mariadb-install-db"

	if ! version=$("$root/bin/mariadbd" --no-defaults --version 2>&1); then
		lack "$name" "the downloaded server does not start: $version"
		return
	fi
	version=$(sed -n 's/.* Ver \([0-9][0-9.]*\).*/\1/p' <<<"$version")
	if [[ $version != "$series".* ]]; then
		lack "$name" "Debian $suite has MariaDB $version, not $series"
		return
	fi
	if ! try_mariadb "$root"; then
		lack "$name" "MariaDB $version was downloaded but does not work here (see above)"
		return
	fi
	echo "$version" >"$root/.version"
	echo "$mariadb_layout" >"$root/.layout"
	rm -rf "${deps:?}/$name"
	mv "$root" "$deps/$name"
	rm -rf "$work"
}

# --- The servers' own test suites, on request ---------------------------------

# Installs a suite as $deps/corpus-FLAVOR/suite, and its client as bin/mysqltest. The suites are under the GPL, so they
# stay out of the repository. The server's packages supply the client's libraries.
get_corpus() {
	local name=corpus-$1 advice="the corpus suite needs Debian's packages" triple loader
	local work=$deps/work-$name root=$deps/work-$name/root
	[[ ! -e $deps/$name/.version ]] || return 0
	case $1 in
	mysql)
		unpack_suite "$name" sid 420 "$advice" "mysql-server-core mysql-client-core" mysql-testsuite || return 0
		write_wrapper "$root" usr/lib/mysql-test/bin/mysqltest '--character-sets-dir=$prefix/usr/share/mysql/charsets'
		ln -s usr/lib/mysql-test "$root/suite"
		;;
	mariadb)
		unpack_suite "$name" "${mariadb_suites[10.11]}" 70 "$advice" "mariadb-server-core libpcre2-posix3" \
			"mariadb-test mariadb-test-data" || return 0
		write_wrapper "$root" usr/bin/mariadb-test '--character-sets-dir=$prefix/usr/share/mysql/charsets'
		mv "$root/bin/mariadb-test" "$root/bin/mysqltest"
		ln -s usr/share/mysql/mysql-test "$root/suite"
		;;
	*)
		lack "$name" "use mysql or mariadb"
		return
		;;
	esac
	if ! "$root/bin/mysqltest" --no-defaults --version >"$root/.version" 2>&1; then
		lack "$name" "the downloaded client does not start: $(cat "$root/.version")"
		return
	fi
	rm -rf "${deps:?}/$name"
	mv "$root" "$deps/$name"
	rm -rf "$work"
}

# --- Other programs that the tests start --------------------------------------

# Unpacks packages of this machine's Debian release into $deps/NAME, because installing them would
# start a service. Missing dependencies are unpacked with them. The last program reports the version.
unpack() { # NAME, MB, packages, programs below usr, option that prints the version
	local root=$deps/$1 work=$deps/work-$1 log=$deps/$1.log tool deb name packages programs
	read -ra packages <<<"$3"
	read -ra programs <<<"$4"
	[[ ! -e $root/.version ]] || return 0
	for tool in apt-get dpkg; do
		command -v "$tool" >/dev/null || { lack "$1" "no $tool here"; return; }
	done
	local triple
	triple=$(dpkg --print-architecture)
	case $triple in
	amd64) triple=x86_64-linux-gnu ;;
	arm64) triple=aarch64-linux-gnu ;;
	*) lack "$1" "unsupported architecture $triple"; return ;;
	esac
	rm -rf "$work" "$root"
	mkdir -p "$work/archives/partial" "$work/root/bin"
	say "downloading $1 (about $2 MB) into $root"
	local get=(apt-get -q -y -o Debug::NoLocking=1 -o Dir::Cache::archives="$work/archives" -o APT::Sandbox::User=
		--no-install-recommends --reinstall --download-only install "${packages[@]}")
	if ! "${get[@]}" >"$log" 2>&1; then
		apt-get -q update >>"$log" 2>&1 || true
		if ! "${get[@]}" >>"$log" 2>&1; then
			tail -n 20 "$log" >&2
			lack "$1" "download failed (log: $log)"
			return
		fi
	fi
	for deb in "$work"/archives/*.deb; do
		dpkg -x "$deb" "$work/root"
	done
	for tool in "${programs[@]}"; do
		name=${tool##*/}
		cat >"$work/root/bin/$name" <<-EOF
			#!/bin/sh
			# Written by scripts/deps.sh: usr/$tool with the libraries beside it. The
			# pid stays. PREFIX is where this file is: the directory can move.
			self=\$(readlink -f -- "\$0")
			prefix=\${self%/*/*}
			LD_LIBRARY_PATH=\$prefix/usr/lib/$triple:\$prefix/lib/$triple
			export LD_LIBRARY_PATH
			exec "\$prefix/usr/$tool" "\$@"
		EOF
		chmod 755 "$work/root/bin/$name"
	done
	local version
	if ! version=$("$work/root/bin/$name" "$5" 2>&1); then
		lack "$1" "the downloaded program does not start: $version"
		return
	fi
	sed -n '1s/^HAProxy version/HAProxy/p;1s/^promtool, version/Prometheus/p' <<<"$version" >"$work/root/.version"
	mv "$work/root" "$root"
	rm -rf "$work"
}

get_haproxy() { unpack haproxy 3 haproxy sbin/haproxy -v; }

get_prometheus() { unpack prometheus 20 prometheus "bin/prometheus bin/promtool" --version; }

# Chromium is used to test the agents' web page. Installing it needs root; the other tests run without it.
get_chromium() {
	if command -v chromium >/dev/null; then return; fi
	if ((EUID)) || ! command -v apt-get >/dev/null; then
		say "no chromium on PATH: the agents' page is not tested in a browser"
		return
	fi
	install_packages chromium
}

# --- Client libraries, on request ---------------------------------------------

mysql2_version=3.27.0
node_version=26

get_clients() {
	local absent=() root=$deps/mysql2 log=$deps/mysql2.log
	command -v javac >/dev/null || absent+=(default-jdk-headless)
	php --ri pdo_mysql >/dev/null 2>&1 || absent+=(php-cli php-mysql)
	/usr/bin/python3 -c 'import pymysql, cryptography' 2>/dev/null || absent+=(python3-pymysql python3-cryptography)
	/usr/bin/python3 -c 'import django, MySQLdb' 2>/dev/null || absent+=(python3-django python3-mysqldb)
	[[ -e /usr/share/java/mariadb-java-client.jar ]] || absent+=(libmariadb-java)
	[[ -e /usr/share/java/HikariCP.jar ]] || absent+=(libhikaricp-java)
	[[ -e /usr/share/java/slf4j-nop.jar ]] || absent+=(libslf4j-java)
	((${#absent[@]} == 0)) || install_packages "${absent[@]}"

	local node_major
	node_major=$(node -p 'parseInt(process.versions.node)' 2>/dev/null) || node_major=0
	if ((node_major < node_version)) || ! command -v npm >/dev/null; then
		lack Node.js "install Node.js $node_version or newer, with npm"
		return
	fi
	[[ $(cat "$root/.version" 2>/dev/null) != "$mysql2_version" ]] || return 0
	say "getting mysql2 $mysql2_version from npm into $root"
	mkdir -p "$root"
	if ! npm install --prefix "$root" --save-exact --ignore-scripts --no-audit --no-fund "mysql2@$mysql2_version" >"$log" 2>&1; then
		tail -n 20 "$log" >&2
		lack mysql2 "npm failed (log: $log)"
		return
	fi
	echo "$mysql2_version" >"$root/.version"
}

# --- Programs from conda-forge ------------------------------------------------

conda() {
	local tool
	for tool in micromamba mamba conda; do
		if type -P "$tool" >/dev/null; then
			"$tool" "$@"
			return
		fi
	done
	echo "no micromamba, mamba or conda here. Install one: https://mamba.readthedocs.io" >&2
	return 127
}

# SeaweedFS is the S3-compatible store for the backup tests.
get_seaweedfs() {
	local root=$deps/seaweedfs
	[[ ! -x $root/bin/weed ]] || return 0
	say "getting SeaweedFS from conda-forge into $root"
	if ! conda create -y -q -p "$root" --override-channels -c conda-forge seaweedfs >"$deps/seaweedfs.log" 2>&1; then
		say "$(tail -n 1 "$deps/seaweedfs.log")"
		say "no SeaweedFS: backups in object storage are not tested"
	fi
}

# get_pinned NAME PACKAGE=VERSION... installs packages into $deps/NAME, or fails.
get_pinned() {
	local root=$deps/$1
	[[ $(cat "$root/.version" 2>/dev/null) != "${*:2}" ]] || return 0
	say "getting $1 from conda-forge into $root"
	rm -rf "$root"
	if ! conda create -y -q -p "$root" --override-channels -c conda-forge "${@:2}" >"$root.log" 2>&1; then
		tail -n 20 "$root.log" >&2
		return 1
	fi
	echo "${*:2}" >"$root/.version"
}

get_helm() { get_pinned helm kubernetes-helm=4.2.0; }

# Later versions of Kubernetes are retiring cgroup v1, which lab/kubernetes uses.
get_kubernetes() {
	get_helm || lack helm "it could not be installed (see above)"
	get_pinned kubernetes kubernetes-{server,node,client}=1.34.3 etcd=3.4.16 coredns=1.8.4 runc=1.4.1 ||
		lack kubernetes "it could not be installed (see above)"
	unpack containerd 40 "containerd containernetworking-plugins conntrack catatonit" \
		"sbin/conntrack bin/ctr bin/containerd" --version
}

# --- Older MySQL series, on request -------------------------------------------

# The tested versions: the newest of each series on conda-forge.
declare -A pinned=([8.0]=8.0.33 [8.4]=8.4.2)

# Installs the server and clients of a series into $deps/mysql-SERIES. The directory cannot be moved
# afterwards, because conda writes its path into the programs.
get_series() {
	local series=$1 version=${pinned[$1]:-} root=$deps/mysql-$1 log=$deps/mysql-$1.log
	if [[ -z $version ]]; then
		lack "mysql $series" "use MYSQL=8.0 or MYSQL=8.4; for another series, set HA_MYSQLD to its mysqld"
		return
	fi
	[[ $(cat "$root/.version" 2>/dev/null) != "$version" ]] || return 0
	say "getting MySQL $version from conda-forge into $root"
	rm -rf "$root"
	if ! conda create -y -q -p "$root" --override-channels -c conda-forge "mysql-server=$version" "mysql-client=$version" >"$log" 2>&1; then
		tail -n 20 "$log" >&2
		lack "mysql $series" "it could not be installed (log: $log). Add MYSQL=9 to use Debian's MySQL instead, or set HA_MYSQLD to a mysqld of your own"
		return
	fi
	if ! try_mysql "$root"; then
		lack "mysql $series" "MySQL $version was installed but does not work here (see above)"
		return
	fi
	echo "$version" >"$root/.version"
}

# --- A fresh Debian, on request -----------------------------------------------

# Creates DIR/root with debootstrap. It equals a fresh host after "apt install PACKAGES", but no
# service is started.
get_debian() { # DIR, suite, packages with the server first
	local dir=$1 log=$1.log suite=$2 packages=("${@:3}") source mirror keyring http_proxy=""
	[[ ! -e $dir/version ]] || return 0
	if ((EUID != 0)) || ! command -v apt-get >/dev/null; then
		lack debian "debootstrap needs root, and Debian's apt-get"
		return
	fi
	if ! command -v debootstrap >/dev/null && ! { apt-get -qq update && apt-get -qq -y --no-install-recommends install debootstrap; } >"$log" 2>&1; then
		tail -n 20 "$log" >&2
		lack debootstrap "apt-get failed (log: $log)"
		return
	fi
	rm -rf --one-file-system "$dir"
	mkdir -p "$dir"
	if ! source=$(suite_source "$dir" sid); then
		lack debian "no Debian source in this machine's apt configuration"
		return
	fi
	mirror=$(grep -oE -m 1 '(https?|file|copy):/[^ ]+' "$source" | head -n 1)
	keyring=$(grep -oiE -m 1 'signed-by[:=] */[^] ]+' "$source" | sed 's/^[^/]*//')
	eval "$(apt-config shell http_proxy Acquire::http::Proxy)"
	say "creating a Debian root with ${packages[0]} (about 350 MB to download) in $dir/root"
	# The namespaces ensure that no mount or process outlives this step. The package checks that port
	# 3306 is free, so it is installed in its own network namespace.
	if ! http_proxy=$http_proxy unshare --mount --pid --fork --kill-child bash -e -s -- "$dir/root" "$mirror" "$keyring" "$suite" "${packages[@]}" >"$log" 2>&1 <<-'EOF'; then
		root=$1 mirror=$2 keyring=$3 suite=$4
		shift 4
		export DEBIAN_FRONTEND=noninteractive LC_ALL=C
		unset TMPDIR # the caller's does not exist in the new root
		debootstrap --variant=minbase ${keyring:+--keyring="$keyring"} "$suite" "$root" "$mirror"
		mountpoint -q "$root/proc" || mount -t proc proc "$root/proc"
		printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"
		chmod 755 "$root/usr/sbin/policy-rc.d"
		apt-config dump | grep -E '^Acquire::(https?::|Check-|Retries)' >"$root/etc/apt/apt.conf.d/00machine" || true
		apt=(chroot "$root" apt-get -q -y -o Dpkg::Use-Pty=0)
		"${apt[@]}" --download-only install "$@"
		unshare --net "${apt[@]}" install "$@"
		"${apt[@]}" clean
		rm "$root/usr/sbin/policy-rc.d" "$root/etc/apt/apt.conf.d/00machine"
	EOF
		tail -n 20 "$log" >&2
		lack debian "debootstrap or apt-get failed (log: $log)"
		return
	fi
	chroot "$dir/root" dpkg-query -W -f '${Version}\n' "${packages[0]}" >"$dir/version"
}

# --- A container runtime, on request ------------------------------------------

get_podman() {
	local package absent=() root=$deps/compose log=$deps/compose.log
	for package in podman crun netavark aardvark-dns catatonit dnsmasq-base; do
		[[ $(dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null) == installed ]] || absent+=("$package")
	done
	((${#absent[@]} == 0)) || install_packages "${absent[@]}"
	[[ ! -x $root/bin/docker-compose ]] || return 0
	say "getting Docker Compose from conda-forge into $root"
	if ! conda create -y -q -p "$root" --override-channels -c conda-forge docker-compose >"$log" 2>&1; then
		tail -n 20 "$log" >&2
		lack docker-compose "it could not be installed (log: $log)"
	fi
}

# --- Go modules -------------------------------------------------------------

get_modules() {
	if ! command -v go >/dev/null; then
		lack go "install Go $(sed -n 's/^go //p' go.mod) or newer"
		return
	fi
	local module
	for module in . scripts/tools; do
		[[ -e $module/go.mod ]] || continue
		go -C "$module" mod download || lack "Go modules of $module" "go mod download failed"
	done
}

# --- Main -------------------------------------------------------------------

files=(scripts/deps.sh go.mod go.sum)
[[ ! -e scripts/tools/go.mod ]] || files+=(scripts/tools/go.mod scripts/tools/go.sum)
fingerprint=$(cat "${files[@]}" | sha256sum)

up_to_date() {
	[[ $(cat "$deps/.stamp" 2>/dev/null) == "$fingerprint" && -z $(absent_packages) ]] &&
		[[ -x ${HA_MYSQLD:-$prefix/bin/mysqld} ]]
}

if [[ ${1:-} == mariadb ]]; then
	exec 9>"$deps/.lock"
	flock 9
	get_mariadb "${2:-10.11}"
	((${#missing[@]} == 0)) || exit 1
	root=$deps/$(mariadb_name "${2:-10.11}")
	say "MariaDB $(cat "$root/.version") in $root"
	exit 0
fi

if [[ ${1:-} == corpus ]]; then
	exec 9>"$deps/.lock-corpus"
	flock 9
	get_corpus "${2:-mysql}"
	((${#missing[@]} == 0)) || exit 1
	exit 0
fi

if [[ ${1:-} == tests ]]; then
	exec 9>"$deps/.lock"
	flock 9
	get_haproxy
	get_prometheus
	get_chromium
	command -v ansible-lint >/dev/null || install_packages ansible-lint
	get_seaweedfs
	get_helm || say "no Helm: the chart is not tested"
	((${#missing[@]} == 0)) || [[ ${HA_DEPS_OPTIONAL:-} == 1 ]] || exit 1
	exit 0
fi

if [[ ${1:-} == bench-backup ]]; then
	exec 9>"$deps/.lock"
	flock 9
	for tool in restic sysbench; do
		command -v "$tool" >/dev/null || install_packages "$tool"
	done
	((${#missing[@]} == 0)) || exit 1
	exit 0
fi

if [[ ${1:-} == bench-writes || ${1:-} == bench-router || ${1:-} == clients ]]; then
	exec 9>"$deps/.lock"
	flock 9
	[[ $1 == bench-writes ]] || get_haproxy
	command -v sysbench >/dev/null || install_packages sysbench
	[[ $1 == bench-router || -e /usr/lib/galera/libgalera_smm.so ]] || install_packages galera-4
	[[ $1 != clients ]] || get_clients
	((${#missing[@]} == 0)) || exit 1
	exit 0
fi

if [[ ${1:-} == debian || ${1:-} == systemd || ${1:-} == ansible || ${1:-} == confined ]]; then
	exec 9>"$deps/.lock"
	flock 9
	system=("$deps/$1" sid mysql-server)
	[[ ${2:-} != mariadb ]] || system=("$deps/$1-mariadb" bookworm mariadb-server mariadb-backup)
	if [[ $1 == confined ]]; then
		system[1]=sid # MariaDB has had an AppArmor profile since 11.8.6
		system+=(apparmor user-mode-linux openssh-server openssh-client dbus e2fsprogs logrotate)
	fi
	[[ $1 != ansible ]] || system+=(openssh-server sudo python3-apt ansible-core)
	[[ $1 == debian ]] || system+=(systemd-sysv procps iproute2 curl --no-install-recommends)
	get_debian "${system[@]}"
	((${#missing[@]} == 0)) || exit 1
	say "a Debian with ${system[2]} $(cat "${system[0]}/version") in ${system[0]}/root"
	exit 0
fi

if [[ ${1:-} == packages ]]; then
	exec lab/packages/root.sh "$deps/packages/root"
fi

if [[ ${1:-} == container ]]; then
	exec 9>"$deps/.lock"
	flock 9
	get_podman
	get_debian "$deps/debian-mariadb" bookworm mariadb-server mariadb-backup
	get_series 8.4
	((${#missing[@]} == 0)) || exit 1
	exit 0
fi

if [[ ${1:-} == kubernetes ]]; then
	scripts/deps.sh systemd mariadb
	exec 9>"$deps/.lock"
	flock 9
	get_kubernetes
	get_seaweedfs
	[[ -x $deps/seaweedfs/bin/weed ]] || lack seaweedfs "it could not be installed (see above)"
	get_series 8.4
	((${#missing[@]} == 0)) || exit 1
	exit 0
fi

if [[ ${1:-} == mysql ]]; then
	exec 9>"$deps/.lock"
	flock 9
	get_series "${2:-8.4}"
	((${#missing[@]} == 0)) || exit 1
	say "MySQL $(cat "$deps/mysql-${2:-8.4}/.version") in $deps/mysql-${2:-8.4}"
	exit 0
fi

up_to_date && exit 0
exec 9>"$deps/.lock"
flock 9 # another make may be installing
up_to_date && exit 0

get_tools
get_mysql
get_modules

if ((${#missing[@]})); then
	say "could not install: ${missing[*]}" >&2
	[[ ${HA_DEPS_OPTIONAL:-} == 1 ]] || exit 1
	exit 0
fi
echo "$fingerprint" >"$deps/.stamp"
if [[ -e $prefix/.version ]]; then say "MySQL $(cat "$prefix/.version") in $prefix"; fi
say "ready"
