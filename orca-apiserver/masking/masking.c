#include "orca-apiserver/masking/masking.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/string_match.h"
#include "orca-apiserver/access/projects.h"
#include "orca-apiserver/deploy/previews/preview_spec.h"
#include "orca-apiserver/masking/masking_plan.h"
#include "orca-apiserver/sandboxes/sandbox.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/operations/operation.h"
#include "orca-apiserver/state/wanted_replicas.h"

static int check_enabled(const struct api_cache *cache, const char *project, struct err *err) {
  if (project_preview_data(cache, project) != MODEL__PREVIEW_DATA_ACCESS__PREVIEW_DATA_OFF)
    return 0;
  return err_set(err, ERR_DENIED, "previews with data are disabled for %s: an admin can enable them with `orcactl preview data team -p %s`", project,
                 project);
}

static int check_wish(const struct api_cache *cache, const struct preview_wish *wish, struct err *err) {
  if (check_enabled(cache, wish->from, err) < 0)
    return -1;

  /* Git hosts publish the commits of forks under refs such as refs/pull/7/head. */
  if (wish->fork || wish->number || starts_with(PB_STR(wish->branch), "refs/"))
    return err_set(err, ERR_DENIED, "a pull request may come from a fork, so it cannot have a preview with data: specify a branch name");

  /* An unreachable master of an earlier release could return, and deploy the preview without waiting for its data. */
  if (!all_nodes_have_feature_level(cache, FEATURE_LEVEL_CHECKPOINTS))
    return err_set(err, ERR_CONFLICT, "a node runs an earlier release, which has no previews with data: finish `orcactl update` first");
  return 0;
}

static bool has_copied_volume(const struct masking_plan *plan, const Model__ServiceSpec *spec) {
  for (size_t i = 0; i < plan->work->n_volumes; i++)
    if (api_spec_volume(spec, plan->work->volumes[i]))
      return true;
  return false;
}

/* The volumes stay where they are restored. */
static int check_nodes(const struct api_cache *cache, const struct masking_plan *plan, const char *preview, struct err *err) {
  for (const struct sandbox_entry *entry = plan->sandbox.entries; entry < plan->sandbox.entries + plan->sandbox.count; entry++) {
    const Model__Node *node = api_cache_node(cache, entry->node, NULL);
    if (node && has_copied_volume(plan, entry->revision->spec) && !node_takes_project(node, preview))
      return err_set(err, ERR_UNPROCESSABLE,
                     "the data of %s is on node %s, which is reserved for certain projects and runs no previews: move the volume",
                     entry->revision->name, node->name);
  }
  return 0;
}

static void add_steps(Model__Operation *operation, const struct masking_plan *plan) {
  const Model__MaskingWork *work = plan->work;
  operation_add_step(operation, MASKING_RESTORE, operation_project(operation));

  for (size_t i = 0; i < work->n_services; i++)
    if (plan->must_stop[i])
      operation_add_step(operation, MASKING_STOP, work->services[i]->name);

  for (size_t i = 0; i < work->n_services; i++)
    if (work->services[i]->n_mask)
      operation_add_step(operation, MASKING_MASK, work->services[i]->name);

  for (size_t i = 0; i < work->n_services; i++) {
    const Model__Volume *data = masking_database_volume(plan->sandbox.entries[i].revision->spec);
    if (data && names_contain(work->volumes, work->n_volumes, data->source))
      operation_add_step(operation, MASKING_SANITIZE, work->services[i]->name);
  }

  for (size_t i = 0; i < work->n_volumes; i++)
    operation_add_step(operation, MASKING_SCRUB, work->volumes[i]);
}

int masking_begin(struct record_writer *writer, const struct keyring *ring, const struct preview_wish *wish, Model__Operation *operation,
                  struct storec_txn *txn, struct err *err) {
  AUTO(masking_plan_fini) struct masking_plan plan = {0};
  if (check_wish(writer->cache, wish, err) < 0)
    return -1;
  if (masking_plan_make(writer->cache, ring, wish->from, &plan, err) < 0)
    return -1;
  if (check_nodes(writer->cache, &plan, wish->name, err) < 0)
    return -1;

  struct preview_wish with_data = *wish;
  with_data.data = plan.data;
  plan.data->operation = xstrdup(operation->id);
  if (preview_request(writer, &with_data, txn, err) < 0)
    return -1;

  char sandbox[64];
  if (sandbox_enqueue(writer, &plan.sandbox, operation->id, txn, sandbox, err) < 0)
    return -1;

  api_set_text(&operation->subject, wish->name);
  operation_add_project(operation, wish->from);
  operation_set_phase(operation, MASKING_RESTORE, writer_now_ms(writer));
  add_steps(operation, &plan);
  plan.work->sandbox = xstrdup(sandbox);
  operation->masking = TAKE(plan.work);
  return 0;
}

const Model__Preview *masking_preview(const struct api_cache *cache, const Model__Operation *operation, int64_t now_ms, struct err *err) {
  const Model__Preview *preview = preview_get(cache, PB_STR(operation->subject), NULL);

  /* Another preview may have taken the name since. */
  bool is_own = preview && preview->data && strcmp(PB_STR(preview->data->operation), operation->id) == 0;
  if (!is_own || preview->state != MODEL__PREVIEW_STATE__PREVIEW_WANTED || (preview->expires_ms && preview->expires_ms < now_ms)) {
    err_set(err, ERR_NOT_FOUND, "the preview was removed, has expired or has failed");
    return NULL;
  }
  return check_enabled(cache, preview->from, err) < 0 ? NULL : preview;
}
