#include "orca-apiserver/state/checkpoints/client_stop.h"

#include "common/bus/pb.h"

void client_set_service_stopped(const Model__Service *service, uint64_t mod, bool stopped, int64_t now_ms, struct storec_txn *txn) {
  if ((bool)service->stopped == stopped)
    return;

  Model__Service changed = *service; /* shares its parts */
  PB_SET(&changed, stopped, stopped || service->paused);
  PB_SET(&changed, updated_ms, now_ms);
  api_put_service(txn, mod, &changed);
}

void client_set_job_stopped(const Model__Job *job, uint64_t mod, bool stopped, int64_t now_ms, struct storec_txn *txn) {
  if ((bool)job->suspended == stopped)
    return;

  Model__Job changed = *job; /* shares its parts */
  PB_SET(&changed, suspended, stopped);
  PB_SET(&changed, updated_ms, now_ms); /* prevents a catch-up run */

  char key[KEY_MAX];
  key_service(key, KEY_JOBS, job->project, job->name);
  api_put_at(txn, key, mod, &changed.base);
}
