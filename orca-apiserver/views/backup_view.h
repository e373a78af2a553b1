/* A backup, and the state of a service's backups, as JSON. Threads: pure functions of the cache and the work in progress. */
#ifndef ORCA_APISERVER_BACKUP_VIEW_H
#define ORCA_APISERVER_BACKUP_VIEW_H

#include "orca-apiserver/controllers/backups/backups.h"

void backup_json(const struct api *api, const Model__Backup *backup, struct api_json *json); /* the fields, without braces */
/* The key "backup" of a service: null without any. */
void backup_summary_json(const struct api_cache *cache, const char *project, const char *service, struct api_json *json);

#endif
