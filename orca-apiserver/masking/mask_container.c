#include "orca-apiserver/masking/mask_container.h"

#include <assert.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/deploy/one_offs/one_off_plan.h"
#include "orca-apiserver/sandboxes/sandbox.h"
#include "orca-apiserver/state/job_runs.h"

/* The operation's ID keeps it apart from the names of the project's services. The caller frees it. */
static char *job_name(const struct mask_container *container) {
  return xasprintf("mask-%s-%zu", container->operation->id, container->index);
}

int mask_container_start(const struct mask_container *container, int64_t now_ms, struct storec_txn *txn, struct err *err) {
  const Model__MaskingWork *work = container->operation->masking;
  assert(container->index < work->n_services);
  const Model__MaskedService *service = work->services[container->index];

  Model__JobRules rules = MODEL__JOB_RULES__INIT;
  PB_SET(&rules, timeout_ms, service->timeout_ms);

  AUTO_FREE char *name = job_name(container);
  Model__ServiceSpec overrides = MODEL__SERVICE_SPEC__INIT;
  overrides.project = work->sandbox;
  overrides.name = name;
  overrides.entrypoint = service->mask;
  overrides.n_entrypoint = service->n_mask;
  overrides.job = &rules;

  const struct one_off_request request = {.source = service->name,
                                          .overrides = &overrides,
                                          .revision = SANDBOX_REVISION,
                                          .init = true,
                                          .volumes = true,
                                          .by = PB_STR(container->operation->by),
                                          .now_ms = now_ms};
  AUTO(one_off_plan_fini) struct one_off_plan plan = {0};
  if (one_off_plan(container->cache, &request, &plan, err) < 0)
    return -1;

  assert(plan.revision->spec->egress && !plan.revision->spec->egress->n_allow);
  one_off_plan_put(container->cache, &plan, txn);
  return 0;
}

const Model__JobRun *mask_container_run(const struct mask_container *container) {
  AUTO_FREE char *name = job_name(container);
  return api_last_run(container->cache, container->operation->masking->sandbox, name, false);
}
