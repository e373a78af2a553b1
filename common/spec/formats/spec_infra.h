/* Reads an infra directory with changes that are not written yet. Threads: none. */
#ifndef ORCA_COMMON_SPEC_FORMATS_SPEC_INFRA_H
#define ORCA_COMMON_SPEC_FORMATS_SPEC_INFRA_H

#include "common/spec/spec.h"

/* Like spec_read_infra(). drafts: {PROJECT: TEXT} to read in place of each service.toml, which need not exist; may be NULL. */
int spec_read_drafts(const char *dir, json_t *drafts, struct spec_set *ret, struct spec_faults *faults, struct err *err);

#endif
