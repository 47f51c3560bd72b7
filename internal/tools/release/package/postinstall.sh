#!/bin/sh
# dpkg and rpm run this script after an installation or upgrade. It restarts the agent if it is running, but never
# starts a stopped one. It always succeeds, because an error would leave the package half-configured and block the
# installation of other packages.

if command -v systemd-sysusers >/dev/null; then
	systemd-sysusers cube.conf
fi
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload

case $(systemctl is-active cube.service) in
active | reloading) ;;
activating)
	echo "cube: The agent is still starting, so it was not restarted. For details, run: journalctl -u cube" >&2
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
	open=$(readlink /proc/"$(systemctl show --property MainPID --value cube.service)"/fd/*)
	grep ' /run/cube/' /proc/net/unix | while read -r _ _ _ _ _ _ inode path; do
		case $open in *"socket:[$inode]"*) echo "unix://$path" && break ;; esac
	done
}

keep_old_version() {
	echo "cube: The agent is still running the old version, because $1." >&2
	echo "cube: Fix the problem above, and then run: cube server restart-lock && systemctl restart cube" >&2
	exit 0
}

/usr/bin/cube agent -check -config /etc/cube ||
	keep_old_version "the installed version would not start, not even after a reboot"
# All servers may be upgraded at the same moment, but a majority has to stay up.
CUBE_ADDR=$(agent_address) /usr/bin/cube server restart-lock -wait 10m || keep_old_version "it isn't safe to restart"
# Someone may have stopped the agent during the wait. try-restart leaves it stopped.
systemctl try-restart cube.service || echo "cube: The agent failed to restart. For details, run: journalctl -u cube" >&2
exit 0
