#include "orca-agent/volumes/seed_revert.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/spec/rules/spec_files.h"
#include "orca-agent/volumes/volume_seed.h"

struct revert {
  struct volume_context *ctx;
  char instance[INSTANCE_ID_MAX];
  Node__Assignment *assigned;
  size_t volume;
};

static void revert_next(void *arg, enum err_code code, const char *why) {
  struct revert *revert = arg;
  const Model__ServiceSpec *spec = revert->assigned->revision->spec;
  if (code != ERR_NONE)
    log_error("files were not restored after a failed release command or job; restart the service", "instance", revert->instance, "error", why);

  revert->volume = volume_seed_next(spec, revert->volume);
  if (revert->volume < spec->n_volumes && !revert->ctx->agent->closing) {
    volume_seed_start(revert->ctx, revert->instance, revert->assigned, spec->volumes[revert->volume++], revert_next, revert);
    return;
  }

  pb_free(revert->assigned);
  free(revert);
}

static const struct agent_instance *find_run(const struct agent_core *core, const char *container_id) {
  for (size_t n = 0; n < core->count; n++) {
    const struct agent_instance *i = core->instances[n];
    if (agent_instance_spec(i) && i->assigned->instance->job && !*i->sidecar && strcmp(i->c.id, container_id) == 0)
      return i;
  }
  return NULL;
}

static bool is_service_of(const struct agent_instance *i, const char *project) {
  return i->want == AGENT_WANT_RUN && !*i->sidecar && agent_instance_spec(i) && !i->assigned->instance->job && strcmp(i->project, project) == 0;
}

static bool depends_on(const Model__ServiceSpec *spec, const struct agent_instance *job) {
  AUTO_FREE char *qualified = xasprintf("%s/%s", job->project, job->service);

  for (size_t n = 0; n < spec->n_depends_on; n++)
    if (strcmp(spec->depends_on[n], job->service) == 0 || strcmp(spec->depends_on[n], qualified) == 0)
      return true;
  return false;
}

static bool runs_previous_revision(const struct agent_instance *i, const struct agent_instance *run) {
  if (!is_service_of(i, run->project) || i->c.state != AGENT_C_RUNNING)
    return false;
  if (run->assigned->instance->release)
    return strcmp(i->service, run->service) == 0 && i->assigned->instance->revision < run->assigned->instance->revision;
  return depends_on(i->assigned->revision->spec, run) && i->assigned->revision->created_ms < run->assigned->revision->created_ms;
}

/* Returns NULL if the instance has no seed for the volume. The caller frees the result. */
static char *version_of(const struct agent_instance *i, const char *source) {
  const Model__ServiceSpec *spec = i->assigned->revision->spec;

  for (size_t n = 0; n < spec->n_volumes; n++)
    if (spec->volumes[n]->seed && strcmp(spec->volumes[n]->source, source) == 0)
      return spec_seed_version(spec->volumes[n]);
  return NULL;
}

static bool only_job_has_version(const struct agent_core *core, const struct agent_instance *job, const char *source) {
  AUTO_FREE char *version = version_of(job, source);
  if (!version)
    return false;

  for (size_t n = 0; n < core->count; n++) {
    AUTO_FREE char *other = is_service_of(core->instances[n], job->project) ? version_of(core->instances[n], source) : NULL;
    if (other && strcmp(other, version) == 0)
      return false;
  }
  return true;
}

/* A volume accepts an older version only from the user that brought the newer one, so the service's seeds are applied in the job's name. */
static void act_for_job(const struct agent_core *core, const struct agent_instance *job, Node__Assignment *assigned) {
  free(assigned->instance->service);
  assigned->instance->service = xstrdup(job->service);

  const Model__ServiceSpec *spec = assigned->revision->spec;
  for (size_t n = 0; n < spec->n_volumes; n++)
    if (!only_job_has_version(core, job, PB_STR(spec->volumes[n]->source)))
      free(TAKE(spec->volumes[n]->seed));
}

void seed_revert_after_failure(struct volume_context *ctx, const char *container_id) {
  const struct agent_instance *run = find_run(ctx->agent->core, container_id);

  for (size_t n = 0; run && n < ctx->agent->core->count; n++) {
    const struct agent_instance *i = ctx->agent->core->instances[n];
    if (!runs_previous_revision(i, run))
      continue;

    struct revert *revert = xmalloc(sizeof *revert);
    *revert = (struct revert){.ctx = ctx, .assigned = (void *)pb_clone(&i->assigned->base)};
    snprintf(revert->instance, sizeof revert->instance, "%s", i->id);
    for (size_t k = 0; k < revert->assigned->n_volumes; k++)
      revert->assigned->volumes[k]->has_seed_superseded = revert->assigned->volumes[k]->seed_superseded =
          false; /* a revert also restores a superseded seed */
    if (!run->assigned->instance->release)
      act_for_job(ctx->agent->core, run, revert->assigned);

    revert_next(revert, ERR_NONE, "");
    if (run->assigned->instance->release)
      return;
  }
}
