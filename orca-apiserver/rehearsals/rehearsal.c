#include "orca-apiserver/rehearsals/rehearsal.h"

#include <inttypes.h>
#include <stdarg.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/edits/spec_fields.h"
#include "common/spec/spec.h"
#include "common/text_elide.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/rehearsals/lost_connections.h"
#include "orca-apiserver/sandboxes/sandbox.h"
#include "orca-apiserver/sandboxes/sandbox_networks.h"
#include "orca-apiserver/state/json_out.h"
#include "orca-apiserver/state/route_claims.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define SERVICES_MAX 128u /* of all projects; their logs must fit in the record */
#define NOTES_MAX 30u
#define NOTE_MAX 400

/* ---- changes ---- */

static bool is_changed(const struct rehearsed_change *change, const char *name) {
  return names_contain(PB_BORROW(change->names), change->count, name);
}

void rehearsed_change_add(struct rehearsed_change *change, const char *name) {
  if (!is_changed(change, name))
    ARRAY_PUSH(change->names, change->count, change->size) = name;
}

void rehearsed_change_fini(struct rehearsed_change *change) {
  dependency_scope_fini(&change->scope);
  free(change->names);
}

struct coverage {
  const struct dependency_scope *scope;
  struct api_smap names;
};

static void cover(void *arg, const struct dependency *dependency) {
  struct coverage *coverage = arg;
  if (!dependency->revision || api_smap_has(&coverage->names, dependency->revision->name))
    return;

  api_smap_slot(&coverage->names, dependency->revision->name);
  service_dependencies(coverage->scope, dependency->revision->spec, cover, coverage);
}

static bool has_key(const Model__Revision *revision) {
  return revision && revision->spec->deploy && revision->spec->deploy->rehearse;
}

/* The first deploy has no data to protect, and may have to build its database's image. */
static bool is_in_production(const struct api_cache *cache, const char *project) {
  bool exists = api_records_of_project(cache, API_SERVICES, project).count || api_records_of_project(cache, API_VOLUMES, project).count;
  return exists && !api_record(cache, API_PREVIEWS, project, NULL);
}

bool rehearsed_change_is_required(const struct rehearsed_change *change) {
  const struct dependency_scope *scope = &change->scope;
  if (!is_in_production(scope->cache, scope->project))
    return false;

  struct coverage coverage = {.scope = scope};
  for (size_t i = 0; i < scope->revisions.count; i++) {
    const Model__Revision *revision = scope->revisions.list[i].value;
    if (has_key(revision) || has_key(dependency_scope_get(scope, PB_STR(revision->spec->inherit))))
      cover(&coverage, &(struct dependency){.revision = revision});
  }

  bool required = false;
  for (size_t i = 0; i < change->count; i++)
    required |= api_smap_has(&coverage.names, change->names[i]);
  api_smap_clear(&coverage.names, NULL);
  return required;
}

/* ---- the record ---- */

Model__Operation *rehearsal_new(const struct api_cache *cache, const char *by, bool automatic, int64_t now_ms) {
  Model__Operation *operation = operation_new(cache, OPERATION_REHEARSAL, by, now_ms);
  operation->rehearsal = pb_new(&model__rehearsal_work__descriptor);
  PB_SET(operation->rehearsal, automatic, automatic);
  operation_set_phase(operation, REHEARSAL_PHASE_START, now_ms);
  return operation;
}

static void append_text(char ***list, size_t *count, const char *text) {
  *list = xreallocarray(*list, *count + 1, sizeof **list);
  (*list)[(*count)++] = xstrdup(text);
}

void rehearsal_add_note(Model__Operation *operation, const char *fmt, ...) {
  char note[NOTE_MAX];
  va_list args;
  va_start(args, fmt);
  text_vformat_elided(note, sizeof note, fmt, args);
  va_end(args);
  pb_make_utf8(note);

  Model__RehearsalWork *work = operation->rehearsal;
  if (work->n_notes < NOTES_MAX && !names_contain(work->notes, work->n_notes, note))
    append_text(&work->notes, &work->n_notes, note);
}

void rehearsal_reject(Model__Operation *operation, Model__RehearsalResult result, const char *reason) {
  char error[OPERATION_ERROR_MAX];
  text_format_elided(error, sizeof error, "%s: %s", result == REHEARSAL(FAILED) ? "the rehearsal failed" : "could not rehearse", reason);
  pb_make_utf8(error);

  PB_SET(operation->rehearsal, result, result);
  api_set_text(&operation->error, error);
}

Model__RehearsedService *rehearsal_find_service(const Model__RehearsalWork *work, const char *project, const char *name) {
  for (size_t i = 0; i < work->n_services; i++)
    if (strcmp(work->services[i]->project, project) == 0 && strcmp(work->services[i]->name, name) == 0)
      return work->services[i];
  return NULL;
}

void rehearsal_pin_images(const Model__RehearsedService *service, uint64_t revision, struct storec_txn *txn) {
  char key[KEY_MAX];
  key_numbered(key, KEY_REVISION_STATUS, service->project, service->name, revision);
  if (service->images) /* a WebAssembly module has none */
    storec_put_message(txn, key, &service->images->base, 0);
}

/* ---- the fingerprint ---- */

struct digest {
  const struct dependency_scope *scope;
  struct crypto_sha256 hash;
};

static void digest_text(struct digest *digest, const char *text) {
  crypto_sha256_add(&digest->hash, text, strlen(text) + 1);
}

static int digest_secret(void *arg, const char *name, bool file) {
  struct digest *digest = arg;
  AUTO(buf_wipe) struct buf value = BUF_INIT(SECRETS_VALUE_MAX + 1);
  (void)file;

  digest_text(digest, name);
  if (dependency_scope_open_secret(digest->scope, name, &value))
    crypto_sha256_add(&digest->hash, buf_str(&value), value.len);
  return 0;
}

/* Another deploy may have migrated the data, so the revision in production counts too. */
static void digest_service(struct digest *digest, const Model__Revision *revision) {
  const Model__Service *service = api_cache_service(digest->scope->cache, revision->project, revision->name, NULL);
  const Model__Job *job = api_cache_job(digest->scope->cache, revision->project, revision->name, NULL);
  AUTO_FREE char *text =
      xasprintf("%s %s %" PRIu64 " %" PRIu64, revision->name, PB_STR(revision->spec_hash), service ? service->revision : 0, job ? job->revision : 0);

  digest_text(digest, text);
  for (size_t i = 0; i < revision->n_pushed; i++)
    digest_text(digest, PB_STR(revision->pushed[i]->value));
  spec_secret_names(revision->spec, digest_secret, digest);
}

/* A service or job that is not in the sandbox may migrate the same database. */
static void digest_migrations(struct digest *digest) {
  struct spec_walk walk = specs_of_project(digest->scope->cache, digest->scope->project);

  for (const Model__ServiceSpec *spec; (spec = next_spec(&walk));) {
    const Model__Job *job = spec->job ? api_cache_job(digest->scope->cache, spec->project, spec->name, NULL) : NULL;
    AUTO_FREE char *text = NULL;
    if (walk.service && spec->release)
      text = xasprintf("%s %" PRIu64 " %" PRIu64, spec->name, walk.service->revision, walk.service->generation);
    else if (job && !job->task && !*PB_STR(spec->job->schedule))
      text = xasprintf("%s %" PRIu64, spec->name, job->requested);

    if (text)
      digest_text(digest, text);
  }
}

void rehearsal_fingerprint(const Model__RehearsalWork *work, const struct dependency_scope *scope, char fingerprint[REHEARSAL_FINGERPRINT_MAX]) {
  struct digest digest = {.scope = scope};
  crypto_sha256_start(&digest.hash);
  digest_text(&digest, fingerprint);
  digest_migrations(&digest);

  for (size_t i = 0; i < work->n_services; i++) {
    const Model__Revision *revision = dependency_scope_get(scope, work->services[i]->name);
    if (revision && strcmp(work->services[i]->project, scope->project) == 0)
      digest_service(&digest, revision);
  }

  /* Without the key, the stored value must not confirm a guessed secret. */
  uint8_t sum[32], keyed[32];
  crypto_sha256_end(&digest.hash, sum);
  crypto_hmac_sha256(scope->ring->master.key, sizeof scope->ring->master.key, sum, sizeof sum, keyed);
  crypto_hex(keyed, sizeof keyed, fingerprint);
}

/* ---- a project's sandbox ---- */

static void add_service(Model__Operation *operation, const struct sandbox_entry *entry) {
  Model__RehearsedService *service = pb_new(&model__rehearsed_service__descriptor);
  service->project = xstrdup(entry->revision->project);
  service->name = xstrdup(entry->revision->name);
  PB_SET(service, changed, entry->changed);
  PB_SET(service, job, entry->revision->spec->job != NULL);

  Model__RehearsalWork *work = operation->rehearsal;
  work->services = xreallocarray(work->services, work->n_services + 1, sizeof *work->services);
  work->services[work->n_services++] = service;

  char id[SERVICE_ID_MAX];
  operation_add_step(operation, REHEARSAL_STEP_START, service_id(id, service->project, service->name));
}

static void note_external_server(void *operation, const struct dependency *dependency) {
  if (dependency->kind == DEPENDENCY_EXTERNAL)
    rehearsal_add_note(operation, "the sandbox cannot reach the external server in %s", dependency->text);
}

static void note_omissions(Model__Operation *operation, const struct dependency_scope *scope) {
  for (size_t i = 0; i < scope->revisions.count; i++) {
    const Model__Revision *revision = scope->revisions.list[i].value;

    if (rehearsal_find_service(operation->rehearsal, scope->project, revision->name))
      service_dependencies(scope, revision->spec, note_external_server, operation);
    else if (revision->spec->n_volumes && !revision->spec->job)
      rehearsal_add_note(operation, "%s/%s is not in the sandbox: if a changed service uses it, add it to `depends_on`", scope->project,
                         revision->name);
  }
}

static void note_separate_networks(Model__Operation *operation, const struct api_cache *cache, const struct sandbox_plan *plan) {
  if (sandbox_separates_services(cache, plan))
    return;

  for (size_t i = 0; i < plan->count; i++) {
    for (size_t k = i + 1; k < plan->count; k++) {
      const Model__ServiceSpec *a = plan->entries[i].revision->spec, *b = plan->entries[k].revision->spec;
      if (!(plan->entries[i].changed || plan->entries[k].changed) || services_are_connected(cache, a, b))
        continue;

      rehearsal_add_note(operation, "%s/%s and %s share a network only in the sandbox: networks are not rehearsed", a->project, a->name, b->name);
      return;
    }
  }
}

static json_t *fields_of(const Model__ServiceSpec *spec) {
  AUTO_JSON json_t *json = allocated(spec_service_to_json(spec));
  return spec_fields(json);
}

static json_t *fields_in_sandbox(const Model__ServiceSpec *spec) {
  char limitation[SANDBOX_LIMITATION_MAX];
  AUTO_PB Model__ServiceSpec *copy = sandbox_spec(spec, spec->project, NULL, limitation);
  sandbox_spec_add_deploy_steps(copy, spec, true);
  return fields_of(copy);
}

/* These take effect through the image or the start order, or do not affect the running service. */
static bool needs_no_copy(const char *field) {
  static const char *const prefixes[] = {SPEC_FIELD_BUILT_IMAGE, "build", "inherit", "depends_on", "starts_after", "deploy", "preview", "update"};
  for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++)
    if (strncmp(field, prefixes[i], strlen(prefixes[i])) == 0)
      return true;
  return false;
}

void rehearsal_note_omitted_settings(Model__Operation *operation, const Model__ServiceSpec *before, const Model__ServiceSpec *after) {
  AUTO_JSON json_t *old_fields = fields_of(before);
  AUTO_JSON json_t *new_fields = fields_of(after);
  AUTO_JSON json_t *changed = spec_fields_changed(old_fields, new_fields);
  AUTO_JSON json_t *old_copy = fields_in_sandbox(before);
  AUTO_JSON json_t *new_copy = fields_in_sandbox(after);
  AUTO_FREE char *list = NULL;

  json_each(item, changed) {
    const char *field = json_as_text(item);
    const json_t *old_value = json_object_get(old_copy, field), *new_value = json_object_get(new_copy, field);
    if (needs_no_copy(field) || ((old_value || new_value) && !json_equal(old_value, new_value)))
      continue;

    AUTO_FREE char *earlier = list;
    list = earlier ? xasprintf("%s, %s", earlier, field) : xstrdup(field);
  }

  if (list)
    rehearsal_add_note(operation, "these changes to %s/%s are not rehearsed: %s", after->project, after->name, list);
}

static const char *new_mount_path(const Model__Volume *old, const Model__ServiceSpec *spec) {
  const char *path = NULL;
  for (size_t i = 0; i < spec->n_volumes; i++) {
    if (strcmp(PB_STR(spec->volumes[i]->target), PB_STR(old->target)) == 0)
      return NULL;
    if (strcmp(PB_STR(spec->volumes[i]->source), PB_STR(old->source)) == 0)
      path = spec->volumes[i]->target;
  }
  return path;
}

void rehearsal_note_moved_volumes(Model__Operation *operation, const Model__ServiceSpec *before, const Model__ServiceSpec *after) {
  for (size_t i = 0; i < before->n_volumes; i++) {
    const Model__Volume *old = before->volumes[i];
    const char *path = new_mount_path(old, after);
    if (path)
      rehearsal_add_note(operation, "%s/%s mounts volume %s at %s instead of %s: check that it uses the new path", after->project, after->name,
                         old->source, path, old->target);
  }
}

/* Production keeps its values until the deploy. */
static int put_secrets(struct record_writer *writer, const struct dependency_scope *scope, const char *sandbox, struct storec_txn *txn,
                       struct err *err) {
  struct secrets_room room = secrets_room_used(scope->cache);
  const char *name;
  json_t *text;

  json_object_foreach(PB_BORROW(scope->secrets), name, text) {
    AUTO(buf_wipe) struct buf value = BUF_INIT(SECRETS_VALUE_MAX + 1);
    buf_add(&value, json_string_value(text), json_string_length(text));
    if (buf_failed(&value))
      return err_set(err, ERR_UNPROCESSABLE, "secret %s exceeds %zu bytes", name, SECRETS_VALUE_MAX);

    room.count++;
    room.bytes += secrets_cost(sandbox, name, value.len);
    if (secrets_room_check(&room, err) < 0 ||
        secrets_put_internal(scope->cache, scope->ring, sandbox, name, &value, writer_now_ms(writer), txn, err) < 0)
      return -1;
  }
  return 0;
}

int rehearsal_add_change(struct record_writer *writer, Model__Operation *operation, const struct rehearsed_change *change, struct storec_txn *txn,
                         struct err *err) {
  Model__RehearsalWork *work = operation->rehearsal;
  const struct sandbox_request request = {
      .scope = &change->scope, .names = change->names, .count = change->count, .changed = true, .source = SANDBOX_FROM_SNAPSHOT};
  struct sandbox_plan plan;
  if (sandbox_plan_for_services(&request, &plan, err) < 0)
    return -1;
  if (*plan.limitation)
    return err_set(err, ERR_UNPROCESSABLE, "%s, and a sandbox has no copy of it: move it into the project, or deploy without a rehearsal",
                   plan.limitation);
  if (work->n_services + plan.count > SERVICES_MAX)
    return err_set(err, ERR_UNPROCESSABLE, "a rehearsal is limited to %u services and jobs: deploy one project at a time", SERVICES_MAX);

  char sandbox[64];
  if (sandbox_enqueue(writer, &plan, operation->id, txn, sandbox, err) < 0 || put_secrets(writer, &change->scope, sandbox, txn, err) < 0)
    return -1;
  append_text(&work->sandboxes, &work->n_sandboxes, sandbox);

  operation_add_step(operation, REHEARSAL_STEP_COPY, change->scope.project);
  for (size_t i = 0; i < plan.count; i++)
    add_service(operation, &plan.entries[i]);
  note_separate_networks(operation, change->scope.cache, &plan);
  note_omissions(operation, &change->scope);

  char fingerprint[REHEARSAL_FINGERPRINT_MAX];
  api_text_copy(fingerprint, sizeof fingerprint, PB_STR(work->fingerprint));
  rehearsal_fingerprint(work, &change->scope, fingerprint);
  api_set_text(&work->fingerprint, fingerprint);
  return 0;
}
