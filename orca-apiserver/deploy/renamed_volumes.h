/* Finds volumes that a deploy leaves behind while it creates an empty one in their place: their project's folder, or they, were renamed in the files.
 * Threads: pure functions. */
#ifndef ORCA_APISERVER_DEPLOY_RENAMED_VOLUMES_H
#define ORCA_APISERVER_DEPLOY_RENAMED_VOLUMES_H

#include "common/spec/spec.h"
#include "orca-apiserver/state/cache.h"

#define RENAMED_VOLUME_TEXT 700

struct renamed_volumes {
  bool (*removes)(void *arg, const char *project, const char *name); /* whether the deploy removes that service or job */
  /* text: names both volumes and how to keep the data. with_service: its service is removed, and another one is created. */
  void (*found)(void *arg, const char *text, bool with_service);
  void *arg;
  const char *remedy; /* how to keep the data; NULL: by renaming the volume */
};
void renamed_volumes_find(const struct api_cache *cache, const struct spec_set *set, const struct renamed_volumes *ops);

#endif
