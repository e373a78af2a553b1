/* The volumes of a simulated Docker Engine. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "tests/sim/house/engine.h"
#include "tests/sim/house/house.h"
#include "tests/sim/house/time.h"

#define MOUNTED_FOR (6 * NS_PER_SEC) /* longer than a step of a backup */

struct engine_volume *engine_find_volume(const struct engine *e, const char *name) {
  for (size_t i = 0; i < e->volume_count; i++)
    if (strcmp(e->volumes[i].name, name) == 0)
      return &e->volumes[i];
  return NULL;
}

struct engine_volume *engine_create_volume(struct engine *e, const char *name, const char *volume, bool labelled) {
  struct engine_volume *v = engine_find_volume(e, name);
  if (v)
    return v;
  if (!e->volumes)
    e->volumes = xcalloc(ENGINE_VOLUMES_MAX, sizeof *e->volumes);
  if (e->volume_count == ENGINE_VOLUMES_MAX)
    abort();
  v = &e->volumes[e->volume_count++];
  *v = (struct engine_volume){.labelled = labelled, .content = CONTENT_EMPTY};
  snprintf(v->name, sizeof v->name, "%s", name);
  snprintf(v->volume, sizeof v->volume, "%s", volume);
  house_say("  n%u creates %s", e->machine + 1, name);
  return v;
}

bool engine_uses_volume(const struct engine *e, const char *name) {
  for (size_t i = 0; i < e->count; i++)
    if (strcmp(e->containers[i]->volume, name) == 0)
      return true;
  return false;
}

bool engine_remove_volume(struct engine *e, const char *name) {
  struct engine_volume *v = engine_find_volume(e, name);
  if (engine_uses_volume(e, name))
    return false;
  if (v) {
    house_say("  n%u deletes %s", e->machine + 1, name);
    *v = e->volumes[--e->volume_count];
  }
  return true;
}

void engine_prune_volumes(struct engine *e) {
  house_say("docker volume prune on n%u", e->machine + 1);
  for (size_t i = e->volume_count; i > 0; i--)
    if (time_now() - e->volumes[i - 1].mounted_at > MOUNTED_FOR)
      engine_remove_volume(e, e->volumes[i - 1].name);
}
