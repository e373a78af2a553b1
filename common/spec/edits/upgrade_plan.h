/* The changes that a major version upgrade makes to a database's service, as JSON and in service.toml. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_EDITS_UPGRADE_PLAN_H
#define ORCA_COMMON_SPEC_EDITS_UPGRADE_PLAN_H

#include "common/spec/spec.h"

struct upgrade_plan {
  unsigned from, to;
  char *old_volume, *new_volume, *old_target, *new_target;
  char *old_image, *new_image;   /* NULL: the image is built with the argument MAJOR */
  char *old_stanza, *new_stanza; /* NULL: the database has no archive */
};

/* Chooses the new image as upgrade_plan_make() does. The caller frees *ret, which is NULL if the cluster builds the image. */
int upgrade_plan_image(const Model__ServiceSpec *spec, unsigned to, const char *image, char **ret, struct err *err);
/* data: the running server's data directory. image: the new image, or NULL to change the version in the tag.
 * The caller frees the plan, also after a failure. */
int upgrade_plan_make(struct upgrade_plan *plan, const Model__ServiceSpec *spec, const char *data, unsigned from, unsigned to, const char *image,
                      struct err *err);
void upgrade_plan_free(struct upgrade_plan *plan);
void upgrade_plan_apply(const struct upgrade_plan *plan, json_t *service);
/* Renames `service`, and removes what must stay unique to the original, such as domains, node ports, aliases, roles and backups. */
void database_detach(json_t *service, const char *name);
/* Turns the upgraded service into the temporary one that fills the new volume: one instance, without an archive or init scripts. */
void upgrade_plan_reduce(const struct upgrade_plan *plan, json_t *service);
/* Writes the text of a service.toml with only these changes. Returns false if the service is missing, or its syntax is not recognized. */
bool upgrade_plan_edit(const struct upgrade_plan *plan, const Model__ServiceSpec *spec, const char *text, struct buf *to);
void upgrade_plan_describe(const struct upgrade_plan *plan, struct buf *to); /* one line per change */

#endif
