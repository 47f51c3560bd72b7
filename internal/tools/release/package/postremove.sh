#!/bin/sh
# dpkg and rpm run this script after they remove the package's files. Even a purge keeps the data directory, because it
# may hold the only copy of a volume or of the cluster's keys.

# During an upgrade, dpkg runs it when the new binary is in place. If it fails, dpkg asks the new package's script. If
# that fails too, dpkg puts the old files back.
case $1 in
remove | purge | 0) ;;
upgrade)
	systemctl show cube.service -p ActiveState -p UnitFileState 2>/dev/null |
		grep -qE '=(enabled|activ|reloading)' || exit 0
	/usr/bin/cube agent -check -config /etc/cube && exit 0
	echo "cube: The agent would not start with this package, so the installed version stays." >&2
	# The script of the first release agrees to anything. Without it, dpkg gives up.
	incoming=$DPKG_ADMINDIR/tmp.ci/postrm
	grep -qs failed-upgrade "$incoming" || rm -f "$incoming"
	exit 1
	;;
failed-upgrade) exec /usr/bin/cube agent -check -config /etc/cube 2>/dev/null ;;
*) exit 0 ;;
esac
rm -f /usr/bin/.cube-checked
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
fi
if [ "$1" = purge ]; then
	rm -f /var/lib/cube.mounts
fi
if [ -d /var/lib/cube ]; then
	echo "cube: Your data, including volumes, is still in /var/lib/cube."
fi
exit 0
