/* A backup, and the state of a service's backups, as JSON. Threads: pure functions of the cache and the work in progress. */
#ifndef ORCA_APISERVER_BACKUP_VIEW_H
#define ORCA_APISERVER_BACKUP_VIEW_H

#include "orca-apiserver/state/backups/backup_state.h"
#include "orca-apiserver/state/json_out.h"

/* The fields, without braces. progress: NULL when this master knows of no open work. */
void backup_json(const struct api_cache *cache, const Model__Backup *backup, const struct backup_progress *progress, struct api_json *json);
/* The key "backup" of a service: null without any. */
void backup_summary_json(const struct api_cache *cache, const char *project, const char *service, struct api_json *json);

#endif
