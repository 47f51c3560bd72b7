#!/bin/bash
# Behaves as the official image is documented to: it starts as root, becomes postgres, and sets up an empty data
# directory with a temporary server before it starts the real one.
set -e
shopt -s nullglob
[[ $1 != -* ]] || set -- postgres "$@"
[ "$1" = postgres ] || exec "$@"
if [ -n "$POSTGRES_PASSWORD_FILE" ]; then
	POSTGRES_PASSWORD=$(<"$POSTGRES_PASSWORD_FILE")
	export POSTGRES_PASSWORD
	unset POSTGRES_PASSWORD_FILE
fi
if [ "$(id -u)" = 0 ]; then
	install -d -m 700 -o postgres -g postgres "$PGDATA"
	HOME=/var/lib/postgresql exec setpriv --reuid postgres --regid postgres --init-groups "$0" "$@"
fi
[ ! -s "$PGDATA/PG_VERSION" ] || exec "$@"

# With a directory for each version, a new image would otherwise start empty beside the old data.
if [ "$PGDATA" = "/var/lib/postgresql/$PG_MAJOR/docker" ]; then
	for other in /var/lib/postgresql/{.,data,*/docker}/PG_VERSION; do
		[ -s "$other" ] || continue
		echo "Error: ${other%/*} has a database of version $(<"$other"), but this image uses $PGDATA" >&2
		exit 1
	done
	if grep -q ' /var/lib/postgresql/data ' /proc/self/mountinfo; then
		echo "Error: this image doesn't use /var/lib/postgresql/data. Mount the volume at /var/lib/postgresql" >&2
		exit 1
	fi
fi

export POSTGRES_USER=${POSTGRES_USER:-postgres}
export POSTGRES_DB=${POSTGRES_DB:-$POSTGRES_USER}
: "${POSTGRES_PASSWORD:?}"
initdb -U "$POSTGRES_USER" --pwfile <(echo "$POSTGRES_PASSWORD")
echo "host all all all scram-sha-256" >>"$PGDATA/pg_hba.conf"
echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"

# The temporary server answers on the Unix socket, but not on the network.
pg_ctl -o "-c listen_addresses=''" -w start
[ "$POSTGRES_DB" = postgres ] || createdb -U "$POSTGRES_USER" "$POSTGRES_DB"
for script in /docker-entrypoint-initdb.d/*; do
	case $script in
	*.sh) bash -e "$script" ;;
	*.sql) psql -U "$POSTGRES_USER" -v ON_ERROR_STOP=1 -f "$script" "$POSTGRES_DB" ;;
	esac
done
pg_ctl -m fast -w stop
exec "$@"
