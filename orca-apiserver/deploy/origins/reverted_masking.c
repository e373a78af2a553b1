#include "orca-apiserver/deploy/origins/reverted_masking.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/rollout/checkpoint_gate.h"
#include "orca-apiserver/deploy/origins/declared_spec.h"
#include "orca-apiserver/deploy/origins/field_origins.h"
#include "orca-apiserver/state/dependencies/service_dependencies.h"

static const Model__PreviewRules *rules_of(const Model__ServiceSpec *spec) {
  static const Model__PreviewRules none = MODEL__PREVIEW_RULES__INIT;
  return spec && spec->preview ? spec->preview : &none;
}

static bool has_outdated_rules(const Model__Service *service, const Model__ServiceSpec *spec) {
  AUTO_JSON json_t *fields = declared_fields(spec, service);
  return field_origin_is_outdated(service->origins, fields, FIELD_MASK) || field_origin_is_outdated(service->origins, fields, FIELD_EMPTY_VOLUMES);
}

bool reverted_masking_rules(const struct api_cache *cache, const Model__Service *service, Model__PreviewRules *ret) {
  const Model__ServiceSpec *current = api_service_spec(cache, service);
  const Model__ServiceSpec *newest = api_spec(cache, service->project, service->name, service->last_revision);
  if (!newest || !has_outdated_rules(service, current) || has_outdated_rules(service, newest))
    return false;

  const Model__PreviewRules *source = rules_of(newest);
  *ret = *rules_of(current);
  ret->mask = source->mask;
  ret->n_mask = source->n_mask;
  ret->empty_volumes = source->empty_volumes;
  ret->n_empty_volumes = source->n_empty_volumes;
  return true;
}

/* Returns whether the field's newest entry has a value. */
static bool keeps_restored_image(const Model__Service *service) {
  return field_origin_is_outdated(service->origins, NULL, FIELD_RESTORED_IMAGE);
}

/* The same command can be a script in the image, which knows only the columns of its own version. */
static bool masks_with_older_image(const struct api_cache *cache, const Model__Service *service, const Model__Revision *running) {
  const Model__ServiceSpec *newest = api_spec(cache, service->project, service->name, service->last_revision);
  if (!newest || !rules_of(api_service_spec(cache, service))->n_mask)
    return false;
  if (keeps_restored_image(service))
    return true;
  if (data_restore_discarded(service->restored, service->last_revision) && running->number == service->restored->revision)
    return false;

  const Model__RevisionStatus *old = api_cache_revision_status(cache, service->project, service->name, running->number);
  const Model__RevisionStatus *next = api_cache_revision_status(cache, service->project, service->name, service->last_revision);
  bool tag_has_moved = old && next && strcmp(PB_STR(old->image), PB_STR(next->image)) != 0;
  return tag_has_moved || strcmp(PB_STR(running->spec->image), PB_STR(newest->image)) != 0;
}

static void accept_field(Model__Service *service, const Model__Revision *revision, const char *field) {
  AUTO_JSON json_t *fields = declared_fields(revision->spec, service);
  if (field_origin_is_outdated(service->origins, fields, field))
    field_origins_renew(&service->origins, revision->created_by, fields, field);
}

void reverted_masking_accept(Model__Service *service, const Model__Revision *revision) {
  accept_field(service, revision, FIELD_MASK);
  accept_field(service, revision, FIELD_EMPTY_VOLUMES);
  accept_field(service, revision, FIELD_RESTORED_IMAGE);
}

void reverted_masking_carry(const struct api_cache *cache, Model__Service *service, const Model__Revision *revision) {
  const Model__Service *stored = api_cache_service(cache, service->project, service->name, NULL);
  const Model__Revision *running = stored ? service_running_revision(cache, stored) : NULL;
  if (!running || revision->number == stored->revision)
    return;

  const char *image = PB_STR(revision->spec->image);
  bool is_replaced = revision->image_rebuilt || strcmp(image, PB_STR(running->spec->image)) != 0;
  if (is_replaced && keeps_restored_image(service))
    accept_field(service, revision, FIELD_RESTORED_IMAGE);
  if (is_replaced || !masks_with_older_image(cache, stored, running))
    return;

  AUTO_JSON json_t *fields = allocated(json_pack("{s:s}", FIELD_RESTORED_IMAGE, image));
  field_origins_renew(&service->origins, revision->created_by, fields, FIELD_RESTORED_IMAGE);
}

int reverted_masking_check(const struct api_cache *cache, const Model__Service *service, struct err *err) {
  const Model__Revision *running = service_running_revision(cache, service);
  bool has_older_image = running && masks_with_older_image(cache, service, running);
  if (has_older_image && running->number != service->revision)
    return err_set(err, ERR_UNPROCESSABLE,
                   "the last deploy of %s failed, and its earlier image may mask less: deploy a version whose `mask` covers the current data",
                   service->name);

  if (has_older_image || has_outdated_rules(service, api_service_spec(cache, service)))
    return err_set(err, ERR_UNPROCESSABLE,
                   "a rollback has restored an earlier image or rules of %s, which may mask less: deploy the newer version, or accept the "
                   "restored one with `orcactl redeploy %s/%s`",
                   service->name, service->project, service->name);
  return 0;
}
