#include "orca-apiserver/views/status_view.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/engines/connection.h"
#include "common/spec/engines/engine.h"
#include "common/spec/members.h"
#include "common/spec/rollout/image_wait.h"
#include "common/spec/rules/spec_inherit.h"
#include "common/spec/rules/spec_wasm.h"
#include "common/spec/spec.h"
#include "common/text_elide.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/state/backups/backup_records.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/dependencies/exited_servers.h"
#include "orca-apiserver/state/node_health.h"
#include "orca-apiserver/state/operations/drills.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "orca-apiserver/state/wanted_replicas.h"
#include "orca-apiserver/views/backup_view.h"
#include "orca-apiserver/views/build_health.h"
#include "orca-apiserver/views/member_view.h"
#include "orca-apiserver/views/role_view.h"
#include "common/spec/rollout/current.h"

const char *api_rollout_state_text(Model__RolloutState state) {
  switch (state) {
  case MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE:
    return "complete";
  case MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING:
    return "progressing";
  case MODEL__ROLLOUT_STATE__ROLLOUT_ROLLING_BACK:
    return "rolling_back";
  case MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK:
    return "rolled_back";
  case MODEL__ROLLOUT_STATE__ROLLOUT_FAILED:
    return "failed";
  case _MODEL__ROLLOUT_STATE_IS_INT_SIZE:
    break;
  }
  return "unknown";
}

static const char *phase_text(Model__Phase phase) {
  switch (phase) {
  case MODEL__PHASE__PHASE_WAITING:
    return "waiting";
  case MODEL__PHASE__PHASE_PULLING:
    return "pulling";
  case MODEL__PHASE__PHASE_CREATING:
    return "creating";
  case MODEL__PHASE__PHASE_STARTING:
    return "starting";
  case MODEL__PHASE__PHASE_RUNNING:
    return "running";
  case MODEL__PHASE__PHASE_BACKOFF:
    return "backoff";
  case MODEL__PHASE__PHASE_STOPPING:
    return "stopping";
  case MODEL__PHASE__PHASE_EXITED:
    return "exited";
  case MODEL__PHASE__PHASE_FAILED:
    return "failed";
  case _MODEL__PHASE_IS_INT_SIZE:
    break;
  }
  return "unknown";
}

bool api_instance_is_missed(const struct api_cache *cache, const Model__Instance *instance) {
  return instance->desired == MODEL__DESIRED__DESIRED_RUN && !instance->completed && instance_is_lost(cache, instance);
}

const char *api_phase_text(const Model__Instance *instance, const Model__InstanceStatus *status) {
  if (instance->completed && instance->desired == MODEL__DESIRED__DESIRED_RUN)
    return "completed";
  if (!*PB_STR(instance->node))
    return "pending";
  if (instance->desired == MODEL__DESIRED__DESIRED_STOP)
    return "stopping";
  if (instance->desired == MODEL__DESIRED__DESIRED_DRAIN)
    return "draining";
  if (status && status->phase == MODEL__PHASE__PHASE_WAITING && secrets_is_waiting(status))
    return "pending";
  return status ? phase_text(status->phase) : "assigned";
}

static bool has_given_up(const Model__Rollout *rollout) {
  return rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_FAILED || rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK ||
         rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLING_BACK;
}

/* The problem of an instance; "": none. */
static const char *instance_problem(const Model__Instance *instance, const Model__InstanceStatus *status) {
  if (!*PB_STR(instance->node))
    return PB_STR(instance->reason);
  if (!status)
    return "";
  switch (status->phase) {
  case MODEL__PHASE__PHASE_WAITING:
  case MODEL__PHASE__PHASE_BACKOFF:
  case MODEL__PHASE__PHASE_EXITED:
  case MODEL__PHASE__PHASE_FAILED:
    return PB_STR(status->reason);
  case MODEL__PHASE__PHASE_RUNNING:
    return status->ready ? "" : PB_STR(status->reason);
  default:
    return "";
  }
}

/* Whether the instance is starting for the first time, for example after `scale`. */
static bool is_first_start(const Model__InstanceStatus *status) {
  if (!status)
    return true;
  switch (status->phase) {
  case MODEL__PHASE__PHASE_WAITING:
  case MODEL__PHASE__PHASE_PULLING:
  case MODEL__PHASE__PHASE_CREATING:
  case MODEL__PHASE__PHASE_STARTING:
    return status->restarts == 0 && !*PB_STR(status->reason);
  default:
    return false;
  }
}

static const char *status_word(const struct api_view *v, bool pending, bool crashing, bool coming) {
  const Model__Service *service = v->service;
  bool current = rollout_is_current(v->rollout, service);
  if (current && !service->stopped && has_given_up(v->rollout))
    return api_rollout_state_text(v->rollout->state);
  if (!service->stopped && service->replicas == 0 && service_replicas_mode(service) == MODEL__REPLICAS_MODE__REPLICAS_AUTO && !v->existing)
    return "asleep";
  if (service->stopped || service->replicas == 0)
    return v->existing ? "stopping" : service->stopped && service->paused ? "paused" : "stopped";
  bool enough = v->ready + v->completed >= service->replicas;
  if (v->waits_for_secret || (pending && !enough))
    return "pending";
  if (*v->lost && !enough)
    return "degraded";
  if (current && PB_GET(v->rollout, canary_ready, false))
    return "canary";
  if (!current || v->rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING || v->existing < service->replicas)
    return "deploying";
  if (enough)
    return v->ready ? "running" : "completed";
  if (coming && (v->ready || v->completed) && !crashing)
    return "deploying";
  return crashing ? "crashing" : "degraded";
}

void api_containers_json(const Model__InstanceStatus *status, struct api_json *json) {
  if (!status || !status->n_containers)
    return;
  api_json_array(json, "containers");
  for (size_t i = 0; i < status->n_containers; i++) {
    const Model__ContainerStatus *c = status->containers[i];
    api_json_object(json, NULL);
    api_json_str(json, "name", PB_STR(c->name));
    api_json_str(json, "state", phase_text(c->phase));
    api_json_u64(json, "restarts", PB_GET(c, restarts, 0));
    api_json_str(json, "reason", PB_STR(c->reason));
    api_json_str(json, "last_end", PB_STR(c->ended_by));
    api_json_object_end(json);
  }
  api_json_array_end(json);
}

/* Walks a service's instances with their status and resource use: three tables with the same order. */
struct instances {
  struct api_smap_walk instances, statuses, usage;
  size_t at;
};
struct one {
  const Model__Instance *instance;
  const Model__InstanceStatus *status; /* NULL: none */
  const struct api_usage *use;         /* NULL: none */
};

static struct instances instances_of(const struct api_cache *cache, const struct api_stats *stats, const char *project, const char *name) {
  char prefix[KEY_MAX];
  key_service(prefix, "", project, name);
  strncat(prefix, "/", sizeof prefix - strlen(prefix) - 1);
  return (struct instances){.instances = api_cache_walk(cache, API_INSTANCES, project, name),
                            .statuses = api_cache_walk(cache, API_INSTANCE_STATUS, project, name),
                            .usage = api_smap_walk(&stats->usage, prefix)};
}

static bool next_instance(struct instances *all, struct one *ret) {
  if (all->at == all->instances.count)
    return false;
  const struct api_smap_entry *entry = &all->instances.list[all->at++];
  const char *number = entry->key + all->instances.skip;
  const struct api_object *status = api_smap_walk_to(&all->statuses, number);
  ret->instance = API_MSG(entry, Model__Instance);
  ret->status = status ? api_status_of_instance((const Model__InstanceStatus *)(const void *)status->msg, ret->instance) : NULL;
  ret->use = api_smap_walk_to(&all->usage, number);
  return true;
}

/* What is wrong although all instances are ready; "": nothing. */
static const char *role_problem(struct api_view *v, bool checks_fail) {
  struct failed_check first;
  if (v->spec && v->spec->n_roles && role_vacant_since(v->cache, v->service))
    snprintf(v->role_problem, sizeof v->role_problem, "no instance has the role %.63s", PB_STR(v->service->name));
  else if (checks_fail && failed_checks_of(v->cache, v->service, &first, 1))
    api_message_copy(v->role_problem, sizeof v->role_problem, first.text);
  return v->role_problem;
}

/* The scheduler does not know about previews, so its message advises a restore. */
static bool has_lost_preview_volume(const struct api_view *v) {
  if (!v->spec || !backup_is_of_preview(v->cache, v->service->project))
    return false;

  struct api_records all = volumes_of_project(v->cache, v->service->project);
  for (const Model__VolumeRecord *volume; (volume = api_next(&all));)
    if (volume->state == MODEL__VOLUME_STATE__VOLUME_LOST && !volume->renamed_to && spec_uses_volume(v->spec, volume->name))
      return true;
  return false;
}

void api_view(const struct api_cache *cache, const struct api_stats *stats, const Model__Service *service, struct api_view *v) {
  const char *project = PB_STR(service->project), *name = PB_STR(service->name);
  *v = (struct api_view){
      .cache = cache, .service = service, .replicas = service->stopped ? 0 : service->replicas, .revision = service->revision, .last_error = ""};
  v->rollout = api_cache_rollout(cache, project, name);
  bool current = rollout_is_current(v->rollout, service);
  if (current && v->rollout->stable_revision &&
      (v->rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLING_BACK || v->rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK))
    v->revision = v->rollout->stable_revision;
  v->spec = api_spec(cache, project, name, v->revision);
  v->commit = revision_commit(cache, api_cache_revision(cache, project, name, v->revision));

  struct instances all = instances_of(cache, stats, project, name);
  v->instances = all.instances.list;
  v->instance_count = all.instances.count;
  bool pending = false, crashing = false, coming = false, checks_fail = false;
  const char *missing = "", *error = "", *old_error = ""; /* errors of desired instances, and of those that they replace */
  const char *release_wait = "";
  bool is_held = cluster_is_held(cache);
  for (struct one one; next_instance(&all, &one);) {
    const Model__Instance *instance = one.instance;
    const Model__InstanceStatus *status = one.status;
    const char **said = instance->revision == v->revision ? &error : &old_error;
    if (instance->release) { /* it is none of the replicas */
      if (instance->revision == v->revision && !*PB_STR(instance->node))
        release_wait = PB_STR(instance->reason);
      if (status && instance->revision == v->revision && secrets_is_waiting(status)) {
        v->waits_for_secret = true;
        missing = PB_STR(status->reason);
      }
      continue;
    }
    if (one.use) {
      v->cpu_milli += one.use->cpu_milli;
      v->memory += one.use->memory;
    }
    if (v->rollout && PB_GET(v->rollout, kept_until_ms, 0) && instance->revision == v->rollout->idle_revision)
      continue; /* only kept for a rollback */
    v->existing++;
    v->restarts += status ? status->restarts : 0;
    if (instance->desired != MODEL__DESIRED__DESIRED_RUN) {
      v->abandoned += instance_is_lost(cache, instance);
      continue;
    }
    bool is_target = instance->revision == service->revision && instance->generation == service->generation;
    if (instance_is_exited_server(cache, instance, status)) {
      v->has_ended |= is_target && current && v->rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE;
      said = is_target ? &error : &old_error;
      *said = "the server exited with code 0: start it with `orcactl restart`, or set `restart` to `always` and deploy";
      continue;
    }
    const Model__ServiceSpec *own = status && status->completed ? api_spec(cache, project, name, instance->revision) : NULL;
    if (instance->completed || (own && !spec_serves(own))) {
      v->completed++;
      v->target_ready += is_target;
      continue;
    }
    if (instance_is_lost(cache, instance)) {
      instance_lost_reason(cache, instance, v->lost, sizeof v->lost);
      continue;
    }
    if (is_held && !one.use) { /* without metrics, its status may be from before the loss */
      pending = true;
      error = "not seen running since the cluster was restored";
      continue;
    }
    pending = pending || !*PB_STR(instance->node);
    if (status && instance->revision == v->revision && secrets_is_waiting(status) && !v->waits_for_secret) {
      v->waits_for_secret = true;
      missing = PB_STR(status->reason);
    }
    v->secrets_newer = v->secrets_newer || (status && secrets_are_newer(cache, project, status));
    if (status && status->phase == MODEL__PHASE__PHASE_RUNNING) {
      v->running++;
      v->ready += status->ready ? 1 : 0;
      v->target_ready += status->ready && is_target;
    }
    v->has_ended |=
        is_target && status && status->phase == MODEL__PHASE__PHASE_EXITED && current && v->rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE;
    coming |= is_first_start(status);
    checks_fail |= status && status->n_failed_checks;
    if (status && status->phase == MODEL__PHASE__PHASE_BACKOFF && status->restarts >= API_CRASH_LOOP)
      crashing = true;
    if (**said)
      continue;
    *said = instance_problem(instance, status);
    if (instance->member && **said && said == &error) {
      char amended[DRILL_REASON_MAX];
      text_format_elided(v->member_error, sizeof v->member_error, "member %u: %s", instance->member, drill_amend_reason(cache, error, amended));
      pb_make_utf8(v->member_error);
      error = v->member_error;
    }
  }

  /* A rollout that stops first has no new instance that could report the secret. Its phase may be from before the secret was set. */
  if (image_wait_is_open(service, v->rollout) && image_wait_is_for_secret(v->rollout->phase) && secrets_any_missing(cache, v->spec)) {
    v->waits_for_secret = true;
    missing = v->rollout->phase;
  }
  v->status = status_word(v, pending, crashing, coming);
  if (!*error && strcmp(v->status, "pending") == 0)
    error = release_wait;
  if (!*error && strcmp(v->status, "deploying") != 0) /* during a deploy, errors of the old revision would mislead */
    error = old_error;
  if (!*error && v->ready + v->completed < v->replicas)
    error = v->lost;
  if (!*error && strcmp(v->status, "running") == 0)
    error = role_problem(v, checks_fail);
  if (v->waits_for_secret)
    error = missing;
  if (!*error && service->leaving)
    error = "removed by a deploy: it keeps running until the deploy no longer needs it";
  v->last_error = current && has_given_up(v->rollout) && *PB_STR(v->rollout->reason) ? v->rollout->reason : error;
  if (*v->last_error && has_lost_preview_volume(v))
    v->last_error = "its volume is lost, and previews have no backups: remove the preview with `orcactl preview rm`, and create it again";
  if (v->spec && v->replicas && spec_awaits_build(v->spec)) {
    v->build_failed = api_build_is_stuck(cache, v->spec);
    api_build_explain(cache, project, api_builder_name(v->spec), v->build);
    v->last_error = v->build;
  }
}

bool api_view_settled(const struct api_view *v, bool *ok) {
  *ok = true;
  bool has_failed = rollout_is_current(v->rollout, v->service) && has_given_up(v->rollout);
  if (v->service->stopped || (v->replicas == 0 && !has_failed && !(v->spec && v->spec->release))) /* nothing has to start */
    return v->existing == v->abandoned;
  if (!rollout_is_current(v->rollout, v->service))
    return false;
  if (PB_GET(v->rollout, canary_ready, false))
    return true;
  switch (v->rollout->state) {
  case MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE:
    return v->target_ready >= v->replicas && v->existing - v->abandoned <= v->replicas;
  case MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK:
  case MODEL__ROLLOUT_STATE__ROLLOUT_FAILED:
    *ok = false;
    return true;
  default:
    return false;
  }
}

/* ---- JSON ---- */

static void nodes_json(const struct api_view *v, struct api_json *json) {
  size_t seen = 0;
  const char *nodes[64];
  api_json_array(json, "nodes");
  for (size_t i = 0; i < v->instance_count && seen < 64; i++) {
    const char *node = PB_STR(API_MSG(&v->instances[i], Model__Instance)->node);
    bool known = !*node;
    for (size_t k = 0; k < seen && !known; k++)
      known = strcmp(nodes[k], node) == 0;
    if (!known) {
      nodes[seen++] = node;
      api_json_str(json, NULL, node);
    }
  }
  api_json_array_end(json);
}

void api_view_status_json(const struct api_view *v, struct api_json *json) {
  const Model__ServiceSpec *spec = v->spec;
  api_json_str(json, "project", PB_STR(v->service->project));
  api_json_str(json, "name", PB_STR(v->service->name));
  api_json_str(json, "status", v->status);
  api_json_u64(json, "replicas", v->replicas);
  api_json_u64(json, "running_replicas", v->running);
  api_json_u64(json, "ready_replicas", v->ready);
  api_json_u64(json, "completed_replicas", v->completed);
  api_json_str(json, "image", spec ? spec_program(spec) : "");
  commit_json(v->commit, json);
  if (spec_inherits(spec))
    api_json_str(json, "inherit", spec->inherit);
  api_json_str(json, "domain", spec && spec->n_domains ? spec->domains[0] : "");
  api_json_u64(json, "revision", v->revision);
  nodes_json(v, json);
  if (spec_has_members(spec))
    members_json(v->cache, v->service, json);
  api_json_milli(json, "cpu", v->cpu_milli);
  api_json_u64(json, "memory", v->memory);
  api_json_str(json, "last_error", v->last_error);
  api_json_bool(json, "secrets_newer", v->secrets_newer);
  build_health_json(v->cache, PB_STR(v->service->project), PB_STR(v->service->name), json);
  backup_summary_json(v->cache, PB_STR(v->service->project), PB_STR(v->service->name), json);
}

/* How a revision stands: what runs, what is on its way, what the scheduler gave up. "": it is of the past. */
static const char *revision_state(const Model__Service *service, const Model__Rollout *rollout, uint64_t number) {
  bool current = rollout_is_current(rollout, service);
  if (number == service->revision && service->stopped)
    return "stopped";
  if (!current)
    return number == service->revision ? "waiting" : rollout && number == rollout->stable_revision ? "running" : "";
  if (number == rollout->revision)
    switch (rollout->state) {
    case MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE:
      return "running";
    case MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING:
      return PB_GET(rollout, canary_ready, false) ? "canary" : "deploying";
    case MODEL__ROLLOUT_STATE__ROLLOUT_ROLLING_BACK:
      return "rolling back";
    case MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK:
      return "rolled back";
    case MODEL__ROLLOUT_STATE__ROLLOUT_FAILED:
      return "failed";
    case _MODEL__ROLLOUT_STATE_IS_INT_SIZE:
      break;
    }
  return number == rollout->stable_revision ? "running" : "";
}

/* Which keys differ, from a unified diff in TOML: "image, env.TEXT and 3 more". Names only: values may be long, and are in the specs. */
static void changed_keys(const char *diff, char out[200]) {
  char keys[6][64];
  size_t count = 0, more = 0;
  out[0] = 0;
  for (const char *line = diff; line && *line; line = strchr(line, '\n'), line += line != NULL) {
    const char *text = line + 1;
    bool changed = (*line == '+' || *line == '-') && strncmp(line, "+++", 3) != 0 && strncmp(line, "---", 3) != 0;
    text += strspn(text, " ");
    if (*text == '[')
      continue;
    size_t len = strcspn(text, "=\n");
    if (!changed || text[len] != '=' || !len || len > 60)
      continue;
    while (len && text[len - 1] == ' ')
      len--;
    char key[64];
    snprintf(key, sizeof key, "%.*s", (int)len, text);
    bool known = false;
    for (size_t i = 0; i < count && !known; i++)
      known = strcmp(keys[i], key) == 0;
    if (known)
      continue;
    if (count == 6)
      more++;
    else
      memcpy(keys[count++], key, sizeof key);
  }
  size_t used = 0;
  for (size_t i = 0; i < count && used < 160; i++)
    used += (size_t)snprintf(out + used, 200 - used, "%s%.24s", i ? ", " : "", keys[i]);
  if (more)
    snprintf(out + used, 200 - used, " and %zu more", more);
}

static void changes_since(const Model__Revision *r, const Model__Revision *before, char out[200]) {
  struct buf diff = BUF_INIT((size_t)8 << 20);
  out[0] = 0;
  if (before && before->spec && r->spec && spec_diff(before->spec, r->spec, &diff) >= 0)
    changed_keys(buf_str(&diff), out);
  buf_free(&diff);
  if (before && !*out)
    snprintf(out, 200, r->force_pull ? "the image was pulled again" : r->image_rebuilt ? "the image was rebuilt" : "nothing");
}

void api_view_revisions_json(const struct api_cache *cache, const Model__Service *service, bool changes, struct api_json *json) {
  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_REVISIONS, PB_STR(service->project), PB_STR(service->name), &count);
  const Model__Rollout *rollout = api_cache_rollout(cache, PB_STR(service->project), PB_STR(service->name));
  api_json_array(json, "revisions");
  for (size_t i = count; i-- > 0;) {
    const Model__Revision *r = API_MSG(&list[i], Model__Revision);
    const Model__RevisionStatus *resolved = api_cache_revision_status(cache, PB_STR(r->project), PB_STR(r->name), r->number);
    api_json_object(json, NULL);
    api_json_u64(json, "number", r->number);
    api_json_time(json, "created", r->created_ms);
    api_json_str(json, "created_by", PB_STR(r->created_by));
    api_json_str(json, "source", PB_STR(r->source));
    api_json_str(json, "image", r->spec ? spec_program(r->spec) : "");
    commit_json(revision_commit(cache, r), json);
    api_json_str(json, "resolved", resolved ? PB_STR(resolved->image) : "");
    api_json_bool(json, "current", r->number == service->revision);
    api_json_bool(json, "stable", rollout && r->number == rollout->stable_revision);
    const char *state = revision_state(service, rollout, r->number);
    api_json_str(json, "state", !*state && r->spec && spec_awaits_build(r->spec) ? "never ran" : state);
    if (resolved && resolved->has_rollout_requests) {
      api_json_object(json, "rollout");
      api_json_u64(json, "requests", resolved->rollout_requests);
      api_json_u64(json, "failed", PB_GET(resolved, rollout_failed, 0));
      api_json_object_end(json);
    } else {
      api_json_null(json, "rollout");
    }
    if (changes) {
      char keys[200], text[200];
      changes_since(r, i ? API_MSG(&list[i - 1], Model__Revision) : NULL, keys);
      api_text_copy(text, sizeof text, keys);
      api_json_str(json, "changes", text);
    }
    api_json_object_end(json);
  }
  api_json_array_end(json);
}

static void instance_json(const struct api_cache *cache, const struct one *one, struct api_json *json) {
  const Model__Instance *instance = one->instance;
  const Model__InstanceStatus *status = one->status;
  const struct api_usage *use = one->use;
  char id[INSTANCE_ID_MAX];
  instance_id(id, PB_STR(instance->project), PB_STR(instance->service), instance->number);
  const char *reason = *PB_STR(instance->reason) && (!status || instance->desired != MODEL__DESIRED__DESIRED_RUN) ? instance->reason
                       : status                                                                                   ? PB_STR(status->reason)
                                                                                                                  : "";
  if (instance->release && !*reason)
    reason = "running the release command";
  char why_lost[160], amended[DRILL_REASON_MAX];
  bool wanted = instance->desired == MODEL__DESIRED__DESIRED_RUN, lost = api_instance_is_missed(cache, instance);
  if (lost) {
    instance_lost_reason(cache, instance, why_lost, sizeof why_lost);
    reason = why_lost;
  }
  api_json_object(json, NULL);
  api_json_str(json, "id", id);
  if (instance->member)
    api_json_u64(json, "member", instance->member);
  api_json_str(json, "state", lost ? "lost" : api_phase_text(instance, status));
  api_json_bool(json, "ready", status && status->ready && wanted && !lost);
  api_json_str(json, "reason", drill_amend_reason(cache, reason, amended));
  api_json_u64(json, "restarts", status ? status->restarts : 0);
  if (status && status->has_exit_code)
    api_json_i64(json, "exit_code", status->exit_code);
  else
    api_json_null(json, "exit_code");
  api_json_bool(json, "oom_killed", status && status->oom_killed);
  api_json_str(json, "node", PB_STR(instance->node));
  api_json_str(json, "address", status ? PB_STR(status->address) : "");
  api_json_str(json, "container_id", status ? PB_STR(status->container_id) : "");
  api_json_u64(json, "revision", instance->revision);
  api_json_u64(json, "epoch", instance->epoch);
  api_json_time(json, "created", instance->created_ms);
  api_json_time(json, "started", status ? status->started_ms : 0);
  api_json_time(json, "next_try", status ? status->next_try_ms : 0);
  api_json_str(json, "progress", status ? PB_STR(status->progress) : "");
  api_json_milli(json, "cpu", use ? use->cpu_milli : 0);
  api_json_u64(json, "memory", use ? use->memory : 0);
  role_view_json(cache, instance, status, json);
  api_containers_json(status, json);
  api_json_object_end(json);
}

void api_view_spec_json(const Model__ServiceSpec *spec, struct api_json *json) {
  json_t *tree = spec ? spec_service_to_json(spec) : NULL;
  char *text = tree ? json_dumps(tree, JSON_COMPACT) : NULL;
  if (text)
    api_json_raw(json, "spec", text);
  else
    api_json_null(json, "spec");
  free(text);
  json_decref(tree);
}

void api_view_instances_json(const struct api_cache *cache, const struct api_stats *stats, const char *project, const char *name,
                             struct api_json *json) {
  struct instances all = instances_of(cache, stats, project, name);
  api_json_array(json, "instances");
  for (struct one one; next_instance(&all, &one);)
    instance_json(cache, &one, json);
  api_json_array_end(json);
}

static void connection_json(const Model__ServiceSpec *spec, struct api_json *json) {
  struct connection connection;
  struct err ignored;
  if (!spec || connection_of_service(spec, &connection, &ignored) < 0) {
    api_json_null(json, "connection");
    return;
  }

  api_json_object(json, "connection");
  api_json_str(json, "variable", connection.variable);
  api_json_str(json, "url", connection.url);
  api_json_object_end(json);
  connection_fini(&connection);
}

void api_view_detail_json(const struct api_cache *cache, const struct api_stats *stats, const Model__Service *service, struct api_json *json) {
  struct api_view v;
  api_view(cache, stats, service, &v);
  const char *project = PB_STR(service->project), *name = PB_STR(service->name);
  api_json_object(json, "service");
  api_view_status_json(&v, json);
  api_json_u64(json, "wanted_revision", service->revision);
  api_json_u64(json, "generation", service->generation);
  api_json_bool(json, "stopped", service->stopped);
  api_json_time(json, "created", service->created_ms);
  api_json_time(json, "updated", service->updated_ms);
  api_json_object_end(json);
  if (v.spec) { /* a deploy that only scales creates no revision */
    const Model__ServiceSpec declared = spec_with_declared_replicas(v.spec, service);
    api_view_spec_json(&declared, json);
  } else {
    api_view_spec_json(NULL, json);
  }
  const struct engine *engine = engine_of_service(v.spec);
  api_json_str(json, "engine", engine ? engine_name(engine) : "");
  connection_json(v.spec, json);
  api_view_revisions_json(cache, service, false, json);
  api_view_instances_json(cache, stats, project, name, json);
  if (!v.rollout) {
    api_json_null(json, "rollout");
    return;
  }
  api_json_object(json, "rollout");
  api_json_str(json, "state", rollout_is_current(v.rollout, service) ? api_rollout_state_text(v.rollout->state) : "waiting");
  api_json_u64(json, "revision", v.rollout->revision);
  api_json_u64(json, "stable_revision", v.rollout->stable_revision);
  api_json_str(json, "phase", PB_STR(v.rollout->phase));
  api_json_str(json, "reason", PB_STR(v.rollout->reason));
  if (*PB_STR(v.rollout->member_wait))
    api_json_str(json, "member_wait", v.rollout->member_wait);
  api_json_time(json, "started", v.rollout->started_ms);
  api_json_time(json, "updated", v.rollout->updated_ms);
  api_json_object_end(json);
}
