/* Decisions for the transaction that stores a finished build. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_CONTROLLERS_BUILDS_BUILD_END_H
#define ORCA_APISERVER_CONTROLLERS_BUILDS_BUILD_END_H

#include "orca-apiserver/state/record_writer.h"

/* Returns whether another writer has failed or deleted the build, so that its run must store nothing more. stored may be NULL. */
bool build_is_revoked(const Model__Build *stored, const Model__Build *own);

/* Marks a successful build as failed if rolling out its image could undo a later rollback. Returns whether it did. */
bool build_yield_to_rollback(const struct api_cache *cache, Model__Build *build);

/* Adds the deletion of the service's oldest build records to txn. */
void build_forget_old(const struct api_cache *cache, const Model__Build *finished, struct storec_txn *txn);

#endif
