/* GET and POST /backups; one backup: show, restore, verify. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/backup_keys.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/controllers/backups/backups.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/audit.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/backups/backup_records.h"
#include "orca-apiserver/state/backups/backup_use_request.h"
#include "orca-apiserver/views/backup_view.h"

static void write_backup(const struct api *api, const Model__Backup *b, struct api_json *json) {
  struct backup_progress progress;
  backup_json(&api->cache, b, backups_progress(&api->controllers, b, &progress) ? &progress : NULL, json);
}

void api_get_backups(struct api_request *r) {
  const struct api_cache *cache = &r->api->cache;
  const char *project = api_request_query(r, "project"), *service = api_request_query(r, "service");
  struct api_records all = api_records(cache, API_BACKUPS);
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "backups");
  for (const Model__Backup *b; (b = api_next(&all));) {
    if ((project && strcmp(project, PB_STR(b->project)) != 0) || (service && strcmp(service, PB_STR(b->service)) != 0) ||
        !api_auth_sees(cache, &r->who, PB_STR(b->project)))
      continue;
    api_json_object(&json, NULL);
    write_backup(r->api, b, &json);
    api_json_object_end(&json);
  }
  api_json_array_end(&json);
  api_json_bool(&json, "has_targets", backup_has_targets(cache));
  api_reply_end(r);
}

static const Model__Backup *find(struct api_request *r, uint64_t *mod, struct err *err) {
  const Model__Backup *b = backup_by_id(&r->api->cache, r->param, mod);
  if (b && api_auth_sees(&r->api->cache, &r->who, PB_STR(b->project)))
    return b;
  err_set(err, ERR_NOT_FOUND, "backup not found: %.100s", r->param);
  return NULL;
}

void api_get_backup(struct api_request *r) {
  struct err err;
  const Model__Backup *b = find(r, NULL, &err);
  if (!b) {
    api_fail(r, &err);
    return;
  }
  struct api_json json = api_reply_json(r, 200);
  write_backup(r->api, b, &json);
  api_reply_end(r);
}

/* ---- changes ---- */

struct change {
  char id[BACKUP_ID_MAX], volume[65], to[65], node[64], key[64];
  bool restore, stop;
  struct keyring *ring; /* of a new key */
  char *exclude[BACKUP_VOLUMES_MAX];
  size_t exclude_count;
  uint64_t others; /* further records of the same request, with the next numbers */
};

static void answer(struct api_write *w) {
  const struct change *c = w->ctx;
  const Model__Backup *b = backup_by_id(&w->api->cache, c->id, NULL);
  if (!b) {
    api_fail_with(w->request, ERR_NOT_FOUND, "backup not found: %s", c->id);
    return;
  }
  struct api_json json = api_reply_json(w->request, 202);
  write_backup(w->api, b, &json);
  api_json_array(&json, "others");
  for (uint64_t i = 1; i <= c->others; i++) {
    char id[BACKUP_ID_MAX];
    backup_id(&(Model__Backup){.project = b->project, .service = b->service, .number = b->number + i}, id);
    api_json_str(&json, NULL, id);
  }
  api_json_array_end(&json);
  api_reply_end(w->request);
}

static void free_change(void *ctx) {
  struct change *c = ctx;
  if (c->ring)
    c->ring->sealing--;
  crypto_wipe(c->key, sizeof c->key);
  for (size_t i = 0; i < c->exclude_count; i++)
    free(c->exclude[i]);
  free(c);
}

/* ---- the key of the cluster's own backups ---- */

#define KEY_SECRET_LEN 40

/* The new key opens another repository. Those of earlier keys stay in the targets. */
static void forget_earlier_keys(const struct api_cache *cache, struct storec_txn *txn) {
  struct api_records all = api_records_of(cache, API_BACKUPS, BACKUP_CLUSTER_PROJECT, BACKUP_CLUSTER_NAME);
  while (api_next(&all))
    api_put_at(txn, all.key, all.mod, NULL);
}

static int build_key(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct change *c = w->ctx;
  uint64_t number;
  if (crypto_random_id(c->key, BACKUP_KEY_ID_LEN, err) < 0 || crypto_random_id(c->key + BACKUP_KEY_ID_LEN + 1, KEY_SECRET_LEN, err) < 0)
    return -1;
  c->key[BACKUP_KEY_ID_LEN] = '-';
  const struct buf value = {.data = (uint8_t *)c->key, .len = strlen(c->key)};
  if (backup_add_cluster_record(&w->api->cache, w->request->who.name, api_now_ms(w->api), txn, &number, err) < 0 ||
      secrets_put_internal(&w->api->cache, c->ring, BACKUP_SECRETS, BACKUP_CLUSTER_KEY, &value, api_now_ms(w->api), txn, err) < 0)
    return -1;
  forget_earlier_keys(&w->api->cache, txn);
  snprintf(c->id, sizeof c->id, BACKUP_CLUSTER_PROJECT "." BACKUP_CLUSTER_NAME ".%llu", (unsigned long long)number);
  api_service_event(w->api, txn, w->request, "backup.key_made", "", "", "a new recovery key was created");
  return 0;
}

static void answer_key(struct api_write *w) {
  const struct change *c = w->ctx;
  struct api_json json = api_reply_json(w->request, 200);
  api_json_str(&json, "key", c->key);
  api_json_str(&json, "backup", c->id);
  api_reply_end(w->request);
}

void api_post_backup_key(struct api_request *r) {
  if (!api_requires_all_projects(r))
    return;
  struct change *c = xcalloc(1, sizeof *c);
  c->ring = &r->api->keyring;
  c->ring->sealing++;
  api_audit_target(r, "", "recovery key");
  api_write_start(r, build_key, answer_key, c, free_change);
}

/* ---- new backups ---- */

static int build_new(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct change *c = w->ctx;
  struct api_subject named;
  struct backup_subject subject;
  struct backup_numbers numbers;
  const struct backup_request request = {
      .by = w->request->who.name, .now_ms = api_now_ms(w->api), .exclude = c->exclude, .exclude_count = c->exclude_count};
  if (api_find_subject(w->request, &named, err) < 0)
    return -1;
  backup_subject_find(&w->api->cache, named.project, named.name, &subject);
  if (backup_add_records(&w->api->cache, &subject, &request, txn, &numbers, err) < 0)
    return -1;
  api_service_event(w->api, txn, w->request, "backup.requested", named.project, named.name, "a backup was requested");
  backup_id(&(Model__Backup){.project = PB_BORROW(named.project), .service = PB_BORROW(named.name), .number = numbers.first}, c->id);
  c->others = numbers.count - 1;
  return 0;
}

static int build_cluster_backup(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct change *c = w->ctx;
  uint64_t number;
  api_audit_target(w->request, "", "backup of the cluster");
  if (!backup_has_cluster_key(&w->api->cache))
    return err_set(err, ERR_CONFLICT, "the cluster has no recovery key: run `orcactl backup key` to create one and take the first backup");
  if (backup_add_cluster_record(&w->api->cache, w->request->who.name, api_now_ms(w->api), txn, &number, err) < 0)
    return -1;

  snprintf(c->id, sizeof c->id, BACKUP_CLUSTER_PROJECT "." BACKUP_CLUSTER_NAME ".%llu", (unsigned long long)number);
  return 0;
}

static bool is_list_of_volumes(const json_t *list) {
  json_each(name, list) if (!spec_volume_name_valid(json_as_text(name))) return false;
  return json_is_array(list) && json_array_size(list) <= BACKUP_VOLUMES_MAX;
}

void api_post_backup(struct api_request *r) {
  const char *service = json_text_or_null(r->json, "service");
  const json_t *exclude = json_object_get(r->json, "exclude");
  if (!service || json_object_size(r->json) != (exclude ? 2u : 1u)) {
    api_fail_with(r, ERR_INVALID, "service: a service or job name is required, and the only other allowed key is exclude");
    return;
  }
  if (exclude && !is_list_of_volumes(exclude)) {
    api_fail_with(r, ERR_INVALID, "exclude: expected a list of volume names");
    return;
  }
  if (!exclude && strcmp(PB_STR(api_request_query(r, "project")), BACKUP_CLUSTER_PROJECT) == 0 && strcmp(service, BACKUP_CLUSTER_NAME) == 0) {
    if (api_requires_all_projects(r))
      api_write_start(r, build_cluster_backup, answer, xcalloc(1, sizeof(struct change)), free_change);
    return;
  }
  struct change *c = xcalloc(1, sizeof *c);
  json_each(name, exclude) c->exclude[c->exclude_count++] = xstrdup(json_as_text(name));
  api_text_copy(r->param, sizeof r->param, service);
  api_write_start(r, build_new, answer, c, free_change);
}

/* ---- restores and proofs ---- */

static int build_use(struct api_write *w, struct storec_txn *txn, struct err *err) {
  const struct change *c = w->ctx;
  const Model__Backup *b = find(w->request, NULL, err);
  if (!b)
    return -1;

  const struct backup_use_request request = {.restore = c->restore,
                                             .stop = c->stop,
                                             .volume = *c->volume ? c->volume : NULL,
                                             .to = *c->to ? c->to : NULL,
                                             .node = *c->node ? c->node : NULL,
                                             .by = w->request->who.name,
                                             .now_ms = api_now_ms(w->api)};
  return backup_request_use(&w->api->writer, b, &request, txn, err);
}

static void start_use(struct api_request *r, struct change *c) {
  api_text_copy(c->id, sizeof c->id, r->param);
  api_audit_target(r, "", "backup %s", c->id);
  api_write_start(r, build_use, answer, xmemdup(c, sizeof *c), free_change);
}

void api_post_backup_verify(struct api_request *r) {
  start_use(r, &(struct change){0});
}

static bool take_name(struct api_request *r, const char *key, bool of_node, char *out, size_t size) {
  const json_t *value = json_object_get(r->json, key);
  const char *text = json_as_text(value);
  bool is_volume = strcmp(key, "to") == 0 ? spec_volume_name_valid(text) : volume_name_valid(text);
  if (!value || (strlen(text) < size && (of_node ? spec_name_valid(text) : is_volume))) {
    api_text_copy(out, size, text);
    return true;
  }
  api_fail_with(r, ERR_INVALID, "%s: invalid %s name", key, of_node ? "node" : "volume");
  return false;
}

void api_post_backup_restore(struct api_request *r) {
  static const char *const keys[] = {"volume", "to", "node", "stop"};
  const json_t *stop = json_object_get(r->json, "stop");
  struct change c = {.restore = true, .stop = json_is_true(stop)};
  size_t known = 0;
  for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
    known += json_object_get(r->json, keys[i]) != NULL;
  if (json_object_size(r->json) > known)
    api_fail_with(r, ERR_INVALID, "unknown key: expected volume, to, node or stop");
  else if (stop && !json_is_boolean(stop))
    api_fail_with(r, ERR_INVALID, "stop: expected true or false");
  else if (take_name(r, "volume", false, c.volume, sizeof c.volume) && take_name(r, "to", false, c.to, sizeof c.to) &&
           take_name(r, "node", true, c.node, sizeof c.node))
    start_use(r, &c);
}
