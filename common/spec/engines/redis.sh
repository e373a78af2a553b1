#!/bin/sh
# Redis and Valkey.
# shellcheck disable=SC2034 # engine.c reads the properties
aliases='valkey'
images='redis redis-stack redis-stack-server valkey valkey-bundle'
servers='redis-server redis-stack-server valkey-server'
other_modes='--sentinel'
data_directories='/data /bitnami/redis/data /bitnami/valkey/data'
url='redis://LOGIN@HOST:PORT'
url_variable='REDIS_URL'
url_port='6379'
url_logins='default:REDIS_PASSWORD default:VALKEY_PASSWORD'
url_user_since='6'
url_password_option='--requirepass'
url_password_signs='_PASSWORD_FILE requirepass aclfile .conf'
# Caches, sessions and job queues are rarely covered by an application's masking command.
masked_by='itself'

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
  case $(cli ping) in PONG | LOADING* | MISCONF*) ;; *) return 1 ;; esac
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

# Succeeds if the next start reads the append-only file. It does not if only CONFIG SET has enabled that file.
starts_from_aof() {
  [ "$(persistence aof_enabled)" = 1 ] || return 1

  file=$(cli info server | sed -n 's/^config_file://p')
  configured=$(ORCA_SERVER_COMMAND="$ORCA_SERVER_COMMAND
    $file" && directive appendonly)
  option=$(server_option appendonly | tail -n 1)
  [ "$option" != no ] && printf '%s\n' "$configured" | grep -qix yes
}

# A save that is already running lacks the latest writes, so this starts a new one. BGSAVE does not block clients.
save() {
  while :; do
    reply=$(cli bgsave)
    case $reply in
    'Background saving started'*) break ;;
    *'in progress'* | *'child process'* | LOADING*) sleep 1 ;;
    *)
      starts_from_aof || unable "the server refused BGSAVE: $reply"
      return
      ;;
    esac
  done

  while [ "$(persistence rdb_bgsave_in_progress)" = 1 ]; do sleep 0.1; done
  [ "$(persistence rdb_last_bgsave_status)" = ok ] || starts_from_aof || fail "the server could not save its data: see its log"
}

# config NAME DEFAULT: prints a setting of the server, even if CONFIG is disabled.
config() {
  value=$(cli config get "$1" | sed -n "1{/^$1\$/!q;}; 2p")
  [ -n "$value" ] || value=$(directive "$1" | head -n 1)
  printf '%s\n' "${value:-$2}"
}

# The marker says that any append-only file older than the marker is stale.
update_rdb_marker() {
  directory=$(config dir /data)
  [ -w "$directory" ] || return 0
  if [ "$(persistence aof_enabled)" = 1 ]; then rm -f "$directory/.orca-rdb-only"; else : >"$directory/.orca-rdb-only"; fi
}

# An RDB file without data has only a short header. Keys follow the opcodes SELECTDB (fe) and RESIZEDB (fb).
rdb_has_data() {
  [ -f "$1" ] || return 1
  [ "$(wc -c <"$1")" -gt 512 ] || hex <"$1" | grep -q ' fe .. fb'
}

# restored_files PATH... [TEST...]: prints the matching files that are older than the container.
restored_files() {
  find "$@" -type f ! -newer /etc/hostname 2>/dev/null || true
}

# With appendonly enabled, the server ignores the RDB file even if there is no append-only file.
ignored_rdb() {
  # A stopped server keeps the marker of its last flush, even if it has written an append-only file since.
  marker=$directory/.orca-rdb-only
  if [ -f "$marker" ] && [ -z "$(restored_files "$directory/$aof" "$parts".* -newer "$marker")" ]; then return 0; fi

  # A server that was never flushed has no marker. Clients' writes do not change the size that was loaded.
  [ "$(persistence aof_base_size)" = 0 ] || return 1
  if [ -f "$parts.manifest" ] && [ "$(newest "$parts.manifest" "$rdb")" = "$rdb" ] && [ ! -s "$parts.1.base.rdb" ]; then return 1; fi
  rdb_has_data "$rdb"
}

check_persistence_mode() {
  rdb=$directory/$(config dbfilename dump.rdb)
  aof=$(config appendfilename appendonly.aof)
  parts=$directory/$(config appenddirname appendonlydir)/$aof

  if [ "$(persistence aof_enabled)" = 1 ]; then
    ignored_rdb || return 0
    fail "the backup was made without appendonly, so the server has ignored its keys. Deploy with appendonly no, restore again, then run CONFIG SET appendonly yes"
  fi

  latest=$(newest "$rdb" "$directory/$aof" "$parts".*)
  if [ "${latest:-$rdb}" = "$rdb" ]; then return 0; fi
  problem="the server has ignored the backup's append-only file, which has the latest writes. Deploy with appendonly yes, and restore again"
  rdb_has_data "$rdb" || fail "$problem"
  unable "$problem"
}

# Redis 6 does not report how many keys it has loaded.
has_started_empty() {
  loaded=$(persistence rdb_last_load_keys_loaded)
  if [ -z "$loaded" ]; then
    is_newly_initialized "$directory"
  else
    [ "$loaded" = 0 ] && [ -z "$(restored_files "$rdb" "$directory/$aof" "$parts".*)" ]
  fi
}

# Prints a restored file with data from the given directories. An RDB file may have any name.
find_data_file() {
  [ $# -gt 0 ] || return 0
  restored_files "$@" -maxdepth 4 -size +0 | while IFS= read -r file; do
    case $(head -c 6 "$file" 2>/dev/null | tr -d '\0'):$file in
    REDIS0:* | VALKEY:*) rdb_has_data "$file" || continue ;;
    *.aof) ;;
    *) continue ;;
    esac
    printf '%s\n' "$file"
    break
  done
}

# check_restore MOUNT...
check_restore() {
  connect
  directory=$(config dir /data)
  check_persistence_mode
  has_started_empty || return 0

  ignored=$(find_data_file "$@")
  [ -z "$ignored" ] ||
    fail "the server has started empty in $directory, and has ignored $ignored. Deploy with the dir, file names and mounts that the data was written with"

  # This is no failure: a backup without a flush has no files if the server had never saved.
  if is_newly_initialized "$directory"; then unable "the server has started empty: the backup has no files for $directory"; fi
}

flush() {
  connect
  update_rdb_marker
  if [ "$(persistence aof_enabled)" = 1 ]; then
    [ "$(persistence aof_last_write_status)" = ok ] || fail "the server cannot write its append-only file: see its log"
    # A slow fsync delays the write of acknowledged commands for up to two seconds.
    if [ "$(persistence aof_buffer_length)" != 0 ]; then sleep 3; fi
  fi

  # Also with an append-only file: the server that the backup is restored into may read only the RDB file.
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

# ---- previews ----

data_directory() {
  config dir /data
}

await_rewrite() {
  while cli info persistence | grep -qE '^(aof_rewrite_in_progress|aof_rewrite_scheduled|rdb_bgsave_in_progress):1'; do sleep 0.1; done
}

# A stream only flags its deleted entries, and an RDB file keeps them. This recreates each stream with its IDs, groups and pending entries.
rebuild_streams_script="
local function fields(list)
  local map = {}
  for i = 1, #list, 2 do map[list[i]] = list[i + 1] end
  return map
end

local function rebuild(key)
  local last = fields(redis.call('xinfo', 'stream', key))['last-generated-id']
  if last == '0-0' then return end

  local entries, ttl, groups = redis.call('xrange', key, '-', '+'), redis.call('pttl', key), redis.call('xinfo', 'groups', key)
  for i, group in ipairs(groups) do
    groups[i] = fields(group)
    groups[i].claims = redis.call('xpending', key, groups[i].name, '-', '+', groups[i].pending)
  end

  redis.call('del', key)
  if #entries == 0 then redis.call('xadd', key, 'maxlen', 0, last, 'empty', '') end
  for _, entry in ipairs(entries) do redis.call('xadd', key, entry[1], unpack(entry[2])) end
  redis.call('xsetid', key, last)
  if ttl > 0 then redis.call('pexpire', key, ttl) end

  for _, group in ipairs(groups) do
    redis.call('xgroup', 'create', key, group.name, group['last-delivered-id'])
    for _, claim in ipairs(group.claims) do
      redis.call('xclaim', key, group.name, claim[2], 0, claim[1], 'retrycount', claim[4], 'force', 'justid')
    end
  end
end

local cursor = '0'
repeat
  local page = redis.call('scan', cursor, 'count', 1000)
  cursor = page[1]
  for _, key in ipairs(page[2]) do
    if redis.call('type', key).ok == 'stream' then rebuild(key) end
  end
until cursor == '0'
return 'OK'"

rebuild_streams() {
  keyspace=$(cli info keyspace)
  case $keyspace in '# Keyspace'*) ;; *) fail "the server refused INFO: $keyspace" ;; esac

  for number in $(printf '%s\n' "$keyspace" | sed -n 's/^db\([0-9]*\):.*/\1/p'); do
    # A server without streams need not allow scripts.
    [ "$(cli -n "$number" scan 0 count 1000000000 type stream)" != 0 ] || continue

    reply=$(cli -n "$number" eval "$rebuild_streams_script" 0)
    [ "$reply" = OK ] || fail "the server could not rebuild its streams: $reply"
  done
}

# sanitize DATA_MOUNT: masking has changed only the server's memory. The password is not stored with the data.
sanitize() {
  prepare_load "$1"
  rebuild_streams
  await_rewrite

  aof=$(config appendfilename appendonly.aof)
  rm -f "$directory/$(config dbfilename dump.rdb)"
  find "$1/" -xdev -type f \( -name '*.rdb' -o -name '*.aof' -o -name "$aof*" \) -exec rm -f {} +

  reply=$(cli save)
  [ "$reply" = OK ] || fail "the server refused SAVE: $reply"
  [ "$(persistence aof_enabled)" = 1 ] || return 0

  reply=$(cli bgrewriteaof)
  case $reply in 'Background append only file rewriting'*) ;; *) fail "the server refused BGREWRITEAOF: $reply" ;; esac
  await_rewrite
  [ "$(persistence aof_last_bgrewrite_status)" = ok ] || fail "the server could not rewrite its append-only file"
}
