#include "orca-apiserver/streams/attach_target.h"

#include "common/bus/pb.h"
#include "common/text_elide.h"
#include "orca-apiserver/deploy/one_offs/task_limits.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/job_runs.h"

int attach_target_find(const struct api_cache *cache, const char *project, const char *task, struct attach_target *ret, struct err *err) {
  const Model__Job *job = api_cache_job(cache, project, task, NULL);
  *ret = (struct attach_target){0};
  if (!job || job->suspended)
    return err_set(err, ERR_CANCELLED, "%s/%s was stopped, or did not start within %d minutes", project, task, (int)(ONE_OFF_START_MS / 60000));

  const Model__JobRun *run = api_run_of_request(cache, project, task, job->requested);
  if (run && api_run_is_over(run))
    return err_set(err, ERR_UNPROCESSABLE, "%s/%s has ended: %s", project, task, *PB_STR(run->reason) ? run->reason : api_run_state_text(run->state));

  const Model__Instance *instance = run ? api_cache_instance(cache, project, task, run->instance) : NULL;
  const Model__InstanceStatus *status = instance && *PB_STR(instance->node) ? api_cache_instance_status(cache, instance) : NULL;
  if (!status) {
    text_format_elided(ret->waiting, sizeof ret->waiting, "%s", instance ? PB_STR(instance->reason) : "");
    return 0;
  }

  /* The node was unreachable when the task was created. */
  if (!node_has_feature_level(cache, instance->node, FEATURE_LEVEL_APPLICATIONS))
    return err_set(err, ERR_UNSUPPORTED,
                   "node %s runs an earlier release, and may have started the command without a client: finish `orcactl update` first",
                   instance->node);

  ret->instance = instance;
  if (status->phase == MODEL__PHASE__PHASE_PULLING)
    text_format_elided(ret->waiting, sizeof ret->waiting, "node %s is pulling the image", instance->node);
  else if (status->phase == MODEL__PHASE__PHASE_WAITING)
    text_format_elided(ret->waiting, sizeof ret->waiting, "%s", PB_STR(status->reason));
  return 0;
}
