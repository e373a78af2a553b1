#include "common/spec/engines/template_hooks.h"

#include <string.h>

#define PG_DUMP "pg_dump -U postgres -F c -f /dump/db.dump postgres"
#define PG_RESTORE "pg_restore -U postgres -d template1 --create --clean --if-exists --exit-on-error /dump/db.dump"
#define PG_VERIFY "pg_restore --list /dump/db.dump"
#define MONGO_ARCHIVE "--archive=/dump/all.archive --config=/dev/stdin <<END\npassword: $MONGO_INITDB_ROOT_PASSWORD\nEND"
#define WITH_PASSWORD(variable) "sh -c MYSQL_PWD=\"$" variable "\" exec "
#define EXAMPLE_POST_HOOK "rm /dump/db.dump"

/* These texts are in users' files. Never change them. */
static const struct template_hooks released[] = {
    {.engine = "postgres", .pre_hook = PG_DUMP, .restore_hook = PG_RESTORE, .verify_hook = PG_VERIFY, .files = {"db.dump"}},
    {.engine = "postgres",
     .pre_hook = "sh -c pg_dumpall -U postgres --roles-only -f /dump/roles.sql && exec " PG_DUMP,
     .restore_hook = "sh -c psql -q -U postgres -d template1 -f /dump/roles.sql # roles that exist already are no error\nexec " PG_RESTORE,
     .verify_hook = PG_VERIFY,
     .files = {"db.dump", "roles.sql"}},
    {.engine = "mysql",
     .pre_hook = WITH_PASSWORD("MYSQL_ROOT_PASSWORD") "mysqldump -u root --single-transaction --all-databases -r /dump/all.sql",
     .restore_hook = WITH_PASSWORD("MYSQL_ROOT_PASSWORD") "mysql -u root </dump/all.sql",
     .verify_hook = "test -s /dump/all.sql",
     .files = {"all.sql"}},
    {.engine = "mysql",
     .pre_hook = WITH_PASSWORD("MYSQL_PASSWORD") "mysqldump -u ghost --single-transaction --no-tablespaces -r /dump/db.sql ghost",
     .restore_hook = WITH_PASSWORD("MYSQL_PASSWORD") "mysql -u ghost ghost </dump/db.sql",
     .verify_hook = "test -s /dump/db.sql",
     .files = {"db.sql"},
     .unprivileged = true},
    {.engine = "mariadb",
     .pre_hook = WITH_PASSWORD("MARIADB_ROOT_PASSWORD") "mariadb-dump -u root --single-transaction --all-databases -r /dump/all.sql",
     .restore_hook = WITH_PASSWORD("MARIADB_ROOT_PASSWORD") "mariadb -u root </dump/all.sql",
     .verify_hook = "test -s /dump/all.sql",
     .files = {"all.sql"}},
    {.engine = "mariadb",
     .pre_hook = WITH_PASSWORD("MARIADB_PASSWORD") "mariadb-dump -u nextcloud --single-transaction -r /dump/db.sql nextcloud",
     .restore_hook = WITH_PASSWORD("MARIADB_PASSWORD") "mariadb -u nextcloud nextcloud </dump/db.sql",
     .verify_hook = "test -s /dump/db.sql",
     .files = {"db.sql"},
     .unprivileged = true},
    {.engine = "mariadb",
     .pre_hook = WITH_PASSWORD("MARIADB_PASSWORD") "mariadb-dump -u wordpress --single-transaction -r /dump/db.sql wordpress",
     .restore_hook = WITH_PASSWORD("MARIADB_PASSWORD") "mariadb -u wordpress wordpress </dump/db.sql",
     .verify_hook = "test -s /dump/db.sql",
     .files = {"db.sql"},
     .unprivileged = true},
    {.engine = "mongodb",
     .pre_hook = "sh -c exec mongodump -u root --authenticationDatabase admin " MONGO_ARCHIVE,
     .restore_hook = "sh -c exec mongorestore -u root --authenticationDatabase admin --drop " MONGO_ARCHIVE,
     .verify_hook = "test -s /dump/all.archive",
     .files = {"all.archive"}},
    {.engine = "redis", .pre_hook = "sh -c REDISCLI_AUTH=\"$REDIS_PASSWORD\" exec redis-cli save", .restore_hook = "", .verify_hook = ""},
};

static bool is_absent_or(char *const *words, size_t count, const char *text) {
  for (size_t i = 0; i < count; i++) {
    size_t len = strlen(words[i]);
    char separator = i + 1 < count ? ' ' : '\0';
    if (strncmp(text, words[i], len) != 0 || text[len] != separator)
      return false;
    text += len + 1;
  }
  return true;
}

const struct template_hooks *template_hooks_find(const Model__ServiceBackup *rules) {
  if (!rules || !rules->n_pre_hook)
    return NULL;

  for (size_t i = 0; i < sizeof released / sizeof *released; i++)
    if (is_absent_or(rules->pre_hook, rules->n_pre_hook, released[i].pre_hook) &&
        is_absent_or(rules->restore_hook, rules->n_restore_hook, released[i].restore_hook))
      return &released[i];
  return NULL;
}

bool template_hooks_are_extended(const struct template_hooks *hooks, const Model__ServiceBackup *rules) {
  return !is_absent_or(rules->post_hook, rules->n_post_hook, EXAMPLE_POST_HOOK) ||
         !is_absent_or(rules->verify_hook, rules->n_verify_hook, hooks->verify_hook);
}
