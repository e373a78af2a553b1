/* One step of a sandbox; sandboxes/sandbox.h has the phases. Threads: the loop's. */
#ifndef ORCA_APISERVER_CONTROLLERS_SANDBOXES_SANDBOX_STEP_H
#define ORCA_APISERVER_CONTROLLERS_SANDBOXES_SANDBOX_STEP_H

#include "orca-apiserver/exec/database_checks.h"
#include "orca-apiserver/sandboxes/sandbox.h"

#define PHASE(name) MODEL__SANDBOX_PHASE__SANDBOX_##name

struct step {
  const struct controller_context *ctx;
  const Model__Project *project;
  const Model__Sandbox *sandbox;
  int64_t now_ms;
  struct storec_txn *txn;
  struct database_checks *checks;
};

/* service: the one that does not work on its data; NULL if the cause lies in the cluster. */
void sandbox_fail(const struct step *s, const char *service, const char *error);

void sandbox_advance_queue(const struct step *s); /* these two: sandbox_copy.c */
void sandbox_advance_copy(const struct step *s);
void sandbox_advance_start(const struct step *s); /* sandbox_start.c */

#endif
