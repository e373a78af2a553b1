/* Lists the jobs whose results a new revision waits for, by the same rules as the scheduler's dependencies.c. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_ROLLOUT_AWAITED_JOBS_H
#define ORCA_COMMON_SPEC_ROLLOUT_AWAITED_JOBS_H

#include <stddef.h>

#include "proto/model.pb-c.h"

#define AWAITED_JOBS_MAX 128u /* dependencies that are examined */

struct awaited_jobs {
  const Model__ServiceSpec *list[AWAITED_JOBS_MAX]; /* borrowed from the lookup */
  size_t count;
  size_t direct_count; /* the first entries, which `depends_on` names. The others are in the dependent's project */
};

/* Returns NULL if there is no such service or job. */
typedef const Model__ServiceSpec *spec_lookup_fn(const void *arg, const char *project, const char *name);

/* spec may be NULL. */
struct awaited_jobs awaited_jobs_of(const Model__ServiceSpec *spec, spec_lookup_fn *lookup, const void *arg);

#endif
