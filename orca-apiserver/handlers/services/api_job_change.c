/* Changes existing jobs: run, stop, start, delete; and creates tasks, which are jobs with one run. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/spec/daemon_ports.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/projects.h"
#include "orca-apiserver/deploy/deploy_jobs.h"
#include "orca-apiserver/deploy/deploy_plan.h"
#include "orca-apiserver/deploy/one_offs/task_limits.h"
#include "orca-apiserver/deploy/scope.h"
#include "orca-apiserver/deploy/stored_files.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/audit.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/streams/run_relay.h"

#define WAITING_MAX 100u /* unfinished requested runs of a job */

enum verb { VERB_RUN, VERB_STOP, VERB_START, VERB_REMOVE };

struct change {
  enum verb verb;
  char project[64], name[64];
  uint64_t requested, revision;
  bool changed;
};

/* Checks the job against the current policy. */
static int still_allowed(const struct api_cache *cache, const Model__Job *job, struct err *err) {
  const Model__Revision *r = api_cache_revision(cache, job->project, job->name, job->revision);
  if (!r || !r->spec)
    return err_set(err, ERR_NOT_FOUND, "%s/%s has no revision %" PRIu64, job->project, job->name, job->revision);
  return spec_check_all(r->spec, api_cache_cluster(cache, NULL), err);
}

static int apply(struct api_write *w, Model__Job *job, struct storec_txn *txn, struct err *err) {
  struct api *api = w->api;
  const struct change *c = w->ctx;
  const Model__JobState *state = api_cache_job_state(&api->cache, job->project, job->name);
  uint64_t handled = state && state->created_ms == job->created_ms ? state->handled : 0;
  switch (c->verb) {
  case VERB_RUN:
    if (api_job_one_off(&api->cache, job))
      return err_set(err, ERR_CONFLICT, "%s/%s is a one-off container: start another with `orcactl run --service`", job->project, job->name);
    if (job->suspended)
      return err_set(err, ERR_CONFLICT, "%s/%s is stopped: start it first", job->project, job->name);
    if (api_live_runs(&api->cache, job) + (job->requested > handled ? job->requested - handled : 0) >= WAITING_MAX)
      return err_set(err, ERR_BUSY, "%u runs of %s/%s are still active", WAITING_MAX, job->project, job->name);
    if (still_allowed(&api->cache, job, err) < 0)
      return -1;
    PB_SET(job, requested, job->requested + 1);
    api_service_event(api, txn, w->request, "job.requested", job->project, job->name, "a run was requested");
    return 0;
  case VERB_STOP:
    if (job->suspended)
      return 1;
    PB_SET(job, suspended, 1);
    api_service_event(api, txn, w->request, "job.suspended", job->project, job->name, "runs stopped and schedule suspended");
    return 0;
  case VERB_START:
    if (!job->suspended)
      return 1;
    if (still_allowed(&api->cache, job, err) < 0)
      return -1;
    PB_SET(job, suspended, 0);
    api_service_event(api, txn, w->request, "job.resumed", job->project, job->name, "schedule resumed");
    return 0;
  case VERB_REMOVE:
    break;
  }
  return 0;
}

static int build(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct change *c = w->ctx;
  uint64_t mod;
  const Model__Job *old = api_find_job_err(w->request, &mod, err);
  if (!old)
    return -1;
  api_text_copy(c->project, sizeof c->project, old->project);
  api_text_copy(c->name, sizeof c->name, old->name);
  c->revision = old->revision;
  if (c->verb == VERB_REMOVE) {
    api_job_purge(&w->api->cache, c->project, c->name, mod, txn);
    api_files_sweep(&w->api->cache, NULL, txn);
    api_service_event(w->api, txn, w->request, "job.removed", c->project, c->name, "deleted with its runs");
    c->changed = true;
    return 0;
  }
  Model__Job job = *old; /* shares its texts */
  PB_SET(&job, updated_ms, api_now_ms(w->api));
  int rc = apply(w, &job, txn, err);
  if (rc == 0) {
    char key[KEY_MAX];
    key_service(key, KEY_JOBS, job.project, job.name);
    api_put_at(txn, key, mod, &job.base);
    c->requested = job.requested;
    c->changed = true;
  }
  return rc;
}

static void answer(struct api_write *w) {
  const struct change *c = w->ctx;
  if (c->verb == VERB_RUN) {
    api_answer_run(w->request, c->project, c->name, c->requested, 0);
    return;
  }
  struct api_json json = api_reply_json(w->request, 200);
  api_json_id(&json, "job", c->project, c->name);
  api_json_bool(&json, "changed", c->changed);
  api_json_u64(&json, "revision", c->revision);
  api_reply_end(w->request);
}

static void start(struct api_request *r, enum verb verb) {
  struct change *c = xcalloc(1, sizeof *c);
  c->verb = verb;
  api_write_start(r, build, answer, c, free);
}

void api_post_job_run(struct api_request *r) {
  start(r, VERB_RUN);
}
void api_post_job_stop(struct api_request *r) {
  start(r, VERB_STOP);
}
void api_post_job_start(struct api_request *r) {
  start(r, VERB_START);
}
void api_delete_job(struct api_request *r) {
  start(r, VERB_REMOVE);
}

/* ---- tasks ---- */

struct task {
  struct spec_set set;
  uint64_t requested;
};

static void task_free(void *ctx) {
  struct task *t = ctx;
  spec_set_free(&t->set);
  free(t);
}

/* "80/tcp": "8080" */
static bool port_binding(const char *inside, const json_t *outside, Model__PortMap *map) {
  char *end;
  unsigned long container = *inside >= '1' && *inside <= '9' ? strtoul(inside, &end, 10) : 0;
  unsigned long host = 0;
  if (json_is_integer(outside) && json_integer_value(outside) > 0)
    host = (unsigned long)json_integer_value(outside);
  else if (json_is_string(outside) && *json_string_value(outside) >= '1' && *json_string_value(outside) <= '9') {
    char *host_end;
    host = strtoul(json_string_value(outside), &host_end, 10);
    host = *host_end ? 0 : host;
  }
  if (!container || container > 65535 || !host || host > 65535)
    return false;
  bool udp = strcmp(end, "/udp") == 0;
  if (*end && !udp && strcmp(end, "/tcp") != 0)
    return false;
  PB_SET(map, host_port, host);
  PB_SET(map, container_port, container);
  if (udp)
    PB_SET(map, protocol, MODEL__PROTOCOL__UDP);
  return true;
}

/* Reads port bindings of a task in the same way as those of a service. */
static int add_ports(Model__ServiceSpec *spec, const json_t *bindings, struct err *err) {
  const char *inside;
  json_t *outside;
  size_t count = json_object_size(bindings);
  if (!json_is_object(bindings))
    return err_set(err, ERR_INVALID, "must be an object like {\"80/tcp\": \"8080\"}");
  if (count > 64)
    return err_set(err, ERR_INVALID, "more than 64 ports");
  spec->extra_ports = xcalloc(count + 1, sizeof(Model__PortMap *));
  json_object_foreach((json_t *)(uintptr_t)bindings, inside, outside) {
    Model__PortMap *map = pb_new(&model__port_map__descriptor);
    spec->extra_ports[spec->n_extra_ports++] = map;
    if (!port_binding(inside, outside, map))
      return err_set(err, ERR_INVALID, "must have the form {\"80/tcp\": \"8080\"}, with ports between 1 and 65535");
    for (size_t i = 0; i + 1 < spec->n_extra_ports; i++)
      if (spec->extra_ports[i]->host_port == map->host_port && spec->extra_ports[i]->protocol == map->protocol)
        return err_set(err, ERR_INVALID, "host port %u is specified twice", map->host_port);
  }
  return 0;
}

/* Converts the body to the keys of a [[job]], which the spec parser checks. NULL: ?project= is not UTF-8, or there is no random number. */
static json_t *service_to_job(const struct api_request *r, struct spec_faults *faults) {
  static const char *const same[] = {"name",    "image",   "command",    "entrypoint", "env",     "project",
                                     "timeout", "retries", "reschedule", "user",       "workdir", "labels"};
  json_t *job = json_object(), *resources = json_object();
  const char *key;
  json_t *value;
  int rc = 0;
  json_object_foreach(r->json, key, value) {
    if (json_is_null(value))
      continue;
    if (names_contain(PB_BORROW(same), sizeof same / sizeof *same, key)) {
      json_object_set(job, key, value);
    } else if (strcmp(key, "memory") == 0 || strcmp(key, "cpu") == 0) {
      json_object_set(resources, key, value);
    } else if (strcmp(key, "nodeSelectors") == 0) {
      json_object_set_new(job, "placement", json_pack("{s:O}", "labels", value));
    } else if (strcmp(key, "restartPolicy") == 0) {
      const char *text = json_is_string(value) ? json_string_value(value) : "";
      if (strcmp(text, "no") != 0 && strcmp(text, "never") != 0)
        spec_fault_add(faults, "", 0, 0, "restartPolicy", "must be \"no\": a task runs once; use `retries` to retry a failed task");
    } else if (strcmp(key, "portBindings") != 0) {
      spec_fault_add(faults, "", 0, 0, pb_utf8_valid(key, strlen(key)) ? key : "?",
                     "unknown key: valid keys are image, name, project, command, entrypoint, env, memory, cpu, portBindings, nodeSelectors, "
                     "restartPolicy, retries, reschedule, timeout, user, workdir, labels");
    }
  }
  if (json_object_size(resources))
    json_object_set(job, "resources", resources);
  const char *project = api_request_query(r, "project");
  if (project && !json_object_get(job, "project"))
    rc = json_object_set_new(job, "project", json_string(project));
  if (rc == 0 && !json_object_get(job, "name")) {
    char name[32] = "task-";
    struct err err;
    rc = crypto_random_id(name + 5, 8, &err);
    if (rc == 0)
      rc = json_object_set_new(job, "name", json_string(name));
  }
  json_decref(resources);
  if (rc == 0)
    return job;
  json_decref(job);
  return NULL;
}

static int build_task(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct task *t = w->ctx;
  const struct api_cache *cache = &w->api->cache;
  const Model__ServiceSpec *spec = t->set.services[0];
  if (api_cache_job(cache, spec->project, spec->name, NULL) || api_cache_service(cache, spec->project, spec->name, NULL))
    return err_set(err, ERR_CONFLICT, "%s %s/%s already exists: delete it first, or use another name",
                   api_cache_job(cache, spec->project, spec->name, NULL) ? "job" : "service", spec->project, spec->name);
  scope_check(&(struct scope){.cache = cache, .who = &w->request->who, .set = &t->set}, spec, "", &w->faults);
  if (w->faults.count)
    return err_set(err, ERR_UNPROCESSABLE, "%zu errors", w->faults.count);
  const char *key;
  if (daemon_ports_check(w->api->config, api_cache_cluster(cache, NULL), spec, &key, err) < 0)
    return err_context(err, "%s", key);
  if (spec_check_all(spec, api_cache_cluster(cache, NULL), err) < 0 || tasks_make_room(cache, txn, err) < 0)
    return -1;
  struct project_edit project = {
      .cache = cache, .by = w->request->who.name, .now_ms = api_now_ms(w->api), .for_all_projects = !api_auth_is_limited(cache, &w->request->who)};
  project_edit_add_spec(&project, spec);
  project_edit_end(&project, txn);
  struct api_plan_item item = {.change = API_CHANGE_CREATE, .is_job = true};
  api_text_copy(item.project, sizeof item.project, spec->project);
  api_text_copy(item.name, sizeof item.name, spec->name);
  item.job = api_job_new_revision(cache, NULL, spec, w->request->who.name, api_now_ms(w->api), &item.revision);
  PB_SET(item.job, task, 1);
  t->requested = item.job->requested;
  api_plan_put_job(cache, &item, txn);
  api_service_event(w->api, txn, w->request, "task.created", spec->project, spec->name, "%s", PB_STR(spec->image));
  pb_free(item.job);
  pb_free(item.revision);
  return 0;
}

static void answer_task(struct api_write *w) {
  const struct task *t = w->ctx;
  api_answer_run(w->request, t->set.services[0]->project, t->set.services[0]->name, t->requested, 0);
}

void api_post_task(struct api_request *r) {
  struct spec_faults faults = {0};
  struct task *t = xcalloc(1, sizeof *t);
  struct err err;
  json_t *set = json_pack("{s:[o]}", "jobs", service_to_job(r, &faults));
  if (set && !faults.count && spec_set_from_json(set, &t->set, &faults) == 0) {
    json_t *bindings = json_object_get(r->json, "portBindings");
    Model__ServiceSpec *spec = t->set.services[0];
    if (bindings && !json_is_null(bindings) && add_ports(spec, bindings, &err) < 0)
      api_fault(&faults, "portBindings", err.msg);
    if (spec->inherit)
      api_fault(&faults, "inherit", "is not supported for tasks: use `orcactl run --service`");
    PB_SET(spec->job, history, 1);
    api_audit_target(r, spec->project, "task %s/%s", spec->project, spec->name);
  }
  if (!set) {
    api_fail_with(r, ERR_MEMORY, "not enough memory for a task");
  } else if (faults.count) {
    api_fail_faults(r, ERR_INVALID, &faults);
  } else if (!api_auth_sees(&r->api->cache, &r->who, t->set.services[0]->project)) {
    api_fail_with(r, ERR_DENIED, "%s %s has no access to project %s", api_principal_noun(&r->who), r->who.name, t->set.services[0]->project);
  } else {
    api_write_start(r, build_task, answer_task, t, task_free);
    t = NULL;
  }
  if (t)
    task_free(t);
  json_decref(set);
  spec_faults_free(&faults);
}
