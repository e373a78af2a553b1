#!/bin/sh
case $1 in -*) set -- mongod "$@" ;; esac
[ "$1" = mongod ] || exec "$@"
drop_root mongodb /data "$@"

user=$(value_of MONGO_INITDB_ROOT_USERNAME)
if [ ! -e /data/db/WiredTiger ] && [ -n "$user$(ls /docker-entrypoint-initdb.d)" ]; then
  mongod --bind_ip 127.0.0.1 --fork --logpath /tmp/first-start.log
  if [ -n "$user" ]; then
    NAME=$user PASSWORD=$(value_of MONGO_INITDB_ROOT_PASSWORD) mongosh --quiet admin \
      --eval 'db.createUser({user: process.env.NAME, pwd: process.env.PASSWORD, roles: ["root"]})'
  fi
  run_init_scripts js mongosh --quiet "${MONGO_INITDB_DATABASE:-test}"
  mongod --shutdown
fi
exec "$@" --bind_ip_all ${user:+--auth}
