#!/bin/sh
# MySQL. The commands that it shares with MariaDB are in mysql_family.sh.
# shellcheck disable=SC2034 # engine.c reads the properties
images='mysql mysql-server percona percona-server'
servers='mysqld mysqld_safe'
data_directories='/var/lib/mysql /bitnami/mysql/data'
dump_conflicts='MYSQL_RANDOM_ROOT_PASSWORD --datadir'
url='mysql://LOGIN@HOST:PORT/DATABASE'
url_variable='DATABASE_URL'
url_port='3306'
url_logins='MYSQL_USER:MYSQL_PASSWORD root:MYSQL_ROOT_PASSWORD'
url_database='MYSQL_DATABASE'

# ---- backups ----

dump_options() {
  echo --set-gtid-purged=OFF
}

statements_after_load() {
  echo 'FLUSH PRIVILEGES;'
}

# ---- previews ----

initialize_directory() {
  mysqld "$@" --initialize-insecure
}
