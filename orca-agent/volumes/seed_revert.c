#include "orca-agent/volumes/seed_revert.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-agent/volumes/volume_seed.h"

struct revert {
  struct agent *a;
  char instance[INSTANCE_ID_MAX];
  Node__Assignment *assigned;
  size_t volume;
};

static void revert_next(void *arg, enum err_code code, const char *why) {
  struct revert *revert = arg;
  const Model__ServiceSpec *spec = revert->assigned->revision->spec;
  if (code != ERR_NONE)
    log_error("files were not restored after a failed release command; restart the service", "instance", revert->instance, "error", why);

  revert->volume = volume_seed_next(spec, revert->volume);
  if (revert->volume < spec->n_volumes && !revert->a->closing) {
    volume_seed_start(revert->a, revert->instance, revert->assigned, spec->volumes[revert->volume++], revert_next, revert);
    return;
  }

  pb_free(revert->assigned);
  free(revert);
}

static const struct agent_instance *find_release(const struct agent_core *core, const char *container_id) {
  for (size_t n = 0; n < core->count; n++) {
    const struct agent_instance *i = core->instances[n];
    if (i->assigned && i->assigned->instance->release && !*i->sidecar && strcmp(i->c.id, container_id) == 0)
      return i;
  }
  return NULL;
}

static bool runs_previous_revision(const struct agent_instance *i, const struct agent_instance *release) {
  if (i->want != AGENT_WANT_RUN || i->c.state != AGENT_C_RUNNING || *i->sidecar || !agent_instance_spec(i) || i->assigned->instance->job)
    return false;
  return strcmp(i->project, release->project) == 0 && strcmp(i->service, release->service) == 0 &&
         i->assigned->instance->revision < release->assigned->instance->revision;
}

void seed_revert_after_failure(struct agent *a, const char *container_id) {
  const struct agent_instance *release = find_release(&a->core, container_id);

  for (size_t n = 0; release && n < a->core.count; n++) {
    const struct agent_instance *i = a->core.instances[n];
    if (!runs_previous_revision(i, release))
      continue;

    struct revert *revert = xmalloc(sizeof *revert);
    *revert = (struct revert){.a = a, .assigned = (void *)pb_clone(&i->assigned->base)};
    snprintf(revert->instance, sizeof revert->instance, "%s", i->id);
    revert_next(revert, ERR_NONE, "");
    return;
  }
}
