#include "orca-apiserver/state/records.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/node_faults.h"

struct api_records api_records_with_sandboxes(const struct api_cache *cache, enum api_kind kind) {
  struct api_records records = {0};
  records.list = api_cache_all(cache, kind, &records.count);
  return records;
}

struct api_records api_records_of_sandboxes(const struct api_cache *cache, enum api_kind kind) {
  char prefix[KEY_MAX];
  snprintf(prefix, sizeof prefix, "%s" SANDBOX_PREFIX, api_kind_prefix(kind));

  struct api_records records = {0};
  records.list = api_smap_prefix(&cache->tables[kind], prefix, &records.count);
  return records;
}

struct api_records api_records(const struct api_cache *cache, enum api_kind kind) {
  struct api_records records = api_records_with_sandboxes(cache, kind);
  if (kind != API_SERVICES && kind != API_JOBS && kind != API_VOLUMES && kind != API_BACKUPS)
    return records;

  struct api_records sandboxes = api_records_of_sandboxes(cache, kind);
  records.hidden = sandboxes.list;
  records.hidden_count = sandboxes.count;
  return records;
}

const char *api_sandbox_origin(const struct api_cache *cache, const char *project) {
  const Model__Project *record = project_is_sandbox(project) ? api_record(cache, API_PROJECTS, project, NULL) : NULL;
  return record && record->sandbox ? PB_STR(record->sandbox->origin) : project;
}

struct api_records api_records_of(const struct api_cache *cache, enum api_kind kind, const char *project, const char *name) {
  struct api_records records = {0};
  records.list = api_cache_of_service(cache, kind, project, name, &records.count);
  return records;
}

struct api_records api_records_of_project(const struct api_cache *cache, enum api_kind kind, const char *project) {
  char prefix[KEY_MAX];
  struct api_records records = {0};
  key_service(prefix, api_kind_prefix(kind), project, "");
  records.list = api_smap_prefix(&cache->tables[kind], prefix, &records.count);
  return records;
}

const void *api_next(struct api_records *records) {
  if (records->hidden_count && records->list + records->at == records->hidden)
    records->at += records->hidden_count;
  if (records->at == records->count)
    return NULL;
  const struct api_smap_entry *entry = &records->list[records->at++];
  const struct api_object *object = entry->value;
  records->key = entry->key;
  records->mod = object->mod;
  return object->msg;
}

const void *api_record_at(const struct api_cache *cache, enum api_kind kind, const char *key, uint64_t *mod) {
  const struct api_object *object = api_cache_object(cache, kind, key);
  if (mod)
    *mod = object ? object->mod : 0;
  return object ? object->msg : NULL;
}

const void *api_record(const struct api_cache *cache, enum api_kind kind, const char *name, uint64_t *mod) {
  char key[KEY_MAX];
  key_named(key, api_kind_prefix(kind), name);
  return api_record_at(cache, kind, key, mod);
}

const Model__ServiceSpec *api_spec(const struct api_cache *cache, const char *project, const char *name, uint64_t revision) {
  const Model__Revision *found = api_cache_revision(cache, PB_STR(project), PB_STR(name), revision);
  return found ? found->spec : NULL;
}

const Model__ServiceSpec *api_service_spec(const struct api_cache *cache, const Model__Service *service) {
  return service ? api_spec(cache, service->project, service->name, service->revision) : NULL;
}

const Model__Volume *api_spec_volume(const Model__ServiceSpec *spec, const char *source) {
  for (size_t i = 0; spec && i < spec->n_volumes; i++)
    if (strcmp(PB_STR(spec->volumes[i]->source), source) == 0)
      return spec->volumes[i];
  return NULL;
}

const Model__ClusterSpec *api_settings(const struct api_cache *cache) {
  static const Model__ClusterSpec none = MODEL__CLUSTER_SPEC__INIT;
  const Model__ClusterSpec *cluster = api_cache_cluster(cache, NULL);
  return cluster ? cluster : &none;
}

bool api_node_is_ready(const struct api_cache *cache, const char *name) {
  return node_status_is_ready(api_cache_node_status(cache, PB_STR(name)));
}

void api_put_at(struct storec_txn *txn, const char *key, uint64_t mod, const ProtobufCMessage *record) {
  storec_if_mod_revision(txn, key, mod);
  if (record)
    storec_put_message(txn, key, record, 0);
  else
    storec_delete(txn, key);
}

void api_put(struct storec_txn *txn, enum api_kind kind, const char *name, uint64_t mod, const ProtobufCMessage *record) {
  char key[KEY_MAX];
  key_named(key, api_kind_prefix(kind), name);
  api_put_at(txn, key, mod, record);
}

void api_put_service(struct storec_txn *txn, uint64_t mod, const Model__Service *service) {
  char key[KEY_MAX];
  key_service(key, KEY_SERVICES, service->project, service->name);
  api_put_at(txn, key, mod, &service->base);
}

void *api_copy_or_new(const void *record, const ProtobufCMessageDescriptor *type) {
  return record ? pb_clone(record) : pb_new(type);
}

void api_set_text(char **field, const char *text) {
  char *copy = xstrdup(text);
  if (copy)
    pb_make_utf8(copy);
  if (*field != protobuf_c_empty_string)
    free(*field);
  *field = copy;
}

const Model__ServiceSpec *api_deployed_spec(const struct api_cache *cache, const char *project, const char *name) {
  const Model__Service *service = api_cache_service(cache, project, name, NULL);
  if (service)
    return api_service_spec(cache, service);

  const Model__Job *job = api_cache_job(cache, project, name, NULL);
  return job ? api_spec(cache, project, name, job->revision) : NULL;
}
