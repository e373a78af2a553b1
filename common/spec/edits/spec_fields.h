/* A service or job as a set of fields that can be compared and merged independently.
 *
 * Each key of a table is a field ("env.MODE"), and so is each item of a list whose items have an identity ("domains[a.example]", "volumes[/data]").
 * Any other list is one field. Specs have the form of spec_service_to_json(). The caller decrefs all results. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_EDITS_SPEC_FIELDS_H
#define ORCA_COMMON_SPEC_EDITS_SPEC_FIELDS_H

#include <jansson.h>

#define SPEC_FIELD_HASH_MAX 25
/* The image that was built from a local directory. An image built from a repository is not a field. */
#define SPEC_FIELD_BUILT_IMAGE "the built image"

/* Returns {FIELD: VALUE}. spec may be NULL. */
json_t *spec_fields(const json_t *spec);
/* Returns the array of the names that differ between two results of spec_fields(). */
json_t *spec_fields_changed(const json_t *from, const json_t *to);
/* Returns `hash`, which is "" if the field is absent. */
const char *spec_field_hash(const json_t *fields, const char *name, char hash[SPEC_FIELD_HASH_MAX]);
/* Returns the spec `ours`, with the fields that are keys of `taken` as in `theirs`. The result may be invalid, and shares values with both. */
json_t *spec_fields_merge(json_t *ours, json_t *theirs, const json_t *taken);

#endif
