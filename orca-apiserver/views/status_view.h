/* The status word of a service and its main numbers, for `status`, `ps` and the metrics. */
#ifndef ORCA_APISERVER_STATUS_VIEW_H
#define ORCA_APISERVER_STATUS_VIEW_H

#include "orca-apiserver/state/cache.h"
#include "orca-apiserver/state/json_out.h"
#include "orca-apiserver/state/processes/revision_commit.h"
#include "orca-apiserver/state/stats.h"

#define API_CRASH_LOOP 2 /* restarts from which a waiting instance counts as crashing */

struct api_view {
  const struct api_cache *cache;
  const Model__Service *service;
  const Model__Rollout *rollout;  /* NULL before the scheduler has seen it */
  const Model__ServiceSpec *spec; /* spec of `revision`; NULL if its record is missing */
  struct commit commit;           /* of its image */
  uint64_t revision;              /* the desired revision; after a rollback, the stable one */
  const char *status;
  const struct api_smap_entry *instances; /* all instances; borrowed from the cache */
  size_t instance_count;
  uint32_t replicas, existing, running, ready;
  uint32_t completed;    /* have done their work; they count in target_ready, but not in `ready` */
  bool has_ended;        /* a desired instance has ended otherwise, and is not started again */
  uint32_t abandoned;    /* of `existing`: told to end, on a node that can't confirm it */
  uint32_t target_ready; /* ready instances of the desired revision and generation */
  uint64_t cpu_milli, memory, restarts;
  const char *last_error; /* "" when there is none */
  char lost[160];         /* why an instance on an unreachable node is not ready; "": there is none */
  char role_problem[300]; /* a vacant role or a failed check */
  char member_error[420];
  bool waits_for_secret; /* a desired instance waits until a missing secret is set */
  char build[400];       /* why there is no image yet; "": there is one */
  bool build_failed;     /* the next build needs a push, or somebody who asks for it */
  bool secrets_newer;    /* secrets have changed since an instance was created; `redeploy` applies them */
};

void api_view(const struct api_cache *cache, const struct api_stats *stats, const Model__Service *service, struct api_view *ret);
/* Whether the deployment has finished: complete with enough ready instances, rolled back, failed, or stopped. */
bool api_view_settled(const struct api_view *view, bool *ok);
/* Whether its node is gone while it is wanted. */
bool api_instance_is_missed(const struct api_cache *cache, const Model__Instance *instance);
const char *api_rollout_state_text(Model__RolloutState state);
void api_containers_json(const Model__InstanceStatus *status, struct api_json *json); /* "containers", when it has sidecars; status may be NULL */
const char *api_phase_text(const Model__Instance *instance, const Model__InstanceStatus *status);

/* Writes the fields of a service's entry in `status`; the caller opens and ends the object. */
void api_view_status_json(const struct api_view *view, struct api_json *json);
void api_view_detail_json(const struct api_cache *cache, const struct api_stats *stats, const Model__Service *service, struct api_json *json);
/* Writes "instances": all instances of a service or job. */
void api_view_instances_json(const struct api_cache *cache, const struct api_stats *stats, const char *project, const char *name,
                             struct api_json *json);
/* Writes the revisions; changes: with the differences from the previous one. */
void api_view_revisions_json(const struct api_cache *cache, const Model__Service *service, bool changes, struct api_json *json);
void api_view_spec_json(const Model__ServiceSpec *spec, struct api_json *json); /* the key "spec", as POST /deploy takes it; null for NULL */

#endif
