/* The text of a database in service.toml, from templates/db/ and, for a PostgreSQL with members, templates/postgres/. Errors name the options of
 * `orcactl db create`. Threads: any. */
#ifndef ORCA_COMMON_SPEC_DATABASE_TEXT_H
#define ORCA_COMMON_SPEC_DATABASE_TEXT_H

#include <jansson.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/spec/engines/connection.h"

#define DATABASE_SINGLE_NAME_MAX 50
#define POSTGRES_MEMBERS_MAX 9
#define POSTGRES_DEFAULT_MAJOR 17             /* Debian's */
#define POSTGRES_IMAGE_FILES "postgres/image" /* the folder of the templates that a project gets as NAME-image */
#define DATABASE_NAME_MAX 40                  /* leaves room for the names of its roles, members and volumes */

struct postgres_wish {
  const char *project, *name;
  unsigned members, major;
  const char *archive; /* "/folder" or "https://HOST/BUCKET[/PATH]"; NULL: none */
  const char *region;
};

/* What the names of its secrets begin with: "my-db" gives "MY_DB". */
void database_secret_prefix(const char *name, char out[64]);
/* given: gets the names of the secrets that people have to set, as keys. */
int postgres_text(const struct postgres_wish *wish, struct buf *to, json_t *given, struct err *err);
int postgres_check_members(unsigned members, struct err *err);
int postgres_check_wish(const struct postgres_wish *wish, struct err *err); /* its name, version and members */
/* One instance of a kind such as "redis". ERR_NOT_FOUND: there is no such kind. */
int database_text(const char *kind, const char *name, struct buf *to, struct err *err);
/* text: a result of database_text() or postgres_text(). */
int database_connection(const char *project, const struct buf *text, struct connection *ret, struct err *err);

#endif
