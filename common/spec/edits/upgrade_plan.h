/* What another major version changes in a database's service, as JSON and in the text of its file. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_EDITS_UPGRADE_PLAN_H
#define ORCA_COMMON_SPEC_EDITS_UPGRADE_PLAN_H

#include "common/spec/spec.h"

struct upgrade_plan {
  unsigned from, to;
  char *old_volume, *new_volume, *old_target, *new_target;
  char *old_image, *new_image;   /* NULL: it is built, by the argument MAJOR */
  char *old_stanza, *new_stanza; /* NULL: it has no archive */
};

/* Chooses the new image as upgrade_plan_make() does. The caller frees *ret, which is NULL if the cluster builds the image. */
int upgrade_plan_image(const Model__ServiceSpec *spec, unsigned to, const char *image, char **ret, struct err *err);
/* data: the folder that the running server has its data in. image: the new one, or NULL to change the version in the tag.
 * The caller frees the plan, also after a failure. */
int upgrade_plan_make(struct upgrade_plan *plan, const Model__ServiceSpec *spec, const char *data, unsigned from, unsigned to, const char *image,
                      struct err *err);
void upgrade_plan_free(struct upgrade_plan *plan);
void upgrade_plan_apply(const struct upgrade_plan *plan, json_t *service);
/* Takes from `service` what only the original may have: domains, ports of nodes, further names, roles, checks and backups. */
void database_detach(json_t *service, const char *name);
/* Makes of the upgraded service one that only fills the new volume: with one instance, no archive and no scripts that fill a new database. */
void upgrade_plan_reduce(const struct upgrade_plan *plan, json_t *service);
/* The text of a service.toml with the changes; all else stays as written. false: the service is not there, or is written in another way. */
bool upgrade_plan_edit(const struct upgrade_plan *plan, const Model__ServiceSpec *spec, const char *text, struct buf *to);
void upgrade_plan_describe(const struct upgrade_plan *plan, struct buf *to); /* a line for each change */

#endif
