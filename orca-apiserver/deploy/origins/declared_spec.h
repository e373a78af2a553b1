/* The configuration of a deployed service or job, as a file would declare it. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_DECLARED_SPEC_H
#define ORCA_APISERVER_DECLARED_SPEC_H

#include <jansson.h>

#include "orca-apiserver/state/records.h"

/* Borrowed from the cache. All members are NULL if the name is not in use. */
struct declared {
  const Model__Service *service;
  const Model__Job *job;
  const Model__FieldOrigins *origins;
  const Model__Revision *revision;
  const Model__ServiceSpec *spec;
  const Model__ServiceSpec *fallback; /* the stable spec, if the rollout of `spec` has failed */
};

struct declared declared_find(const struct api_cache *cache, const char *project, const char *name);
/* Finds what the spec replaces. A job that takes the name of a service, or the reverse, replaces nothing. */
struct declared declared_of_same_kind(const struct api_cache *cache, const Model__ServiceSpec *spec);

/* service: NULL for a job. The caller decrefs the results. */
json_t *declared_json(const Model__ServiceSpec *spec, const Model__Service *service);
json_t *declared_fields(const Model__ServiceSpec *spec, const Model__Service *service); /* spec may be NULL */

#endif
