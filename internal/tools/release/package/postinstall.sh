#!/bin/sh
# dpkg and rpm run this script after an installation or upgrade. It restarts the agent if it is running, but never
# starts a stopped one. If it fails, dpkg runs it again with each later installation, so it must not fail twice.

case $1 in abort-*) exit 0 ;; esac # dpkg has undone an upgrade.
if command -v systemd-sysusers >/dev/null; then
	systemd-sysusers cube.conf
fi
if [ "$1" != configure ]; then
	ln -f /usr/bin/cube /usr/bin/.cube-checked # rpm keeps no copy of a binary that it replaces. See preremove.sh.
fi
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload

unit() { systemctl show --value --property "$1" cube.service; }

while unit SubState | grep -qxE 'start(-post)?'; do sleep 1; done # The old version is loading its data.
case $(unit ActiveState) in
active | reloading) ;;
activating)
	echo "cube: The agent keeps failing, and systemd is retrying it. For details, run: journalctl -u cube" >&2
	exit 0
	;;
*)
	echo "cube: To start the agent, review /etc/cube/cube.hcl, and then run: systemctl enable --now cube"
	exit 0
	;;
esac

# agent_address prints the address of a socket that the unit's agent has open. The default address and CUBE_ADDR may
# both belong to another agent.
agent_address() {
	open=$(readlink /proc/"$(unit MainPID)"/fd/*)
	grep ' /run/cube/' /proc/net/unix | while read -r _ _ _ _ _ _ inode path; do
		case $open in *"socket:[$inode]"*) echo "unix://$path" && break ;; esac
	done
}

keep_old_version() {
	echo "cube: The agent is still running the old version, because $1." >&2
	echo "cube: Fix the problem above, and then run: cube server restart-lock && systemctl restart cube" >&2
	exit 0
}

# The package has passed this check, but dpkg may run this script long after that.
/usr/bin/cube agent -check -config /etc/cube >/dev/null || keep_old_version "it would not start again"
# All servers may be upgraded at the same moment, but a majority has to stay up.
CUBE_ADDR=$(agent_address) /usr/bin/cube server restart-lock -wait 10m || keep_old_version "it isn't safe to restart"

# Someone may have stopped the agent during the wait. try-restart leaves it stopped.
began=$(date +%s)
if systemctl try-restart cube.service; then
	started=$(unit MainPID)
	sleep 3 # A server is ready before it has replayed its log.
	[ "$(unit MainPID)" = "$started" ] && exit 0
fi
journalctl --quiet --output cat --since "@$began" --unit cube | grep '^Error' | tail -n 1 >&2
echo "cube: The agent has not come back after its restart. For details, run: journalctl -u cube" >&2
exit 1
