#!/bin/sh
# Functions for all engines. README.md describes how an engine's script is assembled.
set -e

fail() {
  printf '%s\n' "$*" >&2
  exit 1
}

# Exit code 77 means that the action could not be attempted. It says nothing about the data.
unable() {
  printf '%s\n' "$*" >&2
  exit 77
}

# Prints the first of the given programs that is installed.
program() {
  for candidate; do
    if command -v "$candidate"; then return; fi
  done
  unable "the image does not contain $1"
}

# Prints the first of the given variables that has a value, directly or through NAME_FILE.
setting() {
  for variable; do
    value='' file=''
    eval "value=\${$variable:-} file=\${${variable}_FILE:-}"
    if [ -z "$value" ] && [ -r "$file" ]; then value=$(cat "$file"); fi
    if [ -n "$value" ]; then
      printf '%s\n' "$value"
      return
    fi
  done
}

# Prints the values of a server option, written as "--name value" or "--name=value", also inside a shell command.
server_option() {
  printf '%s\n' "${ORCA_SERVER_COMMAND:-}" | sed -n -e "/^--$1\$/{n;p;d;}" \
    -e "s/.*--$1[ =] *\"\([^\"]*\)\".*/\1/p;t" -e "s/.*--$1[ =] *'\([^']*\)'.*/\1/p;t" -e "s/.*--$1[ =] *\([^ ]*\).*/\1/p"
}

# ---- backups ----

# Runs a command silently. If it fails, exits with the start of its output as a single line.
quietly() {
  output=$("$@" 2>&1) || fail "$(printf '%s\n' "${output:-$1 failed}" | head -n 4 | tr -s '\n ' ' ' | cut -c 1-400)"
}

# Reports a limitation of an action that has succeeded. This must be the action's last output.
warn() {
  printf 'orca-warning: %.450s' "$*" >&2
}

stale_password() {
  unable "the restored data rejects the current password of $1. Set the secret to its value at the time of the backup, or change the password in the database"
}

# Succeeds if no file in the directory is older than the container. Restored files keep their times, and a dump is loaded by an earlier container.
is_newly_initialized() {
  [ -r "$1" ] && command -v find >/dev/null || return 1
  started=$(stat -c %Y /etc/hostname 2>/dev/null) || return 1
  find "$1/" -type f -exec stat -c %Y {} + 2>/dev/null | awk -v started="$started" '$1 < started { exit 1 }'
}

# The image initializes an empty database if the backup's files are in another directory. The caller reports a failed login.
check_data_directory() {
  directory=$({ connect && data_directory; } 2>/dev/null) || return 0
  is_newly_initialized "$directory" || return 0
  fail "the server has initialized a new database in $directory. Deploy with the data directory and mounts that the data was written with"
}

await_server() {
  deadline=$(($(date +%s) + 600))
  while [ "$(date +%s)" -lt "$deadline" ]; do
    status=0
    reason=$(ready 2>&1) || status=$?
    case $status in
    0) return ;;
    77) unable "$reason" ;;
    esac
    sleep 1
  done
  fail "the server did not accept connections within 10 minutes: $reason"
}

# dump DIRECTORY [OBSOLETE_FILE...]: replaces DIRECTORY/orca-dump once the new dump is complete.
dump() {
  cd "$1"
  [ -w . ] || fail "user $(id -u) cannot write to $1: change the owner of the dump volume"
  unfinished=$PWD/orca-dump.new
  shift

  await_server
  umask 077
  rm -rf "$unfinished" orca-dump.old
  trap 'rm -rf "$unfinished"' EXIT
  mkdir "$unfinished"
  cd "$unfinished"
  losses=
  write_dump
  checksums=$(find . -type f -exec sha256sum {} +)
  printf '%s\n' "$checksums" >SHA256SUMS

  cd ..
  if [ -d orca-dump ]; then mv orca-dump orca-dump.old; fi
  mv "$unfinished" orca-dump
  rm -rf orca-dump.old "$@"
  [ -z "$losses" ] || warn "$losses"
}

# Prints the most recently modified of the given files that exist.
newest() {
  found=
  for file; do
    if [ ! -f "$file" ]; then continue; fi
    if [ -z "$found" ] || [ -n "$(find "$file" -newer "$found")" ]; then found=$file; fi
  done
  printf '%s\n' "$found"
}

# A load deletes databases. Only the restore's own copy of the data volume may be changed.
prepare_load() {
  await_server
  connect
  directory=$(data_directory)
  case $directory/ in
  "${1%/}"/*) ;;
  *) fail "the server stores its data in $directory, outside of the volume at $1: mount the data volume there" ;;
  esac
}

# load DATA_MOUNT DIRECTORY...: replaces the server's contents with the newest complete dump in the directories.
load() {
  mount=$1 manifest=
  shift
  for directory; do
    manifest=$(newest "$manifest" "$directory/orca-dump/SHA256SUMS")
  done
  [ -n "$manifest" ] || fail "the backup has no database dump in $*: restore another backup"

  cd "${manifest%/*}"
  sha256sum -c SHA256SUMS >/dev/null 2>&1 || fail "the dump in $PWD is truncated or damaged: restore another backup"
  prepare_load "$mount"
  read_dump
}

# load_partial DATA_MOUNT DIRECTORY...: loads a dump written by the hooks of earlier templates, and keeps the databases that it lacks.
load_partial() {
  partial=$(newest /dump/orca-dump/SHA256SUMS /dump/db.dump /dump/db.sql /dump/all.sql /dump/all.archive)
  case $partial in
  '' | */SHA256SUMS) load "$@" ;;
  *)
    prepare_load "$1"
    read_partial_dump "$partial"
    ;;
  esac
}

truncated() {
  printf '%s is truncated: %s\n' "$1" "$2" >&2
  exit 65
}

# Prints standard input as hexadecimal bytes, each after a space.
hex() {
  od -An -v -tx1 | tr -d '\n'
}

# check_sql_dump FILE [DECOMPRESSOR]: fails if the file starts like an SQL dump, but lacks the comment that its program writes last.
check_sql_dump() {
  case $("${2:-cat}" <"$1" 2>/dev/null | head -c 300 | tr -d '\0') in
  *'-- PostgreSQL database cluster dump'*) trailer='-- PostgreSQL database cluster dump complete' ;;
  *'-- PostgreSQL database dump'*) trailer='-- PostgreSQL database dump complete' ;;
  *'-- MySQL dump '* | *'-- MariaDB dump '*) trailer='-- Dump completed' ;;
  *) return 0 ;;
  esac

  if [ $# -gt 1 ]; then "$2" <"$1" | tail -c 500; else tail -c 500 "$1"; fi |
    grep -q -e "^$trailer" || truncated "$1" "it does not end with \"$trailer\""
}

# Recognizes gzip, pg_dump's custom format and mongodump's archive by their magic numbers.
check_dump() {
  case $(head -c 4 "$1" | hex) in
  ' 1f 8b'*)
    program gunzip >/dev/null
    gunzip <"$1" >/dev/null 2>&1 || truncated "$1" "gzip cannot decompress it"
    check_sql_dump "$1" gunzip
    ;;
  ' 50 47 44 4d')
    reply=$(LC_ALL=C pg_restore -f /dev/null "$1" 2>&1) ||
      case $reply in *'end of file'* | *'too short'* | *compress' data'*) truncated "$1" "$reply" ;; *) unable "$reply" ;; esac
    ;;
  ' 6d e2 99 81') [ "$(tail -c 4 "$1" | hex)" = ' ff ff ff ff' ] || truncated "$1" "the archive has no terminator" ;;
  # An application's volume may contain empty SQL files for other reasons.
  '') case ${servers:+$1} in *.sql | *.sql.gz | *.dump | *.archive) truncated "$1" "it is empty" ;; esac ;;
  *) check_sql_dump "$1" ;;
  esac
}

# check_dumps [--since=UNIX_TIME] DIRECTORY...: skips the files that were last modified before that time.
check_dumps() {
  since=0
  case ${1:-} in --since=*) since=${1#*=} && shift ;; esac

  for tool in find head tail tr grep od; do program "$tool" >/dev/null; done
  files=$(find "$@" -maxdepth 2 -type f \( -name '*.sql' -o -name '*.sql.gz' -o -name '*dump*' -o -name '*.archive*' -o -name '*.bak' \)) ||
    unable "cannot list the files in $*"

  printf '%s\n' "$files" | while IFS= read -r file; do
    modified=$(stat -c %Y "$file" 2>/dev/null) || modified=$since
    if [ -r "$file" ] && [ "$modified" -ge "$since" ]; then check_dump "$file"; fi
  done
}

# ---- previews ----

# Once the server has stopped, the contents of this subdirectory replace all other files in its parent. See orca-agent/volumes/volume_scrub.h.
rebuilt=.orca-rebuilt
# Its name until it is complete. MySQL does not look for its tablespaces in hidden directories.
rebuilding=orca-rebuilding

# Like `setting`, for the values that the variables have in the preview.
new_setting() {
  for variable; do
    value=$(setting "ORCA_NEW_$variable" "$variable")
    if [ -n "$value" ]; then
      printf '%s\n' "$value"
      return
    fi
  done
}

# Prints the variables that have another value in the preview.
changed_variables() {
  for name in ${ORCA_NEW:-}; do
    if [ "$(setting "$name")" != "$(new_setting "$name")" ]; then echo "$name"; fi
  done
}

# finish_rebuild DATA_DIRECTORY
finish_rebuild() {
  if [ "$(id -u)" = 0 ]; then chown -R "$(stat -c %u:%g "$1/")" "$1/$rebuilding"; fi
  mv "$1/$rebuilding" "$1/$rebuilt"
}
