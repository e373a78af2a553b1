#include "orca-apiserver/views/verification_view.h"

#include <inttypes.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/state/backups/backup_state.h"

static bool has_passed(const Model__Backup *backup) {
  return backup && backup->verify && backup->verify->ended_ms && !*PB_STR(backup->verify->error);
}

const char *verification_depth(const Model__Backup *backup) {
  if (!has_passed(backup))
    return "";
  if (backup->by_command)
    return "command";
  return backup->verify->depth == MODEL__VERIFY_DEPTH__DEPTH_APPLICATION ? "application" : "files";
}

char *verification_summary(const Model__Backup *backup) {
  if (!has_passed(backup))
    return xstrdup("");
  if (backup->by_command)
    return xstrdup("its verify_command succeeded");

  const Model__BackupUse *use = backup->verify;
  AUTO_BUF struct buf text = BUF_INIT(8192);
  buf_add_str(&text, "all data is readable");

  if (use->depth == MODEL__VERIFY_DEPTH__DEPTH_APPLICATION)
    buf_printf(&text, ", and the service was restored and ready in a sandbox after %" PRIu64 " s", (use->recovery_ms + 999) / 1000);
  else if (backup_is_cluster(backup))
    buf_add_str(&text, ", and the checksums match");
  else if (use->n_checks)
    buf_add_str(&text, ", and the checksums match, but the service was not tested");
  else
    buf_add_str(&text, ", but only checksums were compared; the service was not tested");

  for (size_t i = 0; i < use->n_checks; i++)
    buf_printf(&text, "%s%s", i ? ", " : "; checks passed: ", use->checks[i]);
  if (use->note)
    buf_printf(&text, "; %s", use->note);
  return xstrdup(buf_str(&text));
}

char *verification_warning(const struct api_cache *cache, const Model__Backup *backup) {
  if (!backup || has_passed(backup))
    return xstrdup("");
  if (!backup->verify || !*PB_STR(backup->verify->error))
    return *PB_STR(backup->error) ? xasprintf("this backup ended with an error (%s)", backup->error) : xstrdup("");

  struct backup_summary summary;
  char passed[BACKUP_ID_MAX] = "";
  backup_summary_of_part(cache, backup->project, backup->service, backup_restore_slot(cache, backup), &summary);
  if (summary.proven)
    backup_id(summary.proven, passed);

  return xasprintf("this backup failed verification (%s)%s%s", backup->verify->error, *passed ? ". The last verified backup is " : "", passed);
}
