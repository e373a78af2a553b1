/* A database as the infra directory has it, and the images of changed forms of it. Threads: none. */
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
/* Builds the image of `service`, a changed form of the database, and writes its name into `service`. Returns an exit code. */
int database_file_prepare(const struct database_file *file, struct ctl *ctl, json_t *service);
/* Uploads the service's mounted files, which an operation does not carry. Returns an exit code. */
int database_file_upload(const struct database_file *file, struct ctl *ctl, json_t *service);

#endif
