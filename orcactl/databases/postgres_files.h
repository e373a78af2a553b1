/* The text of a PostgreSQL with members in service.toml, from templates/postgres/. Threads: none. */
#ifndef ORCA_ORCACTL_POSTGRES_FILES_H
#define ORCA_ORCACTL_POSTGRES_FILES_H

#include "common/buf.h"
#include "orcactl/core/ctl.h"

#define DATABASE_NAME_MAX 40 /* leaves room for the names of its roles, members and volumes */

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
/* --replicas; 0: the usage error has been printed. */
unsigned postgres_members_option(struct ctl *ctl);
/* Refuses more members than the cluster has nodes. Without a cluster to ask, it only says what is needed. */
int postgres_check_nodes(struct ctl *ctl, unsigned members, struct err *err);

#endif
