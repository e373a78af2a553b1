/* Standby copies as people see them. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_VIEWS_STANDBY_VIEW_H
#define ORCA_APISERVER_VIEWS_STANDBY_VIEW_H

#include "common/spec/spec.h"
#include "orca-apiserver/state/json_out.h"
#include "orca-apiserver/state/volumes/volume_standby.h"
#include "orca-apiserver/views/health_summary.h"

#define FAILOVER_COMMAND_MAX (VOLUME_ID_MAX + 48)

void standby_json(const struct api_cache *cache, const Model__VolumeRecord *record, int64_t now_ms, struct api_json *json); /* the member "standby" */
/* Adds a standby copy that is missing or too old to the summary, and to `problems`, an open array. */
void standby_health(const struct api_cache *cache, const Model__VolumeRecord *record, int64_t now_ms, struct health_summary *h,
                    struct api_json *problems);
/* The command that takes the volume's standby copy once its node is lost. */
void standby_failover_command(const struct api_cache *cache, const Model__VolumeRecord *record, char out[FAILOVER_COMMAND_MAX]);
/* Adds to an open array a warning for each volume that a failover of a service of the set would leave behind. */
void standby_warnings(const struct spec_set *set, struct api_json *warnings);

#endif
