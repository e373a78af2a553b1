#!/bin/sh
# MongoDB.
# shellcheck disable=SC2034 # engine.c reads the properties
images='mongo mongodb mongodb-community-server mongodb-enterprise-server percona-server-mongodb'
servers='mongod'
data_directories='/data/db /bitnami/mongodb/data'
dump_conflicts='--replSet --dbpath --configsvr --shardsvr'
# A standalone server has no oplog, and an fsyncLock would outlive a dump that is killed.
dump_isolation='none'
url='mongodb://LOGIN@HOST:PORT/DATABASE?authSource=admin'
url_variable='DATABASE_URL'
url_port='27017'
url_logins='MONGO_INITDB_ROOT_USERNAME:MONGO_INITDB_ROOT_PASSWORD MONGODB_INITDB_ROOT_USERNAME:MONGODB_INITDB_ROOT_PASSWORD MONGODB_ROOT_USER|root:MONGODB_ROOT_PASSWORD'
url_database='MONGO_INITDB_DATABASE'
url_password_signs='_PASSWORD --auth --keyFile .conf'

# The credentials reach mongosh, and the older mongo shell, through the environment.
login='var variable = name => typeof process === "undefined" ? _getEnv(name) : process.env[name];
if (variable("ORCA_PASSWORD") && !db.getSiblingDB("admin").auth(variable("ORCA_USER"), variable("ORCA_PASSWORD"))) quit(1);'

find_port() {
  port=$(server_option port)
  configuration=$(printf '%s\n' "${ORCA_SERVER_COMMAND:-}" | sed -n '/^-f$/{n;p;}')$(server_option config)
  if [ -z "$port" ] && [ -r "$configuration" ]; then port=$(sed -n 's/^ *port: *\([0-9]*\).*/\1/p' "$configuration"); fi
  case $port in '' | *[!0-9]*) port=${MONGODB_PORT_NUMBER:-27017} ;; esac
}

find_credentials() {
  find_port
  client=$(program mongosh mongo)
  user=$(setting MONGO_INITDB_ROOT_USERNAME MONGODB_INITDB_ROOT_USERNAME MONGODB_ROOT_USER)
  ORCA_PASSWORD=$(setting MONGO_INITDB_ROOT_PASSWORD MONGODB_INITDB_ROOT_PASSWORD MONGODB_ROOT_PASSWORD)
  export ORCA_USER="${user:-root}" ORCA_PASSWORD
}

shell() {
  find_credentials
  case " $* " in
  *' --eval'* | *' --file'* | *'.js '*) ;;
  *) set -- --shell "$@" ;;
  esac
  exec "$client" --quiet --port "$port" --eval "$login" "$@"
}

# ---- backups ----

javascript() {
  "$client" --quiet --norc --port "$port" --eval "$login
    var checked = reply => { if (!reply.ok) throw new Error(reply.errmsg); return reply; };
    var databases = () => checked(db.adminCommand({listDatabases: 1})).databases.map(one => one.name).filter(name => !['local', 'config'].includes(name));
    $1; quit(0)"
}

# Runs mongodump or mongorestore.
tool() {
  if [ -z "$ORCA_PASSWORD" ]; then
    "$@" --port "$port"
    return
  fi
  printf '%s\n' "$ORCA_PASSWORD" | sed "s/'/''/g; s/.*/password: '&'/" |
    "$@" --port "$port" --username "$ORCA_USER" --authenticationDatabase admin --config /dev/stdin
}

# mongod listens once its recovery has finished. The server that initializes a new data directory listens only on 127.0.0.1.
ready() {
  find_port
  grep -hs ":$(printf %04X "$port") 0*:0000 0A " /proc/net/tcp /proc/net/tcp6 | grep -qv ' 0100007F:' || fail "mongod does not listen on port $port"
}

connect() {
  find_credentials
  javascript 'databases()' >/dev/null 2>&1 ||
    unable "cannot list MongoDB's databases: check MONGO_INITDB_ROOT_USERNAME and MONGO_INITDB_ROOT_PASSWORD"
}

data_directory() {
  javascript 'print((checked(db.adminCommand({getCmdLineOpts: 1})).parsed.storage || {}).dbPath || "/data/db")' | tail -n 1
}

check() {
  connect
  quietly javascript 'for (const name of databases()) {
    for (const collection of db.getSiblingDB(name).getCollectionInfos()) {
      if (collection.type === "view" || collection.name.startsWith("system.")) continue;
      const result = checked(db.getSiblingDB(name).runCommand({validate: collection.name, full: true}));
      if (!result.valid) throw new Error(name + "." + collection.name + " is corrupt: " + result.errors.join("; "));
    }
  }'
  echo "validate found no corruption"
}

check_restore() {
  check_data_directory
  find_credentials
  [ -z "$ORCA_PASSWORD" ] || javascript true >/dev/null 2>&1 || stale_password "$ORCA_USER"
}

write_dump() {
  find_credentials
  tool mongodump --archive=all.archive
}

# Replacing the users ends the session's authentication, so they are restored last, by a separate call.
restore_archive() {
  tool mongorestore --archive="$1" --stopOnError --drop --bypassDocumentValidation \
    --nsExclude admin.system.users --nsExclude admin.system.roles --nsExclude admin.system.version
  javascript 'checked(db.adminCommand({fsync: 1}))'
  tool mongorestore --archive="$1" --stopOnError --drop --nsInclude 'admin.system.*'
}

read_dump() {
  javascript 'for (const name of databases()) if (name !== "admin") checked(db.getSiblingDB(name).dropDatabase());
    var admin = db.getSiblingDB("admin");
    for (const name of admin.getCollectionNames()) if (!name.startsWith("system.")) admin.getCollection(name).drop()'
  restore_archive all.archive
}

read_partial_dump() {
  contents=$(tool mongorestore --archive="$1" --dryRun -v 2>&1) || fail "$contents"
  ORCA_DATABASES=$(printf '%s\n' "$contents" | sed -n 's/.*archive prelude `\{0,1\}\([^. ]*\)\..*/\1/p' | sort -u)
  export ORCA_DATABASES

  javascript 'for (const name of databases())
    if (name !== "admin" && variable("ORCA_DATABASES").split("\n").includes(name)) checked(db.getSiblingDB(name).dropDatabase())'
  restore_archive "$1"
}

# ---- previews ----

# sanitize DATA_MOUNT: no command erases the journal and the free blocks, so the documents move to a new data directory.
# shellcheck disable=SC2154 # common.sh sets directory and rebuilding
sanitize() {
  prepare_load "$1"
  javascript 'if (db.isMaster().setName) quit(1)' || fail "the oplog of a replica set keeps unmasked data: list its volume in empty_volumes"

  ORCA_NEXT_PASSWORD=$(new_setting MONGO_INITDB_ROOT_PASSWORD MONGODB_INITDB_ROOT_PASSWORD MONGODB_ROOT_PASSWORD)
  if [ -n "$ORCA_PASSWORD" ]; then
    export ORCA_NEXT_PASSWORD
    javascript 'db.getSiblingDB("admin").changeUserPassword(variable("ORCA_USER"), variable("ORCA_NEXT_PASSWORD"))'
    ORCA_PASSWORD=$ORCA_NEXT_PASSWORD
  fi
  tool mongodump --archive="$directory/.orca.archive"

  port=$((port + 1)) ORCA_PASSWORD=
  mkdir "$directory/$rebuilding"
  quietly mongod --dbpath "$directory/$rebuilding" --port "$port" --bind_ip 127.0.0.1 --nounixsocket --wiredTigerCacheSizeGB 0.25 \
    --fork --logpath "$directory/.orca.log"
  restore_archive "$directory/.orca.archive"
  quietly mongod --dbpath "$directory/$rebuilding" --shutdown
  finish_rebuild "$directory"
}
