/* The results of canary steps, canary analysis and image prefetches that a Service records. Threads: pure functions. */
#ifndef ORCA_APISERVER_DEPLOY_ROLLOUT_VERDICTS_H
#define ORCA_APISERVER_DEPLOY_ROLLOUT_VERDICTS_H

#include "common/bus/pb.h"
#include "proto/model.pb-c.h"

/* For a revision that is rolled out again: a canary starts at its first step, and a stop-first rollout prefetches its images. Frees nothing. */
static inline void rollout_verdicts_clear(Model__Service *service) {
  PB_SET(service, stepped_revision, 0);
  PB_SET(service, withdrawn_revision, 0);
}

#endif
