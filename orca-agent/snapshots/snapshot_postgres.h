/* Adjusts a copy of a managed PostgreSQL member's volume. The member image's part is orca_postgres/rollback.py. Threads: one; it blocks. */
#ifndef ORCA_AGENT_SNAPSHOTS_SNAPSHOT_POSTGRES_H
#define ORCA_AGENT_SNAPSHOTS_SNAPSHOT_POSTGRES_H

#include "common/err.h"

#define SNAPSHOT_POSTGRES_ONLY_COPY "only-copy" /* a file in the volume: no other member has data in this snapshot */

/* Fails unless the copy is a primary's. Deletes its etcd data and marks it as the only copy, so that it can start without other members. */
int snapshot_postgres_seal(const char *volume, struct err *err);

/* Fails with ERR_UNSUPPORTED if the member's image could not complete a rollback. */
int snapshot_postgres_check_image(const char *volume, struct err *err);

/* Makes the member complete a rollback at its next start. */
int snapshot_postgres_request_rollback(const char *volume, struct err *err);

/* Requests a rollback in a volume that was restored from a backup, so that all members continue from the same backup. Does nothing if the
 * volume has no PostgreSQL data, or if its member image does not support rollbacks. */
int snapshot_postgres_finish_restore(const char *volume, struct err *err);

#endif
