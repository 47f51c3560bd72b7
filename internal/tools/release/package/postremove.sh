#!/bin/sh
# dpkg and rpm run this script after they remove the package's files. Even a purge keeps the data directory, because it
# may hold the only copy of a volume or of the cluster's keys.

# Any other argument means that this is an upgrade.
case $1 in remove | purge | 0) ;; *) exit 0 ;; esac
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
