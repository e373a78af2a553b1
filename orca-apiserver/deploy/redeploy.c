#include "orca-apiserver/deploy/redeploy.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/domains.h"
#include "orca-apiserver/deploy/deploy_jobs.h"
#include "orca-apiserver/deploy/deploy_plan.h"
#include "orca-apiserver/deploy/garbage_collection.h"
#include "orca-apiserver/deploy/origins/reverted_masking.h"
#include "orca-apiserver/deploy/process_change.h"
#include "orca-apiserver/deploy/stored_files.h"
#include "orca-apiserver/state/wanted_replicas.h"

int api_revision_allowed(const struct api_cache *cache, const Model__Service *s, uint64_t number, struct err *err) {
  const Model__Revision *r = api_cache_revision(cache, s->project, s->name, number);
  if (!r || !r->spec)
    return err_set(err, ERR_NOT_FOUND,
                   number > s->last_revision ? "%s/%s has no revision %" PRIu64 ": `orcactl history` lists all revisions"
                                             : "%s/%s no longer has revision %" PRIu64 ": only recent revisions are kept; see `orcactl history`",
                   s->project, s->name, number);
  return spec_check_all(r->spec, api_cache_cluster(cache, NULL), err);
}

uint64_t api_running_revision(const struct api_cache *cache, const Model__Service *s) {
  const Model__Rollout *r = api_cache_rollout(cache, s->project, s->name);
  Model__RolloutState state = r ? PB_GET(r, state, MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE) : MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE;
  bool back = state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLING_BACK || state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK;
  return back && PB_GET(r, revision, 0) == s->revision && PB_GET(r, stable_revision, 0) ? PB_GET(r, stable_revision, 0) : s->revision;
}

int api_restart(struct record_writer *writer, const char *actor, bool (*sees)(void *arg, const char *project), void *arg, Model__Service *s,
                struct storec_txn *txn, struct err *err) {
  const struct api_cache *cache = writer->cache;
  uint64_t wanted = s->revision, runs = api_running_revision(cache, s);
  if (api_revision_allowed(cache, s, runs, err) < 0)
    return -1;
  if (runs != wanted && api_domains_free(cache, api_spec(cache, s->project, s->name, runs), sees, arg, err) < 0)
    return -1;

  PB_SET(s, revision, runs);
  PB_SET(s, generation, s->generation + 1);
  PB_SET(s, stopped, 0);
  if (runs == wanted) {
    writer_service_event(writer, txn, actor, "service.restarted", s->project, s->name, "replacing all instances");
    return 0;
  }

  writer_serialize_spec_change(writer, txn);
  writer_service_event(writer, txn, actor, "service.restarted", s->project, s->name,
                       "replacing all instances with the running revision %" PRIu64 ", because revision %" PRIu64 " failed", runs, wanted);
  return 0;
}

int api_redeploy(struct record_writer *writer, const char *actor, Model__Service *s, struct storec_txn *txn, char id[DEPLOY_ID_MAX],
                 struct err *err) {
  if (api_revision_allowed(writer->cache, s, s->revision, err) < 0)
    return -1;
  const Model__Revision *current = api_cache_revision(writer->cache, s->project, s->name, s->revision);
  Model__Revision *r = api_plan_revision(s, current->spec, actor, writer_now_ms(writer));
  if (id)
    reverted_masking_accept(s, r);
  else
    reverted_masking_carry(writer->cache, s, r);

  const Model__Revision *parent = process_parent_revision(writer->cache, process_parent(writer->cache, r->spec, NULL));
  process_record_image(writer->cache, r, spec_follows(r->spec, parent) ? parent : NULL);
  PB_SET(r, force_pull, 1);
  PB_SET(s, stopped, 0);
  wake_for_rollout(s);
  api_plan_put_revision(writer->cache, r, txn);

  AUTO_PB Model__Deploy *record = deploy_new(writer, "redeploy", actor);
  deploy_add_service(record, writer->cache, "redeploy", s, r->spec);
  process_deploy_children(&(struct process_change){.writer = writer, .parent = r, .record = record, .txn = txn});
  deploy_put(record, txn, id);

  model__revision__free_unpacked(r, NULL);
  api_gc_revisions(writer->cache, s->project, s->name, txn);
  api_files_sweep(writer->cache, NULL, txn);
  writer_service_event(writer, txn, actor, "service.redeployed", s->project, s->name, "revision %" PRIu64 " pulls %s again", s->revision,
                       PB_STR(current->spec->image));
  return 0;
}

int api_deploy_image(struct record_writer *writer, const Model__Service *old, uint64_t mod, const char *image, struct commit commit,
                     const char *actor, struct storec_txn *txn, struct err *err) {
  const Model__Revision *current = api_cache_revision(writer->cache, old->project, old->name, old->revision);
  if (!current || !current->spec)
    return err_set(err, ERR_NOT_FOUND, "%s/%s has no current revision", old->project, old->name);
  Model__ServiceSpec changed = *current->spec; /* shares its parts */
  char key[KEY_MAX];
  changed.image = (char *)(uintptr_t)image;

  /* An automatic deploy must not accept the masking rules that a rollback has restored. */
  Model__PreviewRules rules;
  if (reverted_masking_rules(writer->cache, old, &rules))
    changed.preview = &rules;

  Model__Service *s = (Model__Service *)(void *)pb_clone(&old->base);
  Model__Revision *r = api_plan_revision(s, &changed, actor, writer_now_ms(writer));
  reverted_masking_carry(writer->cache, s, r);
  revision_set_commit(r, commit);
  process_record_image(writer->cache, r, NULL);
  PB_SET(s, updated_ms, writer_now_ms(writer));
  wake_for_rollout(s);

  AUTO_PB Model__Deploy *record = deploy_new(writer, "image", actor);
  api_set_text(&record->commit, r->commit);
  api_set_text(&record->subject, r->subject);
  if (!changed.build || !deploy_follows(writer->cache, s->project, s->name, UINT64_MAX)) /* else that deploy goes on with this image */
    deploy_add_service(record, writer->cache, "update", s, r->spec);
  process_deploy_children(
      &(struct process_change){.writer = writer, .parent = r, .record = record, .txn = txn, .continues_deploys = changed.build != NULL});
  if (record->n_services)
    deploy_put(record, txn, NULL);

  key_service(key, KEY_SERVICES, s->project, s->name);
  storec_if_mod_revision(txn, key, mod);
  storec_put_message(txn, key, &s->base, 0);
  api_plan_put_revision(writer->cache, r, txn);
  api_gc_revisions(writer->cache, s->project, s->name, txn);
  model__revision__free_unpacked(r, NULL);
  model__service__free_unpacked(s, NULL);
  return 0;
}

void api_deploy_job_image(const struct api_cache *cache, const Model__ServiceSpec *spec, const char *image, struct commit commit, const char *actor,
                          int64_t now_ms, struct storec_txn *txn) {
  struct api_plan_item item = {.change = API_CHANGE_UPDATE};
  Model__ServiceSpec changed = *spec; /* shares its parts */
  changed.image = PB_BORROW(image);
  snprintf(item.project, sizeof item.project, "%s", spec->project);
  snprintf(item.name, sizeof item.name, "%s", spec->name);
  const Model__Job *old = api_cache_job(cache, spec->project, spec->name, &item.service_mod);
  item.job = api_job_new_revision(cache, old, &changed, actor, now_ms, &item.revision);
  revision_set_commit(item.revision, commit);
  api_plan_put_job(cache, &item, txn);
  pb_free(item.job);
  pb_free(item.revision);
}
