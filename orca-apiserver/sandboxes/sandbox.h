/* A sandbox is a temporary project with isolated copies of services on restored volumes. The ordinary scheduler, agents and restore operation do
 * its work. All of its state is in Project.sandbox, so any leader can continue.
 *
 *   phase     what happens                                                         next
 *   QUEUED    it waits for other sandboxes on its nodes, and for busy volumes      COPYING, STARTING, FAILED
 *   COPYING   a snapshot of production's volumes is taken, and handed over         STARTING, FAILED
 *   STARTING  each service in turn is restored, started and awaited                RUNNING, FAILED
 *   RUNNING   the owner runs its checks                                            REMOVING when the owner releases it; FAILED
 *   FAILED    the owner reads the error                                            REMOVING when the owner releases it, or after the deadline
 *   REMOVING  services, backup records and volumes are deleted, then the project
 *
 * controllers/sandboxes/ advances it. Threads: pure functions. */
#ifndef ORCA_APISERVER_SANDBOXES_SANDBOX_H
#define ORCA_APISERVER_SANDBOXES_SANDBOX_H

#include "orca-apiserver/sandboxes/sandbox_plan.h"
#include "orca-apiserver/state/record_writer.h"

#define SANDBOX_REVISION 1 /* of all its services and jobs */

/* Whether a sandbox can run on the node. */
int sandbox_check_node(const struct api_cache *cache, const char *node, struct err *err);
/* Fails if an agent has killed the sandbox's instances to protect a disk. */
int sandbox_check_not_stopped(const struct api_cache *cache, const char *name, struct err *err);
/* A node runs one sandbox at a time, which bounds the memory and disk space that production loses. The oldest queued sandbox goes first. Fails with
 * ERR_BUSY until it is the turn of `own`, which is NULL for a sandbox that does not exist yet. */
int sandbox_check_turn(const struct api_cache *cache, const Model__Project *own, const char *node, struct err *err);
/* A rehearsal uses its sandboxes in turn, so a later one must not occupy a node first. */
bool sandbox_is_due(const struct api_cache *cache, const Model__Project *project);

/* Adds a new sandbox to the transaction, and returns its name. sandbox_check_turn() must have succeeded. */
int sandbox_create(struct record_writer *writer, const struct sandbox_plan *plan, const char *owner, const char *node, struct storec_txn *txn,
                   char ret_name[64], struct err *err);

/* The same for a plan of sandbox_plan_for_services(). The sandbox waits for its turn, and is removed when the operation ends. Store both in one
 * transaction, and call writer_serialize_spec_change() for it. */
int sandbox_enqueue(struct record_writer *writer, const struct sandbox_plan *plan, const char *operation, struct storec_txn *txn, char ret_name[64],
                    struct err *err);

const char *sandbox_node_of(const Model__Sandbox *sandbox, const Model__SandboxService *entry);
/* Returns the spec of a service or job in the sandbox, or NULL. */
const Model__ServiceSpec *sandbox_spec_of(const struct api_cache *cache, const char *sandbox, const char *name);

const Model__Project *sandbox_get(const struct api_cache *cache, const char *name); /* NULL: there is no such sandbox */
void sandbox_put(const struct api_cache *cache, const Model__Project *project, const Model__Sandbox *changed, struct storec_txn *txn);
void sandbox_release(const struct api_cache *cache, const Model__Project *project, struct storec_txn *txn);

#endif
