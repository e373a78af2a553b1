#!/bin/sh
# Like the MariaDB image's probe with --connect --innodb_initialized, this needs the generated password in the data directory.
[ "$(mariadb --defaults-extra-file=/var/lib/mysql/.my-healthcheck.cnf -BNe 'select @@skip_networking')" = 0 ]
