/* Decides which services mask production's data for a preview, and which volumes the preview gets. Only production's specs count.
 * Threads: pure functions of the cache and keyring. */
#ifndef ORCA_APISERVER_MASKING_MASKING_PLAN_H
#define ORCA_APISERVER_MASKING_MASKING_PLAN_H

#include "common/spec/engines/engine.h"
#include "orca-apiserver/sandboxes/sandbox_plan.h"

struct masking_plan {
  struct sandbox_plan sandbox;
  bool must_stop[SANDBOX_SERVICES_MAX]; /* for each of its entries: it could write to the copied data during masking */
  Model__MaskingWork *work;             /* these two are owned */
  Model__PreviewData *data;
};

/* Fails with the remedy if the project cannot have a preview with data. Call masking_plan_fini() in either case. */
int masking_plan_make(const struct api_cache *cache, const struct keyring *ring, const char *project, struct masking_plan *plan, struct err *err);
void masking_plan_fini(struct masking_plan *plan);

/* Returns the volume with the data directory of a database, including managed PostgreSQL, or NULL. */
const Model__Volume *masking_database_volume(const Model__ServiceSpec *spec);

#endif
