/* New records /backups/… */

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-apiserver/backup/backup_state.h"
#include "orca-apiserver/backup/backups.h"

/* spec NULL: of the cluster. */
static int add_record(const struct api *api, const char *project, const char *service, const Model__ServiceSpec *spec, const char *by,
                      struct storec_txn *txn, uint64_t *ret_number, struct err *err) {
  const Model__ClusterSpec *cluster = api_cache_cluster(&api->cache, NULL);
  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(&api->cache, API_BACKUPS, project, service, &count);
  const Model__Backup *last = count ? API_MSG(&list[count - 1], Model__Backup) : NULL;
  if (!cluster || !cluster->backup || !cluster->backup->n_targets)
    return err_set(err, ERR_UNPROCESSABLE, "there is nowhere to save backups: add [[backup.targets]] to cluster.toml, and deploy it");
  if (last && !last->ended_ms)
    return err_set(err, ERR_CONFLICT, "a backup of %s%s%s is under way", spec ? project : "the ", spec ? "/" : "", service);
  Model__Backup *b = pb_new(&model__backup__descriptor);
  PB_SET(b, number, last ? last->number + 1 : 1);
  PB_SET(b, requested_ms, api_now_ms(api));
  b->project = xstrdup(project);
  b->service = xstrdup(service);
  b->by = xstrdup(by);
  b->volumes = xcalloc(spec ? spec->n_volumes : 1, sizeof(char *));
  if (!spec)
    b->volumes[b->n_volumes++] = xstrdup(BACKUP_CLUSTER_NAME);
  for (size_t i = 0; spec && i < spec->n_volumes; i++)
    if (backup_includes(spec, spec->volumes[i]))
      b->volumes[b->n_volumes++] = xstrdup(PB_STR(spec->volumes[i]->source));
  char key[KEY_MAX];
  key_numbered(key, KEY_BACKUPS, project, service, b->number);
  api_put_at(txn, key, 0, &b->base);
  *ret_number = b->number;
  pb_free(b);
  return 0;
}

int backup_add_record(const struct api *api, const Model__Service *service, const char *by, struct storec_txn *txn, uint64_t *ret_number,
                      struct err *err) {
  const Model__Revision *revision = api_cache_revision(&api->cache, service->project, service->name, service->revision);
  if (!revision || !backup_has_volumes(revision->spec))
    return err_set(err, ERR_UNPROCESSABLE, "%s/%s has no volumes to back up", service->project, service->name);
  return add_record(api, service->project, service->name, revision->spec, by, txn, ret_number, err);
}

int backup_add_cluster_record(const struct api *api, const char *by, struct storec_txn *txn, uint64_t *ret_number, struct err *err) {
  return add_record(api, BACKUP_CLUSTER_PROJECT, BACKUP_CLUSTER_NAME, NULL, by, txn, ret_number, err);
}
