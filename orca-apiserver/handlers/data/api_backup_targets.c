/* /backup-settings, /backup-scan and /backup-init: the targets, reading their repositories into the records, and declaring a target new. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/backup_keys.h"
#include "orca-apiserver/deploy/cluster_settings.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/backups/backup_records.h"
#include "orca-apiserver/state/backups/backup_targets.h"

struct change {
  char project[64], service[64], node[64], target[BACKUP_TARGET_MAX];
  size_t missing;
};

/* False: the request was answered. */
static bool take_name(struct api_request *r, const char *key, char out[64], size_t *known) {
  const json_t *value = json_object_get(r->json, key);
  *known += value != NULL;
  api_text_copy(out, 64, json_as_text(value));
  if (!value || spec_name_valid(json_as_text(value)))
    return true;
  api_fail_with(r, ERR_INVALID, "%s: invalid name", key);
  return false;
}

void api_get_backup_settings(struct api_request *r) {
  if (!api_requires_all_projects(r))
    return;
  json_t *section = api_backup_section(&r->api->cache);
  char *text = allocated(json_dumps(section, JSON_COMPACT));
  struct api_json json = api_reply_json(r, 200);
  api_json_raw(&json, "backup", text);
  api_json_bool(&json, "has_key", backup_has_cluster_key(&r->api->cache));
  api_reply_end(r);
  free(text);
  json_decref(section);
}

/* ---- scans ---- */

static void reply_scan(struct api_request *r, int status) {
  static const Model__BackupScan none = MODEL__BACKUP_SCAN__INIT;
  const Model__BackupScan *scan = api_record_at(&r->api->cache, API_BACKUP_SCAN, KEY_BACKUP_SCAN, NULL);
  struct api_json json = api_reply_json(r, status);
  scan = scan ? scan : &none;
  api_json_time(&json, "requested", scan->requested_ms);
  api_json_time(&json, "ended", scan->ended_ms);
  api_json_strings(&json, "problems", scan->problems, scan->n_problems);
  api_reply_end(r);
}

void api_get_backup_scan(struct api_request *r) {
  if (api_requires_all_projects(r))
    reply_scan(r, 200);
}

static int build_scan(struct api_write *w, struct storec_txn *txn, struct err *err) {
  const struct change *c = w->ctx;
  if (!backup_has_targets(&w->api->cache))
    return err_set(err, ERR_UNPROCESSABLE, "no backup target is configured: add [[backup.targets]] to cluster.toml, then deploy");
  backup_add_scan(&w->api->cache, *c->project ? c->project : NULL, *c->service ? c->service : NULL, api_now_ms(w->api), txn);
  return 0;
}

static void answer_scan(struct api_write *w) {
  reply_scan(w->request, 202);
}

void api_post_backup_scan(struct api_request *r) {
  struct change c = {0};
  size_t known = 0;
  if (!api_requires_all_projects(r) || !take_name(r, "project", c.project, &known) || !take_name(r, "service", c.service, &known))
    return;
  if (known == 1 || json_object_size(r->json) > known) {
    api_fail_with(r, ERR_INVALID, "expected project and service, or an empty object");
    return;
  }
  api_audit_target(r, "", "backup repositories");
  api_write_start(r, build_scan, answer_scan, xmemdup(&c, sizeof c), free);
}

/* ---- a target that is new ---- */

static size_t length_without_slash(const char *name) {
  size_t len = strlen(name);
  while (len > 1 && name[len - 1] == '/')
    len--;
  return len;
}

/* Replaces the name by the one in cluster.toml. */
static int find_target(const struct api_cache *cache, char name[BACKUP_TARGET_MAX], struct err *err) {
  const Model__BackupPolicy *policy = api_settings(cache)->backup;
  char other[BACKUP_TARGET_MAX];
  for (size_t i = 0; policy && i < policy->n_targets; i++) {
    backup_target_name(policy->targets[i], other);
    if (length_without_slash(other) == length_without_slash(name) && strncmp(other, name, length_without_slash(name)) == 0) {
      memcpy(name, other, BACKUP_TARGET_MAX);
      return 0;
    }
  }
  return err_set(err, ERR_UNPROCESSABLE, "target: %.200s does not match any [[backup.targets]] in cluster.toml: specify its path or ENDPOINT/BUCKET",
                 name);
}

static int build_init(struct api_write *w, struct storec_txn *txn, struct err *err) {
  const struct api_cache *cache = &w->api->cache;
  struct change *c = w->ctx;
  if (find_target(cache, c->target, err) < 0)
    return -1;
  if (*c->node && !backup_target_is_folder(c->target))
    return err_set(err, ERR_UNPROCESSABLE, "node: does not apply to a bucket, which all nodes share");
  if (*c->node && !api_cache_node(cache, c->node, NULL))
    return err_set(err, ERR_UNPROCESSABLE, "node: %s does not exist", c->node);
  c->missing = backup_target_declare_new(cache, c->target, c->node, txn);
  backup_add_scan(cache, NULL, NULL, api_now_ms(w->api), txn); /* for the backups that are there after all */
  api_service_event(w->api, txn, w->request, "backup.target_new", "", "", "%.300s was marked as new%s%s", c->target, *c->node ? " on " : "", c->node);
  return 0;
}

static void answer_init(struct api_write *w) {
  const struct change *c = w->ctx;
  struct api_json json = api_reply_json(w->request, 200);
  api_json_str(&json, "target", c->target);
  api_json_u64(&json, "missing", c->missing);
  api_reply_end(w->request);
}

void api_post_backup_init(struct api_request *r) {
  const char *target = json_text(r->json, "target");
  struct change c = {0};
  size_t known = 1;
  if (!api_requires_all_projects(r) || !take_name(r, "node", c.node, &known))
    return;
  if (!*target || strlen(target) >= sizeof c.target || json_object_size(r->json) > known) {
    api_fail_with(r, ERR_INVALID, "target: a directory or ENDPOINT/BUCKET is required, and the only other allowed key is node");
    return;
  }
  api_text_copy(c.target, sizeof c.target, target);
  api_audit_target(r, "", "backup target %.130s", c.target);
  api_write_start(r, build_init, answer_init, xmemdup(&c, sizeof c), free);
}
