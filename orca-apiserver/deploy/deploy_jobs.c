#include "orca-apiserver/deploy/deploy_jobs.h"

#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/deploy/deploy_plan.h"
#include "orca-apiserver/deploy/garbage_collection.h"

void api_plan_put_job(const struct api_cache *cache, const struct api_plan_item *item, struct storec_txn *txn) {
  char key[KEY_MAX];
  if (item->change == API_CHANGE_REMOVE) {
    api_job_purge(cache, item->project, item->name, item->service_mod, txn);
    return;
  }
  key_service(key, KEY_SERVICES, item->project, item->name);
  if (!item->takes_over)
    storec_if_mod_revision(txn, key, 0);
  key_service(key, KEY_JOBS, item->project, item->name);
  storec_if_mod_revision(txn, key, item->service_mod);
  storec_put_message(txn, key, &item->job->base, 0);
  if (!item->revision)
    return;
  api_plan_put_revision(cache, item->revision, txn);
  api_gc_revisions(cache, item->project, item->name, txn);
}

void api_job_suspend(const Model__Job *job, uint64_t mod, int64_t now_ms, struct storec_txn *txn) {
  Model__Job suspended = *job; /* shares its parts */
  char key[KEY_MAX];
  PB_SET(&suspended, suspended, 1);
  PB_SET(&suspended, updated_ms, now_ms);
  key_service(key, KEY_JOBS, job->project, job->name);
  storec_if_mod_revision(txn, key, mod);
  storec_put_message(txn, key, &suspended.base, 0);
}

void api_job_purge(const struct api_cache *cache, const char *project, const char *name, uint64_t mod, struct storec_txn *txn) {
  char key[KEY_MAX];
  key_service(key, KEY_JOBS, project, name);
  storec_if_mod_revision(txn, key, mod);
  storec_delete(txn, key);
  api_gc_purge_revisions(cache, project, name, txn);
}
