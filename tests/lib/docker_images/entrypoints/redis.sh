#!/bin/sh
# For Redis and Valkey.
server=redis-server
if command -v valkey-server >/dev/null; then server=valkey-server; fi
case $1 in -* | *.conf) set -- "$server" "$@" ;; esac
[ "$1" = "$server" ] || exec "$@"
drop_root redis /data "$@"

# The official images are compiled with this default.
exec "$@" --protected-mode no
