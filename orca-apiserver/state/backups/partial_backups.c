#include "orca-apiserver/state/backups/partial_backups.h"

#include "common/bus/pb.h"
#include "common/spec/engines/backup_rules.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/volumes/volume_edit.h"

#define RECORDS_MAX 50u /* in one transaction */

/* Returns the spec that the service had when the backup was made, or the oldest that is still stored. */
static const Model__ServiceSpec *spec_at_backup(const struct api_cache *cache, const Model__Backup *backup) {
  struct api_records revisions = api_records_of(cache, API_REVISIONS, PB_STR(backup->project), PB_STR(backup->service));
  const Model__ServiceSpec *spec = NULL;

  for (const Model__Revision *revision; (revision = api_next(&revisions));)
    if (!spec || revision->created_ms <= backup->ended_ms)
      spec = revision->spec;
  return spec;
}

struct storec_txn *partial_backups_mark(const struct api_cache *cache) {
  struct storec_txn *txn = storec_txn_new();
  if (feature_level_blocker(cache, FEATURE_LEVEL_RECOVERY))
    return txn;

  struct api_records all = api_records(cache, API_BACKUPS);
  for (const Model__Backup *backup; storec_txn_ops(txn) < RECORDS_MAX && (backup = api_next(&all));) {
    if (backup->method || backup->gap || !backup_is_restorable(backup))
      continue;
    const Model__ServiceSpec *spec = spec_at_backup(cache, backup);
    if (!backup_rules_made_partial(spec, backup))
      continue;

    Model__Backup marked = *backup;
    PB_SET(&marked, gap, MODEL__BACKUP_GAP__GAP_PARTIAL);
    marked.engine = PB_BORROW(engine_name(engine_of_service(spec)));
    api_put_at(txn, all.key, all.mod, &marked.base);
  }
  return txn;
}
