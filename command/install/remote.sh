# The remote side of 'cube install'. It runs as root, and decides nothing. Each request is a line with the size of its
# input and a command, followed by that input. If the connection breaks, the command still runs to its end.
export LC_ALL=C PATH="$PATH:/usr/local/bin:/usr/sbin:/sbin" DEBIAN_FRONTEND=noninteractive
export NEEDRESTART_SUSPEND=1 # Ubuntu would restart other services, such as Docker.
umask 022
began=$(date +%s)
dir=$(mktemp -d /usr/lib/cube-install.XXXXXX) || exit # The new program runs here. /var, /tmp and /run may be noexec.
export XDG_CONFIG_HOME="$dir" # Root's own logins must not decide which cluster is asked.
trap 'stop_listening; rm -rf "$dir"' EXIT
trap exit HUP INT PIPE TERM

build_of() { "$1" version -t '{{.Version}} {{.Commit}} {{.Date.Unix}}'; }

unit() { systemctl show --value -p "$1" cube; }

offered_restic() { apt-cache policy restic | sed -En 's/ *Candidate: ([0-9]+:)?([0-9])/restic \2/p'; }

look() {
	set +e
	while [ "$(unit SubState)" = start ]; do sleep 1; done # A server may be loading its data.
	. /etc/os-release
	echo "system=$PRETTY_NAME"
	echo "family=$ID $ID_LIKE"
	echo "architecture=$(uname -m)"
	echo "boot=$(cat /proc/sys/kernel/random/boot_id)"
	echo "init=$(cat /proc/1/comm)"
	echo "restic=$(restic version)"
	echo "offered=$(offered_restic)"
	echo "snap=$(ls /snap/bin/docker)"
	echo "package=$(dpkg-query --show --showformat '${db:Status-Status}' cube)"
	echo "installed=$(build_of /usr/bin/cube)"
	echo "running=$(systemctl -q is-active cube && build_of "/proc/$(unit MainPID)/exe")"
}

# unpack SHA256 takes the package, and makes its program available without installing it.
unpack() {
	cat >"$dir/cube.deb"
	echo "$1  $dir/cube.deb" | sha256sum --check --quiet >&2
	dpkg-deb --extract "$dir/cube.deb" "$dir"
	build_of "$dir/usr/bin/cube"
}

new_cube() { if [ -e "$dir/usr/bin/cube" ]; then "$dir/usr/bin/cube" "$@"; else /usr/bin/cube "$@"; fi; }

listen() {
	new_cube install-helper listen "$dir/listening" "$@" >"$dir/heard" 2>&1 </dev/null &
	until [ -s "$dir/heard" ]; do sleep 0.1; done
}

# The listener ends when its file is gone.
stop_listening() { rm -f "$dir/listening"; }

# unless_locked runs apt or dpkg. It exits with 75 if another program is installing packages.
unless_locked() {
	# dpkg runs the scripts of packages from its database. Other processes keep seeing that as noexec.
	if findmnt --target /var/lib/dpkg --noheadings --output VFS-OPTIONS | grep -q noexec; then
		set -- unshare --mount sh -ec 'mount --bind $0 $0; mount -o remount,bind,exec $0; exec "$@"' /var/lib/dpkg "$@"
	fi
	"$@" >"$dir/log" 2>&1 && return
	grep -qE 'Could not get lock|Unable to (acquire|lock)| locked by ' "$dir/log" && exit 75
	# If a script of Cube's package has failed, its own lines say why. dpkg's don't.
	grep -E '^(cube: |Error )' "$dir/log" >&2 || cat "$dir/log" >&2
	return 1
}

update_lists() {
	unless_locked dpkg --configure --pending # An earlier installation may have lost power.
	unless_locked apt-get update
	offered_restic
}

add_docker() {
	if ! command -v dockerd; then
		# Without this, each update of Docker's package would stop all containers.
		[ -e /etc/docker/daemon.json ] ||
			echo '{"live-restore": true}' | install -D -m 644 /dev/stdin /etc/docker/daemon.json
		unless_locked apt-get install -y --no-remove docker.io
	fi
	systemctl enable --now docker
}

add_restic() { unless_locked apt-get install -y --no-remove restic; }

add_cube() {
	unless_locked dpkg --force-confold --force-confmiss --install "$dir/cube.deb"
	unit InvocationID >"$dir/started"
	grep '^cube: ' "$dir/log" || true
}

failed() {
	journalctl --quiet --output cat --since "@$began" --unit cube | grep '^Error' | tail -n 1 >&2
	return 1
}

# start [FILE] saves its input in that file of /etc/cube, and starts the agent anew.
start() {
	if [ $# = 1 ]; then
		rm -f /etc/cube/join_server.hcl # It may be from a cluster that the machine has left.
		install -m 600 /dev/stdin "/etc/cube/$1"
		sync "/etc/cube/$1"
	fi
	cube agent -check -config /etc/cube
	systemctl --quiet enable cube
	systemctl restart cube 2>/dev/null || failed
	unit InvocationID >"$dir/started"
}

# stays_up fails if the agent has exited since this script has started it.
stays_up() { systemctl -q is-active cube && [ "$(unit InvocationID)" = "$(cat "$dir/started")" ] || failed; }

exec 9>/run/cube-install.lock
while read -r size request; do
	head -c "$size" >"$dir/in"
	[ "$(wc -c <"$dir/in")" = "$size" ] || exit
	flock 9 # The last request of an interrupted run may not have ended.
	(set -e; eval "$request") <"$dir/in" >"$dir/out" 2>"$dir/err"
	echo "cube: done $? $(wc -c <"$dir/out") $(wc -c <"$dir/err")"
	flock --unlock 9
	cat "$dir/out" "$dir/err"
done
