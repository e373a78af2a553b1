/* Reads records of any kind from the cache, and adds changes of them to a transaction. A record is the message that API_KINDS names for its kind,
 * borrowed from the cache. Threads: the loop's. */
#ifndef ORCA_APISERVER_RECORDS_H
#define ORCA_APISERVER_RECORDS_H

#include "common/spec/sandbox_name.h"
#include "common/storec/storec.h"
#include "orca-apiserver/state/cache.h"

/* An iterator in the order of the keys, for kinds that are kept as messages. */
struct api_records {
  const struct api_smap_entry *list;
  size_t count, at;
  const struct api_smap_entry *hidden; /* the first of hidden_count entries that api_next() skips */
  size_t hidden_count;
  const char *key; /* of the record that api_next() has returned last */
  uint64_t mod;    /* its revision in the store */
};
/* Skips the services, volumes and backups of sandboxes, so that nothing reports, schedules or changes them by accident. */
struct api_records api_records(const struct api_cache *cache, enum api_kind kind);
struct api_records api_records_with_sandboxes(const struct api_cache *cache, enum api_kind kind);
struct api_records api_records_of_sandboxes(const struct api_cache *cache, enum api_kind kind);
struct api_records api_records_of(const struct api_cache *cache, enum api_kind kind, const char *project, const char *name); /* a service or job */
struct api_records api_records_of_project(const struct api_cache *cache, enum api_kind kind, const char *project);
const void *api_next(struct api_records *records); /* NULL at the end */

/* These return NULL when there is no such record; mod (may be NULL) gets 0 then. name: the key without the prefix of its kind. */
const void *api_record(const struct api_cache *cache, enum api_kind kind, const char *name, uint64_t *mod);
const void *api_record_at(const struct api_cache *cache, enum api_kind kind, const char *key, uint64_t *mod);

/* The spec of a revision of a service or job. NULL: there is no such revision. */
const Model__ServiceSpec *api_spec(const struct api_cache *cache, const char *project, const char *name, uint64_t revision);
const Model__ServiceSpec *api_service_spec(const struct api_cache *cache, const Model__Service *service); /* the current one; NULL for NULL */
const Model__ServiceSpec *api_deployed_spec(const struct api_cache *cache, const char *project, const char *name); /* of a service or job */
const Model__Volume *api_spec_volume(const Model__ServiceSpec *spec, const char *source); /* NULL: it has none, or spec is NULL */

/* What cluster.toml says. Never NULL: before its first deploy every field is absent. */
const Model__ClusterSpec *api_settings(const struct api_cache *cache);
bool api_node_is_ready(const struct api_cache *cache, const char *name);
/* For a sandbox, the project whose secrets, registry credentials and backups it uses. For any other project, that project. */
const char *api_sandbox_origin(const struct api_cache *cache, const char *project);

/* These write a record, or delete it for NULL. The transaction conflicts unless the key still has the revision mod; 0: it must not exist. */
void api_put(struct storec_txn *txn, enum api_kind kind, const char *name, uint64_t mod, const ProtobufCMessage *record);
void api_put_at(struct storec_txn *txn, const char *key, uint64_t mod, const ProtobufCMessage *record);
void api_put_service(struct storec_txn *txn, uint64_t mod, const Model__Service *service); /* not NULL */

/* A deep copy of the record, or an empty one for NULL. The caller frees it with pb_free(). */
void *api_copy_or_new(const void *record, const ProtobufCMessageDescriptor *type);
/* Replaces a text of such a copy, and makes it valid UTF-8. NULL removes it. */
void api_set_text(char **field, const char *text);

#endif
