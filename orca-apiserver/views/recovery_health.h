/* Reports an unfinished recovery, and databases that only their archive can bring back. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_VIEWS_RECOVERY_HEALTH_H
#define ORCA_APISERVER_VIEWS_RECOVERY_HEALTH_H

#include "orca-apiserver/views/health_summary.h"

/* While this is true, nothing may advise replacing a member or emptying a volume. Accepts NULL. */
bool database_needs_archive(const struct api_cache *cache, const Model__Service *service);
/* Adds the archive and the command for such a database to an open array. */
void database_archive_problem(const struct api_cache *cache, const Model__Service *service, struct api_json *problems);
void recovery_health_summary(struct health_summary *summary, const struct api_cache *cache);

#endif
