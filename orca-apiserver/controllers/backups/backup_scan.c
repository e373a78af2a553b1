#include "orca-apiserver/controllers/backups/backup_scan.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/controllers/backups/backup_results.h"
#include "orca-apiserver/state/wanted_replicas.h"

#define PROBLEMS_MAX 20u
#define COMMITS_MAX 50u

void backup_scan_fini(struct backup_scan *s) {
  api_smap_clear(&s->names, NULL);
  api_smap_clear(&s->buckets, NULL);
  api_smap_clear(&s->silent, NULL);
  api_smap_clear(&s->problems, NULL);
  *s = (struct backup_scan){0};
}

static void add_name(struct backup_scan *s, const char *project, const char *service) {
  char name[BACKUP_PATH_MAX];
  snprintf(name, sizeof name, "%.63s/%.63s", PB_STR(project), PB_STR(service));
  api_smap_slot(&s->names, name);
}

static void begin(struct backup_scan *s, const struct api_cache *cache, const Model__BackupScan *request) {
  struct backup_subjects subjects = backup_subjects(cache);
  struct api_records backups = api_records(cache, API_BACKUPS);
  struct backup_subject subject;
  backup_scan_fini(s);
  s->requested_ms = request->requested_ms;
  if (!backup_has_targets(cache))
    return;
  if (request->project)
    add_name(s, request->project, request->service);
  while (request->all && backup_next_subject(&subjects, &subject))
    add_name(s, subject.project, subject.name);
  for (const Model__Backup *b; request->all && (b = api_next(&backups));)
    add_name(s, b->project, b->service);
}

static void end(const struct backup_scan *s, const struct controller_context *ctx, const Model__BackupScan *request, uint64_t mod,
                struct storec_txn *txn) {
  char *problems[PROBLEMS_MAX];
  Model__BackupScan record = *request;
  record.problems = problems;
  for (record.n_problems = 0; record.n_problems < s->problems.count && record.n_problems < PROBLEMS_MAX; record.n_problems++)
    problems[record.n_problems] = s->problems.list[record.n_problems].key;
  PB_SET(&record, ended_ms, controller_now_ms(ctx));
  api_put_at(txn, KEY_BACKUP_SCAN, mod, &record.base);
}

/* ---- who reads what ---- */

static bool is_home(const struct api_cache *cache, const struct backup_run *run, const char *node) {
  struct backup_subject subject;
  struct backup_part part = {0};
  backup_subject_find(cache, run->project, run->service, &subject);
  while (backup_next_part(cache, &subject, &part))
    if (part.count && strcmp(volume_home(part.volumes[0]), node) == 0)
      return true;
  return false;
}

static bool has_own_folder(const struct controller_context *ctx, const struct backup_run *run, const Model__Node *node) {
  char path[BACKUP_PATH_MAX];
  snprintf(path, sizeof path, "%s/%s", run->project, run->service);
  if (strcmp(node->name, ctx->config->name) == 0 || !node_can_work(ctx->cache, node->name))
    return false;
  if (strcmp(run->project, BACKUP_CLUSTER_PROJECT) == 0)
    return api_record(ctx->cache, API_MASTERS, node->name, NULL) != NULL;
  return node_takes_project(node, run->project) && (is_home(ctx->cache, run, node->name) || backup_folder_is_known(ctx->cache, node->name, path));
}

/* Sets the run's service. NULL: the scan is over. */
static const char *next_node(struct backup_scan *s, const struct controller_context *ctx, struct backup_run *run) {
  size_t count;
  const struct api_smap_entry *nodes = api_cache_all(ctx->cache, API_NODES, &count);
  for (; s->at < s->names.count; s->at++, s->node = 0, api_smap_clear(&s->buckets, NULL)) {
    const char *name = s->names.list[s->at].key;
    int len = (int)strcspn(name, "/");
    snprintf(run->project, sizeof run->project, "%.*s", len, name);
    snprintf(run->service, sizeof run->service, "%s", name + len + 1);
    for (; s->node <= count; s->node++) {
      const Model__Node *node = s->node ? API_MSG(&nodes[s->node - 1], Model__Node) : NULL;
      char all_targets[70];
      snprintf(all_targets, sizeof all_targets, "%.63s ", node ? node->name : ctx->config->name);
      if (!api_smap_has(&s->silent, all_targets) && (!node || has_own_folder(ctx, run, node)))
        return node ? node->name : ctx->config->name;
    }
  }
  return NULL;
}

/* A node that had the volumes once does not get the keys of buckets. */
static void call(const struct backup_scan *s, const struct controller_context *ctx, struct backup_run *run) {
  const Model__BackupPolicy *policy = api_settings(ctx->cache)->backup;
  struct api_smap skipped = {0};
  for (size_t i = 0; policy && i < policy->n_targets; i++) {
    char target[BACKUP_TARGET_MAX], pair[BACKUP_TARGET_MAX + 70];
    backup_target_name(policy->targets[i], target);
    snprintf(pair, sizeof pair, "%s %s", run->node, target);
    if (api_smap_has(&s->silent, pair) ||
        (!backup_target_is_folder(target) && s->node && (api_smap_has(&s->buckets, target) || !is_home(ctx->cache, run, run->node))))
      api_smap_slot(&skipped, target);
  }
  backup_run_call(
      run, &(struct backup_order){
               .work = NODE__BACKUP_WORK__WORK_SCAN, .project = run->project, .service = run->service, .node = run->node, .skipped = &skipped});
  api_smap_clear(&skipped, NULL);
}

/* ---- results ---- */

static void add_problem(struct backup_scan *s, const char *text) {
  char clean[512];
  api_message_copy(clean, sizeof clean, text);
  if (*clean && s->problems.count < PROBLEMS_MAX)
    api_smap_slot(&s->problems, clean);
}

static void note_result(struct backup_scan *s, const struct backup_run *run) {
  const Node__BackupResult *result = run->result;
  char pair[BACKUP_TARGET_MAX + 70];
  snprintf(pair, sizeof pair, "%s ", run->node);
  if (!result)
    add_problem(s, run->error);
  if (!result && strncmp(run->error, "node ", 5) == 0)
    api_smap_slot(&s->silent, pair);
  for (size_t i = 0; result && i < result->n_copies && i < run->task->n_repositories; i++) {
    const char *target = run->task->repositories[i]->target;
    snprintf(pair, sizeof pair, "%s %.599s", run->node, target);
    add_problem(s, PB_STR(result->copies[i]->error));
    if (!result->copies[i]->error)
      api_smap_slot(&s->buckets, target);
    if (names_contain(result->silent_targets, result->n_silent_targets, target))
      api_smap_slot(&s->silent, pair);
  }
}

void backup_scan_advance(struct backup_scan *s, struct backup_runs *runs, struct storec_txn *txn) {
  const struct controller_context *ctx = runs->controller->ctx;
  uint64_t mod;
  const Model__BackupScan *request = api_record_at(ctx->cache, API_BACKUP_SCAN, KEY_BACKUP_SCAN, &mod);
  if (!request || request->ended_ms)
    return;
  struct backup_run *run = backup_run_get(runs, NODE__BACKUP_WORK__WORK_SCAN, "", "", 0, request->requested_ms);
  if (s->requested_ms != request->requested_ms)
    begin(s, ctx->cache, request);
  if (run->call)
    return;
  if (run->ended && s->commits++ < COMMITS_MAX) /* the result is stored when it changes nothing any more */
    backup_store_result(ctx, run, txn);
  if (storec_txn_ops(txn))
    return;
  if (run->ended) {
    if (s->commits > COMMITS_MAX)
      add_problem(s, "failed to store a repository's backup list");
    note_result(s, run);
    backup_run_reset(run);
    s->commits = run->interruptions = 0;
    s->node++;
  }
  const char *node = next_node(s, ctx, run);
  if (!node)
    end(s, ctx, request, mod, txn);
  else if (backup_run_may_call(run, node))
    call(s, ctx, run);
}
