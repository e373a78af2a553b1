/* Names the keys of another system's settings that an importer does not apply. Threads: one owner. */
#ifndef ORCA_ORCACTL_OTHER_KEYS_H
#define ORCA_ORCACTL_OTHER_KEYS_H

#include "common/spec/import/importer.h"

struct consequence {
  const char *keys; /* with spaces between them; NULL ends a list */
  const char *meaning, *advice;
};
struct other_keys {
  struct importer *im;
  const char *service;
  const struct consequence *consequences; /* for a key that is not among them, the note says that orca's default applies */
};

/* Adds a note for each key of the map that is not in `applied`, unless its value is empty. path: what precedes the keys in a note, like "proxy.".
 * applied: keys with spaces between them. map may be NULL. */
void note_other_keys(const struct other_keys *of, const char *path, const struct tree_node *map, const char *applied);
bool is_listed(const char *key, const char *keys);

#endif
