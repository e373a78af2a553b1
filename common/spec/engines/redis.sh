#!/bin/sh
# Redis and Valkey.
# shellcheck disable=SC2034 # engine.c reads the properties
aliases='valkey'
images='redis redis-stack redis-stack-server valkey valkey-bundle'
servers='redis-server redis-stack-server valkey-server'
other_modes='--sentinel'
data_directories='/data /bitnami/redis/data /bitnami/valkey/data'
url='redis://:PASSWORD@HOST:6379'

# Some images add the options in these variables.
ORCA_SERVER_COMMAND="${ORCA_SERVER_COMMAND:-}
${REDIS_ARGS:-} ${REDIS_EXTRA_FLAGS:-} ${VALKEY_EXTRA_FLAGS:-}"

# Prints the server's command, which may contain its configuration, and the configuration files that it names.
configuration() {
  printf '%s\n' "$ORCA_SERVER_COMMAND"
  printf '%s\n' "$ORCA_SERVER_COMMAND" | tr ' ' '\n' | while read -r word; do
    case $word in *.conf | *.acl) if [ -r "$word" ]; then cat "$word" && echo; fi ;; esac
  done
}

# Prints the candidate values of a directive. A shell may have expanded $NAME in the server's command.
directive() {
  {
    server_option "$1"
    configuration | sed -n "s/^ *$1  *//p" | sed "s/[[:space:]]*\$//; s/^[\"']\(.*\)[\"']\$/\1/"
  } | while IFS= read -r text; do
    name=$(printf '%s\n' "$text" | sed -n 's/^[$]{\{0,1\}\([A-Za-z_][A-Za-z0-9_]*\).*/\1/p')
    if [ -n "$name" ]; then setting "$name"; fi
    printf '%s\n' "$text"
  done
}

passwords() {
  directive requirepass
  for name in REDIS_PASSWORD VALKEY_PASSWORD REDISCLI_AUTH VALKEYCLI_AUTH; do setting "$name"; done
  configuration | sed -n 's/^user default .*>\([^ ]*\).*/\1/p'
  printf '%s\n' "$ORCA_SERVER_COMMAND" | sed -n 's/.*[$](cat  *"\{0,1\}\([^")]*\).*/\1/p' | while read -r path; do
    case $path in /*) ;; *) path=$(setting "$(printf %s "$path" | tr -cd 'A-Za-z0-9_')") ;; esac
    if [ -r "$path" ]; then cat "$path" && echo; fi
  done
}

cli() {
  "$client" -p "$port" "$@" </dev/null 2>&1 | tr -d '\r'
}

is_logged_in() {
  case $(cli ping) in PONG | LOADING*) ;; *) return 1 ;; esac
}

log_in() {
  client=$(program redis-cli valkey-cli) || exit
  port=$(directive port | sed -n '/^[0-9][0-9]*$/{p;q;}')
  port=${port:-${REDIS_PORT_NUMBER:-6379}}
  [ "$port" != 0 ] || unable "the server has no plain TCP port"
  candidates=$(passwords)
  unset REDISCLI_AUTH VALKEYCLI_AUTH
  if is_logged_in; then return; fi

  password=$(printf '%s\n' "$candidates" | while IFS= read -r candidate; do
    if REDISCLI_AUTH=$candidate is_logged_in; then printf '%s\n' "$candidate" && break; fi
  done)
  [ -n "$password" ] && export REDISCLI_AUTH="$password"
}

shell() {
  log_in || echo "No password was found for this server. Log in with AUTH." >&2
  exec "$client" -p "$port" "$@"
}

# ---- backups ----

connect() {
  log_in || unable "cannot log in to the server: set REDIS_PASSWORD in the service's environment"
}

ready() {
  expected=PONG
  log_in || expected=NOAUTH
  reply=$(cli ping)
  case $reply in "$expected"*) ;; *) fail "$reply" ;; esac
}

persistence() {
  cli info persistence | sed -n "s/^$1://p"
}

# A save that is already running lacks the latest writes, so this starts a new one. BGSAVE does not block clients.
save() {
  while :; do
    reply=$(cli bgsave)
    case $reply in
    'Background saving started'*) break ;;
    *'in progress'* | *'child process'* | LOADING*) sleep 1 ;;
    *)
      [ "$(persistence aof_enabled)" = 1 ] || unable "the server refused BGSAVE: $reply"
      return
      ;;
    esac
  done

  while [ "$(persistence rdb_bgsave_in_progress)" = 1 ]; do sleep 0.1; done
  [ "$(persistence rdb_last_bgsave_status)" = ok ] || fail "the server could not save its data: see its log"
}

# Prints the path of the file that marks a backup without an append-only file. Prints nothing if CONFIG is disabled.
rdb_marker() {
  cli config get dir | sed -n '2s|^/.*|&/.orca-rdb-only|p'
}

update_rdb_marker() {
  marker=$(rdb_marker)
  [ -w "${marker%/*}" ] || return 0
  if [ "$(persistence aof_enabled)" = 1 ]; then rm -f "$marker"; else : >"$marker"; fi
}

# With appendonly enabled, the server ignores the RDB file even if there is no append-only file.
check_restore() {
  connect
  if [ -f "$(rdb_marker)" ] && [ "$(persistence aof_enabled)" = 1 ]; then
    fail "the backup was made without appendonly, so the server has ignored its keys. Deploy with appendonly no, restore again, then run CONFIG SET appendonly yes"
  fi
}

flush() {
  connect
  update_rdb_marker
  if [ "$(persistence aof_enabled)" = 1 ]; then
    [ "$(persistence aof_last_write_status)" = ok ] || fail "the server cannot write its append-only file: see its log"
    # A slow fsync delays the write of acknowledged commands for up to two seconds.
    if [ "$(persistence aof_buffer_length)" != 0 ]; then sleep 3; fi
  fi

  # Also with an append-only file: CONFIG SET may have enabled it, and then the next start reads the RDB file.
  save
}

# The server has parsed all its files at startup, and exits if one is corrupt.
check() {
  connect
  while [ "$(persistence loading)" = 1 ]; do sleep 1; done
  [ "$(persistence loading)" = 0 ] || fail "the server stopped while loading its data"

  keys=$(cli info keyspace | awk -F '[=,]' '/^db/ { keys += $2 } END { print keys + 0 }')
  echo "the server loaded $keys keys without errors"
}
