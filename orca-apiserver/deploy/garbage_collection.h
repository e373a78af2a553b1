/* Deletes revisions that are no longer needed, and applies the [[node]] declarations of cluster.toml. Threads: pure functions of the cache; they add
 * to a transaction. */
#ifndef ORCA_APISERVER_GARBAGE_COLLECTION_H
#define ORCA_APISERVER_GARBAGE_COLLECTION_H

#include "common/spec/spec.h"
#include "common/storec/storec.h"
#include "orca-apiserver/state/cache.h"

#define API_KEEP_REVISIONS 50 /* kept for each service, besides the desired and stable ones and those that instances run */
#define API_KEEP_JOB_REVISIONS 20

/* Whether a revision of a service or job is desired, stable, or used by an instance. */
bool api_gc_revision_in_use(const struct api_cache *cache, const char *project, const char *name, uint64_t number);
/* Deletes a revision and its status. */
void api_gc_delete_revision(const char *project, const char *name, uint64_t number, struct storec_txn *txn);
/* Deletes the oldest revisions of a service or job, to make room for a new one. */
void api_gc_revisions(const struct api_cache *cache, const char *project, const char *name, struct storec_txn *txn);
#define API_REMOVED_KEPT_MS (INT64_C(7) * 24 * 3600 * 1000)
/* Deletes all records of a service except those that the scheduler writes. Its spec stays among the removed ones, from which older ones go. */
void api_gc_purge_service(const struct api_cache *cache, const char *project, const char *name, int64_t now_ms, struct storec_txn *txn);
/* Like api_gc_purge_service(), but saves `service->revision` and keeps the status that pins its images. */
void api_gc_purge_restorable(const struct api_cache *cache, const Model__Service *service, int64_t now_ms, struct storec_txn *txn);
/* Deletes all revisions of a service or job. */
void api_gc_purge_revisions(const struct api_cache *cache, const char *project, const char *name, struct storec_txn *txn);
/* Returns the node with the labels and hardware that cluster.toml declares; NULL: no change. */
Model__Node *api_node_with_declaration(const Model__Node *node, const Model__ClusterSpec *cluster);
/* The same, and labels of `orcactl node label` give way to declared ones of their names. */
Model__Node *api_node_as_declared(const Model__Node *node, const Model__ClusterSpec *cluster);
const char *api_declared_label(const Model__Node *node, const Model__ClusterSpec *cluster, const char *key); /* its value; NULL: none */

#endif
