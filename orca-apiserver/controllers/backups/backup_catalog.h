/* Keeps the records of one service's backups equal to what its repositories list. A record loses a copy only when the very repository that had it
 * no longer does. A snapshot without a record gets one, under the number that its tags name if that is free.
 * Threads: pure; valid while the cache does not change. */
#ifndef ORCA_APISERVER_BACKUP_BACKUP_CATALOG_H
#define ORCA_APISERVER_BACKUP_BACKUP_CATALOG_H

#include "orca-apiserver/state/backups/backup_state.h"
#include "proto/node.pb-c.h"

struct backup_catalog {
  const struct api_cache *cache;
  const char *project, *service; /* borrowed */
  int64_t now_ms;
  struct api_smap records; /* key → Model__Backup, as changed so far */
  struct api_smap expired; /* keys of those that retention lets go */
};

void backup_catalog_open(struct backup_catalog *catalog, const struct api_cache *cache, const char *project, const char *service, int64_t now_ms);
Model__Backup *backup_catalog_record(const struct backup_catalog *catalog, uint64_t number); /* owned by the catalog; NULL: there is none */
/* Takes what the node has found in a repository. While the cluster is held, a snapshot also ends the backup that the restored state has as open. */
void backup_catalog_merge(struct backup_catalog *catalog, const char *node, const Node__RepositoryState *opened);
/* Lets the records of backups by a command go as retention lets snapshots go. policy may be NULL. */
void backup_catalog_expire_commands(struct backup_catalog *catalog, const Model__BackupPolicy *policy);
/* Writes the changes, deletes records whose snapshots are gone and old ones of failed backups, and frees the catalog. */
void backup_catalog_close(struct backup_catalog *catalog, struct storec_txn *txn);

#endif
