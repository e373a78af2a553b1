#include "orca-apiserver/views/recovery_health.h"

#include "common/cleanup.h"
#include "orca-apiserver/state/backups/archived_databases.h"
#include "orca-apiserver/state/backups/backup_recovery.h"
#include "orca-apiserver/state/operations/operation.h"

enum weight { STOPPED = 34, RUNNING = 96 };

bool database_needs_archive(const struct api_cache *cache, const Model__Service *service) {
  return archived_database_spec(cache, service) && (recovery_restores_database(cache, service) || archived_database_is_lost(cache, service));
}

void database_archive_problem(const struct api_cache *cache, const Model__Service *service, struct api_json *problems) {
  char archive[ARCHIVE_NAME_MAX];
  archived_database_location(archived_database_spec(cache, service), archive);

  AUTO_BUF struct buf text = BUF_INIT(4096);
  buf_printf(&text, "database %s/%s ", service->project, service->name);
  const Model__Operation *recovery = recovery_unfinished(cache);
  if (cluster_is_held(cache))
    buf_printf(&text, "must be restored from its archive %s: run `orcactl backup restore --all` to continue the recovery and follow its progress.",
               archive);
  else if (recovery && recovery_restores_database(cache, service))
    buf_printf(&text, "must be restored from its archive %s: run `orcactl operations %s %s`", archive,
               recovery->state == OPERATION(RUNNING) ? "follow" : "retry", recovery->id);
  else
    buf_printf(&text,
               "has no reachable member. If its nodes are permanently lost, restore its archive %s: `orcactl db restore %s/%s --to latest --name NEW "
               "--replicas %u`",
               archive, service->project, service->name, service->replicas);
  api_json_str(problems, NULL, buf_str(&text));
}

void recovery_health_summary(struct health_summary *summary, const struct api_cache *cache) {
  const Model__Operation *operation = recovery_unfinished(cache);
  if (!operation || cluster_is_held(cache))
    return;

  if (operation->state == OPERATION(RUNNING))
    health_summary_add(summary, RUNNING, "the cluster is being recovered: `orcactl operations follow %s`", operation->id);
  else
    health_summary_add(summary, STOPPED, "the cluster's recovery is not finished: run `orcactl operations retry %s`, or `cancel` to abandon it",
                       operation->id);
}
