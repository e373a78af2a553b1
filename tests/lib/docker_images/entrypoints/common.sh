#!/bin/sh
# What the entrypoints of the official database images have in common. An engine's file is appended to this one.
set -e

# Prints the first variable that is set, directly or through NAME_FILE.
value_of() {
  for name; do
    if printenv "$name"; then return; fi
    if file=$(printenv "${name}_FILE"); then cat "$file" && return; fi
  done
}

# drop_root USER DATA_DIRECTORY COMMAND...
drop_root() {
  [ "$(id -u)" = 0 ] || return 0
  user=$1
  mkdir -p "$2"
  chown -R "$user" "$2"
  shift 2
  exec /usr/bin/setpriv --reuid "$user" --regid "$user" --clear-groups "$0" "$@"
}

# run_init_scripts EXTENSION CLIENT...
run_init_scripts() {
  extension=$1
  shift
  for script in /docker-entrypoint-initdb.d/*; do
    case $script in
    *.sh) sh -e "$script" ;;
    *".$extension") "$@" <"$script" ;;
    esac
  done
}
