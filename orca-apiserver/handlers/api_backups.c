/* GET and POST /backups; one backup: show, restore, verify. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/backup/backup_state.h"
#include "orca-apiserver/backup/backup_task.h"
#include "orca-apiserver/rest/audit.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/views/backup_view.h"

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
    backup_json(r->api->backups, b, &json);
    api_json_object_end(&json);
  }
  api_json_array_end(&json);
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
  backup_json(r->api->backups, b, &json);
  api_reply_end(r);
}

/* ---- changes ---- */

struct change {
  char id[BACKUP_ID_MAX], volume[65], to[65], key[64];
  bool restore;
  struct keyring *ring; /* of a new key */
};

static void answer(struct api_write *w) {
  const struct change *c = w->ctx;
  const Model__Backup *b = backup_by_id(&w->api->cache, c->id, NULL);
  if (!b) {
    api_fail_with(w->request, ERR_NOT_FOUND, "backup not found: %s", c->id);
    return;
  }
  struct api_json json = api_reply_json(w->request, 202);
  backup_json(w->api->backups, b, &json);
  api_reply_end(w->request);
}

static int build_new(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct change *c = w->ctx;
  uint64_t number;
  const Model__Service *service = api_find_service_err(w->request, NULL, err);
  if (!service || backup_add_record(w->api, service, w->request->who.name, txn, &number, err) < 0)
    return -1;
  api_service_event(w->api, txn, w->request, "backup.requested", service->project, service->name, "a backup was requested");
  backup_id(&(Model__Backup){.project = service->project, .service = service->name, .number = number}, c->id);
  return 0;
}

/* ---- the key of the cluster's own backups ---- */

#define KEY_SECRET_LEN 40

static int build_key(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct change *c = w->ctx;
  uint64_t number;
  if (crypto_random_id(c->key, BACKUP_KEY_ID_LEN, err) < 0 || crypto_random_id(c->key + BACKUP_KEY_ID_LEN + 1, KEY_SECRET_LEN, err) < 0)
    return -1;
  c->key[BACKUP_KEY_ID_LEN] = '-';
  const struct buf value = {.data = (uint8_t *)c->key, .len = strlen(c->key)};
  if (backup_add_cluster_record(w->api, w->request->who.name, txn, &number, err) < 0 ||
      secrets_put_internal(&w->api->cache, c->ring, BACKUP_SECRETS, BACKUP_CLUSTER_KEY, &value, api_now_ms(w->api), txn, err) < 0)
    return -1;
  snprintf(c->id, sizeof c->id, BACKUP_CLUSTER_PROJECT "." BACKUP_CLUSTER_NAME ".%llu", (unsigned long long)number);
  api_service_event(w->api, txn, w->request, "backup.key_made", "", "", "a new key for backups of the cluster's state and keys");
  return 0;
}

static void answer_key(struct api_write *w) {
  const struct change *c = w->ctx;
  struct api_json json = api_reply_json(w->request, 200);
  api_json_str(&json, "key", c->key);
  api_json_str(&json, "backup", c->id);
  api_reply_end(w->request);
}

static void free_change(void *ctx) {
  struct change *c = ctx;
  c->ring->sealing--;
  crypto_wipe(c->key, sizeof c->key);
  free(c);
}

void api_post_backup_key(struct api_request *r) {
  if (!api_requires_all_projects(r))
    return;
  struct change *c = xcalloc(1, sizeof *c);
  c->ring = &r->api->keyring;
  c->ring->sealing++;
  api_audit_target(r, "", "key of the cluster's backups");
  api_write_start(r, build_key, answer_key, c, free_change);
}

/* ---- new backups ---- */

void api_post_backup(struct api_request *r) {
  const char *service = json_string_value(json_object_get(r->json, "service"));
  if (!service || json_object_size(r->json) != 1) {
    api_fail_with(r, ERR_INVALID, "service: the name of a service is missing, or there is more than it");
    return;
  }
  api_text_copy(r->param, sizeof r->param, service);
  api_write_start(r, build_new, answer, xcalloc(1, sizeof(struct change)), free);
}

/* An instance that could write to the volume while it is restored. */
static const Model__Instance *user_of(const struct api_cache *cache, const char *project, const char *volume) {
  struct api_records all = api_records(cache, API_INSTANCES);
  for (const Model__Instance *instance; (instance = api_next(&all));)
    if (strcmp(PB_STR(instance->project), project) == 0 && api_spec_volume(api_spec(cache, project, instance->service, instance->revision), volume))
      return instance;
  return NULL;
}

static int check_restore(const struct api_cache *cache, const Model__Backup *b, const struct change *c, struct err *err) {
  size_t used = 0;
  for (size_t i = 0; i < b->n_volumes; i++) {
    if (*c->volume && strcmp(c->volume, b->volumes[i]) != 0)
      continue;
    const char *to = *c->to ? c->to : b->volumes[i];
    const Model__Instance *instance = user_of(cache, b->project, to);
    if (instance)
      return err_set(err, ERR_CONFLICT, "%s/%s uses the volume %s: stop it first", instance->project, instance->service, to);
    used++;
  }
  if (!used)
    return err_set(err, ERR_NOT_FOUND, "backup %s has no volume %s", c->id, c->volume);
  if (*c->to && used > 1)
    return err_set(err, ERR_INVALID, "backup %s has %zu volumes: name the one that goes to %s", c->id, used, c->to);
  return 0;
}

static int build_use(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct change *c = w->ctx;
  uint64_t mod;
  const Model__Backup *b = find(w->request, &mod, err);
  if (!b)
    return -1;
  const Model__BackupUse *open = b->restore && !b->restore->ended_ms ? b->restore : b->verify && !b->verify->ended_ms ? b->verify : NULL;
  if (!b->ended_ms || open)
    return err_set(err, ERR_CONFLICT, "backup %s is in use: wait until that has ended", c->id);
  if (!b->n_copies)
    return err_set(err, ERR_CONFLICT, "backup %s has failed: %.300s", c->id, PB_STR(b->error));
  if (c->restore && backup_is_cluster(b))
    return err_set(err, ERR_CONFLICT, "the cluster's own backups are restored on an empty machine: `orcactl restore-cluster`");
  if (c->restore && check_restore(&w->api->cache, b, c, err) < 0)
    return -1;
  Model__Backup record = *b;
  Model__BackupUse use = MODEL__BACKUP_USE__INIT;
  char key[KEY_MAX];
  PB_SET(&use, requested_ms, api_now_ms(w->api));
  use.by = w->request->who.name;
  use.to = *c->to ? c->to : NULL;
  use.volume = *c->volume ? c->volume : NULL;
  *(c->restore ? &record.restore : &record.verify) = &use;
  key_numbered(key, KEY_BACKUPS, b->project, b->service, b->number);
  api_put_at(txn, key, mod, &record.base);
  api_service_event(w->api, txn, w->request, c->restore ? "backup.restore_requested" : "backup.proof_requested", b->project, b->service,
                    "of backup %s", c->id);
  return 0;
}

static void start_use(struct api_request *r, struct change *c) {
  api_text_copy(c->id, sizeof c->id, r->param);
  api_audit_target(r, "", "backup %s", c->id);
  api_write_start(r, build_use, answer, xmemdup(c, sizeof *c), free);
}

void api_post_backup_verify(struct api_request *r) {
  start_use(r, &(struct change){0});
}

static bool take_volume(struct api_request *r, const char *key, char out[65]) {
  const json_t *value = json_object_get(r->json, key);
  const char *text = json_string_value(value);
  if (!value)
    return true;
  if (text && spec_volume_name_valid(text))
    return snprintf(out, 65, "%s", text) < 65;
  api_fail_with(r, ERR_INVALID, "%s: not a volume's name", key);
  return false;
}

void api_post_backup_restore(struct api_request *r) {
  struct change c = {.restore = true};
  size_t known = (json_object_get(r->json, "volume") != NULL) + (json_object_get(r->json, "to") != NULL);
  if (json_object_size(r->json) > known)
    api_fail_with(r, ERR_INVALID, "unknown key: volume and to are known");
  else if (take_volume(r, "volume", c.volume) && take_volume(r, "to", c.to))
    start_use(r, &c);
}
