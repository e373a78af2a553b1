#include "orca-apiserver/backup/backups.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/log.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/backup/backup_state.h"
#include "orca-apiserver/backup/backup_task.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/maintenance/maintenance.h"
#include "orca-apiserver/rebalance/rebalancer.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/rest/worker.h"

#define AGAIN (10 * NS_PER_SEC)
#define SOON (50 * NS_PER_MS)
#define AGENT_LIMIT_MS (INT64_C(3600) * 1000) /* work whose node is away for so long has failed */
#define FAILED_KEPT 10u

struct run { /* of one record, on one node */
  struct backups *all;
  struct run *next;
  char key[KEY_MAX], node[64], step[300], error[512];
  unsigned percent;
  Node__BackupWork work;
  int64_t requested_ms;
  struct bus_call *call;
  Node__BackupResult *result;
};

struct backups {
  struct worker worker;
  struct api *api;
  struct run *runs;
};

static void add_event(struct backups *b, struct storec_txn *txn, const Model__Backup *backup, const char *kind, bool failed, const char *message) {
  char text[700];
  Model__Event event = MODEL__EVENT__INIT;
  api_text_copy(text, sizeof text, message);
  PB_SET(&event, ms, api_now_ms(b->api));
  event.kind = PB_BORROW(kind);
  event.project = backup->project;
  event.service = backup->service;
  event.node = backup->node;
  event.message = text;
  event.severity = PB_BORROW(failed ? "error" : "info");
  event.actor = PB_BORROW("apiserver");
  api_event(b->api, txn, &event);
}

/* ---- results ---- */

static void set_text(char **field, const char *text) {
  api_set_text(field, *text ? text : NULL);
}

static void take_copies(Model__Backup *record, Node__BackupResult *result) {
  record->copies = result->copies;
  record->n_copies = result->n_copies;
  result->copies = NULL;
  result->n_copies = 0;
  PB_SET(record, size, PB_GET(result, size, 0));
  PB_SET(record, added, PB_GET(result, added, 0));
}

static bool is_kept(const Model__Backup *backup, const Node__BackupResult *result) {
  for (size_t i = 0; i < backup->n_copies; i++)
    if (*PB_STR(backup->copies[i]->snapshot) && names_contain(result->kept, result->n_kept, backup->copies[i]->snapshot))
      return true;
  return false;
}

static bool has_snapshot(const Model__Backup *backup) {
  for (size_t i = 0; i < backup->n_copies; i++)
    if (*PB_STR(backup->copies[i]->snapshot))
      return true;
  return false;
}

/* Deletes the records of backups that retention has removed from every target, and of old ones that have failed. */
static void forget_records(const struct backups *b, const Model__Backup *record, const Node__BackupResult *result, struct storec_txn *txn) {
  struct api_records list = api_records_of(&b->api->cache, API_BACKUPS, record->project, record->service);
  for (const Model__Backup *old; (old = api_next(&list));) {
    Node__BackupWork work;
    if (old->number == record->number || backup_open_work(old, &work))
      continue;
    if (has_snapshot(old) ? !is_kept(old, result) : old->number + FAILED_KEPT < record->number)
      storec_delete(txn, list.key);
  }
}

static void end_backup(struct backups *b, struct run *run, Model__Backup *record, struct storec_txn *txn) {
  char message[700];
  PB_SET(record, ended_ms, api_now_ms(b->api));
  set_text(&record->node, run->node);
  set_text(&record->error, run->error);
  if (run->result && !run->error[0] && run->result->n_kept)
    forget_records(b, record, run->result, txn);
  if (run->result)
    take_copies(record, run->result);
  snprintf(message, sizeof message, "backup %llu %s%s", (unsigned long long)record->number, run->error[0] ? "failed: " : "is complete", run->error);
  add_event(b, txn, record, run->error[0] ? "backup.failed" : "backup.completed", run->error[0], message);
}

static void end_use(struct backups *b, const struct run *run, const Model__Backup *record, struct storec_txn *txn) {
  bool restore = run->work == NODE__BACKUP_WORK__WORK_RESTORE, failed = run->error[0];
  Model__BackupUse *use = restore ? record->restore : record->verify;
  char message[700];
  PB_SET(use, ended_ms, api_now_ms(b->api));
  set_text(&use->error, run->error);
  snprintf(message, sizeof message, "backup %llu %s%s", (unsigned long long)record->number,
           failed    ? restore ? "was not restored: " : "can't be restored: "
           : restore ? "was restored"
                     : "was restored into scratch volumes, and is the same",
           run->error);
  add_event(b, txn, record,
            restore  ? failed ? "backup.restore_failed" : "backup.restored"
            : failed ? "backup.proof_failed"
                     : "backup.proven",
            failed, message);
}

/* Writes the result into the record. Returns false when the store has to be waited for. */
static bool store_result(struct backups *b, struct run *run) {
  const struct api_object *object = api_cache_object(&b->api->cache, API_BACKUPS, run->key);
  Node__BackupWork work;
  if (!object || !backup_open_work((const Model__Backup *)(const void *)object->msg, &work) || work != run->work)
    return true; /* the record is gone, or has this result */
  Model__Backup *record = (Model__Backup *)(void *)pb_clone(object->msg);
  struct storec_txn *txn = storec_txn_new();
  storec_if_mod_revision(txn, run->key, object->mod);
  if (run->work == NODE__BACKUP_WORK__WORK_BACKUP)
    end_backup(b, run, record, txn);
  else
    end_use(b, run, record, txn);
  storec_put_message(txn, run->key, &record->base, 0);
  pb_free(record);
  worker_commit(&b->worker, txn);
  return false; /* the next round sees the record */
}

static void run_free(struct run *run) {
  struct run **at = &run->all->runs;
  while (*at != run)
    at = &(*at)->next;
  *at = run->next;
  pb_free(run->result);
  free(run);
}

/* ---- agents ---- */

static void on_item(void *arg, const uint8_t *body, size_t len) {
  struct run *run = arg;
  struct err err;
  Node__Item *item = (Node__Item *)(void *)pb_unpack(&node__item__descriptor, body, len, &err);
  if (item && item->body_case == NODE__ITEM__BODY_BACKUP) {
    api_text_copy(run->step, sizeof run->step, PB_STR(item->backup->step));
    run->percent = PB_GET(item->backup, percent, 0);
    if (item->backup->result && !run->result) {
      run->result = item->backup->result;
      item->backup->result = NULL;
    }
  }
  pb_free(item);
}

static void end_run(struct run *run, const char *error) {
  run->call = NULL;
  api_text_copy(run->error, sizeof run->error, error);
  worker_run_in(&run->all->worker, 0);
}

static void on_done(void *arg, const uint8_t *body, size_t len) {
  struct run *run = arg;
  (void)body;
  (void)len;
  end_run(run, run->result ? PB_STR(run->result->error) : "the agent gave no result");
}

static void on_failed(void *arg, const struct err *why) {
  struct run *run = arg;
  char text[512];
  /* The node ends what an earlier master began, or its agent was restarted. */
  bool later = why->code == ERR_BUSY || why->code == ERR_UNAVAILABLE;
  if (later && api_now_ms(run->all->api) < run->requested_ms + AGENT_LIMIT_MS) {
    run->call = NULL;
    run->key[0] = 0; /* no result: the work stays open */
    worker_run_in(&run->all->worker, AGAIN);
    return;
  }
  snprintf(text, sizeof text, "node %s: %.400s", run->node, why->msg);
  end_run(run, text);
}

static bool is_busy(const struct backups *b, const char *node) {
  for (const struct run *run = b->runs; run; run = run->next)
    if (strcmp(run->node, node) == 0)
      return true;
  return false;
}

static bool is_running(const struct backups *b, const char *key) {
  for (const struct run *run = b->runs; run; run = run->next)
    if (strcmp(run->key, key) == 0)
      return true;
  return false;
}

static int64_t requested_at(const Model__Backup *record, Node__BackupWork work) {
  return work == NODE__BACKUP_WORK__WORK_BACKUP    ? record->requested_ms
         : work == NODE__BACKUP_WORK__WORK_RESTORE ? record->restore->requested_ms
                                                   : record->verify->requested_ms;
}

static int send_task(struct run *run, const Model__Backup *record, struct err *err) {
  static const struct bus_call_ops ops = {.done = on_done, .failed = on_failed, .item = on_item};
  struct api *api = run->all->api;
  Node__RunBackup *task = backup_task(api, record, run->work, run->node, err);
  if (!task)
    return -1;
  run->call = bus_call(gateway_agent(api->gateway, run->node), NODE_CALL(RUN_BACKUP, run_backup, task), 0, &ops, run);
  pb_free(task);
  return 0;
}

/* Starts the record's work, or leaves it for later while its node is busy or away. */
static void start(struct backups *b, const char *key, const Model__Backup *record, Node__BackupWork work) {
  struct err err = {0};
  const char *node = backup_is_cluster(record) ? b->api->config->name : backup_node(&b->api->cache, record, work, &err);
  bool away = *node && !gateway_agent(b->api->gateway, node);
  if ((away && api_now_ms(b->api) < requested_at(record, work) + AGENT_LIMIT_MS) || (*node && is_busy(b, node)))
    return;
  struct run *run = xcalloc(1, sizeof *run);
  *run = (struct run){.all = b, .next = b->runs, .work = work, .requested_ms = requested_at(record, work)};
  b->runs = run;
  snprintf(run->key, sizeof run->key, "%s", key);
  snprintf(run->node, sizeof run->node, "%.63s", node);
  if (away)
    err_set(&err, ERR_UNAVAILABLE, "node %s is not connected", node);
  if (!*node || away || send_task(run, record, &err) < 0)
    end_run(run, err.msg);
}

/* ---- what is due ---- */

/* Makes the password of the repositories, with the first target. */
static bool make_password(struct backups *b) {
  const struct api *api = b->api;
  const Model__ClusterSpec *cluster = api_cache_cluster(&api->cache, NULL);
  struct err err;
  uint8_t random[32];
  char password[65];
  if (secrets_get(&api->cache, BACKUP_SECRETS, BACKUP_PASSWORD, NULL) || !cluster || !cluster->backup || !cluster->backup->n_targets)
    return false;
  struct storec_txn *txn = storec_txn_new();
  int rc = crypto_random(random, sizeof random, &err);
  if (rc == 0) {
    crypto_hex(random, sizeof random, password);
    const struct buf value = {.data = (uint8_t *)password, .len = 64};
    rc = secrets_put_internal(&api->cache, &api->keyring, BACKUP_SECRETS, BACKUP_PASSWORD, &value, api_now_ms(api), txn, &err);
    crypto_wipe(password, sizeof password);
  }
  if (rc == 0) {
    worker_commit_secrets(&b->worker, txn);
    return true;
  }
  log_warn("the password of backups can't be made", "error", err.msg);
  storec_txn_free(txn);
  return false;
}

static bool request_due_proof(struct backups *b, const char *project, const char *service) {
  const Model__Backup *backup;
  if (backup_proof_due_ms(&b->api->cache, project, service, &backup) > api_now_ms(b->api))
    return false;
  char key[KEY_MAX], by[] = BACKUP_BY_SCHEDULE;
  key_numbered(key, KEY_BACKUPS, backup->project, backup->service, backup->number);
  const struct api_object *object = api_cache_object(&b->api->cache, API_BACKUPS, key);
  struct storec_txn *txn = object ? storec_txn_new() : NULL;
  if (!txn)
    return false;
  Model__Backup record = *backup;
  Model__BackupUse verify = MODEL__BACKUP_USE__INIT;
  PB_SET(&verify, requested_ms, api_now_ms(b->api));
  verify.by = by;
  record.verify = &verify;
  api_put_at(txn, key, object->mod, &record.base);
  worker_commit(&b->worker, txn);
  return true;
}

/* service NULL: the cluster. */
static bool request_backup(struct backups *b, const Model__Service *service) {
  struct storec_txn *txn = storec_txn_new();
  uint64_t number;
  struct err err;
  int rc = service ? backup_add_record(b->api, service, BACKUP_BY_SCHEDULE, txn, &number, &err)
                   : backup_add_cluster_record(b->api, BACKUP_BY_SCHEDULE, txn, &number, &err);
  if (rc == 0)
    worker_commit(&b->worker, txn);
  else
    storec_txn_free(txn);
  return rc == 0;
}

/* Writes one record that is due. */
static bool request_due(struct backups *b) {
  int64_t now = api_now_ms(b->api);
  struct api_records all = api_records(&b->api->cache, API_SERVICES);
  for (const Model__Service *service; (service = api_next(&all));)
    if ((backup_due_ms(&b->api->cache, service) <= now && request_backup(b, service)) || request_due_proof(b, service->project, service->name))
      return true;
  return (backup_cluster_due_ms(&b->api->cache) <= now && request_backup(b, NULL)) ||
         request_due_proof(b, BACKUP_CLUSTER_PROJECT, BACKUP_CLUSTER_NAME);
}

static void start_open_work(struct backups *b) {
  struct api_records all = api_records(&b->api->cache, API_BACKUPS);
  for (const Model__Backup *record; (record = api_next(&all));) {
    Node__BackupWork work;
    if (backup_open_work(record, &work) && !is_running(b, all.key))
      start(b, all.key, record, work);
  }
}

static void on_timer(void *arg) {
  struct backups *b = arg;
  worker_run_in(&b->worker, AGAIN);
  if (b->worker.storing || !b->api->store_connected || !b->api->gateway)
    return;
  for (struct run *run = b->runs, *next; run; run = next) {
    next = run->next;
    if (run->call)
      continue;
    if (run->key[0] && !store_result(b, run))
      return;
    run_free(run);
  }
  if (!api_leads(b->api))
    return;
  rebalancer_look(b->api);
  maintenance_advance(b->api);
  if (!make_password(b) && !request_due(b))
    start_open_work(b);
}

void backups_changed(struct backups *b) {
  if (b && !b->worker.storing)
    worker_run_in(&b->worker, SOON);
}

bool backups_progress(const struct backups *b, const Model__Backup *backup, struct backup_progress *ret) {
  char key[KEY_MAX];
  key_numbered(key, KEY_BACKUPS, backup->project, backup->service, backup->number);
  for (const struct run *run = b ? b->runs : NULL; run; run = run->next)
    if (strcmp(run->key, key) == 0) {
      *ret = (struct backup_progress){run->step, run->percent};
      return true;
    }
  return false;
}

static void stop(void *arg) {
  struct backups *b = arg;
  while (b->runs) {
    bus_call_cancel(b->runs->call);
    run_free(b->runs);
  }
  b->api->backups = NULL;
}

void backups_open(struct api *api) {
  static const struct worker_ops ops = {
      .run = on_timer, .stop = stop, .not_stored = "a backup's record was not stored", .after_commit = SOON, .after_error = AGAIN};
  struct backups *b = api->backups = worker_new(api, sizeof *b, &ops);
  b->api = api;
  worker_run_in(&b->worker, AGAIN);
}
