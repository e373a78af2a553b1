/* From JSON of the Docker Engine to trees. Threads: one owner. */
#ifndef ORCA_ORCACTL_ENGINE_TREE_H
#define ORCA_ORCACTL_ENGINE_TREE_H

#include "common/spec/import/importer.h"

/* "HostConfig.Memory" of an object; NULL: absent. */
const json_t *json_at(const json_t *object, const char *path);
const char *json_text_at(const json_t *object, const char *path); /* "" when absent */
/* Any JSON as a tree with the place of `at`; NULL for null, "", 0, false, [] and {}. */
const struct tree_node *tree_from_json(struct importer *im, const struct tree_node *at, const json_t *json);
/* Sets the key to what stands at the path, unless `but` has the same there (an image's default; may be NULL). */
void take_json(struct importer *im, struct tree_node *to, const char *key, const json_t *from, const json_t *but, const char *path);
void take_nanoseconds(struct importer *im, struct tree_node *to, const char *key, const json_t *from, const char *path);
void take_healthcheck(struct importer *im, struct tree_node *service, const json_t *check);
void take_ulimits(struct importer *im, struct tree_node *service, const json_t *ulimits); /* [{Name, Soft, Hard}] */
void take_logging(struct importer *im, struct tree_node *service, const json_t *from, const char *driver, const char *options); /* two paths */
void append_text(struct importer *im, struct tree_node *service, const char *key,
                 const char *text); /* to a list, which it creates; copies the text */
/* ["K=V"] without those that the image has. */
void take_environment(struct importer *im, struct tree_node *service, const json_t *env, const json_t *of_image);
/* Begins the project's tree: an empty map of services and one of volumes. */
struct tree_node *new_root(struct importer *im, const char *file, struct tree_node **ret_services, struct tree_node **ret_volumes);
/* Names a volume without the project's name before it, and remembers Docker's name. */
const char *take_volume(struct importer *im, struct tree_node *volumes, const char *name, const char *target);

#endif
