/* Reports built and pushed images that have one copy or none. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_VIEWS_IMAGE_HEALTH_H
#define ORCA_APISERVER_VIEWS_IMAGE_HEALTH_H

#include "common/doctor/doctor.h"
#include "orca-apiserver/views/health_summary.h"

/* sees: NULL for a caller who sees all projects. problems: an open array. */
void image_health_summary(struct health_summary *summary, const struct api_cache *cache, bool (*sees)(void *arg, const char *project), void *arg,
                          struct api_json *problems);
void image_health_check(struct doctor_report *report, const struct api_cache *cache);
/* Writes "nodes", the reachable nodes that have the image (null until it was observed), and "in_backup". */
void image_copies_json(const struct api_cache *cache, const char *id, struct api_json *json);

#endif
