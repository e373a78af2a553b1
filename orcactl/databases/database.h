/* A PostgreSQL that runs in the cluster: its instances, and commands in them. Threads: none. */
#ifndef ORCA_ORCACTL_DATABASE_H
#define ORCA_ORCACTL_DATABASE_H

#include "common/buf.h"
#include "orcactl/core/ctl.h"

#define COMMAND_LINE(...) ((const char *const[]){__VA_ARGS__, NULL})

struct database {
  struct ctl *ctl;
  char project[64], name[64], id[130]; /* id: PROJECT/NAME */
  json_t *service;                     /* as GET /services/NAME has it */
  bool has_members;                    /* it runs orca's image */
};

/* name: NAME or PROJECT/NAME. The caller closes it, also after a failure. */
int database_open(struct database *db, struct ctl *ctl, const char *name, struct err *err);
void database_close(struct database *db);
int database_need_members(const struct database *db, struct err *err);
json_int_t database_instance_number(const json_t *instance);
/* The number of the instance that takes writes; with any_will_do, of another running one if there is none. 0: err. */
json_int_t database_primary(const struct database *db, bool any_will_do, struct err *err);

/* The path of an exec, with `more` at the end of its query. */
int database_exec_path(const struct database *db, json_int_t instance, const char *const *argv, const char *more, struct buf *path, struct err *err);
/* Runs a command, and appends its stdout without the last line end; `to` may be NULL. what: for the error, "the switchover". */
int database_run(const struct database *db, json_int_t instance, const char *const *argv, const char *what, struct buf *to, struct err *err);

/* Refuses a volume that exists, also as that of a member. */
int database_need_no_volume(struct ctl *ctl, const char *project, const char *volume, struct err *err);

#endif
