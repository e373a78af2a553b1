/* Marks the backups that earlier releases made with the incomplete hooks of their templates. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_STATE_BACKUPS_PARTIAL_BACKUPS_H
#define ORCA_APISERVER_STATE_BACKUPS_PARTIAL_BACKUPS_H

#include "orca-apiserver/state/backups/backup_state.h"

/* Returns a transaction, possibly empty, that gives some of these backups GAP_PARTIAL. The caller owns it. */
struct storec_txn *partial_backups_mark(const struct api_cache *cache);

#endif
