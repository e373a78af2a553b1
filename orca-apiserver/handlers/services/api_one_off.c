/* POST /services/{name}/run: creates a one-off container from a service or job.
 *
 * The caller can override nothing that reaches outside the project, and its text never refers to secrets. So this grants no more than exec does. */
#include <inttypes.h>
#include <stdio.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/spec/formats/spec_literal.h"
#include "common/spec/spec.h"
#include "common/ws/exec_wire.h"
#include "orca-apiserver/deploy/one_offs/one_off_plan.h"
#include "orca-apiserver/deploy/one_offs/task_limits.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"

#define NAME_ID_LEN 8

struct creation {
  char source[64];
  struct spec_set overrides;
  struct one_off_request request;
  struct one_off_plan plan;
};

static void creation_free(void *arg) {
  struct creation *creation = arg;
  if (!creation)
    return;

  spec_set_free(&creation->overrides);
  one_off_plan_fini(&creation->plan);
  free(creation);
}

/* ---- the body ---- */

static json_t *literal_string(const json_t *string) {
  AUTO_FREE char *text = spec_literal(json_string_value(string));
  return allocated(json_string(text));
}

/* Returns a new reference. Values of other types are left to the spec parser, which rejects them. */
static json_t *literal(json_t *value) {
  if (json_is_string(value))
    return literal_string(value);

  json_t *copy = allocated(json_copy(value)), *item;
  const char *key;
  size_t index;
  json_array_foreach(value, index, item) json_array_set_new(copy, index, literal(item));
  json_object_foreach(value, key, item) json_object_set_new(copy, key, literal(item));
  return copy;
}

static bool read_flag(const json_t *body, const char *key, bool otherwise, struct spec_faults *faults) {
  const json_t *value = json_object_get(body, key);
  if (value && !json_is_boolean(value))
    api_fault(faults, key, "must be true or false");
  return json_is_boolean(value) ? json_is_true(value) : otherwise;
}

/* Returns 0 if the key is absent. */
static uint32_t read_number(const json_t *body, const char *key, uint32_t max, struct spec_faults *faults) {
  json_int_t number = json_int(body, key);
  if (number >= 1 && number <= max)
    return (uint32_t)number;

  if (json_object_get(body, key))
    spec_fault_add(faults, "", 0, 0, key, "must be a number from 1 to %u", max);
  return 0;
}

static void read_options(const json_t *body, struct one_off_request *request, struct spec_faults *faults) {
  request->attached = !read_flag(body, "detach", false, faults);
  request->with_stdin = read_flag(body, "stdin", false, faults);
  request->tty = read_flag(body, "tty", false, faults);
  request->init = read_flag(body, "init", true, faults);
  request->volumes = read_flag(body, "volumes", true, faults);
  request->rows = read_number(body, "rows", EXEC_SIDE_MAX, faults);
  request->cols = read_number(body, "cols", EXEC_SIDE_MAX, faults);
  request->revision = read_number(body, "revision", UINT32_MAX, faults);

  if (!request->attached && (request->with_stdin || request->tty))
    api_fault(faults, "detach", "cannot be combined with `stdin` or `tty`: no client can attach later");
}

/* Adds the overrides to a [[job]], so that the spec parser checks them. */
static void read_overrides(json_t *body, json_t *job, struct spec_faults *faults) {
  static const char *const overrides[] = {"name", "command", "entrypoint", "env", "user", "workdir", "timeout"};
  static const char *const options[] = {"detach", "stdin", "tty", "init", "volumes", "rows", "cols", "revision"};
  AUTO_JSON json_t *resources = allocated(json_object());
  const char *key;
  json_t *value;

  json_object_foreach(body, key, value) {
    if (names_contain(PB_BORROW(overrides), sizeof overrides / sizeof *overrides, key))
      json_object_set_new(job, key, literal(value));
    else if (strcmp(key, "memory") == 0 || strcmp(key, "cpu") == 0)
      json_object_set(resources, key, value);
    else if (strcmp(key, "node") == 0)
      json_object_set_new(job, "placement", json_pack("{s:o}", "node", literal(value)));
    else if (!names_contain(PB_BORROW(options), sizeof options / sizeof *options, key))
      api_fault(faults, key,
                "unknown key: valid keys are command, entrypoint, env, user, workdir, name, memory, cpu, timeout, node, revision, volumes, init, "
                "stdin, tty, rows, cols, detach");
  }

  if (json_object_size(resources))
    json_object_set(job, "resources", resources);
}

/* ---- the transaction ---- */

/* Only the program is recorded, because its arguments may contain secrets. */
static const char *program_of(const Model__ServiceSpec *overrides) {
  if (overrides->n_entrypoint && *overrides->entrypoint[0])
    return overrides->entrypoint[0];
  return overrides->n_command ? overrides->command[0] : "its own command";
}

static int build(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct creation *creation = w->ctx;
  const Model__ServiceSpec *overrides = creation->request.overrides;
  creation->request.by = w->request->who.name;
  creation->request.now_ms = api_now_ms(w->api);

  one_off_plan_fini(&creation->plan);
  if (one_off_plan(&w->api->cache, &creation->request, &creation->plan, err) < 0)
    return -1;
  if (tasks_make_room(&w->api->cache, txn, err) < 0)
    return -1;

  /* A concurrent deploy could delete mounted files, and a concurrent one-off could get the same database files. */
  api_serialize_spec_change(w->api, txn);
  one_off_plan_put(&w->api->cache, &creation->plan, txn);
  api_service_event(w->api, txn, w->request, "task.created", overrides->project, creation->source, "%s: %.100s, with revision %" PRIu64,
                    overrides->name, program_of(overrides), creation->plan.revision->one_off->source_revision);
  return 0;
}

static void answer(struct api_write *w) {
  const struct one_off_plan *plan = &((const struct creation *)w->ctx)->plan;
  struct api_json json = api_reply_json(w->request, 202);
  api_json_str(&json, "project", plan->job->project);
  api_json_str(&json, "name", plan->job->name);
  api_json_u64(&json, "revision", plan->revision->one_off->source_revision);

  api_json_array(&json, "notes");
  if (plan->revision_note)
    api_json_str(&json, NULL, plan->revision_note);
  if (plan->volume_note)
    api_json_str(&json, NULL, plan->volume_note);
  api_json_array_end(&json);
  api_reply_end(w->request);
}

void api_post_one_off(struct api_request *r) {
  struct err err;
  struct api_subject source;
  char id[NAME_ID_LEN + 1], name[64];
  if (api_find_subject(r, &source, &err) < 0 || crypto_random_id(id, NAME_ID_LEN, &err) < 0) {
    api_fail(r, &err);
    return;
  }
  snprintf(name, sizeof name, "%.40s-run-%s", source.name, id);

  struct creation *creation = xcalloc(1, sizeof *creation);
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  json_t *job = allocated(json_pack("{s:s, s:s, s:s}", "project", source.project, "name", name, "image", "unused"));
  AUTO_JSON json_t *set = allocated(json_pack("{s:[o]}", "jobs", job));
  read_options(r->json, &creation->request, &faults);
  read_overrides(r->json, job, &faults);
  if (faults.count || spec_set_from_json(set, &creation->overrides, &faults) < 0) {
    api_fail_faults(r, ERR_INVALID, &faults);
    creation_free(creation);
    return;
  }

  api_text_copy(creation->source, sizeof creation->source, source.name);
  creation->request.source = creation->source;
  creation->request.overrides = creation->overrides.services[0];
  api_audit_target(r, source.project, "%s/%s: %.60s", source.project, source.name, program_of(creation->request.overrides));
  api_write_start(r, build, answer, creation, creation_free);
}
