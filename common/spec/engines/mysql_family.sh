#!/bin/sh
# Commands for MySQL and MariaDB.

sql() {
  "$client" --host=localhost ${other_socket:+"--socket=$other_socket"} --user="$user" --batch --raw --skip-column-names --default-character-set=utf8mb4 "$@"
}

try_login() {
  user=$1
  export MYSQL_PWD="$2"
  [ -n "$user" ] && sql -e 'select 1' >/dev/null 2>&1
}

# Logs in as root, or else as the application's user: the root password may be random.
log_in() {
  client=$(program mariadb mysql) || exit
  try_login root "$(setting MARIADB_ROOT_PASSWORD MYSQL_ROOT_PASSWORD)" || try_login root '' ||
    try_login "$(setting MARIADB_USER MYSQL_USER)" "$(setting MARIADB_PASSWORD MYSQL_PASSWORD)"
}

connect() {
  log_in || unable "cannot log in to the database: set MYSQL_ROOT_PASSWORD or MARIADB_ROOT_PASSWORD to the current root password"
}

shell() {
  # The arguments may contain other credentials. Otherwise the client reports why the service's password fails.
  if ! log_in; then
    password=$(setting MARIADB_ROOT_PASSWORD MYSQL_ROOT_PASSWORD)
    if [ -n "$password" ] || [ -z "$user" ]; then user=root MYSQL_PWD=$password; fi
    echo "Cannot log in as $user with the service's variables. If the password has changed, update its secret, or add: -- -p" >&2
  fi

  database=$(setting MARIADB_DATABASE MYSQL_DATABASE)
  if [ -n "$database" ] && sql --database="$database" -e 'select 1' >/dev/null 2>&1; then set -- --database="$database" "$@"; fi
  exec "$client" --user="$user" "$@"
}

# ---- backups ----

system_schemas="('mysql', 'sys', 'information_schema', 'performance_schema')"

# Prints an SQL expression that quotes the identifier in the given column.
quoted() {
  echo "concat('\`', replace($1, '\`', '\`\`'), '\`')"
}

table_name="$(quoted table_schema), '.', $(quoted table_name)"

# The server that initializes a new data directory does not listen on TCP. A ping also succeeds if the login is denied.
ready() {
  if log_in; then
    [ "$(sql -e 'select @@skip_networking')" = 0 ]
    return
  fi
  admin=$(program mariadb-admin mysqladmin) || exit
  port=$(server_option port)
  "$admin" --host=127.0.0.1 ${port:+"--port=$port"} --connect-timeout=5 ping
}

require_root() {
  [ "$user" = root ] || fail "a complete dump requires the current root password in MYSQL_ROOT_PASSWORD or MARIADB_ROOT_PASSWORD"
}

data_directory() {
  sql -e 'select @@datadir'
}

check() {
  connect
  statements=$(sql -e "select concat('check table ', $table_name, ' extended;') from information_schema.tables
    where table_type in ('BASE TABLE', 'SYSTEM VERSIONED') and table_schema <> 'performance_schema'
    and coalesce(engine, '') not in ('FEDERATED', 'CONNECT', 'SPIDER')")
  report=$(printf '%s\n' "$statements" | sql)

  # The columns are table, operation, message type and message.
  problem=$(printf '%s\n' "$report" | awk -F '\t' 'tolower($3) == "error" || ($3 == "status" && $4 != "OK") { print $1 ": " $4; exit }')
  [ -z "$problem" ] || fail "$problem"
  echo "CHECK TABLE found no corruption in the tables that $user can read"
}

check_password() {
  if [ -n "$1" ] && [ -n "$2" ] && ! try_login "$1" "$2"; then stale_password "$1"; fi
}

check_restore() {
  check_data_directory
  client=$(program mariadb mysql) || exit
  check_password "$(setting MARIADB_USER MYSQL_USER)" "$(setting MARIADB_PASSWORD MYSQL_PASSWORD)"
  if [ -z "$(setting MARIADB_RANDOM_ROOT_PASSWORD MYSQL_RANDOM_ROOT_PASSWORD)" ]; then
    check_password root "$(setting MARIADB_ROOT_PASSWORD MYSQL_ROOT_PASSWORD)"
  fi
}

# The server prints a FLOAT with six digits. Prints a column in which that changes a value by more than half a unit in the last place.
rounded_column() {
  column=$(quoted column_name)
  statements=$(sql -e "select concat('select 0x', hex(concat_ws('.', table_schema, table_name, column_name)), ' from ', $table_name,
    ' where abs(', $column, ' - concat(', $column, ')) > pow(2, floor(log2(abs(', $column, '))) - 24) limit 1;')
    from information_schema.columns where data_type = 'float' and numeric_scale is null and table_schema not in $system_schemas
    and (table_schema, table_name) not in (select table_schema, table_name from information_schema.views)") || exit
  columns=$(printf '%s\n' "$statements" | sql) || exit
  printf '%s\n' "$columns" | sed -n 1p
}

# A view whose table or function is gone would abort the dump, and could not be created again. MariaDB lists no columns for it.
invalid_views() {
  sql -e "select concat(table_schema, '.', table_name) from information_schema.tables
    where table_type = 'VIEW' and table_schema not in $system_schemas and (table_comment like '%references invalid%'
    or (table_schema, table_name) not in (select table_schema, table_name from information_schema.columns))"
}

write_dump() {
  connect
  require_root
  dumper=$(program mariadb-dump mysqldump)
  options=$(dump_options "$dumper")

  views=$(invalid_views)
  while IFS= read -r view; do
    [ -n "$view" ] || continue
    set -- "$@" "--ignore-table=$view"
    losses="invalid views such as $view were left out: repair or drop them"
  done <<VIEWS
$views
VIEWS

  # A transaction isolates only InnoDB tables from concurrent writes.
  isolation=$(sql -e "select if(count(*), '--lock-all-tables', '--single-transaction') from information_schema.tables
    where engine in ('MyISAM', 'Aria', 'ARCHIVE', 'CSV') and table_schema not in $system_schemas")
  # The server writes the two statistics tables during a load, which would cause duplicate keys.
  "$dumper" --host=localhost --user=root --all-databases --routines --events --triggers --hex-blob --flush-privileges --comments \
    --default-character-set=utf8mb4 --max-allowed-packet=1G "$isolation" ${options:+"$options"} \
    --ignore-table=mysql.innodb_table_stats --ignore-table=mysql.innodb_index_stats "$@" --result-file=all.sql

  column=$(rounded_column)
  if [ -n "$column" ]; then
    losses="a dump rounds FLOAT columns such as $column to 6 digits: for an exact snapshot, remove dump_volume, or the hooks and exclude${losses:+; $losses}"
  fi

  # SET PERSIST writes this file.
  directory=$(data_directory)
  if [ -f "$directory/mysqld-auto.cnf" ]; then cp -p "$directory/mysqld-auto.cnf" .; fi
}

# load_as_root FILE [CLIENT_OPTION]: uses a single session, because the dump replaces the passwords. The settings end with this container.
load_as_root() {
  require_root
  directory=$(data_directory)
  sql -e 'set global max_allowed_packet = 1073741824, global log_bin_trust_function_creators = 1'
  if [ "$(sql -e 'select @@event_scheduler')" = ON ]; then sql -e 'set global event_scheduler = OFF'; fi

  # Views require their definers, which exist only after a flush. Partial dumps contain none.
  last_line=$({
    echo 'set sql_log_bin = 0;' && LC_ALL=C sed 's/^-- Current Database: .*/FLUSH PRIVILEGES;/' "$1" &&
      statements_after_load "$directory" && echo "commit; flush logs; select 'loaded';"
  } | sql --binary-mode --comments --max-allowed-packet=1G ${2:+"$2"} | tail -n 1)
  [ "$last_line" = loaded ] || fail "the server did not load the dump"
}

# Runs the statements that the given query returns.
run_generated() {
  statements=$(sql -e "$1")
  printf 'set foreign_key_checks = 0;\n%s\n' "$statements" | sql
}

read_dump() {
  check_sql_dump all.sql
  require_root
  run_generated "select concat('drop database ', $(quoted schema_name), ';') from information_schema.schemata
    where schema_name not in $system_schemas and schema_name not like '%lost+found'"

  load_as_root all.sql
  if [ -f mysqld-auto.cnf ]; then cp -p mysqld-auto.cnf "$directory"; fi
}

# Drops the tables and views of the databases named on standard input. Routines and events stay, because partial dumps lack them.
drop_tables() {
  schemas=$(sed "s/['\\\\]/&&/g; s/.*/'&',/")
  run_generated "select concat('drop ', if(table_type = 'VIEW', 'view ', 'table '), $table_name, ';') from information_schema.tables
    where cast(table_schema as binary) in ($schemas '') and table_schema not in $system_schemas"
}

# view_definitions FILE LINES: prints the definitions of the views that contain the lines of a dump. Fails if a line is in no view.
view_definitions() {
  LC_ALL=C awk -v lines="$2" '
    function finish() { if (failed) printf "%s\n%s", use, text; failed = 0; text = "" }
    BEGIN { count = split(lines, list, " "); for (i = 1; i <= count; i++) wanted[list[i]] = 1 }
    /^-- [A-Z]/ || /=@OLD_/ { finish(); in_view = /^-- Final view structure/ }
    /^USE / { use = $0 }
    in_view { text = text $0 "\n" }
    NR in wanted { if (!in_view) exit 1; failed = 1 }
    END { finish() }' "$1"
}

# report_skipped_views FILE OFFSET ERRORS: views that need a function which the dump lacks must not prevent the restore of the tables.
# Any other error fails the load. The client has read OFFSET lines before the file.
report_skipped_views() {
  errors=$(printf '%s\n' "$3" | sed -n '/^ERROR/p')
  [ -n "$errors" ] || return 0
  problem=$(printf '%s\n' "$errors" | sed -nE '/^ERROR (1146|1305|1356|1630) [^ ]* at line /!{p;q;}')
  [ -z "$problem" ] || fail "$problem"

  lines=$(printf '%s\n' "$errors" | awk -v offset="$2" '{ printf "%d ", $6 - offset }')
  view_definitions "$1" "$lines" >/dump/skipped-views.sql || fail "$errors"
  views=$(sed -n 's/^-- Final view structure for view //p' /dump/skipped-views.sql | tr '\n' ' ' | cut -c 1-150)
  cause=$(printf '%s\n' "$errors" | sed 's/^[^:]*: //; q' | cut -c 1-120)
  warn "these views were not restored: ${views% } ($cause). The partial dump has no stored functions: create them, then run /dump/skipped-views.sql"
}

read_partial_dump() {
  tail -n 1 "$1" | grep -q '^-- Dump completed' || fail "$1 is truncated: restore another backup"

  if [ "$1" = /dump/db.sql ]; then
    database=$(sed -n 's/^-- Host: .* Database: //p; 10q' "$1")
    printf '%s\n' "$database" | drop_tables
    errors=$(sql --binary-mode --max-allowed-packet=1G --force --database="$database" <"$1" 2>&1) || fail "$errors"
    report_skipped_views "$1" 0 "$errors"
    return
  fi

  LC_ALL=C sed -n "s/^-- Current Database: \`\(.*\)\`\$/\1/p" "$1" | drop_tables
  errors=$(load_as_root "$1" --force 2>&1) || fail "$errors"
  report_skipped_views "$1" 1 "$errors"
}

# ---- previews ----

literal() {
  printf "'%s'" "$(printf %s "$1" | sed "s/['\\\\]/&&/g")"
}

# password_statements USER PASSWORD: prints a statement for each of the user's hosts.
password_statements() {
  if [ -z "$1" ] || [ -z "$2" ]; then return 0; fi
  accounts=$(sql -e "select concat(quote(user), '@', quote(host)) from mysql.user where user = $(literal "$1") and host <> ''") || exit
  printf '%s\n' "$accounts" | while IFS= read -r account; do
    if [ -n "$account" ]; then printf "set sql_mode = ''; alter user %s identified by %s;\n" "$account" "$(literal "$2")"; fi
  done
}

# An init script may have created further users from other variables.
set_passwords() {
  users=$(sql -e "select distinct user from mysql.user where user <> 'root'")
  statements=$(
    for name in $(changed_variables); do
      printf '%s\n' "$users" | while IFS= read -r other; do
        if (try_login "$other" "$(setting "$name")"); then password_statements "$other" "$(new_setting "$name")"; fi
      done
    done
    password_statements "$application_user" "$application_password"
    password_statements root "$root_password"
  )
  printf '%s\n' "$statements" | sql
  if [ -n "$root_password" ]; then MYSQL_PWD=$root_password; fi
}

# Without the root password, the accounts cannot be dumped. Prints statements that create those of a new container.
new_accounts() {
  account="$(literal "$application_user")@'%'"
  printf "set sql_mode = ''; create user %s identified by %s;\n" "$account" "$(literal "$application_password")"
  printf '%s\n' "$schemas" | while IFS= read -r schema; do
    if [ -n "$schema" ]; then printf 'grant all on %s.* to %s;\n' "$schema" "$account"; fi
  done
  password_statements root "${root_password:-$(head -c 24 /dev/urandom | hex | tr -d ' ')}"
}

# Histograms and the history of system-versioned tables contain unmasked values, and are left out.
dump_current_rows() {
  dumper=$(program mariadb-dump mysqldump)
  options=$(dump_options "$dumper" | sed /--dump-history/d)
  views=$(invalid_views)
  while IFS= read -r view; do
    if [ -n "$view" ]; then set -- "$@" "--ignore-table=$view"; fi
  done <<VIEWS
$views
VIEWS

  "$dumper" --host=localhost --user="$user" --all-databases --routines --events --triggers --hex-blob --flush-privileges --comments \
    --default-character-set=utf8mb4 --max-allowed-packet=1G --skip-lock-tables --no-tablespaces ${options:+"$options"} \
    --ignore-table=mysql.innodb_table_stats --ignore-table=mysql.innodb_index_stats --ignore-table=mysql.column_stats \
    --ignore-table=mysql.servers --ignore-table=mysql.slave_master_info "$@"
}

# start_empty_server DIRECTORY: `sql` then connects to the new server.
start_empty_server() {
  server=$(program mariadbd mysqld)
  mkdir "$1"
  set -- --no-defaults --datadir="$1" --innodb-buffer-pool-size=64M --skip-performance-schema \
    "--lower-case-table-names=$(sql -e 'select @@lower_case_table_names')" "--innodb-page-size=$(sql -e 'select @@innodb_page_size')"
  if [ "$(id -u)" = 0 ]; then set -- "$@" --user=root; fi
  quietly initialize_directory "$@"

  other_socket=$data/.orca.sock
  "$server" "$@" --socket="$other_socket" --pid-file="$data/.orca.pid" --skip-networking --loose-mysqlx=OFF --skip-log-bin \
    --innodb-flush-log-at-trx-commit=0 --log-error="$data/.orca.log" >/dev/null 2>&1 &
  server_pid=$!
  until try_login root ''; do
    kill -0 "$server_pid" 2>/dev/null || fail "a temporary server did not start: $(tail -n 5 "$data/.orca.log")"
    sleep 0.2
  done
}

# sanitize DATA_MOUNT: no statement erases InnoDB's redo log, undo log and doublewrite buffer, so the rows move to a new data directory.
# shellcheck disable=SC2154 # common.sh sets directory and rebuilding
sanitize() {
  prepare_load "$1"
  data=${directory%/} dumped_by=$user
  application_user=$(setting MARIADB_USER MYSQL_USER)
  application_password=$(new_setting MARIADB_PASSWORD MYSQL_PASSWORD)
  root_password=$(new_setting MARIADB_ROOT_PASSWORD MYSQL_ROOT_PASSWORD)
  schemas=$(sql -e "select $(quoted schema_name) from information_schema.schemata where schema_name not in $system_schemas")

  # Only the data directory is replaced.
  if [ "$dumped_by" = root ] && [ "$(sql -e 'select @@log_bin')" = 1 ]; then
    sql -e 'reset master' 2>/dev/null || sql -e 'reset binary logs and gtids'
  fi

  if [ "$dumped_by" = root ]; then set_passwords; fi
  dump_current_rows --result-file="$data/.orca.sql"

  start_empty_server "$data/$rebuilding"
  for file in .my-healthcheck.cnf mysqld-auto.cnf; do
    if [ -f "$data/$file" ]; then cp -p "$data/$file" "$data/$rebuilding"; fi
  done
  if [ "$dumped_by" != root ]; then new_accounts >>"$data/.orca.sql"; fi
  load_as_root "$data/.orca.sql"

  kill "$server_pid"
  wait "$server_pid" || fail "the temporary server did not shut down cleanly"
  finish_rebuild "$data"
}
