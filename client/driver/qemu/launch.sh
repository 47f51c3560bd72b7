# Runs in the sandbox, so that qemu-img never reads an image outside it. Prepares the disk and the seed, and becomes
# QEMU. The arguments are QEMU's command line. All other input is in variables, which are never evaluated.
set -euf

if [ -z "$VOLUME" ]; then
	qemu-img create -q -f qcow2 -F "$FORMAT" -b "$IMAGE" "$DISK"
else
	exec 9<"$VOLUME" # QEMU inherits the lock
	if ! flock -n 9; then
		echo "Another virtual machine is using the disk in $VOLUME: give each instance its own volume" >&2
		exit 1
	fi
	if [ ! -e "$DISK" ]; then
		echo "Copying $IMAGE to $DISK" >&2
		qemu-img convert -t writeback -f "$FORMAT" -O qcow2 "$IMAGE" "$VOLUME/disk.partial"
		mv "$VOLUME/disk.partial" "$DISK"
		sync "$VOLUME"
	fi
fi

# The seed can hold secrets, and /run is in memory.
mkdir /run/seed
printf %s "$USER_DATA" >/run/seed/user-data
printf %s "$META_DATA" >/run/seed/meta-data
if [ -d /secrets ]; then cp -RL /secrets /run/seed; fi
if [ -d /cloud-init ]; then cp -RL /cloud-init/. /run/seed; fi
# Cloud-init sets up a disk once for each ID.
printf '\ninstance-id: cube-%.16s\n' "$(sha256sum </run/seed/user-data)" >>/run/seed/meta-data

# QEMU relays DNS queries to the sandbox's name server, but doesn't pass on its search domains.
for domain in $(sed -n 's/^search //p' /etc/resolv.conf); do
	case $domain in
	.* | *[!a-zA-Z0-9._-]*) ;;
	*) NETWORK=$NETWORK,dnssearch=$domain ;;
	esac
done
exec "$@" -netdev "$NETWORK"
