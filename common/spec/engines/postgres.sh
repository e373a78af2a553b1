#!/bin/sh
# PostgreSQL.
# shellcheck disable=SC2034 # engine.c reads the properties
images='postgres postgresql postgis pgvector pgvecto-rs pgautoupgrade timescaledb timescaledb-ha'
servers='postgres'
data_variable='PGDATA'
data_directories='/var/lib/postgresql/data /var/lib/postgresql/*/docker /bitnami/postgresql/data /home/postgres/pgdata/data'
dump_conflicts='POSTGRES_INITDB_WALDIR timescaledb'
url='postgres://LOGIN@HOST:PORT/DATABASE'
url_variable='DATABASE_URL'
url_port='5432'
url_logins='POSTGRES_USER|postgres:POSTGRES_PASSWORD POSTGRESQL_USERNAME|postgres:POSTGRESQL_PASSWORD'
url_database='POSTGRES_DB|POSTGRESQL_DATABASE|POSTGRES_USER|postgres'

# The fourth line of postmaster.pid is the port.
find_port() {
  port=$(sed -n 4p "${PGDATA:-}/postmaster.pid" 2>/dev/null) || port=
  export PGPORT="${port:-${PGPORT:-5432}}"
}

find_credentials() {
  find_port
  user=$(setting POSTGRES_USER POSTGRESQL_USERNAME)
  PGPASSWORD=$(setting POSTGRES_PASSWORD POSTGRESQL_PASSWORD PGPASSWORD)
  export PGUSER="${user:-postgres}" PGPASSWORD
}

shell() {
  command -v psql >/dev/null || fail "the image does not contain psql: for another database, set engine in [service.backup]"
  find_credentials
  database=$(setting POSTGRES_DB POSTGRESQL_DATABASE)
  PGDATABASE=${database:-$PGUSER} exec psql "$@"
}

# ---- backups ----

sql() {
  psql -XqAtw -v ON_ERROR_STOP=1 -v VERBOSITY=terse "$@"
}

# The server that initializes a new data directory does not listen on TCP.
ready() {
  program pg_isready >/dev/null
  find_credentials
  pg_isready -h 127.0.0.1 -d postgres
}

connect() {
  program psql >/dev/null
  find_credentials
  # These could point to another server.
  unset PGHOSTADDR PGSERVICE
  case ${PGHOST:-} in /*) ;; *) unset PGHOST ;; esac
  export PGOPTIONS='-c statement_timeout=0 -c default_transaction_read_only=off -c client_min_messages=error'

  for PGUSER in "$PGUSER" postgres; do
    # An interrupted reset_server leaves only the last one.
    for PGDATABASE in postgres template1 orca_reset; do
      export PGDATABASE
      if reply=$(sql -c 'show is_superuser' 2>&1) && [ "${reply##*[!a-z]}" = on ]; then return; fi
      case $reply in *'invalid page'* | *'could not read'* | *'could not open'* | *corrupt*) fail "$reply" ;; esac
    done
  done
  unable "cannot log in to PostgreSQL as a superuser: set POSTGRES_USER and POSTGRES_PASSWORD"
}

data_directory() {
  sql -c 'show data_directory'
}

reload() {
  sql -c 'select pg_reload_conf()' >/dev/null
}

major_version() {
  sql -c "select current_setting('server_version_num')::int / 10000"
}

# Prints the name of the table that is stored in the given file.
table_of_file() {
  directory=${1%/*}
  export PGCONNECT_TIMEOUT=5
  connect
  PGDATABASE=$(sql -c "select datname from pg_database where oid = ${directory##*/}") &&
    sql -c "select current_database() || '.' || relname from pg_class where relfilenode = ${1##*/}"
}

# Warns if an unlogged table has data. Only such a table has an empty initialization fork, so this needs no credentials.
find_unlogged() {
  for directory in "${PGDATA:-}" $data_directories; do
    for fork in "$directory"/base/*/*_init "$directory"/pg_tblspc/*/*/*/*_init; do
      if [ ! -f "$fork" ] || [ -s "$fork" ] || [ ! -s "${fork%_init}" ]; then continue; fi

      table=$(table_of_file "${fork%_init}" 2>/dev/null) || table=
      warn "${table:-${fork%_init}} is unlogged, and is restored empty: set dump_volume to back up such tables, or ignore_unlogged_tables = true"
      return
    done
  done
}

find_unlogged_after() {
  hook_status=0
  "$@" || hook_status=$?
  find_unlogged
  return "$hook_status"
}

# A server that starts on a snapshot runs crash recovery, which empties unlogged tables.
check_unlogged_tables() {
  databases=$(sql -c 'select datname from pg_database where datallowconn and datconnlimit <> -2')
  printf '%s\n' "$databases" | while IFS= read -r database; do
    table=$(PGDATABASE=$database sql -c "select min(relname::text) from pg_class where relpersistence = 'u' and relkind = 'r' and pg_relation_size(oid) = 0")
    [ -z "$table" ] || unable "unlogged tables such as $database.$table are empty after restoring a snapshot: set dump_volume to keep their rows"
  done
}

# check [snapshot]
check() {
  connect
  # No further check follows one that ends as "unable".
  check_data_directory
  quietly sh -c 'exec pg_dumpall -w >/dev/null'

  has_amcheck=$(sql -c "select 1 from pg_available_extensions where name = 'amcheck' and not pg_is_in_recovery()")
  command -v pg_amcheck >/dev/null || has_amcheck=
  if [ -n "$has_amcheck" ]; then quietly pg_amcheck -w --all --install-missing --heapallindexed; fi

  if [ "${1:-}" = snapshot ]; then check_unlogged_tables; fi
  [ -n "$has_amcheck" ] || unable "all tables are readable, but checking the indexes requires pg_amcheck"
  echo "pg_amcheck found no corruption"
}

# The image trusts loopback connections, so this connects to the container's own address.
check_restore() {
  check_data_directory
  find_credentials
  [ -n "$PGPASSWORD" ] || return 0

  reply=$(PGCONNECT_TIMEOUT=5 sql -h "$(cat /etc/hostname)" -d postgres -c 'select 1' 2>&1) ||
    case $reply in *'password authentication failed'*) stale_password "$PGUSER" ;; esac
}

write_dump() {
  connect
  pg_dumpall -w --clean --if-exists --no-tablespaces -f all.sql

  # ALTER SYSTEM, pg_hba.conf and certificates are stored in the data directory, but are in no SQL dump.
  directory=$(data_directory)
  configuration=configuration-$(major_version)
  mkdir "$configuration"
  for file in "$directory"/*.conf "$directory"/*.crt "$directory"/*.key "$directory"/*.pem "$directory"/conf.d; do
    if [ -e "$file" ]; then cp -a "$file" "$configuration"; fi
  done
}

# reset_server OID [GUARD]: removes all databases and roles, except for the roles up to that OID. It can be repeated after an interruption.
# GUARD is a statement that runs once a database has no clients left. If it fails, that database is kept.
reset_server() {
  sql -d orca_reset -c 'select' >/dev/null 2>&1 || sql -c 'create database orca_reset template template0'
  sql -d orca_reset -v last_kept="$1" -v guard="${2:-select}" >/dev/null <<'SQL'
select case when datconnlimit <> -2 then format('alter database %I is_template false allow_connections false', datname) end,
       format('select pg_terminate_backend(pid) from pg_stat_activity where datname = %L', datname),
       :'guard',
       format('drop database %I', datname)
  from pg_database where datname not in ('template0', 'orca_reset') \gexec
create temporary view generated_roles as select rolname from pg_roles where oid > :last_kept and rolname <> current_user;
select format('drop owned by %I', rolname) from generated_roles \gexec
select format('drop role %I', rolname) from generated_roles \gexec
alter role current_user reset all;
create database template1 template template0 is_template true;
create database postgres template template0;
SQL
  export PGDATABASE=postgres
  sql -c 'drop database orca_reset'
}

# Versions before 14 hash passwords with MD5, which the method scram-sha-256 rejects. The method md5 accepts both kinds of hash.
# The change takes effect with the next reload.
accept_md5() {
  connect
  rules=$(sql -c "select current_setting('hba_file') where exists (select from pg_authid where rolcanlogin and rolpassword like 'md5%')")
  if [ -z "$rules" ] || ! grep -q '^[^#]*scram-sha-256' "$rules"; then return 0; fi
  [ "$rules" = "$(data_directory)/pg_hba.conf" ] || fail "some users have MD5 passwords: change scram-sha-256 to md5 in $rules"

  cp -p "$rules" "$rules.orca"
  sed '/^#/!s/scram-sha-256/md5/' "$rules" >"$rules.orca"
  sync "$rules.orca"
  mv "$rules.orca" "$rules"
  echo "Some users have MD5 passwords, so pg_hba.conf uses the method md5, which also accepts SCRAM." >&2
}

# From version 16, only the first superuser and a role's administrators can be its grantors.
any_grantor="s/^\(GRANT .*\) GRANTED BY .*;/DO \$do\$ BEGIN & EXCEPTION WHEN insufficient_privilege THEN \1; END \$do\$;/;"

read_dump() {
  check_sql_dump all.sql
  directory=$(data_directory)
  configuration=configuration-$(major_version)
  reset_server 16383 # the last OID of a built-in object

  # Role statements precede the first \connect. The current user exists already, and its password changes last, because psql reconnects.
  self=$(sql -c 'select quote_ident(current_user)' | sed 's/[][\/.*^$]/\\&/g')
  edits="/^DROP ROLE /d; /^CREATE ROLE $self;/d; /^ALTER ROLE $self WITH /d;"
  last_line=$({
    LC_ALL=C sed "1,/^\\\\connect/{ $edits $any_grantor }" all.sql &&
      LC_ALL=C sed -n "/^ALTER ROLE $self WITH /p; /^\\\\connect/q" all.sql &&
      echo "checkpoint; select 'loaded';"
  } | sql -d postgres | tail -n 1)
  [ "$last_line" = loaded ] || fail "PostgreSQL did not load the dump"

  # Another major version may reject the settings.
  if [ ! -d "$configuration" ]; then
    accept_md5
    reload
  fi
  for file in "$configuration"/*; do
    if [ -e "$file" ]; then cp -a "$file" "$directory"; fi
  done
}

# Prints statements that create the roles which a custom-format dump refers to.
referenced_roles() {
  pg_restore --create --schema-only -f - "$1" |
    sed -nE 's/ WITH GRANT OPTION;$/;/; /TO (PUBLIC|pg_.*);$/d; s/^(ALTER .* OWNER|(ALTER DEFAULT .* )?GRANT .*) TO (.*);$/CREATE ROLE \3;/p' | sort -u
}

read_partial_dump() {
  # Roles that exist already are not an error. pg_restore fails if one is still missing.
  if [ -f /dump/roles.sql ]; then sql -v ON_ERROR_STOP=0 -f /dump/roles.sql 2>/dev/null; fi
  referenced_roles "$1" | sql -v ON_ERROR_STOP=0 2>/dev/null

  pg_restore -w -d template1 --create --clean --if-exists --exit-on-error "$1"
}

# ---- previews ----

# set_password ROLE PASSWORD
set_password() {
  printf "set standard_conforming_strings = on; alter role :\"role\" password '%s';\n" "$(printf %s "$2" | sed "s/'/''/g")" | sql -v role="$1"
}

# The image trusts loopback connections. The database does not matter, because the server checks the password first.
accepts_password() {
  reply=$(PGPASSWORD=$2 PGCONNECT_TIMEOUT=10 sql -h "$(cat /etc/hostname)" -U "$1" -c 'select' 2>&1) ||
    case $reply in *'permission denied for database'*) ;; *) return 1 ;; esac
}

# An init script may have created further roles from other variables.
set_passwords() {
  owner=$(setting POSTGRES_USER POSTGRESQL_USERNAME)
  roles=$(sql -c 'select rolname from pg_authid where rolcanlogin and rolpassword is not null and rolname <> current_user')
  for name in $(changed_variables); do
    printf '%s\n' "$roles" | while IFS= read -r role; do
      if [ -n "$role" ] && accepts_password "$role" "$(setting "$name")"; then set_password "$role" "$(new_setting "$name")"; fi
    done
  done

  password=$(new_setting POSTGRES_PASSWORD POSTGRESQL_PASSWORD)
  [ -n "$password" ] || return 0
  set_password "${owner:-postgres}" "$password"
  if [ "$PGUSER" = "${owner:-postgres}" ]; then PGPASSWORD=$password; fi
}

# Subscriptions and user mappings connect to production. Slots and prepared transactions keep deleted rows alive.
# Materialized views and planner statistics contain copies of unmasked values.
detach_database() {
  sql >/dev/null <<'SQL'
select format('rollback prepared %L', gid) from pg_prepared_xacts where database = current_database() \gexec
select format('alter subscription %I disable', subname), format('alter subscription %I set (slot_name = none)', subname),
       format('drop subscription %I', subname)
  from pg_subscription join pg_database on pg_database.oid = subdbid where datname = current_database() \gexec
select format('drop user mapping for %I server %I', usename, srvname) from pg_user_mappings \gexec
select pg_drop_replication_slot(slot_name) from pg_replication_slots where coalesce(database, current_database()) = current_database();
with recursive views(id, depth) as (
  select oid, 0 from pg_class where relkind = 'm'
  union
  select ev_class, depth + 1 from views join pg_depend on refobjid = id and classid = 'pg_rewrite'::regclass
    join pg_rewrite on pg_rewrite.oid = objid where ev_class <> id and depth < 100)
select format('refresh materialized view %s', id::regclass)
  from views join pg_class on pg_class.oid = id where relkind = 'm' and relispopulated group by id order by max(depth) \gexec
select format('select %s.pg_stat_statements_reset()', extnamespace::regnamespace)
  from pg_extension where extname = 'pg_stat_statements' and current_setting('shared_preload_libraries') ~ extname \gexec
select format('delete from %s', oid::regclass) from pg_class
  where relname in ('pg_statistic', 'pg_statistic_ext_data') and relnamespace = 'pg_catalog'::regnamespace \gexec
SQL
}

# VACUUM keeps the deleted rows that an older transaction can still see.
end_transactions() {
  while :; do
    left=$(sql -c "select count(pg_terminate_backend(pid)) from pg_stat_activity
      where pid <> pg_backend_pid() and (backend_xmin is not null or backend_xid is not null)")
    [ "$left" != 0 ] || return 0
    sleep 1
  done
}

# Deletes all segments but that of a new checkpoint, including those that were recycled for future use.
delete_wal() {
  sql -c 'select txid_current()' -c 'select pg_switch_wal()' -c checkpoint >/dev/null
  segment=$(sql -c 'select redo_wal_file from pg_control_checkpoint()')
  find "$1/pg_wal/" -type f ! -name "$segment" ! -name '*.history' -exec rm -f {} +
  [ "$(sql -c 'select pg_walfile_name(pg_current_wal_insert_lsn())')" = "$segment" ] || fail "a client is still writing to the database"
}

# delete_other_copies DATA_DIRECTORY DATA_MOUNT: server logs, dumps, and the data directories from before an upgrade.
delete_other_copies() {
  logs=$(sql -c 'show log_directory')
  case $logs in /*) ;; *) logs=$1/$logs ;; esac
  if [ -d "$logs" ]; then find "$logs/" -maxdepth 1 -type f \( -name '*.log*' -o -name '*.csv*' -o -name '*.json*' \) -exec rm -f {} +; fi
  find "$2/" -xdev -maxdepth 3 -type f \( -name '*.sql' -o -name '*.sql.*' -o -name '*.dump' -o -name '.psql_history' \) -exec rm -f {} +

  controls=$(find "${2%/}" -xdev -maxdepth 4 -path '*/global/pg_control*')
  printf '%s\n' "$controls" | while IFS= read -r control; do
    [ -n "$control" ] || continue
    other=${control%/global/*}
    case $1 in
    "$other") ;;
    "$other"/*) fail "$other has the files of another PostgreSQL server: delete them in the masking command" ;;
    *) rm -rf "$other" ;;
    esac
  done
}

# sanitize DATA_MOUNT
sanitize() {
  prepare_load "$1"
  data=$directory
  PGOPTIONS="$PGOPTIONS -c synchronous_commit=local -c lock_timeout=0"
  closed=$(sql -c "select min(datname::text) from pg_database where (not datallowconn or datconnlimit = -2) and datname <> 'template0'")
  [ -z "$closed" ] || fail "database $closed accepts no connections, so it was not masked: drop it in the masking command"

  set_passwords
  databases=$(sql -c 'select datname from pg_database where datallowconn')
  printf '%s\n' "$databases" | while IFS= read -r PGDATABASE; do detach_database; done
  end_transactions
  printf '%s\n' "$databases" | while IFS= read -r PGDATABASE; do sql -c 'vacuum (full, analyze)'; done

  # The first checkpoint may be in a recycled segment, which still has its earlier records. The second one is in a new file.
  delete_wal "$data"
  delete_wal "$data"
  delete_other_copies "$data" "$1"
}
