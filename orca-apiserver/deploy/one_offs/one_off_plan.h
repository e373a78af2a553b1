/* Plans a one-off container: a task with the image, environment, secrets, networks and mounts of a service or job, which never receives traffic.
 * Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_DEPLOY_ONE_OFFS_ONE_OFF_PLAN_H
#define ORCA_APISERVER_DEPLOY_ONE_OFFS_ONE_OFF_PLAN_H

#include "orca-apiserver/state/records.h"

struct one_off_request {
  const char *source;
  /* A validated job with the task's project and name. Its command, entrypoint, env, user, workdir, memory, cpu, timeout and node override the
   * source's where they are set. */
  const Model__ServiceSpec *overrides;
  uint64_t revision; /* 0: the current one, or the last working one if that has failed or is not built yet */
  bool attached, with_stdin, tty, init, volumes;
  uint32_t rows, cols;
  const char *by;
  int64_t now_ms;
};

struct one_off_plan { /* owns everything */
  Model__Job *job;
  Model__Revision *revision;
  Model__RevisionStatus *image;      /* NULL: the source's image is not resolved yet */
  char *revision_note, *volume_note; /* what the user may not expect; NULL: nothing */
};

/* Release *ret with one_off_plan_fini(), also after a failure. */
int one_off_plan(const struct api_cache *cache, const struct one_off_request *request, struct one_off_plan *ret, struct err *err);
void one_off_plan_put(const struct api_cache *cache, const struct one_off_plan *plan, struct storec_txn *txn);
void one_off_plan_fini(struct one_off_plan *plan);

#endif
