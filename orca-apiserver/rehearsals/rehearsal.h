/* A rehearsal is an operation that starts changed services in a sandbox, on a snapshot of production's data.
 *
 *   phase     what happens
 *   plan      only for an image update: it waits for earlier rehearsals, and creates its sandbox
 *   start     the sandbox copies the data, runs the migrations and starts the services
 *   check     the services must stay ready and pass their smoke tests
 *   logs      the report is completed. The next project's sandbox follows
 *   cleanup   the sandboxes are removed. An image update that has passed is deployed
 *
 * controllers/operations/rehearse.c advances it. Threads: pure functions. */
#ifndef ORCA_APISERVER_REHEARSALS_REHEARSAL_H
#define ORCA_APISERVER_REHEARSALS_REHEARSAL_H

#include "orca-apiserver/state/dependencies/service_dependencies.h"
#include "orca-apiserver/state/operations/operation.h"
#include "orca-apiserver/state/record_writer.h"

#define REHEARSAL(result) MODEL__REHEARSAL_RESULT__REHEARSAL_##result
#define REHEARSAL_NONE "none" /* in place of an ID: the deploy starts nothing that needs a rehearsal */
#define REHEARSAL_PHASE_PLAN "plan"
#define REHEARSAL_PHASE_START "start"
#define REHEARSAL_PHASE_CHECK "check"
#define REHEARSAL_PHASE_LOGS "logs"
#define REHEARSAL_STEP_COPY "copy"
#define REHEARSAL_STEP_START "start"
#define REHEARSAL_STEP_SMOKE_TEST "smoke-test"
#define REHEARSAL_FINGERPRINT_MAX 65

struct rehearsed_change {        /* of one project */
  struct dependency_scope scope; /* the project after the change */
  const char **names;            /* the services and jobs that the change starts or may disconnect; the texts are borrowed */
  size_t count, size;
  char obstacle[256]; /* why a sandbox cannot test it, with a remedy. If this is set, `names` may include removed services */
};

void rehearsed_change_add(struct rehearsed_change *change, const char *name);
void rehearsed_change_fini(struct rehearsed_change *change);
/* Whether `rehearse = true` applies: the change concerns a service with that key, or one of its processes or dependencies. */
bool rehearsed_change_is_required(const struct rehearsed_change *change);

Model__Operation *rehearsal_new(const struct api_cache *cache, const char *by, bool automatic, int64_t now_ms);
/* Adds the change's sandbox to the operation and the transaction. After an error, conclude the rehearsal and store it, which cleans up. */
int rehearsal_add_change(struct record_writer *writer, Model__Operation *operation, const struct rehearsed_change *change, struct storec_txn *txn,
                         struct err *err);
void rehearsal_add_note(Model__Operation *operation, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Adds a note with the changed settings that make no difference in a sandbox. */
void rehearsal_note_omitted_settings(Model__Operation *operation, const Model__ServiceSpec *before, const Model__ServiceSpec *after);
/* A service usually starts even if it still uses the old path. */
void rehearsal_note_moved_volumes(Model__Operation *operation, const Model__ServiceSpec *before, const Model__ServiceSpec *after);
/* Records a result other than a pass. */
void rehearsal_reject(Model__Operation *operation, Model__RehearsalResult result, const char *reason);

Model__RehearsedService *rehearsal_find_service(const Model__RehearsalWork *work, const char *project, const char *name); /* NULL: none */
/* Makes the revision run the rehearsed images, even if their tags have moved. Call it after adding the revision to the transaction. */
void rehearsal_pin_images(const Model__RehearsedService *service, uint64_t revision, struct storec_txn *txn);
/* Updates the fingerprint, which starts as "", with the specs, secret values and production revisions of the project's rehearsed services. */
void rehearsal_fingerprint(const Model__RehearsalWork *work, const struct dependency_scope *scope, char fingerprint[REHEARSAL_FINGERPRINT_MAX]);

#endif
