/* Making sets, inside of common/spec. */
#ifndef ORCA_COMMON_SPEC_SPEC_SET_H
#define ORCA_COMMON_SPEC_SPEC_SET_H

#include "common/spec/spec.h"
#include "common/spec/spec_table.h"

/* Reads one service into a new slot of the set, which is the target; its faults go to the reader. r->project is its default project. */
void spec_set_add(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value, void *target);
/* Adds a file to the set, and returns its entry for a list of files. Takes content. path: below the target; "": it is the target. */
Model__MountFile *spec_set_store(struct spec_set *set, const char *path, uint8_t *content, size_t len, uint32_t mode);
/* Takes content. One that is there already is freed. */
void spec_set_add_file(struct spec_set *set, const char sha256[65], uint8_t *content, size_t len);

/* Names that are there twice, in files with the place of each. */
void spec_check_names(const struct spec_set *set, struct spec_faults *faults);

/* Text of a whole file by its table. r needs file and faults (and project, collect). -1: it has faults. */
int spec_parse_file(struct spec_reader *r, const char *text, size_t len, const struct spec_table *table, void *target);

/* JSON in the form of a tree, and back. To JSON: NULL for invalid UTF-8. */
struct toml_value *spec_tree_from_json(struct toml_doc *doc, const json_t *json, unsigned depth);
json_t *spec_tree_to_json(const struct toml_value *value);

/* A message as a tree, by its table. */
struct toml_value *spec_write_table(struct toml_doc *doc, const struct spec_table *table, const ProtobufCMessage *msg);

/* What [policy] refuses of the n-th service, each with its key. *needed keeps spec_policy_needed() between calls: NULL at first, the caller decrefs.
 */
typedef void spec_refuse_fn(void *arg, const char *key, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
void spec_each_refusal(const struct spec_set *set, size_t n, const Model__ClusterSpec *cluster, json_t **needed, spec_refuse_fn *refuse, void *arg);

#endif
