#include "orca-apiserver/deploy/previews/reverted_masking.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/rollout/checkpoint_gate.h"
#include "orca-apiserver/state/dependencies/service_dependencies.h"
#include "orca-apiserver/state/deploy_records.h"

static const Model__PreviewRules *rules_of(const Model__ServiceSpec *spec) {
  static const Model__PreviewRules none = MODEL__PREVIEW_RULES__INIT;
  return spec && spec->preview ? spec->preview : &none;
}

static bool changes_masking(const Model__DeployedService *entry) {
  const char *keys = PB_STR(entry->changes);
  if (entry->returned && strstr(keys, " more")) /* the list is truncated */
    return true;
  return strcmp(PB_STR(entry->action), "rollback") != 0 && (strstr(keys, "preview.mask") || strstr(keys, "preview.empty_volumes"));
}

/* Returns the last deploy that changed the masking rules since the current revision became the wanted one, or NULL. */
static const Model__DeployedService *last_rules_edit(const struct api_cache *cache, const Model__Service *service) {
  size_t count;
  AUTO_FREE const Model__Deploy **all = deploys_by_age(cache, &count);
  for (size_t i = 0; i < count; i++) {
    const Model__DeployedService *entry = deploy_find_service(all[i], service->project, service->name);
    if (entry && (entry->revision != service->revision || entry->created_ms != service->created_ms))
      return NULL;
    if (entry && changes_masking(entry))
      return entry;
  }
  return NULL;
}

static Model__PreviewRules with_masking_of(const Model__PreviewRules *base, const Model__PreviewRules *source) {
  Model__PreviewRules rules = *base; /* shares its parts */
  rules.mask = source->mask;
  rules.n_mask = source->n_mask;
  rules.empty_volumes = source->empty_volumes;
  rules.n_empty_volumes = source->n_empty_volumes;
  return rules;
}

static bool same_masking(const Model__PreviewRules *a, const Model__PreviewRules *b) {
  const Model__PreviewRules merged = with_masking_of(a, b);
  return pb_equal(&merged.base, &a->base);
}

bool reverted_masking_rules(const struct api_cache *cache, const Model__Service *service, Model__PreviewRules *ret) {
  const Model__PreviewRules *current = rules_of(api_service_spec(cache, service));
  const Model__ServiceSpec *newest = api_spec(cache, service->project, service->name, service->last_revision);
  if (!newest || same_masking(current, rules_of(newest)))
    return false;

  const Model__DeployedService *edit = last_rules_edit(cache, service);
  if (edit && !edit->returned) /* they were deployed after the rollback */
    return false;

  *ret = with_masking_of(current, rules_of(newest));
  return true;
}

/* The same command can be a script in the image, which knows only the columns of its own version. */
static bool masks_with_older_image(const struct api_cache *cache, const Model__Service *service, const Model__Revision *running) {
  const Model__ServiceSpec *newest = api_spec(cache, service->project, service->name, service->last_revision);
  if (!newest || !rules_of(api_service_spec(cache, service))->n_mask)
    return false;
  if (data_restore_discarded(service->restored, service->last_revision) && running->number == service->restored->revision)
    return false;

  const Model__RevisionStatus *old = api_cache_revision_status(cache, service->project, service->name, running->number);
  const Model__RevisionStatus *next = api_cache_revision_status(cache, service->project, service->name, service->last_revision);
  bool tag_has_moved = old && next && strcmp(PB_STR(old->image), PB_STR(next->image)) != 0;
  return tag_has_moved || strcmp(PB_STR(running->spec->image), PB_STR(newest->image)) != 0;
}

/* A failed atomic deploy reverts rules within a revision, and keeps no copy of the newer ones. */
static bool was_reverted_in_place(const struct api_cache *cache, const Model__Service *service) {
  const Model__DeployedService *edit = last_rules_edit(cache, service);
  return edit && edit->returned;
}

int reverted_masking_check(const struct api_cache *cache, const Model__Service *service, struct err *err) {
  const Model__Revision *running = service_running_revision(cache, service);
  bool has_older_image = running && masks_with_older_image(cache, service, running);
  if (has_older_image && running->number != service->revision)
    return err_set(err, ERR_UNPROCESSABLE,
                   "the last deploy of %s failed, and its earlier image may mask less: deploy a version whose `mask` covers the current data",
                   service->name);

  Model__PreviewRules newest;
  if (has_older_image || reverted_masking_rules(cache, service, &newest) || was_reverted_in_place(cache, service))
    return err_set(err, ERR_UNPROCESSABLE,
                   "a rollback has restored an earlier image or rules of %s, which may mask less: deploy the newer version, or accept the "
                   "restored one with `orcactl redeploy %s/%s`",
                   service->name, service->project, service->name);
  return 0;
}
