#!/bin/sh
case $1 in -*) set -- postgres "$@" ;; esac
[ "$1" = postgres ] || exec "$@"
drop_root postgres "$PGDATA" "$@"
chmod 700 "$PGDATA"
[ ! -s "$PGDATA/PG_VERSION" ] || exec "$@"

user=$(value_of POSTGRES_USER)
database=$(value_of POSTGRES_DB)
PGPASSWORD=$(value_of POSTGRES_PASSWORD)
export PGUSER="${user:-postgres}" PGPASSWORD
[ "$POSTGRES_HOST_AUTH_METHOD" = trust ] || : "${PGPASSWORD:?set POSTGRES_PASSWORD}"

printf '%s\n' "$PGPASSWORD" >/tmp/password
# shellcheck disable=SC2086 # a list of options
initdb --no-sync -E UTF8 -U "$PGUSER" --pwfile /tmp/password $POSTGRES_INITDB_ARGS
rm /tmp/password
shift
echo "host all all all ${POSTGRES_HOST_AUTH_METHOD:-$(postgres -C password_encryption "$@")}" >>"$PGDATA/pg_hba.conf"

pg_ctl -w -o "$* -c listen_addresses=" start
[ "${database:=$PGUSER}" = postgres ] || createdb "$database"
run_init_scripts sql psql -v ON_ERROR_STOP=1 -d "$database"
pg_ctl -w -m fast stop
exec postgres "$@"
