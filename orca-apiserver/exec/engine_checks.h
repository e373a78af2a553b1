/* Runs a database engine's checks in an instance, one command after the other. A new leader starts them again. Threads: the loop's. */
#ifndef ORCA_APISERVER_EXEC_ENGINE_CHECKS_H
#define ORCA_APISERVER_EXEC_ENGINE_CHECKS_H

#include "common/spec/engines/engine.h"
#include "orca-apiserver/controllers/controller.h"

enum engine_verdict { ENGINE_PENDING, ENGINE_PASSED, ENGINE_FAILED, ENGINE_UNCHECKED };

struct engine_checks;

/* Waits until the server accepts connections, and checks that it uses the restored files and accepts the current password. With `integrity`, which is
 * only for sandboxes, it also checks dumps and all data. `method` is that of the restored backup. */
struct engine_checks *engine_checks_new(struct controller *controller, bool integrity, Model__BackupMethod method);
void engine_checks_free(struct engine_checks *checks); /* cancels the running command; accepts NULL */

/* Call it in every round until it returns another verdict than ENGINE_PENDING. The spec must have an engine. */
enum engine_verdict engine_checks_advance(struct engine_checks *checks, const Model__ServiceSpec *spec, const Model__Instance *instance);
const char *engine_checks_reason(const struct engine_checks *checks);    /* of ENGINE_FAILED and ENGINE_UNCHECKED; without secrets */
bool engine_checks_integrity_passed(const struct engine_checks *checks); /* even if a later check has a warning */

#endif
