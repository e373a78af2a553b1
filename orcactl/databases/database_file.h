/* A database as the infra directory has it, and deploys of changed forms of it. Threads: none. */
#ifndef ORCA_ORCACTL_DATABASE_FILE_H
#define ORCA_ORCACTL_DATABASE_FILE_H

#include "common/spec/spec.h"
#include "orcactl/core/ctl.h"

struct database_file {
  struct spec_set set; /* of this service alone */
  json_t *body;        /* of its deploy */
  const Model__ServiceSpec *spec;
};

/* Returns an exit code. The caller frees it, also after a failure. */
int database_file_load(struct database_file *file, struct ctl *ctl, const char *name);
void database_file_free(struct database_file *file);
json_t *database_file_json(const struct database_file *file); /* a copy of the service; the caller decrefs */
/* Deploys `service` in its place, builds its image, and waits. Returns an exit code. */
int database_file_deploy(const struct database_file *file, struct ctl *ctl, json_t *service);

#endif
