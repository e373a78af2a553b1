#include "orca-apiserver/state/backups/backup_records.h"

#include <string.h>

#include "common/bus/pb.h"

int backup_check_cluster(const struct api_cache *cache, struct err *err) {
  const Model__StorageState *state = api_record_at(cache, API_STORAGE, KEY_STORAGE, NULL);
  if (cluster_is_held(cache))
    return err_set(err, ERR_CONFLICT, "the restored cluster is on hold: run `orcactl backup restore --all` to continue");
  if (node_has_earlier_release(cache, ""))
    return err_set(err, ERR_CONFLICT, "a master still runs an earlier release: finish `orcactl update` first");
  return state && state->recorded_ms ? 0 : err_set(err, ERR_UNAVAILABLE, "volume discovery is in progress: try again");
}

static int check_possible(const struct api_cache *cache, struct err *err) {
  if (!backup_has_targets(cache))
    return err_set(err, ERR_UNPROCESSABLE, "no backup target is configured: add [[backup.targets]] to cluster.toml, then deploy");
  return backup_check_cluster(cache, err);
}

static bool is_under_way(const struct api_cache *cache, const char *project, const char *service, const char *slot) {
  struct api_records list = api_records_of(cache, API_BACKUPS, project, service);
  for (const Model__Backup *b; (b = api_next(&list));)
    if (!b->ended_ms && strcmp(PB_STR(b->slot), slot) == 0)
      return true;
  return false;
}

/* It borrows the texts. */
static Model__Backup next_record(const struct api_cache *cache, const char *project, const char *service, const char *by, int64_t now_ms) {
  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_BACKUPS, project, service, &count);
  Model__Backup b = MODEL__BACKUP__INIT;
  PB_SET(&b, number, count ? API_MSG(&list[count - 1], Model__Backup)->number + 1 : 1);
  PB_SET(&b, requested_ms, now_ms);
  b.project = PB_BORROW(project);
  b.service = PB_BORROW(service);
  b.by = PB_BORROW(by);
  return b;
}

static void put_new(const Model__Backup *b, struct storec_txn *txn) {
  char key[KEY_MAX];
  backup_key(b, key);
  api_put_at(txn, key, 0, &b->base);
}

static int add_command_record(const struct api_cache *cache, const struct backup_subject *s, const struct backup_request *request,
                              struct storec_txn *txn, struct backup_numbers *ret, struct err *err) {
  Model__Backup b = next_record(cache, s->project, s->name, request->by, request->now_ms);
  if (request->exclude_count)
    return err_set(err, ERR_UNPROCESSABLE, "exclude: does not apply to %s/%s, which uses its own backup command", s->project, s->name);
  if (s->service->stopped || !s->service->replicas)
    return err_set(err, ERR_CONFLICT, "%s/%s uses its own backup command, which requires a running instance: start it first", s->project, s->name);
  if (backup_check_cluster(cache, err) < 0)
    return -1;
  if (is_under_way(cache, s->project, s->name, ""))
    return err_set(err, ERR_CONFLICT, "a backup of %s/%s is already in progress", s->project, s->name);
  PB_SET(&b, by_command, true);
  put_new(&b, txn);
  *ret = (struct backup_numbers){b.number, 1};
  return 0;
}

int backup_add_records(const struct api_cache *cache, const struct backup_subject *s, const struct backup_request *request, struct storec_txn *txn,
                       struct backup_numbers *ret, struct err *err) {
  struct backup_part part = {0};
  char *names[BACKUP_VOLUMES_MAX];
  Model__Backup b = next_record(cache, s->project, s->name, request->by, request->now_ms);
  uint64_t first = b.number;
  bool has_volumes = false;
  if (backup_is_by_command(s->spec))
    return add_command_record(cache, s, request, txn, ret, err);
  for (size_t i = 0; i < request->exclude_count; i++)
    if (!api_spec_volume(s->spec, request->exclude[i]))
      return err_set(err, ERR_UNPROCESSABLE, "exclude: %s/%s has no volume %.64s", s->project, s->name, request->exclude[i]);
  if (check_possible(cache, err) < 0)
    return -1;
  b.volumes = names;
  while (backup_next_part(cache, s, &part)) {
    has_volumes = true;
    b.n_volumes = 0;
    for (size_t i = 0; i < part.count; i++)
      if (!names_contain(request->exclude, request->exclude_count, part.volumes[i]->name))
        names[b.n_volumes++] = part.volumes[i]->name;
    if (!b.n_volumes || (request->slot && strcmp(request->slot, part.slot) != 0))
      continue;
    if (is_under_way(cache, s->project, s->name, part.slot))
      return err_set(err, ERR_CONFLICT, "a backup of %s/%s is already in progress", s->project, s->name);
    b.slot = *part.slot ? PB_BORROW(part.slot) : NULL;
    b.has_gap = b.n_volumes < part.count;
    b.gap = b.has_gap ? MODEL__BACKUP_GAP__GAP_EXCLUDED : MODEL__BACKUP_GAP__GAP_NONE;
    put_new(&b, txn);
    b.number++;
  }
  if (b.number == first)
    return err_set(err, ERR_UNPROCESSABLE, "%s/%s has no volumes to back up%s", s->project, s->name,
                   has_volumes ? " besides the excluded ones" : ": mount a named volume at its data directory");
  *ret = (struct backup_numbers){first, b.number - first};
  return 0;
}

int backup_add_cluster_record(const struct api_cache *cache, const char *by, int64_t now_ms, struct storec_txn *txn, uint64_t *ret_number,
                              struct err *err) {
  char name[] = BACKUP_CLUSTER_NAME;
  Model__Backup b = next_record(cache, BACKUP_CLUSTER_PROJECT, BACKUP_CLUSTER_NAME, by, now_ms);
  if (check_possible(cache, err) < 0)
    return -1;
  if (is_under_way(cache, BACKUP_CLUSTER_PROJECT, BACKUP_CLUSTER_NAME, ""))
    return err_set(err, ERR_CONFLICT, "a cluster backup is already in progress");
  b.volumes = (char *[]){name};
  b.n_volumes = 1;
  put_new(&b, txn);
  *ret_number = b.number;
  return 0;
}

void backup_add_scan(const struct api_cache *cache, const char *project, const char *service, int64_t now_ms, struct storec_txn *txn) {
  uint64_t mod;
  const Model__BackupScan *last = api_record_at(cache, API_BACKUP_SCAN, KEY_BACKUP_SCAN, &mod);
  const Model__StorageState *state = api_record_at(cache, API_STORAGE, KEY_STORAGE, NULL);
  Model__BackupScan scan = MODEL__BACKUP_SCAN__INIT;
  PB_SET(&scan, requested_ms, last && last->requested_ms >= now_ms ? last->requested_ms + 1 : now_ms); /* it tells requests apart */
  PB_SET(&scan, held_ms, state ? state->held_ms : 0);
  PB_SET(&scan, all, !project || (last && !last->ended_ms) || scan.held_ms);
  scan.project = PB_BORROW(project);
  scan.service = PB_BORROW(service);
  api_put_at(txn, KEY_BACKUP_SCAN, mod, &scan.base);
}
