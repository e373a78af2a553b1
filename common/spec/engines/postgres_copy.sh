#!/bin/sh
# Copies one PostgreSQL server into another, for upgrades and imports. It follows postgres.sh in the script.
# shellcheck disable=SC2154 # postgres.sh defines any_grantor

mark='# orca-copy' # ends every line that a lock adds to a configuration file
is_reserved="current_setting('orca.reserved', true) = 'on' and not pg_is_in_recovery()"

# Prints a JSON object.
describe_server() {
  connect
  sql <<'SQL'
select json_build_object(
  'major', current_setting('server_version_num')::int / 10000,
  'data_directory', current_setting('data_directory'),
  'timescaledb', current_setting('shared_preload_libraries') like '%timescaledb%',
  'empty', not exists (select from pg_database where datname not in ('postgres', 'template0', 'template1'))
           and not exists (select from pg_class where oid >= 16384),
  'last_role', (select greatest(max(oid::bigint), 16383) from pg_roles),
  'md5_users', (select left(string_agg(rolname, ', '), 100) from pg_authid where rolcanlogin and rolpassword like 'md5%'));
SQL
}

# Prints when the primary last loaded its configuration.
lock_time() {
  connect
  sql -c 'select extract(epoch from pg_conf_load_time()) where not pg_is_in_recovery()'
}

# write_file FILE LINE...: replaces the file atomically, and keeps its owner and mode.
write_file() {
  file=$1
  shift
  cp -p "$file" "$file.orca"
  printf '%s\n' "$@" >"$file.orca"
  mv "$file.orca" "$file"
}

find_lock_files() {
  rules_file=$(sql -c 'show hba_file')
  settings_file=$(data_directory)/postgresql.auto.conf
}

remove_lock_lines() {
  for file in "$settings_file" "$rules_file"; do
    if grep -qs "$mark\$" "$file"; then
      unlocked=$(sed "/$mark\$/d" "$file") # on its own line, so that a failure stops the script
      write_file "$file" "$unlocked"
    fi
  done
}

# Local sessions that began before the lock could still write. Those of Patroni and pgBackRest never do.
disconnect_clients() {
  # Connections that were accepted before the reload appear with a delay.
  sleep 1
  now=$(sql -c 'select extract(epoch from now())')

  while :; do
    clients=$(sql -c "select count(pg_terminate_backend(pid)) from pg_stat_activity where backend_type = 'client backend' and pid <> pg_backend_pid()
      and (client_addr is not null or (backend_start < to_timestamp($now) and application_name !~ '^(Patroni|pgBackRest)'))")
    [ "$clients" != 0 ] || break
    sleep 0.1
  done
}

# lock_clients [SETTING]: rejects network clients and makes local sessions read-only, until the server reloads its configuration or restarts. Prints
# lock_time. The server keeps the lock in memory, so the files are restored immediately. The lock does not apply to replication.
lock_clients() {
  connect
  find_lock_files
  remove_lock_lines
  before=$(lock_time)
  [ -n "$before" ] || fail "this server is not the primary"

  touch "$settings_file"
  rules=$(cat "$rules_file")
  settings=$(cat "$settings_file")
  trap remove_lock_lines EXIT
  trap 'exit 1' HUP INT TERM PIPE
  write_file "$rules_file" "host all all all reject $mark" "$rules"
  write_file "$settings_file" "$settings" "default_transaction_read_only = on $mark" "${1:-} $mark"

  reload
  while [ "$(lock_time)" = "$before" ]; do sleep 0.1; done
  locked=$(lock_time)
  remove_lock_lines
  trap - EXIT

  disconnect_clients
  printf '%s\n' "$locked"
}

unlock_clients() {
  connect
  find_lock_files
  remove_lock_lines
  reload
}

# describe_server overlooks these objects, because a dump can be loaded beside them.
has_own_objects() {
  for database in postgres template1; do
    found=$(sql -d "$database" -c "select exists (select from pg_depend where objid >= 16384) or exists (select from pg_largeobject_metadata)
      or exists (select from pg_namespace where oid >= 16384 and nspname !~ '^pg_') or exists (select from pg_db_role_setting)") || found=t
    [ "$found" = f ] || return 0
  done
  return 1
}

# Locks the destination of an import, and prints describe_server. The setting orca.reserved is lost together with the lock. While the server has it,
# everything in the server comes from the dump.
reserve_server() {
  lock_clients 'orca.reserved = on' >/dev/null
  if has_own_objects; then lock_clients >/dev/null; fi
  describe_server
}

# empty_reserved_server LAST_ROLE: prints "emptied" after it has removed an import, or "kept" if the server may have other data.
empty_reserved_server() {
  connect
  reserved=$(sql -c "select $is_reserved")
  if [ "$reserved" = t ]; then
    undo_import "$1" "do \$\$ begin if ($is_reserved) is not true then raise 'the lock was lost'; end if; end \$\$"
    echo emptied
    return
  fi

  # The lock may have been lost during a reset.
  sql >/dev/null <<'SQL'
select format('alter database %I allow_connections true', datname) from pg_database
  where not datallowconn and datname <> 'template0' and datconnlimit <> -2
    and exists (select from pg_database where datname = 'orca_reset') and not pg_is_in_recovery() \gexec
SQL
  echo kept
}

# A dump replaces the passwords of the members' own roles. The lock would keep orca-postgres from setting them.
release_server() {
  unlock_clients
  primary=$(lock_time)
  if [ -n "${POSTGRES_MEMBERS:-}" ] && [ -n "$primary" ]; then orca-postgres apply-settings; fi
}

# The last statement lets import_dump verify that nothing is missing. Docker can discard the end of a command's output and still report success.
export_dump() {
  connect
  pg_dumpall -w
  echo "set orca.dump = 'complete';"
}

# undo_import LAST_ROLE [GUARD]: removes what import_dump has loaded. LAST_ROLE is from describe_server, and GUARD is for reset_server.
undo_import() {
  export PGAPPNAME=orca-import
  connect
  sql -c "select pg_terminate_backend(pid) from pg_stat_activity where application_name = '$PGAPPNAME' and pid <> pg_backend_pid()" >/dev/null

  reset_server "$@"
  if [ -n "$PGPASSWORD" ]; then
    sql <<'SQL'
\set password `printf %s "$PGPASSWORD"`
alter role current_user password :'password';
SQL
  fi
}

# import_dump [LAST_ROLE]: loads the output of export_dump from standard input into a new server, which has some roles already. With an argument, it
# first removes an earlier attempt.
import_dump() {
  if [ $# -gt 0 ]; then undo_import "$1" </dev/null; fi

  connect
  edits="s/^CREATE ROLE .*;\$/DO \$do\$ BEGIN & EXCEPTION WHEN duplicate_object THEN NULL; END \$do\$;/;"
  check="do \$\$ begin if current_setting('orca.dump', true) is distinct from 'complete' then
    raise 'the dump is truncated: run the command again'; end if; end \$\$"
  LC_ALL=C sed "1,/^\\\\connect/{ $edits $any_grantor }" | PGAPPNAME=orca-import sql -d postgres -f - -c "$check" >/dev/null

  vacuumdb -q --all --analyze-only
  sql -d postgres -c checkpoint
  [ -n "${POSTGRES_MEMBERS:-}" ] || accept_md5
}

# The newest commits would otherwise reach the archive up to a minute later.
archive_wal() {
  orca-postgres flush
}
