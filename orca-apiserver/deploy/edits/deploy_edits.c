#include "orca-apiserver/deploy/edits/deploy_edits.h"

#include <assert.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/rules/spec_inherit.h"
#include "orca-apiserver/deploy/origins/declared_spec.h"
#include "orca-apiserver/deploy/edits/edit_report.h"
#include "orca-apiserver/deploy/edits/kept_edits.h"
#include "orca-apiserver/deploy/origins/reverted_masking.h"
#include "orca-apiserver/deploy/edits/unset_variables.h"
#include "orca-apiserver/state/volumes/seed_versions.h"

#define WRITES_MAX 200 /* events and records in one transaction; the next deploy writes the remaining records */

struct edited_spec {
  Model__ServiceSpec *sent;     /* NULL: the set has it */
  json_t *kept;                 /* set of field names */
  json_t *messages;             /* of edit_report_deploy() */
  Model__FieldOrigins *origins; /* to be stored, although the plan has no change */
};

static struct author author_of(struct api_request *request) {
  struct author author = {.kind = AUTHOR_API, .name = request->who.name, .overwrite = api_request_flag(request, "overwrite")};
  const char *source = "the API";
  if (api_request_flag(request, "edit")) {
    author.kind = AUTHOR_EDIT;
    source = api_request_flag(request, "attachment") ? REVISION_SOURCE_ATTACHMENT : REVISION_SOURCE_WEB_UI;
  } else if (request->by_git) {
    author.kind = AUTHOR_FILE;
    source = "the infra repository";
  } else if (*request->by_repository) {
    author.kind = AUTHOR_FILE;
    author.from_repository = true;
    source = "the application's repository";
  } else if (*PB_STR(request->source)) {
    author.kind = AUTHOR_FILE;
    source = request->source;
  }

  api_text_copy(author.source, sizeof author.source, source);
  pb_make_utf8(author.source);
  return author;
}

static bool keeps_edits(const struct author *author) {
  return author->kind == AUTHOR_FILE && !author->overwrite;
}

void deploy_edits_init(struct deploy_edits *edits, struct api_request *request, struct spec_set *set) {
  *edits = (struct deploy_edits){.author = author_of(request), .cache = &request->api->cache, .set = set, .count = set->service_count};
  edits->specs = xcalloc(edits->count + 1, sizeof *edits->specs);
  edits->warnings = allocated(json_array());
}

static void clear_spec(struct edited_spec *edited) {
  pb_free(edited->sent);
  pb_free(edited->origins);
  json_decref(edited->kept);
  json_decref(edited->messages);
  *edited = (struct edited_spec){0};
}

void deploy_edits_fini(struct deploy_edits *edits) {
  for (size_t i = 0; i < edits->count; i++)
    clear_spec(&edits->specs[i]);
  free(edits->specs);
  json_decref(edits->warnings);
}

/* ---- before the plan ---- */

static void swap_specs(Model__ServiceSpec *a, Model__ServiceSpec *b) {
  Model__ServiceSpec first = *a;
  *a = *b;
  *b = first;
}

static int merge_spec(const struct deploy_edits *edits, Model__ServiceSpec *spec, struct edited_spec *edited, struct err *err) {
  edited->kept = allocated(json_object());
  if (kept_edits_apply(edits->cache, spec, edits->author.from_repository, edited->kept, &edited->sent, err) < 0)
    return -1;

  if (edited->sent)
    swap_specs(spec, edited->sent);
  return 0;
}

int deploy_edits_merge(struct deploy_edits *edits, struct err *err) {
  assert(edits->count == edits->set->service_count);
  json_array_clear(edits->warnings);

  for (size_t i = 0; i < edits->count; i++) {
    struct edited_spec *edited = &edits->specs[i];
    if (edited->sent)
      swap_specs(edits->set->services[i], edited->sent);
    clear_spec(edited);

    if (keeps_edits(&edits->author) && merge_spec(edits, edits->set->services[i], edited, err) < 0)
      return -1;
  }
  return 0;
}

void deploy_edits_explain(const struct deploy_edits *edits, struct spec_faults *faults) {
  for (size_t i = 0; faults->count && i < edits->count; i++) {
    const Model__ServiceSpec *sent = edits->specs[i].sent;
    if (!sent)
      continue;

    AUTO_FREE char *id = xasprintf("%s/%s", sent->project, sent->name);
    spec_fault_add(faults, "", 0, 0, id, "was checked together with its edits in the web UI: if they are the cause, %s",
                   kept_edits_remedy(edits->author.from_repository));
  }
}

bool deploy_edits_may_prune(struct deploy_edits *edits, const char *project, const char *name) {
  const Model__FieldOrigin *origin = field_origin_of_service(declared_find(edits->cache, project, name).origins);
  if (!keeps_edits(&edits->author) || !origin || !origin->edit)
    return true;

  json_array_append_new(edits->warnings,
                        json_sprintf("%s/%s is not pruned, because %s created it in the web UI (see `orcactl drift` and `deploy --overwrite`)",
                                     project, name, PB_STR(origin->by)));
  return false;
}

const Model__ServiceSpec *deploy_edits_sent(const struct deploy_edits *edits, size_t index) {
  return index < edits->count ? edits->specs[index].sent : NULL;
}

void deploy_edits_write_builds(const struct deploy_edits *edits, struct api_json *json) {
  AUTO_JSON json_t *specs = allocated(json_object());
  for (size_t i = 0; i < edits->count; i++) {
    const Model__ServiceSpec *sent = edits->specs[i].sent, *merged = edits->set->services[i];
    if (!sent || !sent->build || !merged->build || pb_equal(&sent->build->base, &merged->build->base))
      continue;

    AUTO_FREE char *id = xasprintf("%s/%s", merged->project, merged->name);
    json_object_set_new(specs, id, spec_service_to_json(merged));
  }

  AUTO_FREE char *text = allocated(json_dumps(specs, JSON_COMPACT));
  if (json_object_size(specs))
    api_json_raw(json, "kept_builds", text);
}

/* ---- after the plan ---- */

/* `orcactl undo` sends the spec of the removed service. */
static const Model__FieldOrigins *origins_before_removal(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  AUTO_FREE char *id = xasprintf("%s/%s", spec->project, spec->name);
  const Model__Removed *removed = api_record(cache, API_REMOVED, id, NULL);
  if (!removed || !removed->service || !removed->revision || !removed->revision->spec)
    return NULL;
  const Model__ServiceSpec declared = spec_declared(removed->revision->spec);
  return spec_same_revision(spec, &declared) ? removed->service->origins : NULL;
}

bool deploy_edits_restores(const struct deploy_edits *edits, size_t index) {
  const Model__ServiceSpec *spec = edits->set->services[index];
  return edits->author.kind == AUTHOR_API && !api_deployed_spec(edits->cache, spec->project, spec->name) &&
         origins_before_removal(edits->cache, spec);
}

static void record_item(const struct deploy_edits *edits, const Model__ServiceSpec *spec, struct edited_spec *edited, struct api_plan_item *item) {
  struct declared current = declared_of_same_kind(edits->cache, spec);
  if (item->change == API_CHANGE_NONE && !field_origins_have_edits(current.origins))
    return;

  if (item->revision && (!current.revision || item->revision->number != current.revision->number))
    api_set_text(&item->revision->source, edits->author.source);

  AUTO_JSON json_t *before = declared_fields(current.spec, current.service);
  AUTO_JSON json_t *after = declared_fields(item->revision ? item->revision->spec : current.spec, item->service ? item->service : current.service);
  const struct field_change change = {.before = before, .after = after, .kept = edited->kept, .creates = !current.spec};
  if (current.spec && edits->author.kind != AUTHOR_EDIT) {
    edited->messages = edit_report_deploy(current.origins, current.revision, &edits->author, &change);
    unset_variables_report(edits->set, spec, &change, edited->messages);
  }

  const Model__FieldOrigins *restored = change.creates && edits->author.kind == AUTHOR_API ? origins_before_removal(edits->cache, spec) : NULL;
  AUTO_PB Model__FieldOrigins *origins =
      restored ? api_copy_or_new(restored, &model__field_origins__descriptor) : field_origins_after(current.origins, &edits->author, &change);
  if (item->service || item->job) {
    Model__FieldOrigins **stored = item->service ? &item->service->origins : &item->job->origins;
    pb_free(*stored);
    *stored = TAKE(origins);
  } else if (!pb_equal(&origins->base, (const ProtobufCMessage *)current.origins)) {
    edited->origins = TAKE(origins);
  }
}

void deploy_edits_record(struct deploy_edits *edits, struct api_plan *plan) {
  assert(plan->count >= edits->count); /* a plan starts with one item for each spec */

  for (size_t i = 0; i < edits->count; i++) {
    struct api_plan_item *item = &plan->items[i];
    record_item(edits, edits->set->services[i], &edits->specs[i], item);
    json_each(message, edits->specs[i].messages) {
      json_array_append_new(edits->warnings, json_sprintf("%s/%s: this deploy %s", item->project, item->name, json_as_text(message)));
    }
  }
  plan->edit_warnings = edits->warnings;

  for (size_t i = 0; i < plan->count; i++)
    if (plan->items[i].service && plan->items[i].revision)
      reverted_masking_carry(edits->cache, plan->items[i].service, plan->items[i].revision);
}

static void put_origins(const struct api_cache *cache, const struct api_plan_item *item, Model__FieldOrigins *origins, struct storec_txn *txn) {
  struct declared current = declared_find(cache, item->project, item->name);
  if (current.service) {
    Model__Service service = *current.service; /* shares its parts */
    service.origins = origins;
    api_put_service(txn, item->service_mod, &service);
    return;
  }

  assert(current.job);
  Model__Job job = *current.job; /* shares its parts */
  job.origins = origins;

  char key[KEY_MAX];
  key_service(key, KEY_JOBS, item->project, item->name);
  api_put_at(txn, key, item->service_mod, &job.base);
}

bool deploy_edits_writes(const struct deploy_edits *edits, size_t index) {
  return index < edits->count && edits->specs[index].origins;
}

bool deploy_edits_put(const struct deploy_edits *edits, const struct api_plan *plan, struct record_writer *writer, struct storec_txn *txn) {
  size_t records = 0, events = 0;
  for (size_t i = 0; i < edits->count; i++) {
    const struct api_plan_item *item = &plan->items[i];
    if (edits->specs[i].origins && records++ < WRITES_MAX)
      put_origins(edits->cache, item, edits->specs[i].origins, txn);

    json_each(message, edits->specs[i].messages) {
      if (item->change != API_CHANGE_NONE && events++ < WRITES_MAX)
        writer_service_event(writer, txn, edits->author.name, "deploy.merged", item->project, item->name, "the deploy %s", json_as_text(message));
    }
  }
  return records > 0;
}
