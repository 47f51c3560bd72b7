#!/bin/sh
# dpkg and rpm run this script before they unpack the package. See DESIGN.md for how an upgrade is refused.

case $1 in
install | abort-upgrade | 1) exit 0 ;;
upgrade)
	# dpkg leaves the check to the installed package's postrm. That of the first release has none, so it gets ours.
	installed=$(dpkg-query --control-path cube postrm)
	grep -q failed-upgrade "$installed" || cp "${0%preinst}postrm" "$installed"
	exit 0
	;;
esac

# rpm can't undo an upgrade, so the check must come now. The new binary is in the package file, which rpm has open.
systemctl show cube.service -p ActiveState -p UnitFileState 2>/dev/null | grep -qE '=(enabled|activ|reloading)' || exit 0
dir=$(mktemp -d /usr/lib/cube-upgrade.XXXXXX) || exit # /var may be noexec.
trap 'rm -rf "$dir"' EXIT
for file in /proc/"$PPID"/fd/*; do
	if [ -f "$file" ] && { rpm2archive - <"$file" | tar -xzC "$dir" ./usr/bin/cube; } 2>/dev/null; then
		"$dir/usr/bin/cube" agent -check -config /etc/cube && exit 0
		echo "cube: The agent would not start with this package, so the installed version stays." >&2
		exit 1
	fi
done
echo "cube: The package could not be checked, so the installed version stays. Is tar installed?" >&2
exit 1
