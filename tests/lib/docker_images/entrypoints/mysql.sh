#!/bin/sh
# For MySQL and MariaDB.
server=mysqld client=mysql data=/var/lib/mysql
if command -v mariadbd >/dev/null; then server=mariadbd client=mariadb; fi
case $1 in -*) set -- "$server" "$@" ;; esac
[ "$1" = "$server" ] || exec "$@"
drop_root mysql $data "$@"
[ ! -d $data/mysql ] || exec "$@"

option() {
  if [ $server = mariadbd ]; then value_of "MARIADB_$1" "MYSQL_$1"; else value_of "MYSQL_$1"; fi
}

literal() {
  printf '%s\n' "$1" | sed "s/['\\\\]/&&/g; s/.*/'&'/"
}

accounts() {
  echo "set sql_log_bin = 0; drop user if exists root@'127.0.0.1', root@'::1', root@'$(hostname)';"
  echo "create user root@'%'; grant all on *.* to root@'%' with grant option;"
  for host in localhost %; do printf '%s\n' "alter user root@'$host' identified by $(literal "$root_password");"; done
  [ -z "$database" ] || echo "create database $database;"
  [ -z "$user" ] || printf '%s\n' "create user $user identified by $(literal "$(option PASSWORD)"); grant all on $database.* to $user;"
  [ $server = mariadbd ] || return 0

  generated="$(cat /proc/sys/kernel/random/uuid)&\$/;\`%"
  (umask 077 && printf '[mariadb-client]\nuser=healthcheck\npassword=%s\n' "$generated" >$data/.my-healthcheck.cnf)
  for host in localhost 127.0.0.1 ::1; do echo "create user healthcheck@'$host' identified by '$generated';"; done
}

database=$(option DATABASE) user=$(option USER) root_password=$(option ROOT_PASSWORD)
[ -z "$(option RANDOM_ROOT_PASSWORD)" ] || root_password=$(cat /proc/sys/kernel/random/uuid)
[ -n "$MYSQL_ALLOW_EMPTY_PASSWORD$MARIADB_ALLOW_EMPTY_ROOT_PASSWORD" ] || : "${root_password:?set MYSQL_ROOT_PASSWORD}"

if [ $server = mariadbd ]; then
  mariadb-install-db --force --skip-test-db --auth-root-authentication-method=normal >/dev/null
else
  "$@" --initialize-insecure
fi
"$@" --skip-networking &
until $client -u root -e 'select 1' >/dev/null 2>&1; do
  kill -0 $!
  sleep 0.1
done
accounts | $client -u root
run_init_scripts sql env MYSQL_PWD="$root_password" $client -u root ${database:+"$database"}
kill $!
wait $!
exec "$@"
