#include "orca-apiserver/deploy/stored_files.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/rules/spec_wasm.h"
#include "common/spec/volume_record.h"
#include "orca-apiserver/deploy/garbage_collection.h"
#include "orca-apiserver/deploy/module_uploads.h"
#include "orca-apiserver/state/records.h"

#define OPS_MAX 900        /* per transaction; the rest is deleted by the next one */
#define USERS_LISTED_MAX 3 /* services in one fault */
#define MIB 1048576.0

struct files { /* by hash */
  struct api_smap map;
  uint64_t bytes, module_bytes;
};

/* unknown: the result for a file that is neither sent nor stored. */
static uint64_t size_of(const struct api_cache *cache, const struct spec_set *set, const char *sha256, uint64_t unknown) {
  char key[KEY_MAX];
  for (size_t i = 0; set && i < set->file_count; i++)
    if (strcmp(set->files[i].sha256, sha256) == 0)
      return set->files[i].len;
  key_named(key, KEY_FILES, sha256);
  const struct api_object *there = api_cache_object(cache, API_FILES, key);
  return there ? there->size : unknown;
}

/* Returns whether it is new. */
static bool add_file(struct files *f, const char *sha256) {
  size_t before = f->map.count;
  api_smap_slot(&f->map, sha256);
  return f->map.count > before;
}

static void add_spec(struct files *f, const struct api_cache *cache, const struct spec_set *set, const Model__ServiceSpec *spec) {
  struct spec_file_list list;
  for (size_t n = 0; spec_file_list(spec, n, &list); n++)
    for (size_t k = 0; k < list.count; k++) {
      const char *sha256 = list.files[k]->sha256;
      if (!sha256 || !add_file(f, sha256))
        continue;
      if (spec_file_is_part(&list, k)) /* a dry run comes before the parts are uploaded */
        f->module_bytes += size_of(cache, set, sha256, SPEC_FILE_MAX);
      else
        f->bytes += size_of(cache, set, sha256, 0);
    }
}

static bool has_files(const Model__ServiceSpec *spec) {
  struct spec_file_list list;
  for (size_t n = 0; spec_file_list(spec, n, &list); n++)
    if (list.count)
      return true;
  return false;
}

/* Whether it is the first service of its project in the set with files, so that each project is handled once. */
static bool is_first(const struct spec_set *set, size_t at) {
  if (!has_files(set->services[at]))
    return false;
  for (size_t i = 0; i < at; i++)
    if (strcmp(set->services[i]->project, set->services[at]->project) == 0 && has_files(set->services[i]))
      return false;
  return true;
}

/* The files that a project needs: those of the set, and of running or desired revisions. */
static void add_needed(struct files *f, const struct api_cache *cache, const struct spec_set *set, const char *project, const char *only) {
  size_t count;
  const struct api_smap_entry *all = api_cache_all(cache, API_REVISIONS, &count);
  for (size_t i = 0; i < set->service_count; i++)
    if (strcmp(set->services[i]->project, project) == 0 && (!only || strcmp(set->services[i]->name, only) == 0))
      add_spec(f, cache, set, set->services[i]);
  for (size_t i = 0; i < count; i++) {
    const Model__Revision *r = API_MSG(&all[i], Model__Revision);
    if (strcmp(PB_STR(r->project), project) == 0 && (!only || strcmp(PB_STR(r->name), only) == 0) && has_files(r->spec) &&
        api_gc_revision_in_use(cache, project, PB_STR(r->name), r->number))
      add_spec(f, cache, set, r->spec);
  }
}

/* ---- the limit ---- */

struct user {
  const char *name;
  uint64_t bytes;
};

static int by_size(const void *a, const void *b) {
  const struct user *x = a, *y = b;
  return (x->bytes < y->bytes) - (x->bytes > y->bytes);
}

static void add_user(struct user *users, size_t *count, const struct api_cache *cache, const struct spec_set *set, const char *project,
                     const char *name, bool modules) {
  struct files f = {0};
  for (size_t i = 0; i < *count; i++)
    if (strcmp(users[i].name, name) == 0)
      return;
  add_needed(&f, cache, set, project, name);
  users[(*count)++] = (struct user){name, modules ? f.module_bytes : f.bytes};
  api_smap_clear(&f.map, NULL);
}

/* "web 40.0 MiB, api 20.5 MiB", the largest first. */
static void list_largest_users(const struct api_cache *cache, const struct spec_set *set, const char *project, bool modules, struct buf *to) {
  size_t count, used = 0;
  const struct api_smap_entry *all = api_cache_all(cache, API_REVISIONS, &count);
  struct user *users = xcalloc(count + set->service_count + 1, sizeof *users);
  for (size_t i = 0; i < set->service_count; i++)
    if (strcmp(set->services[i]->project, project) == 0 && has_files(set->services[i]))
      add_user(users, &used, cache, set, project, set->services[i]->name, modules);
  for (size_t i = 0; i < count; i++) {
    const Model__Revision *r = API_MSG(&all[i], Model__Revision);
    if (strcmp(PB_STR(r->project), project) == 0 && has_files(r->spec))
      add_user(users, &used, cache, set, project, PB_STR(r->name), modules);
  }
  qsort(users, used, sizeof *users, by_size);
  for (size_t i = 0; i < used && i < USERS_LISTED_MAX && users[i].bytes; i++)
    buf_printf(to, "%s%s %.1f MiB", i ? ", " : "", users[i].name, (double)users[i].bytes / MIB);
  free(users);
}

/* A request without orcactl may name a module and not have it. */
static void check_modules(const struct spec_set *set, struct spec_faults *faults) {
  for (size_t i = 0; i < set->service_count; i++) {
    char path[64];
    snprintf(path, sizeof path, "services[%zu].module", i);
    if (spec_is_wasm(set->services[i]) && !spec_wasm_mount(set->services[i]))
      spec_fault_add(faults, "", 0, 0, path,
                     "the module is missing from the request: use `orcactl deploy`, which uploads it as a mount at " SPEC_WASM_TARGET);
  }
}

/* An agent of an earlier release would leave out what it does not know, and start the service on an empty volume. */
static void check_agents(const struct api_cache *cache, const struct spec_set *set, struct spec_faults *faults) {
  struct api_records all = api_records(cache, API_NODE_STATUS);
  const Model__NodeStatus *node;
  size_t places[2] = {0, 0}; /* in the request's services and jobs */
  while ((node = api_next(&all)) && (!node->version || (node->storage && node->storage->seeds)))
    continue;
  for (size_t i = 0; node && i < set->service_count; i++) {
    bool job = set->services[i]->job != NULL;
    const char *key = spec_needs_seeds(set->services[i]);
    char path[64];
    snprintf(path, sizeof path, "%s[%zu].%s", job ? "jobs" : "services", places[job]++, PB_STR(key));
    if (key)
      spec_fault_add(faults, "", 0, 0, path,
                     "node %s runs an earlier release, which does not support seed, nocopy, subpath, or mounting large files, symlinks or empty "
                     "directories: finish `orcactl update` first",
                     PB_STR(node->name));
  }
}

/* An agent of an earlier release would start the service without a master, when it may run on its standby copy. */
static void check_agents_for_standby(const struct api_cache *cache, const struct spec_set *set, struct spec_faults *faults) {
  struct api_records all = api_records(cache, API_NODE_STATUS);
  const Model__NodeStatus *node;
  size_t places[2] = {0, 0};
  while ((node = api_next(&all)) && (!node->version || (node->storage && node->storage->has_rsync)))
    continue;
  for (size_t i = 0; node && i < set->service_count; i++) {
    bool job = set->services[i]->job != NULL;
    char path[64];
    snprintf(path, sizeof path, "%s[%zu].volumes", job ? "jobs" : "services", places[job]++);
    if (spec_replicates(set->services[i]))
      spec_fault_add(faults, "", 0, 0, path, "node %s runs an earlier release, which does not support `replicate`: finish `orcactl update` first",
                     PB_STR(node->name));
  }
}

void api_files_check(const struct api_cache *cache, const struct spec_set *set, struct spec_faults *faults) {
  check_agents(cache, set, faults);
  check_agents_for_standby(cache, set, faults);
  check_modules(set, faults);
  for (size_t i = 0; i < set->service_count; i++) {
    if (!is_first(set, i))
      continue;
    const char *project = set->services[i]->project;
    struct files f = {0};
    add_needed(&f, cache, set, project, NULL);
    bool modules = f.module_bytes > API_PROJECT_MODULES_MAX;
    bool is_wasm = modules && spec_is_wasm(set->services[i]);
    if (modules || f.bytes > API_PROJECT_FILES_MAX) {
      struct buf users = BUF_INIT(1024);
      char path[64];
      snprintf(path, sizeof path, "services[%zu].%s", i, is_wasm ? "module" : "mounts");
      list_largest_users(cache, set, project, modules, &users);
      spec_fault_add(faults, "", 0, 0, path, "the %s of project %s would total %.1f MiB, which exceeds the limit of %" PRIu64 " MiB: %s%s",
                     is_wasm   ? "modules"
                     : modules ? "large files"
                               : "mounted files",
                     project, (double)(modules ? f.module_bytes : f.bytes) / MIB, (modules ? API_PROJECT_MODULES_MAX : API_PROJECT_FILES_MAX) >> 20,
                     buf_str(&users), is_wasm ? "" : "; use a volume with `seed` for more data");
      buf_free(&users);
    }
    api_smap_clear(&f.map, NULL);
  }
}

/* ---- deleting ---- */

static int newest_first(const void *a, const void *b) {
  const Model__Revision *x = *(const Model__Revision *const *)a, *y = *(const Model__Revision *const *)b;
  int by_time = (x->created_ms < y->created_ms) - (x->created_ms > y->created_ms);
  return by_time ? by_time : (x->number < y->number) - (x->number > y->number);
}

static void make_room(const struct api_cache *cache, const struct spec_set *set, const char *project, struct storec_txn *txn) {
  size_t count, old = 0;
  const struct api_smap_entry *all = api_cache_all(cache, API_REVISIONS, &count);
  const Model__Revision **list = xcalloc(count + 1, sizeof *list);
  struct files f = {0};
  for (size_t i = 0; i < count; i++) {
    const Model__Revision *r = API_MSG(&all[i], Model__Revision);
    if (strcmp(PB_STR(r->project), project) == 0 && has_files(r->spec) && !api_gc_revision_in_use(cache, project, PB_STR(r->name), r->number))
      list[old++] = r;
  }
  if (old) {
    qsort(list, old, sizeof *list, newest_first);
    add_needed(&f, cache, set, project, NULL);
  }
  for (size_t i = 0; i < old && storec_txn_ops(txn) < OPS_MAX; i++) {
    uint64_t before = f.bytes, modules_before = f.module_bytes;
    add_spec(&f, cache, set, list[i]->spec);
    /* A revision whose files are all needed frees nothing. */
    if ((f.bytes > API_PROJECT_FILES_MAX && f.bytes > before) || (f.module_bytes > API_PROJECT_MODULES_MAX && f.module_bytes > modules_before))
      api_gc_delete_revision(project, PB_STR(list[i]->name), list[i]->number, txn);
  }
  api_smap_clear(&f.map, NULL);
  free(list);
}

void api_files_make_room(const struct api_cache *cache, const struct spec_set *set, struct storec_txn *txn) {
  for (size_t i = 0; i < set->service_count; i++)
    if (is_first(set, i))
      make_room(cache, set, set->services[i]->project, txn);
}

/* Keys that the transaction deletes. */
static void deleted_keys(const struct storec_txn *txn, struct api_smap *to) {
  const Store__TxnRequest *t = storec_txn_request(txn);
  for (size_t i = 0; i < t->n_success; i++) {
    char key[KEY_MAX];
    if (t->success[i]->op_case != STORE__OP__OP_DELETE_RANGE || t->success[i]->delete_range->key.len >= sizeof key)
      continue;
    const ProtobufCBinaryData *k = &t->success[i]->delete_range->key;
    memcpy(key, k->data, k->len);
    key[k->len] = 0;
    api_smap_slot(to, key);
  }
}

/* Whether the revision belongs to a service that the transaction deletes. `orcactl undelete` or an atomic deploy may restore it. */
static bool is_kept_for_undo(const struct api_cache *cache, const struct api_smap *gone, const Model__Revision *r) {
  const Model__Service *service = api_cache_service(cache, PB_STR(r->project), PB_STR(r->name), NULL);
  const Model__Rollout *rollout = api_cache_rollout(cache, PB_STR(r->project), PB_STR(r->name));
  bool is_stable = rollout && rollout->stable_revision == r->number;
  char key[KEY_MAX];
  key_service(key, KEY_SERVICES, PB_STR(r->project), PB_STR(r->name));
  return service && (service->revision == r->number || is_stable) && api_smap_has(gone, key);
}

void api_files_sweep(const struct api_cache *cache, const struct spec_set *set, struct storec_txn *txn) {
  struct files used = {0};
  struct api_smap gone = {0};
  size_t count;
  deleted_keys(txn, &gone);
  for (size_t i = 0; set && i < set->file_count; i++)
    add_file(&used, set->files[i].sha256);
  for (size_t i = 0; set && i < set->service_count; i++)
    add_spec(&used, cache, set, set->services[i]);
  const struct api_smap_entry *list = api_cache_all(cache, API_REVISIONS, &count);
  for (size_t i = 0; i < count; i++)
    if (!api_smap_has(&gone, list[i].key) || is_kept_for_undo(cache, &gone, API_MSG(&list[i], Model__Revision)))
      add_spec(&used, cache, set, API_MSG(&list[i], Model__Revision)->spec);
  list = api_cache_all(cache, API_REMOVED, &count);
  for (size_t i = 0; i < count; i++)
    if (!api_smap_has(&gone, list[i].key) && API_MSG(&list[i], Model__Removed)->revision)
      add_spec(&used, cache, set, API_MSG(&list[i], Model__Removed)->revision->spec);
  list = api_cache_all(cache, API_FILES, &count);
  for (size_t i = 0; i < count; i++) {
    struct api_upload upload;
    if (!api_upload_from_key(list[i].key, &upload))
      continue;
    add_file(&used, list[i].key + sizeof KEY_FILES - 1); /* only api_uploads_release() deletes the record itself */
    if (!api_smap_has(&gone, list[i].key))
      add_file(&used, upload.sha256);
  }
  for (size_t i = 0; i < count && storec_txn_ops(txn) < OPS_MAX; i++)
    if (!api_smap_has(&used.map, list[i].key + sizeof KEY_FILES - 1))
      storec_delete(txn, list[i].key);
  api_smap_clear(&used.map, NULL);
  api_smap_clear(&gone, NULL);
}
