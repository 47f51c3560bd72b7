#!/bin/sh
# dpkg and rpm run this script before they remove the package's files. It stops the agent, but not the tasks.

case $1 in
remove | 0) ;;
1)
	# rpm has installed another version. Only the first release has not been checked, and leaves the link alone.
	[ /usr/bin/cube -ef /usr/bin/.cube-checked ] && exit 0
	if systemctl show cube.service -p ActiveState -p UnitFileState 2>/dev/null | grep -qE '=(enabled|activ|reloading)' &&
		! /usr/bin/cube agent -check -config /etc/cube; then
		ln -f /usr/bin/.cube-checked /usr/bin/cube
		echo "cube: The agent would not start with this package, so the previous binary is back in place." >&2
		echo "cube: rpm now lists both versions. To repair that, install the previous one with: rpm --upgrade --force" >&2
		exit 1
	fi
	rm -f /usr/bin/.cube-checked
	exit 0
	;;
*) exit 0 ;;
esac
if [ ! -d /run/systemd/system ]; then
	# The service may have been enabled while building a machine image. Don't leave its link behind.
	systemctl disable cube.service 2>/dev/null
	exit 0
fi
systemctl disable --now cube.service

# left_behind lists the processes that the agent has started with the given subcommand.
left_behind() {
	for process in $(grep -ls ':/system.slice/cube.service$' /proc/[0-9]*/cgroup | cut -d/ -f3); do
		if [ "$(tr '\0' '\n' 2>/dev/null <"/proc/$process/cmdline" | sed -n 2p)" = "$1" ]; then
			printf ' %s' "$process"
		fi
	done
}

# These commands must work without the cube binary, which is about to be deleted.
if [ -n "$(docker ps -q --filter label=cube.node 2>/dev/null)" ]; then
	echo "cube: Containers are still running. To stop them, run: docker stop \$(docker ps -q --filter label=cube.node)"
fi
supervisors=$(left_behind supervise)
if [ -n "$supervisors" ]; then
	echo "cube: raw_exec tasks are still running. To kill them, run: kill -USR1$supervisors"
fi
edges=$(left_behind edge)
if [ -n "$edges" ]; then
	echo "cube: The edge process is still serving routes and service names. To stop it, run: kill$edges"
fi
for tunnel in /sys/class/net/cube-wg*; do
	if [ -e "$tunnel" ]; then
		echo "cube: The tunnel to the other nodes is still open. To close it, run: ip link delete ${tunnel##*/}"
	fi
done
exit 0
