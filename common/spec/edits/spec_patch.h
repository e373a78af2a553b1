/* Writes a changed service or job into the text of a service.toml. Specs have the form of spec_service_to_json(). Read the result back before
 * storing it: another file may override a key. After an error, discard the text. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_EDITS_SPEC_PATCH_H
#define ORCA_COMMON_SPEC_EDITS_SPEC_PATCH_H

#include <jansson.h>
#include <stdbool.h>

#include "common/buf.h"
#include "common/err.h"

struct spec_patch {
  bool is_job;
  const json_t *before; /* what the text means now; NULL: the service is appended */
  const json_t *after;
  bool protects_variables; /* fail instead of replacing ${env.X} with a value, which may be confidential */
  bool adds_preferred;     /* new keys get their preferred spelling, which earlier versions cannot read; existing keys always keep theirs */
};

/* Changes only the keys that differ. Comments stay. */
int spec_patch_apply(struct buf *text, const struct spec_patch *patch, struct err *err);
/* Replaces the whole table of the service `spec` with `section`. */
int spec_patch_replace(struct buf *text, const json_t *spec, const char *section, struct err *err);
/* Returns a copy without the keys that deploys and builds fill in. The caller decrefs it. */
json_t *spec_as_written(const json_t *spec);

#endif
