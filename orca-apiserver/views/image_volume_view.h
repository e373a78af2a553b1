/* Warns of data in image volumes that no named volume keeps. Both functions add texts to a JSON array. Threads: pure functions. */
#ifndef ORCA_APISERVER_VIEWS_IMAGE_VOLUME_VIEW_H
#define ORCA_APISERVER_VIEWS_IMAGE_VOLUME_VIEW_H

#include "common/spec/spec.h"
#include "orca-apiserver/views/health_summary.h"

void image_volumes_health(const struct api_cache *cache, bool (*sees)(void *arg, const char *project), void *arg, struct health_summary *h,
                          struct api_json *json);
void image_volumes_deploy_warnings(const struct api_cache *cache, const struct spec_set *set, struct api_json *json);

#endif
