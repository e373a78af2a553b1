/* Changes existing services: scale, stop, start, restart, redeploy, rollback, delete. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/rollout/routing_change.h"
#include "orca-apiserver/access/domains.h"
#include "orca-apiserver/checkpoints/access_rules.h"
#include "orca-apiserver/deploy/deploy_jobs.h"
#include "orca-apiserver/deploy/deploy_plan.h"
#include "orca-apiserver/deploy/edits/edit_report.h"
#include "orca-apiserver/deploy/garbage_collection.h"
#include "orca-apiserver/deploy/checks/database_conflicts.h"
#include "orca-apiserver/deploy/checks/image_volume_checks.h"
#include "orca-apiserver/deploy/checks/member_checks.h"
#include "orca-apiserver/deploy/process_change.h"
#include "orca-apiserver/deploy/rollback_checks.h"
#include "orca-apiserver/deploy/redeploy.h"
#include "orca-apiserver/deploy/rollout_verdicts.h"
#include "orca-apiserver/deploy/runtime/seed_survey.h"
#include "orca-apiserver/deploy/secret_changes.h"
#include "orca-apiserver/deploy/stored_files.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/backups/member_restore.h"
#include "orca-apiserver/state/operations/database_work.h"
#include "orca-apiserver/state/repositories/repository_link.h"
#include "orca-apiserver/state/rollback_target.h"
#include "orca-apiserver/state/wanted_replicas.h"
#include "orca-apiserver/team/team_policy.h"

#define REPLICAS_MAX 10000
#define CHILDREN_TEXT_MAX 300

enum verb { VERB_SCALE, VERB_STOP, VERB_START, VERB_RESTART, VERB_REDEPLOY, VERB_ROLLBACK, VERB_PROMOTE, VERB_DELETE };

struct change {
  enum verb verb;
  uint32_t replicas;
  uint64_t to; /* rollback: 0 = the previous revision */
  bool purge, changed, stopped;
  bool fully; /* promote: leave out the canary's further weights */
  char project[64], name[64];
  uint64_t revision;
  uint32_t now_replicas;
  char note[1024];                  /* rollback: what happened to secrets and edits; stop, delete: the affected operation; start: a warning */
  char deploy[DEPLOY_ID_MAX];       /* "": the verb has no record */
  struct seed_findings directories; /* rollback */
};

static void purge_service(struct api_write *w, const Model__Service *s, uint64_t mod, struct storec_txn *txn) {
  char key[KEY_MAX];
  key_service(key, KEY_SERVICES, s->project, s->name);
  storec_if_mod_revision(txn, key, mod);
  api_gc_purge_service(&w->api->cache, s->project, s->name, w->began_ms, txn);
  api_service_event(w->api, txn, w->request, "service.removed", s->project, s->name, "deleted with its spec");
}

/* Returns whether the service's revision is linked to the running one by a routing change. */
static bool reuses_containers(const struct api_cache *cache, const Model__Service *s) {
  const Model__Rollout *rollout = api_cache_rollout(cache, s->project, s->name);
  const Model__Revision *target = api_cache_revision(cache, s->project, s->name, s->revision);
  const Model__Revision *stable = rollout ? api_cache_revision(cache, s->project, s->name, rollout->stable_revision) : NULL;
  return target && stable && target != stable && revision_of_containers(target) == revision_of_containers(stable);
}

/* For the event: a retry starts from the stable revision, although the service's record already has the target. */
static uint64_t rollback_origin(const struct api_cache *cache, const Model__Service *old, uint64_t to) {
  const Model__Rollout *rollout = api_cache_rollout(cache, old->project, old->name);
  return to == old->revision && rollout && rollout->stable_revision ? rollout->stable_revision : old->revision;
}

static void note_earlier_failure(const struct api_cache *cache, const Model__Service *old, const Model__Service *service, struct buf *note) {
  uint64_t to = service->revision;
  if (to == old->revision) {
    buf_printf(note, "retrying revision %" PRIu64 ", whose last rollout failed: use --to for another revision", to);
    return;
  }
  if (to != api_running_revision(cache, old))
    return;

  buf_printf(note, "the running revision does not change: revision %" PRIu64 " failed and was already rolled back to revision %" PRIu64,
             old->revision, to);
  if (api_cache_rollout(cache, old->project, old->name)->stable_generation != service->generation)
    buf_add_str(note, "; its instances are restarted");
}

static bool mounts_volume(const Model__ServiceSpec *spec, const char *name) {
  for (size_t i = 0; i < spec->n_volumes; i++)
    if (strcmp(PB_STR(spec->volumes[i]->source), name) == 0)
      return true;
  return false;
}

static void note_unmounted_volumes(const Model__ServiceSpec *from, const Model__ServiceSpec *to, struct buf *note) {
  for (size_t i = 0; from && to && i < from->n_volumes; i++) {
    const Model__Volume *volume = from->volumes[i];
    if (!volume->read_only && !mounts_volume(to, PB_STR(volume->source)))
      buf_printf(note, "%svolume %s keeps its data, but is no longer mounted: new files in %s are not saved", note->len ? "; " : "",
                 PB_STR(volume->source), PB_STR(volume->target));
  }
}

static void note_wider_access(const struct api_cache *cache, const Model__Deploy *record, struct buf *note) {
  for (size_t i = 0; i < record->n_services; i++) {
    const Model__DeployedService *entry = record->services[i];
    const Model__Service *service = api_cache_service(cache, entry->project, entry->name, NULL);
    AUTO_FREE char *warning = service ? access_rules_warning(cache, service, api_spec(cache, entry->project, entry->name, entry->revision)) : NULL;
    if (warning)
      buf_printf(note, "%s%s", note->len ? "; " : "", warning);
  }
}

static int roll_back_secrets(struct api_write *w, const Model__Service *old, const Model__Service *service, const Model__Deploy *record,
                             struct storec_txn *txn, struct err *err) {
  struct change *c = w->ctx;
  AUTO_BUF struct buf note = BUF_INIT(SECRETS_BYTES_MAX);
  note_earlier_failure(&w->api->cache, old, service, &note);
  note_wider_access(&w->api->cache, record, &note);
  note_unmounted_volumes(api_spec(&w->api->cache, old->project, old->name, api_running_revision(&w->api->cache, old)),
                         api_service_spec(&w->api->cache, service), &note);
  if (secret_changes_roll_back(&(struct secret_edit){&w->api->writer, &w->api->keyring, w->request->who.name, txn}, service, record, &note, err) < 0)
    return -1;

  const char *login = team_rollback_note(&w->api->cache, old, api_cache_revision(&w->api->cache, old->project, old->name, service->revision));
  if (login)
    buf_printf(&note, "%s%s", note.len ? "; " : "", login);

  edit_report_rollback(&w->api->cache, service, &note);
  if (*c->directories.skipped)
    buf_printf(&note, "%svolume %s keeps its current files: deploy the directory to change them", note.len ? "; " : "", c->directories.skipped);
  if (*c->directories.unchecked)
    buf_printf(&note, "%svolume %s could not be checked, so its files may not be restored: see `orcactl status`", note.len ? "; " : "",
               c->directories.unchecked);
  api_message_copy(c->note, sizeof c->note, buf_str(&note));
  return 0;
}

/* Applies the verb. 0: s was changed and the event is in txn; 1: no change needed. */
static int apply(struct api_write *w, const Model__Service *old, Model__Service *s, struct storec_txn *txn, struct err *err) {
  struct api *api = w->api;
  struct change *c = w->ctx;
  const char *p = s->project, *n = s->name;
  switch (c->verb) {
  case VERB_SCALE:
    if (service_replicas_mode(old) == MODEL__REPLICAS_MODE__REPLICAS_AUTO)
      return err_set(err, ERR_UNPROCESSABLE, "%s/%s uses autoscaling: change `min` and `max` in [service.scale], or set `replicas` to a number", p,
                     n);
    if (service_replicas_mode(old) == MODEL__REPLICAS_MODE__REPLICAS_PER_NODE)
      return err_set(err, ERR_UNPROCESSABLE, "%s/%s runs one instance on every node: to scale it, set `replicas` to a number in its file", p, n);
    if (old->replicas == c->replicas)
      return 1;
    if (c->replicas > old->replicas && api_revision_allowed(&api->cache, old, old->revision, err) < 0)
      return -1;
    if (api_members_check_scale(&api->cache, old, c->replicas, err) < 0)
      return -1;
    PB_SET(s, replicas, c->replicas);
    if (c->replicas > old->replicas && image_volumes_check_service(&api->cache, s, api_service_spec(&api->cache, old), err) < 0)
      return -1;
    api_service_event(api, txn, w->request, "service.scaled", p, n, "from %u to %u replicas", old->replicas, c->replicas);
    return 0;
  case VERB_STOP:
  case VERB_DELETE:
    if (old->stopped)
      return 1;
    PB_SET(s, stopped, 1);
    api_service_event(api, txn, w->request, "service.stopped", p, n, "stopped; its spec is kept");
    return 0;
  case VERB_START:
    if (!old->stopped)
      return 1;
    if (api_revision_allowed(&api->cache, old, old->revision, err) < 0)
      return -1;
    PB_SET(s, stopped, 0);
    api_service_event(api, txn, w->request, "service.started", p, n, "started again");
    return 0;
  case VERB_RESTART:
    return api_restart(&api->writer, w->request->who.name, api_request_sees, w->request, s, txn, err);
  case VERB_REDEPLOY:
    return api_redeploy(&api->writer, w->request->who.name, s, txn, c->deploy, err);
  case VERB_PROMOTE: {
    const Model__Rollout *rollout = api_cache_rollout(&api->cache, p, n);
    if (old->promoted_revision == old->revision)
      return 1;
    if (!rollout || rollout->revision != old->revision || !PB_GET(rollout, canary_weight, 0))
      return err_set(err, ERR_UNPROCESSABLE, "%s/%s has no canary: to start one, deploy with [service.deploy] strategy = \"canary\"", p, n);
    const Model__Revision *canary = api_cache_revision(&api->cache, p, n, old->revision);
    const Model__DeployPolicy *deploy = canary && canary->spec ? canary->spec->deploy : NULL;
    uint32_t next = PB_GET(old, stepped_revision, 0) == old->revision ? PB_GET(old, canary_step, 0) + 1 : 1;
    if (deploy && next < deploy->n_steps && !c->fully) {
      PB_SET(s, stepped_revision, old->revision);
      PB_SET(s, canary_step, next);
      api_service_event(api, txn, w->request, "service.promoted", p, n, "revision %" PRIu64 " receives %" PRIu32 "%% of traffic", old->revision,
                        deploy->steps[next]);
      return 0;
    }
    PB_SET(s, promoted_revision, old->revision);
    api_service_event(api, txn, w->request, "service.promoted", p, n, "revision %" PRIu64 " replaces %" PRIu64, old->revision,
                      rollout->stable_revision);
    return 0;
  }
  case VERB_ROLLBACK: {
    uint64_t to = c->to ? c->to : api_plan_rollback_target(&api->cache, old);
    if (!to)
      return err_set(err, ERR_UNPROCESSABLE, "%s/%s has no earlier revision", p, n);
    bool retries = to == old->revision && service_rollout_has_failed(&api->cache, old);
    if (to == old->revision && !retries && !c->to) {
      snprintf(c->note, sizeof c->note, "a rollback to revision %" PRIu64 " is already in progress: use --to for another revision", to);
      return 1;
    }
    if (to == old->revision && !retries)
      return err_set(err, ERR_UNPROCESSABLE, "%s/%s is already at revision %" PRIu64 "", p, n, to);
    if (revision_awaits_build(api_cache_revision(&api->cache, p, n, to)))
      return err_set(err, ERR_UNPROCESSABLE, "revision %" PRIu64 " of %s/%s never had an image: choose another from `orcactl history %s/%s`", to, p,
                     n, p, n);
    if (rollback_check_revision(&api->cache, old, to, api_request_sees, w->request, err) < 0 || rollback_check_group(&api->cache, old, to, err) < 0)
      return -1;
    if (*c->directories.conflict)
      return err_set(err, ERR_UNPROCESSABLE, "%s. Nothing was changed: run `orcactl deploy` from a checkout of revision %" PRIu64 " instead",
                     c->directories.conflict, to);
    api_serialize_spec_change(api, txn);
    team_prepare_rollback(&api->cache, old, to, txn);
    PB_SET(s, revision, to);
    PB_SET(s, promoted_revision, to);
    rollout_verdicts_clear(s);
    if (retries || (reuses_containers(&api->cache, s) && secret_changes_since_revision(&api->cache, s)))
      PB_SET(s, generation, old->generation + 1);
    api_service_event(api, txn, w->request, "service.rollback", p, n, "from revision %" PRIu64 " to %" PRIu64, rollback_origin(&api->cache, old, to),
                      to);
    return 0;
  }
  }
  return 0;
}

static void record_change(struct change *c, const Model__Service *s) {
  api_text_copy(c->project, sizeof c->project, PB_STR(s->project));
  api_text_copy(c->name, sizeof c->name, PB_STR(s->name));
  c->revision = s->revision;
  c->stopped = s->stopped;
  c->now_replicas = s->stopped ? 0 : s->replicas;
}

static void note_database_operation(const struct api_cache *cache, struct change *c) {
  char id[130];
  snprintf(id, sizeof id, "%s/%s", c->project, c->name);
  const Model__Operation *operation = database_operation_on(cache, id);

  c->note[0] = 0;
  if (operation)
    snprintf(c->note, sizeof c->note, "the running operation %s uses this service and may fail: see `orcactl operations follow %s`", operation->id,
             operation->id);
}

static int check_start(const struct api_cache *cache, const Model__Service *stopped, const Model__Service *started, struct change *c,
                       struct err *err) {
  if (c->verb != VERB_START)
    return member_implicit_start_check(cache, started, err);
  if (member_start_check(cache, stopped, err) < 0)
    return -1;

  AUTO_FREE char *warning = member_start_warning(cache, stopped);
  if (warning)
    snprintf(c->note, sizeof c->note, "warning: %s", warning);
  return 0;
}

/* A rollback includes the service's children. */
static int put_deploy(struct api_write *w, const Model__Service *old, const Model__Service *service, struct storec_txn *txn, struct err *err) {
  struct change *c = w->ctx;
  const struct api_cache *cache = &w->api->cache;
  const char *kind = c->verb == VERB_RESTART ? "restart" : "rollback";
  AUTO_PB Model__Deploy *record = deploy_new(&w->api->writer, kind, w->request->who.name);
  deploy_add_service(record, cache, kind, service, NULL);

  if (c->verb == VERB_ROLLBACK)
    process_return_children(&(struct process_change){.writer = &w->api->writer,
                                                     .parent = api_cache_revision(cache, service->project, service->name, service->revision),
                                                     .record = record,
                                                     .txn = txn,
                                                     .restarts = secret_changes_since_revision(cache, service)});
  deploy_put(record, txn, c->deploy);
  return c->verb == VERB_ROLLBACK ? roll_back_secrets(w, old, service, record, txn, err) : 0;
}

static int check_no_children(const struct api_cache *cache, const Model__Service *service, struct err *err) {
  AUTO_BUF struct buf names = BUF_INIT(CHILDREN_TEXT_MAX);
  struct process_children children = process_children(cache, service->project, service->name);
  for (struct process child; process_next_child(&children, &child);)
    buf_printf(&names, "%s%s %s", names.len ? ", " : "", child.job ? "job" : "service", child.revision->name);
  if (!names.len)
    return 0;

  return err_set(err, ERR_CONFLICT, "%s/%s has processes that inherit from it (%s): delete them first, or deploy them without `inherit`",
                 service->project, service->name, buf_str(&names));
}

static int build(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct change *c = w->ctx;
  uint64_t mod;
  const Model__Service *old = api_find_service_err(w->request, &mod, err);
  if (!old)
    return -1;
  record_change(c, old);
  if (c->verb == VERB_DELETE || c->verb == VERB_STOP)
    note_database_operation(&w->api->cache, c);
  if (c->verb == VERB_DELETE && c->purge) {
    if (check_no_children(&w->api->cache, old, err) < 0)
      return -1;

    api_serialize_spec_change(w->api, txn);
    purge_service(w, old, mod, txn);
    api_files_sweep(&w->api->cache, NULL, txn);
    c->now_replicas = 0;
    c->changed = true;
    return 0;
  }
  if (old->leaving && (c->verb == VERB_RESTART || c->verb == VERB_REDEPLOY || c->verb == VERB_ROLLBACK))
    return err_set(err, ERR_CONFLICT,
                   "%s/%s was removed by a deploy and runs only until another service serves its domains: deploy it again to keep it", old->project,
                   old->name);
  Model__Service *s = (Model__Service *)(void *)pb_clone(&old->base);
  PB_SET(s, updated_ms, api_now_ms(w->api));
  int rc = apply(w, old, s, txn, err);
  if (rc == 0 && old->stopped && !s->stopped)
    rc = check_start(&w->api->cache, old, s, c, err);
  if (rc == 0) {
    const Model__ServiceSpec *spec = api_service_spec(&w->api->cache, c->verb == VERB_REDEPLOY ? old : s); /* its new revision is not stored yet */
    rc = database_conflicts_check_service(&w->api->cache, s, spec, err);
  }
  if (rc == 0) {
    if (!s->stopped && s->paused) {
      s->has_paused = s->paused = 0;
      api_set_text(&s->paused_with, NULL);
    }
    if (c->verb == VERB_RESTART || c->verb == VERB_ROLLBACK) {
      wake_for_rollout(s);
      rc = put_deploy(w, old, s, txn, err);
    }
    api_put_service(txn, mod, s);
    record_change(c, s);
    c->changed = true;
  }
  pb_free(s);
  return rc;
}

static void answer(struct api_write *w) {
  const struct change *c = w->ctx;
  struct api_json json = api_reply_json(w->request, 200);
  api_json_id(&json, "service", c->project, c->name);
  api_json_bool(&json, "changed", c->changed);
  api_json_u64(&json, "revision", c->revision);
  api_json_u64(&json, "replicas", c->now_replicas);
  if (*c->deploy)
    api_json_str(&json, "deploy", c->deploy);
  if (*c->note)
    api_json_str(&json, "note", c->note);
  if (c->verb == VERB_SCALE && c->stopped)
    api_json_str(&json, "note", "the service is stopped: run `orcactl start` to start it");
  api_reply_end(w->request);
}

static void start(struct api_request *r, const struct change *change) {
  api_write_start(r, build, answer, xmemdup(change, sizeof *change), free);
}

void api_post_scale(struct api_request *r) {
  const char *key;
  json_t *value;
  struct spec_faults faults = {0};
  json_object_foreach(r->json, key, value) {
    if (strcmp(key, "replicas") != 0)
      spec_fault_add(&faults, "", 0, 0, pb_utf8_valid(key, strlen(key)) ? key : "?", "unknown key: did you mean `replicas`?");
  }
  json_t *replicas = json_object_get(r->json, "replicas");
  if (!json_is_integer(replicas))
    spec_fault_add(&faults, "", 0, 0, "replicas", replicas ? "must be a whole number" : "is missing");
  else if (json_integer_value(replicas) < 0 || json_integer_value(replicas) > REPLICAS_MAX)
    spec_fault_add(&faults, "", 0, 0, "replicas", "must be between 0 and %d", REPLICAS_MAX);
  if (faults.count)
    api_fail_faults(r, ERR_INVALID, &faults);
  else
    start(r, &(struct change){.verb = VERB_SCALE, .replicas = (uint32_t)json_integer_value(replicas)});
  spec_faults_free(&faults);
}

void api_post_stop(struct api_request *r) {
  start(r, &(struct change){.verb = VERB_STOP});
}
void api_post_start(struct api_request *r) {
  start(r, &(struct change){.verb = VERB_START});
}
void api_post_restart(struct api_request *r) {
  start(r, &(struct change){.verb = VERB_RESTART});
}
void api_post_promote(struct api_request *r) {
  start(r, &(struct change){.verb = VERB_PROMOTE, .fully = api_request_flag(r, "full")});
}
void api_post_redeploy(struct api_request *r) {
  start(r, &(struct change){.verb = VERB_REDEPLOY});
}

struct pending_rollback {
  struct api_request *request;
  uint64_t to;
};

static void on_directories_checked(void *arg, const struct seed_findings *findings) {
  AUTO_FREE struct pending_rollback *pending = arg;
  start(pending->request, &(struct change){.verb = VERB_ROLLBACK, .to = pending->to, .directories = *findings});
  api_request_unref(pending->request);
}

static void start_rollback(struct api_request *r, uint64_t to) {
  uint64_t mod;
  struct err err;
  const Model__Service *service = api_find_service_err(r, &mod, &err);
  if (!service) {
    api_fail(r, &err);
    return;
  }

  uint64_t number = to ? to : api_plan_rollback_target(&r->api->cache, service);
  const Model__Revision *target = api_cache_revision(&r->api->cache, service->project, service->name, number);
  const struct pending_rollback pending = {api_request_ref(r), to};
  seed_survey_rollback(r->api, target, on_directories_checked, xmemdup(&pending, sizeof pending));
}

void api_post_rollback(struct api_request *r) {
  const char *to = api_request_query(r, "to");
  uint64_t number = 0;
  if (to && (!api_parse_number(to, &number) || !number))
    api_fail_with(r, ERR_INVALID, "to: expected a revision number");
  else
    start_rollback(r, number);
}

void api_delete_service(struct api_request *r) {
  start(r, &(struct change){.verb = VERB_DELETE, .purge = api_request_flag(r, "purge")});
}

/* ---- several services: a project, or all ---- */

struct many {
  bool disconnected; /* the project's repository */
  bool all;          /* all services that the token can see; else those of the project */
  char project[64];
  bool purge;
  struct api_smap done; /* PROJECT/NAME, from committed parts */
  struct api_smap part; /* from the current part */
  unsigned tries;       /* when the part was built: if it has grown, the part wasn't committed */
};

#define PART_OPS 5000u /* a transaction holds 10,000 */

static bool in_scope(struct api_write *w, const char *project) {
  const struct many *m = w->ctx;
  return (m->all || strcmp(m->project, project) == 0) && api_request_sees(w->request, project);
}

static void stop_one(struct api_write *w, const Model__Service *s, uint64_t mod, struct storec_txn *txn) {
  struct many *m = w->ctx;
  if (s->stopped && !m->purge)
    return;
  char id[130];
  snprintf(id, sizeof id, "%s/%s", s->project, s->name);
  api_smap_slot(&m->part, id);
  if (m->purge) {
    purge_service(w, s, mod, txn);
    return;
  }
  Model__Service copy = *s; /* shares its texts */
  PB_SET(&copy, updated_ms, api_now_ms(w->api));
  PB_SET(&copy, stopped, 1);
  api_put_service(txn, mod, &copy);
  api_service_event(w->api, txn, w->request, "service.stopped", s->project, s->name, "stopped; its spec is kept");
}

/* The same for jobs. */
static int build_jobs(struct api_write *w, struct storec_txn *txn, size_t *meant) {
  struct many *m = w->ctx;
  struct api_records all = api_records(&w->api->cache, API_JOBS);
  for (const Model__Job *job; (job = api_next(&all));) {
    uint64_t mod = all.mod;
    char id[130];
    if (!in_scope(w, PB_STR(job->project)))
      continue;
    ++*meant;
    if (job->suspended && !m->purge)
      continue;
    if (storec_txn_ops(txn) >= PART_OPS)
      return 2;
    snprintf(id, sizeof id, "%s/%s", job->project, job->name);
    api_smap_slot(&m->part, id);
    if (m->purge) {
      api_job_purge(&w->api->cache, job->project, job->name, mod, txn);
      api_service_event(w->api, txn, w->request, "job.removed", job->project, job->name, "deleted with its runs");
    } else {
      api_job_suspend(job, mod, api_now_ms(w->api), txn);
      api_service_event(w->api, txn, w->request, "job.suspended", job->project, job->name, "runs stopped and schedule suspended");
    }
  }
  return 0;
}

/* A purge may need several transactions: each deletes some services, which are collected for the response. */
static void begin_part(struct api_write *w, struct storec_txn *txn) {
  struct many *m = w->ctx;
  bool committed = m->tries == w->tries;
  m->tries = w->tries;
  for (size_t i = 0; committed && i < m->part.count; i++)
    api_smap_slot(&m->done, m->part.list[i].key);
  api_smap_clear(&m->part, NULL);
  if (m->purge)
    api_serialize_spec_change(w->api, txn);
}

/* Returns the same as api_write.build. */
static int build_services(struct api_write *w, struct storec_txn *txn, size_t *meant) {
  struct api_records all = api_records(&w->api->cache, API_SERVICES);
  for (const Model__Service *s; (s = api_next(&all));) {
    if (!in_scope(w, PB_STR(s->project)))
      continue;
    ++*meant;
    if (storec_txn_ops(txn) >= PART_OPS)
      return 2;
    stop_one(w, s, all.mod, txn);
  }
  return 0;
}

static int build_many(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct many *m = w->ctx;
  size_t meant = 0;
  begin_part(w, txn);
  int rc = build_services(w, txn, &meant);
  if (rc == 0)
    rc = build_jobs(w, txn, &meant);
  if (rc < 0)
    return -1;

  /* Otherwise the next push would create the project again. */
  uint64_t mod;
  bool disconnects = m->purge && repository_link_get(&w->api->cache, m->project, &mod) && in_scope(w, m->project);
  if (disconnects) {
    api_put(txn, API_REPOSITORIES, m->project, mod, NULL);
    api_service_event(w->api, txn, w->request, "repository.disconnected", m->project, "", "the project was deleted");
    m->disconnected = true;
  }

  if (!m->all && !meant && !m->done.count && !disconnects)
    return err_set(err, ERR_NOT_FOUND, "project not found: %s", m->project);
  if (m->purge)
    api_files_sweep(&w->api->cache, NULL, txn);
  return rc == 2 ? 2 : m->part.count || m->done.count || disconnects ? 0 : 1;
}

static void answer_many(struct api_write *w) {
  const struct many *m = w->ctx;
  struct api_json json = api_reply_json(w->request, 200);
  api_json_array(&json, m->purge ? "removed" : "stopped");
  for (size_t i = 0; i < m->done.count; i++)
    api_json_str(&json, NULL, m->done.list[i].key);
  for (size_t i = 0; i < m->part.count; i++)
    api_json_str(&json, NULL, m->part.list[i].key);
  api_json_array_end(&json);
  if (m->disconnected)
    api_json_bool(&json, "disconnected", true);
  api_reply_end(w->request);
}

static void free_many(void *ctx) {
  struct many *m = ctx;
  api_smap_clear(&m->done, NULL);
  api_smap_clear(&m->part, NULL);
  free(m);
}

/* Stops all services, or those of the request's project. */
static void start_many(struct api_request *r, bool all, bool purge) {
  struct many *m = xcalloc(1, sizeof *m);
  m->all = all;
  api_text_copy(m->project, sizeof m->project, all ? "" : r->param);
  m->purge = purge;
  api_audit_target(r, m->project, "%s", all ? "everything" : m->project);
  api_write_start(r, build_many, answer_many, m, free_many);
}

void api_delete_project(struct api_request *r) {
  if (spec_name_valid(r->param)) /* an invalid name may be cut to another project's name */
    start_many(r, false, api_request_flag(r, "purge"));
  else
    api_fail_with(r, ERR_NOT_FOUND, "project not found: %.64s", r->param);
}
void api_post_stop_all(struct api_request *r) {
  start_many(r, true, false);
}
