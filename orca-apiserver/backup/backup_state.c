#include "orca-apiserver/backup/backup_state.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/cron/cron.h"
#include "common/spec/spec.h"
#include "orca-apiserver/state/records.h"

#define DAY_MS (INT64_C(24) * 3600 * 1000)
#define RETRY_MS (INT64_C(10) * 60 * 1000)
#define RETRIES 2u

void backup_id(const Model__Backup *backup, char out[BACKUP_ID_MAX]) {
  snprintf(out, BACKUP_ID_MAX, "%.63s.%.63s.%" PRIu64, PB_STR(backup->project), PB_STR(backup->service), backup->number);
}

const Model__Backup *backup_by_id(const struct api_cache *cache, const char *id, uint64_t *mod) {
  char text[BACKUP_ID_MAX], key[KEY_MAX], *end;
  snprintf(text, sizeof text, "%s", id);
  char *service = strchr(text, '.'), *number = service ? strchr(service + 1, '.') : NULL;
  if (!number || number[1] < '0' || number[1] > '9')
    return NULL;
  *service++ = *number++ = 0;
  uint64_t n = strtoull(number, &end, 10);
  if (*end || strlen(text) > 63 || strlen(service) > 63)
    return NULL;
  key_numbered(key, KEY_BACKUPS, text, service, n);
  return api_record_at(cache, API_BACKUPS, key, mod);
}

static bool is_failed(const char *error) {
  return *PB_STR(error) != 0;
}

void backup_summary(const struct api_cache *cache, const char *project, const char *service, struct backup_summary *ret) {
  struct api_records list = api_records_of(cache, API_BACKUPS, project, service);
  *ret = (struct backup_summary){0};
  for (const Model__Backup *b; (b = api_next(&list));) {
    const Model__BackupUse *proof = b->verify && b->verify->ended_ms ? b->verify : NULL;
    if (b->ended_ms)
      ret->newest = b;
    if (b->ended_ms && !is_failed(b->error))
      ret->complete = b;
    if (proof && !is_failed(proof->error) && (!ret->proven || proof->ended_ms > ret->proven->verify->ended_ms))
      ret->proven = b;
    if (proof && is_failed(proof->error) && (!ret->unproven || proof->ended_ms > ret->unproven->verify->ended_ms))
      ret->unproven = b;
  }
  if (ret->unproven && ret->proven && ret->proven->verify->ended_ms > ret->unproven->verify->ended_ms)
    ret->unproven = NULL;
}

bool backup_includes(const Model__ServiceSpec *spec, const Model__Volume *volume) {
  return !spec->backup || !names_contain(spec->backup->exclude, spec->backup->n_exclude, PB_STR(volume->source));
}

bool backup_has_volumes(const Model__ServiceSpec *spec) {
  for (size_t i = 0; spec && i < spec->n_volumes; i++)
    if (backup_includes(spec, spec->volumes[i]))
      return true;
  return false;
}

/* The newest backup that the schedule made, and how many such ones before it have failed without a success between them. */
static const Model__Backup *last_scheduled(const struct api_cache *cache, const char *project, const char *service, unsigned *ret_failures) {
  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_BACKUPS, project, service, &count);
  const Model__Backup *last = NULL;
  *ret_failures = 0;
  for (size_t i = count; i-- > 0;) {
    const Model__Backup *b = API_MSG(&list[i], Model__Backup);
    if (strcmp(PB_STR(b->by), BACKUP_BY_SCHEDULE) != 0)
      continue;
    last = last ? last : b;
    if (!b->ended_ms || !is_failed(b->error))
      break;
    ++*ret_failures;
  }
  return last;
}

/* The policy, when it makes backups by schedule. */
static const Model__BackupPolicy *active_policy(const struct api_cache *cache) {
  const Model__BackupPolicy *policy = api_settings(cache)->backup;
  return policy && policy->n_targets && PB_GET(policy, enabled, true) ? policy : NULL;
}

static int64_t next_backup(const struct api_cache *cache, const char *project, const char *service, const char *schedule, int64_t created_ms) {
  struct cron cron;
  unsigned failures;
  int64_t next;
  const Model__Backup *last = last_scheduled(cache, project, service, &failures);
  if (last && !last->ended_ms)
    return INT64_MAX;
  int64_t retry = last && failures && failures <= RETRIES ? last->ended_ms + RETRY_MS : INT64_MAX;
  if (cron_parse(*schedule ? schedule : SPEC_BACKUP_SCHEDULE, &cron, NULL) < 0 ||
      !cron_next(&cron, (last ? last->requested_ms : created_ms) / 1000, NULL, NULL, &next))
    return retry;
  return next * 1000 < retry ? next * 1000 : retry;
}

int64_t backup_due_ms(const struct api_cache *cache, const Model__Service *service) {
  const Model__BackupPolicy *policy = active_policy(cache);
  const Model__ServiceSpec *spec = api_service_spec(cache, service);
  if (!policy || !backup_has_volumes(spec))
    return INT64_MAX;
  const char *own = spec->backup ? PB_STR(spec->backup->schedule) : "";
  return next_backup(cache, service->project, service->name, *own ? own : PB_STR(policy->schedule), service->created_ms);
}

int64_t backup_overdue_ms(const struct api_cache *cache, const char *project, const char *service, int64_t since_ms) {
  const Model__BackupPolicy *policy = active_policy(cache);
  const Model__ServiceSpec *spec = api_service_spec(cache, api_cache_service(cache, project, service, NULL));
  bool cluster = strcmp(project, BACKUP_CLUSTER_PROJECT) == 0;
  if (!policy || (cluster ? backup_cluster_due_ms(cache) == INT64_MAX : !backup_has_volumes(spec)))
    return INT64_MAX;
  const char *own = spec && spec->backup ? PB_STR(spec->backup->schedule) : "", *schedule = *own ? own : PB_STR(policy->schedule);
  struct cron cron;
  int64_t next = since_ms / 1000;
  if (cron_parse(*schedule ? schedule : SPEC_BACKUP_SCHEDULE, &cron, NULL) < 0)
    return INT64_MAX;
  for (int i = 0; i < 3; i++) /* the third one is late by two whole intervals */
    if (!cron_next(&cron, next, NULL, NULL, &next))
      return INT64_MAX;
  return next * 1000;
}

int64_t backup_cluster_due_ms(const struct api_cache *cache) {
  const Model__BackupPolicy *policy = active_policy(cache);
  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_BACKUPS, BACKUP_CLUSTER_PROJECT, BACKUP_CLUSTER_NAME, &count);
  if (!policy || !count) /* the first one is made with its key */
    return INT64_MAX;
  return next_backup(cache, BACKUP_CLUSTER_PROJECT, BACKUP_CLUSTER_NAME, PB_STR(policy->schedule), API_MSG(&list[0], Model__Backup)->requested_ms);
}

int64_t backup_proof_due_ms(const struct api_cache *cache, const char *project, const char *service, const Model__Backup **ret) {
  static const int64_t intervals[] = {[MODEL__BACKUP_VERIFY__VERIFY_DAILY] = DAY_MS,
                                      [MODEL__BACKUP_VERIFY__VERIFY_WEEKLY] = 7 * DAY_MS,
                                      [MODEL__BACKUP_VERIFY__VERIFY_MONTHLY] = 30 * DAY_MS};
  const Model__BackupPolicy *policy = active_policy(cache);
  unsigned how_often = policy ? PB_GET(policy, verify, MODEL__BACKUP_VERIFY__VERIFY_WEEKLY) : MODEL__BACKUP_VERIFY__VERIFY_NEVER;
  struct backup_summary s;
  backup_summary(cache, project, service, &s);
  *ret = s.complete;
  if (!policy || !s.complete || how_often == MODEL__BACKUP_VERIFY__VERIFY_NEVER || how_often >= sizeof intervals / sizeof *intervals ||
      (s.complete->verify && !s.complete->verify->ended_ms))
    return INT64_MAX;
  if (s.unproven)
    return s.unproven->verify->ended_ms + DAY_MS;
  return s.proven ? s.proven->verify->ended_ms + intervals[how_often] : 0;
}
