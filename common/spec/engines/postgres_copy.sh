#!/bin/sh
# Copies one PostgreSQL server into another, for upgrades and imports. It follows postgres.sh in the script.
# shellcheck disable=SC2154 # postgres.sh defines any_grantor

reject_rule='host all all all reject # orca-copy'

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

# write_rules FILE LINE...: replaces the file atomically, and keeps its owner and mode.
write_rules() {
  file=$1
  shift
  cp -p "$file" "$file.orca"
  printf '%s\n' "$@" >"$file.orca"
  mv "$file.orca" "$file"
}

# Rejects network clients until the server reloads its configuration, and prints lock_time. The server keeps the rule in memory, so the file is
# restored immediately. The rule does not apply to replication.
lock_clients() {
  connect
  rules_file=$(sql -c 'show hba_file')
  rules=$(grep -vxF "$reject_rule" "$rules_file")
  before=$(lock_time)
  [ -n "$before" ] || fail "this server is not the primary"

  trap 'write_rules "$rules_file" "$rules"' EXIT
  trap 'exit 1' HUP INT TERM PIPE
  write_rules "$rules_file" "$reject_rule" "$rules"
  sql -c 'select pg_reload_conf()' >/dev/null
  while [ "$(lock_time)" = "$before" ]; do sleep 0.1; done
  locked=$(lock_time)
  write_rules "$rules_file" "$rules"
  trap - EXIT

  # Connections that were accepted before the reload appear with a delay.
  sleep 1
  while :; do
    clients=$(sql -c "select count(pg_terminate_backend(pid)) from pg_stat_activity where backend_type = 'client backend' and client_addr is not null")
    [ "$clients" != 0 ] || break
    sleep 0.1
  done
  printf '%s\n' "$locked"
}

unlock_clients() {
  connect
  rules_file=$(sql -c 'show hba_file')
  if grep -qxF "$reject_rule" "$rules_file"; then write_rules "$rules_file" "$(grep -vxF "$reject_rule" "$rules_file")"; fi
  sql -c 'select pg_reload_conf()' >/dev/null
}

export_dump() {
  connect
  exec pg_dumpall -w
}

# Members must keep the passwords of their own roles.
apply_member_settings() {
  [ -z "${POSTGRES_MEMBERS:-}" ] || orca-postgres apply-settings
}

# undo_import LAST_ROLE: removes what import_dump has loaded. LAST_ROLE is from describe_server.
undo_import() {
  find_credentials
  # An interrupted reset may have dropped the database postgres, which `connect` needs.
  if sql -d orca_reset -c 'select' >/dev/null 2>&1; then PGDATABASE=postgres reset_server "$1"; fi

  connect
  sql -c "select pg_terminate_backend(pid) from pg_stat_activity where application_name = 'orca-import'" >/dev/null
  reset_server "$1"
  if [ -n "$PGPASSWORD" ]; then
    sql <<'SQL'
\set password `printf %s "$PGPASSWORD"`
alter role current_user password :'password';
SQL
  fi
  apply_member_settings
}

# import_dump [LAST_ROLE]: loads the output of pg_dumpall from standard input into a new server, which has some roles already. With an argument, it
# first removes an earlier attempt.
import_dump() {
  if [ $# -gt 0 ]; then undo_import "$1" </dev/null; fi

  connect
  edits="s/^CREATE ROLE .*;\$/DO \$do\$ BEGIN & EXCEPTION WHEN duplicate_object THEN NULL; END \$do\$;/;"
  LC_ALL=C sed "1,/^\\\\connect/{ $edits $any_grantor }" | PGAPPNAME=orca-import sql -d postgres >/dev/null

  apply_member_settings
  vacuumdb -q --all --analyze-only
  sql -d postgres -c checkpoint
  [ -n "${POSTGRES_MEMBERS:-}" ] || accept_md5
}

# The newest commits would otherwise reach the archive up to a minute later.
archive_wal() {
  orca-postgres flush
}
