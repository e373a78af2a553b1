/* Waits for work on backups, shows its progress, and prints how it ended. Threads: none. */
#ifndef ORCA_ORCACTL_BACKUP_FOLLOW_H
#define ORCA_ORCACTL_BACKUP_FOLLOW_H

#include "common/buf.h"
#include "orcactl/core/ctl.h"

/* Writes "/api/v1/backups/ID" + tail. */
int backup_path(const char *id, const char *tail, char out[512], struct err *err);
/* "/api/v1/backups" with the project of the argument PROJECT/NAME or of --project, and for a list the service. *ret_name: the part after the slash,
 * or NULL. */
int backup_list_path(const struct ctl *ctl, bool with_service, struct buf *path, const char **ret_name, struct err *err);

/* A GET that waits while no master answers: the work is begun again after a restart. */
int backup_get(struct ctl *ctl, const char *path, json_t **ret, struct err *err);
/* The same, but it fails after `deadline`, in Unix seconds. */
int backup_get_until(struct ctl *ctl, const char *path, int64_t deadline, json_t **ret, struct err *err);
void backup_pause(void); /* between two requests for the same thing */

/* These return the exit code. use: "restore" or "verify"; NULL: the backup itself. said: what is printed after a success. */
int backup_follow(struct ctl *ctl, const char *id, const char *use, const char *said);
int backup_follow_scan(struct ctl *ctl);
/* Returns the finished scan, which the caller releases, or NULL on error. */
json_t *backup_wait_for_scan(struct ctl *ctl, struct err *err);

#endif
