#!/bin/sh
# MariaDB. The commands that it shares with MySQL are in mysql_family.sh.
# shellcheck disable=SC2034 # engine.c reads the properties
images='mariadb'
servers='mariadbd mariadbd-safe mysqld mysqld_safe'
data_directories='/var/lib/mysql /bitnami/mariadb/data /config/databases'
dump_conflicts='MARIADB_RANDOM_ROOT_PASSWORD MYSQL_RANDOM_ROOT_PASSWORD MARIADB_ROOT_PASSWORD_HASH --datadir'
url='mysql://LOGIN@HOST:PORT/DATABASE'
url_variable='DATABASE_URL'
url_port='3306'
url_logins='MARIADB_USER|MYSQL_USER:MARIADB_PASSWORD MARIADB_USER|MYSQL_USER:MYSQL_PASSWORD root:MARIADB_ROOT_PASSWORD root:MYSQL_ROOT_PASSWORD'
url_database='MARIADB_DATABASE|MYSQL_DATABASE'

# ---- backups ----

# Without --dump-history, which older versions lack, system-versioned tables lose their history.
dump_options() {
  if "$1" --help | grep -q -e --dump-history; then echo --dump-history; fi
}

# The image generates a password for its healthcheck users in each new data directory. The dump has the previous one.
statements_after_load() {
  echo 'FLUSH PRIVILEGES;'
  [ -f "$1/.my-healthcheck.cnf" ] || return 0

  password=$(sed -n "s/['\\\\]/&&/g; s/^password=//p" "$1/.my-healthcheck.cnf")
  for host in localhost 127.0.0.1 ::1; do
    printf "GRANT USAGE ON *.* TO healthcheck@'%s' IDENTIFIED BY '%s';\n" "$host" "$password"
  done
}

# ---- previews ----

initialize_directory() {
  "$(program mariadb-install-db mysql_install_db)" "$@" --force --auth-root-authentication-method=normal --skip-test-db --skip-name-resolve
}
