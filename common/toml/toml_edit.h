/* Changes values in the text of a TOML document. All comments, and the formatting of everything else, are preserved.
 *
 * A path is a NULL-terminated list of keys and decimal array indexes. After an error the text is unchanged. Threads: pure functions. */
#ifndef ORCA_COMMON_TOML_TOML_EDIT_H
#define ORCA_COMMON_TOML_TOML_EDIT_H

#include "common/err.h"
#include "common/toml/toml.h"

#define TOML_PATH(...) ((const char *const[]){__VA_ARGS__, NULL})

/* Sets a value, or removes it if `value` is NULL. Missing tables are created. The index after an array's last item appends. An item of an
 * [[array]] can be appended or removed; to change it, set its keys. */
int toml_edit_set(struct buf *text, const char *const *path, const struct toml_value *value, struct err *err);
/* Replaces a table that has a header, including its subtables and the comments inside it, with `section`. */
int toml_edit_replace_section(struct buf *text, const char *const *path, const char *section, struct err *err);

/* For AUTO(). */
static inline void toml_freep(struct toml_doc **doc) {
  toml_free(*doc);
}

#endif
