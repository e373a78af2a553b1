/* Stops and resumes the services and jobs of a data rollback. Threads: pure functions. */
#ifndef ORCA_APISERVER_STATE_CHECKPOINTS_CLIENT_STOP_H
#define ORCA_APISERVER_STATE_CHECKPOINTS_CLIENT_STOP_H

#include "orca-apiserver/state/records.h"

/* mod: the record's revision in the store. Both skip the write if the record is already in that state. A paused service stays stopped. */
void client_set_service_stopped(const Model__Service *service, uint64_t mod, bool stopped, int64_t now_ms, struct storec_txn *txn);
void client_set_job_stopped(const Model__Job *job, uint64_t mod, bool stopped, int64_t now_ms, struct storec_txn *txn);

#endif
