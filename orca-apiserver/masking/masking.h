/* A preview with data waits for a `preview-data` operation, which masks a copy of production's data in a sandbox.
 *
 *   phase     what happens
 *   restore   the sandbox starts production's revisions on the latest backups
 *   stop      the applications that could write to the copied data stop
 *   mask      each masking command runs once: in the container of a database server, or else in a one-off container
 *   sanitize  the other services stop. Each database then erases deleted rows, and gets the preview's passwords
 *   scrub     the databases stop, and the nodes scrub and flush the volumes. One transaction then gives them to the preview
 *   cleanup   after a failure or cancellation: the sandbox is deleted
 *
 * Nothing is deployed into the preview until that transaction has set PreviewData.ready. controllers/operations/preview_data.c advances the
 * operation. Threads: pure functions. */
#ifndef ORCA_APISERVER_MASKING_MASKING_H
#define ORCA_APISERVER_MASKING_MASKING_H

#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/deploy/preview_request.h"
#include "orca-apiserver/state/operations/masking_phases.h"

/* Adds the preview and the sandbox to the transaction, and fills in the new operation, which the caller stores. */
int masking_begin(struct record_writer *writer, const struct keyring *ring, const struct preview_wish *wish, Model__Operation *operation,
                  struct storec_txn *txn, struct err *err);

/* Returns the preview that waits for the operation's data, or NULL if it may no longer get any. */
const Model__Preview *masking_preview(const struct api_cache *cache, const Model__Operation *operation, int64_t now_ms, struct err *err);

#endif
