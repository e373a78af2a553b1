/* What `status` and `doctor` say of backups: volumes without a complete and fresh one, failures, a missing key, a cluster that is held.
 * Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_VIEWS_BACKUP_HEALTH_H
#define ORCA_APISERVER_VIEWS_BACKUP_HEALTH_H

#include "common/doctor/doctor.h"
#include "orca-apiserver/views/health_summary.h"

/* sees: whether the caller may know of a project; NULL: of all. */
void backup_health_summary(struct health_summary *h, const struct api_cache *cache, int64_t now_ms, bool (*sees)(void *arg, const char *project),
                           void *arg);
void backup_health_check(struct doctor_report *report, const struct api_cache *cache, int64_t now_ms);

#endif
