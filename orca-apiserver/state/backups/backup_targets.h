/* What is known to exist in each target (/backup-targets/…), so that a missing repository or disk is never taken for a new one.
 *
 * A folder may be one that all nodes mount, or each node's own. It counts as shared once two nodes have seen the same repository in it. Until then a
 * node's first backup may find it empty, unless another node has it on a mounted disk and this one has not. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_BACKUP_BACKUP_TARGETS_H
#define ORCA_APISERVER_BACKUP_BACKUP_TARGETS_H

#include "orca-apiserver/state/records.h"
#include "proto/node.pb-c.h"

#define BACKUP_TARGET_MAX 600
#define BACKUP_PATH_MAX 140

/* "/var/lib/orca/backups", or "https://s3.example.com/BUCKET" */
void backup_target_name(const Model__BackupTarget *target, char out[BACKUP_TARGET_MAX]);
bool backup_target_is_folder(const char *name);

/* Sets what the node must find in repository->target at the path, and when it may create the repository. */
void backup_target_expect(const struct api_cache *cache, const char *node, const char *path, Node__BackupRepository *repository);
/* Whether the node is known to have the repository in a folder. */
bool backup_folder_is_known(const struct api_cache *cache, const char *node, const char *path);

/* Records a repository that the node has opened; a known identity is never replaced. Once for each target in a transaction. */
void backup_target_learn(const struct api_cache *cache, const char *node, const char *path, const Node__RepositoryState *opened,
                         struct storec_txn *txn);
/* Records the repositories that backups of an earlier release are in. cluster_path: that of the cluster's own; "": there is none. */
void backup_targets_adopt(const struct api_cache *cache, const char *cluster_path, struct storec_txn *txn);
/* Declares the target new: for one node, or for all if that is "". Its copies of backups count as lost until they are found again. Returns how many
 * those are. */
size_t backup_target_declare_new(const struct api_cache *cache, const char *name, const char *node, struct storec_txn *txn);

#endif
