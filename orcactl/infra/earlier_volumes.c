#include "orcactl/infra/earlier_volumes.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"
#include "common/spec/spec_table.h"
#include "orcactl/core/api.h"
#include "orcactl/import/engine.h"

static bool docker_has(const char *volume) {
  char path[200];
  struct err err;
  snprintf(path, sizeof path, "/volumes/%.128s", volume);
  json_t *found = spec_check_docker_volume(volume) ? NULL : engine_get(ENGINE_SOCKET, path, &err);
  json_decref(found);
  return found;
}

/* 1, 0, or -1 and err. */
static int cluster_has(struct ctl *ctl, const char *project, const char *volume, struct err *err) {
  char path[300];
  snprintf(path, sizeof path, "/api/v1/volumes/%.64s?project=%.63s", volume, project);
  return api_call(ctl, "GET", path, NULL, NULL, err) == 0 ? 1 : err->code == ERR_NOT_FOUND ? 0 : -1;
}

static void copy_into(struct spec_set *set, const char *volume, const char *from) {
  for (size_t i = 0; i < set->service_count; i++)
    for (size_t v = 0; v < set->services[i]->n_volumes; v++)
      if (strcmp(set->services[i]->volumes[v]->source, volume) == 0 && !set->services[i]->volumes[v]->copy_from)
        set->services[i]->volumes[v]->copy_from = xstrdup(from);
}

static bool has_first_content(const struct spec_set *set, const char *volume) {
  for (size_t i = 0; i < set->service_count; i++)
    for (size_t v = 0; v < set->services[i]->n_volumes; v++) {
      const Model__Volume *one = set->services[i]->volumes[v];
      if (strcmp(one->source, volume) == 0 && (one->copy_from || one->seed))
        return true;
    }
  return false;
}

int earlier_volumes_apply(struct ctl *ctl, const struct import_project *project, struct spec_set *set, struct err *err) {
  const char *choice = ctl_value(ctl, "volumes");
  if (choice && strcmp(choice, "empty") == 0)
    return 0;
  if (choice && strcmp(choice, "copy") != 0)
    return err_set(err, ERR_INVALID, "--volumes %.40s: expected copy or empty", choice);
  json_each(one, project->volumes) {
    const char *volume = json_text(one, "volume"), *from = json_text(one, "from");
    if (has_first_content(set, volume) || !docker_has(from))
      continue;
    int known = choice ? 0 : cluster_has(ctl, project->name, volume, err);
    if (known < 0)
      return -1;
    if (choice)
      copy_into(set, volume, from);
    else if (!known)
      return err_set(err, ERR_CONFLICT,
                     "Docker volume %.128s exists on this machine, but %s/%.64s would start empty: nothing was changed. If this machine is a node, "
                     "run `docker compose stop` and add --volumes copy; to start without the data, add --volumes empty",
                     from, project->name, volume);
  }
  return 0;
}
