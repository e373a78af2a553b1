#include "orca-apiserver/checkpoints/checkpoint_notes.h"

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/rollout/checkpoint_gate.h"
#include "orca-apiserver/checkpoints/default_checkpoint.h"
#include "orca-apiserver/state/checkpoints/checkpoint_records.h"
#include "orca-apiserver/views/deploy_result.h"

#define LIST_MAX 8192u

static const Model__Checkpoint *checkpoint_of(const struct api_cache *cache, const Model__DeployedService *entry) {
  const Model__Checkpoint *newest = NULL;
  struct api_records all = api_records_of_project(cache, API_CHECKPOINTS, entry->project);
  for (const Model__Checkpoint *checkpoint; (checkpoint = api_next(&all));) {
    const Model__CheckpointMember *member = checkpoint->complete ? checkpoint_member(cache, checkpoint, entry->name) : NULL;
    bool has_waited = member && member->target == entry->revision && (entry->job || member->attempt == entry->generation);
    if (has_waited && checkpoint_kind(checkpoint) != CHECKPOINT_UNDO && (!newest || checkpoint->order > newest->order))
      newest = checkpoint;
  }
  return newest;
}

static const char *join(char *const *list, size_t count, struct buf *text) {
  for (size_t i = 0; i < count; i++)
    buf_printf(text, "%s%s", i ? ", " : "", list[i]);
  return buf_str(text);
}

static const char *first_owner(const Model__Checkpoint *checkpoint) {
  for (size_t i = 0; i < checkpoint->n_members; i++)
    if (checkpoint->members[i]->owner)
      return checkpoint->members[i]->name;
  return "";
}

static void note_default(const struct api_cache *cache, Model__DeployedService *entry, const Model__Checkpoint *checkpoint) {
  AUTO_FREE char *problem = checkpoint_default_problem(cache, checkpoint, entry->name);
  bool has_default = checkpoint_get(cache, checkpoint->project, checkpoint->follows) && !problem;
  AUTO_FREE char *choice = has_default ? xasprintf("defaults to the older checkpoint %s", checkpoint->follows) : xstrdup("has no default checkpoint");
  deploy_add_note(entry,
                  "an earlier deploy did not complete and may have changed that data, so `orcactl rollback %s/%s --with-data` %s: "
                  "to select this deploy's, add `--checkpoint %s`",
                  entry->project, entry->name, choice, checkpoint->id);
}

static void note_contents(const struct api_cache *cache, Model__DeployedService *entry, const Model__Checkpoint *checkpoint) {
  AUTO_BUF struct buf volumes = BUF_INIT(LIST_MAX), uncovered = BUF_INIT(LIST_MAX);
  deploy_add_note(entry, "checkpoint %s has the data from before this deploy (volumes: %s)", checkpoint->id,
                  join(checkpoint->volumes, checkpoint->n_volumes, &volumes));
  if (checkpoint_kind(checkpoint) == CHECKPOINT_RETRY)
    note_default(cache, entry, checkpoint);
  if (checkpoint->n_uncovered)
    deploy_add_note(entry, "checkpoint %s does not cover: %s", checkpoint->id, join(checkpoint->uncovered, checkpoint->n_uncovered, &uncovered));
}

/* A service that asks for checkpoints must not appear protected if it is not. */
static void note_missing(const struct api_cache *cache, Model__DeployedService *entry) {
  const Model__Service *service = api_cache_service(cache, entry->project, entry->name, NULL);
  const Model__CheckpointVerdict *verdict = service ? service->checkpoint : NULL;
  if (!verdict || verdict->error || verdict->revision != entry->revision || verdict->attempt != entry->generation)
    return;
  if (strcmp(PB_STR(entry->action), "create") == 0 || api_record(cache, API_PREVIEWS, entry->project, NULL))
    return;

  if (spec_takes_checkpoints(api_service_spec(cache, service)))
    deploy_add_note(entry, "no checkpoint was taken, so `orcactl rollback --with-data` cannot return to the data from just before this deploy");
}

void checkpoint_notes_add(const struct api_cache *cache, Model__Deploy *deploy) {
  struct api_smap named = {0}, hinted = {0};
  for (size_t i = 0; i < deploy->n_services; i++) {
    Model__DeployedService *entry = deploy->services[i];
    if (!entry->rolls || strcmp(PB_STR(entry->action), "rollback") == 0)
      continue;

    const Model__Checkpoint *checkpoint = checkpoint_of(cache, entry);
    if (!checkpoint) {
      note_missing(cache, entry);
      continue;
    }

    api_set_text(&entry->checkpoint, checkpoint->id);
    if (!api_smap_has(&named, checkpoint->id))
      note_contents(cache, entry, checkpoint);
    api_smap_slot(&named, checkpoint->id);

    if (entry->result < MODEL__DEPLOY_RESULT__DEPLOY_BLOCKED || api_smap_has(&hinted, checkpoint->id) ||
        deploy_met_data_rollback(cache, deploy, entry))
      continue;

    const Model__CheckpointMember *member = checkpoint_member(cache, checkpoint, entry->name);
    const char *owner = member->owner ? entry->name : first_owner(checkpoint);
    AUTO_FREE char *problem = checkpoint_default_problem(cache, checkpoint, owner);
    AUTO_FREE char *option = problem ? xasprintf(" --checkpoint %s", checkpoint->id) : NULL;
    deploy_add_note(entry, "data is not rolled back automatically: to restore it, run `orcactl rollback %s/%s --with-data%s`", entry->project, owner,
                    PB_STR(option));
    api_smap_slot(&hinted, checkpoint->id);
  }

  api_smap_clear(&named, NULL);
  api_smap_clear(&hinted, NULL);
}
