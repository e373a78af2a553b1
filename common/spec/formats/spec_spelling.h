/* Keys with two spellings: `name`, which JSON output and stored field names use, and `preferred`, which the manual teaches. Input may use either.
 * Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_FORMATS_SPEC_SPELLING_H
#define ORCA_COMMON_SPEC_FORMATS_SPEC_SPELLING_H

#include <jansson.h>

#include "common/spec/spec_table.h"

/* Returns the key's other spelling, or NULL if it has only one. table may be NULL. */
const char *spec_other_spelling(const struct spec_table *table, const char *spelling);
/* Returns the plural name of the key's unit_ms. */
const char *spec_unit_name(const struct spec_key *key);
/* Returns the row that describes the preferred spelling. Its default may point into `default_text`; NULL omits a converted default. */
struct spec_key spec_preferred_key(const struct spec_key *key, char default_text[40]);
/* Converts a value of `name` to a value of `preferred`. The caller decrefs it. value may be NULL. */
json_t *spec_preferred_value(const struct spec_key *key, const json_t *value);
/* Rewrites a table, or an array of tables, with the preferred spellings. */
void spec_prefer_spellings(struct toml_doc *doc, const struct spec_table *table, struct toml_value *tree);
/* Like spec_json_to_toml(), with the preferred spellings. file: spec_service_file or spec_cluster_file. */
int spec_file_to_toml(const struct spec_table *file, const json_t *json, struct buf *to);

#endif
