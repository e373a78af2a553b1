/* Keeps the installed version's .deb files, and reinstalls them after a failed update. Threads: none; waits for programs. */
#ifndef ORCA_UPDATE_ROLLBACK_H
#define ORCA_UPDATE_ROLLBACK_H

#include "orca-agent/helpers/update/installed.h"

/* Has the installed version's packages. During an update, apt also downloads the new ones here. */
#define KEPT_PACKAGES PACKAGE_RESULT_DIR "/packages"

/* Gathers the installed version's packages in KEPT_PACKAGES. Missing ones are downloaded from `channel`, or from the machine's own channel.
 * ERR_NOT_FOUND lists all that are unavailable. */
int rollback_collect(const struct installed *now, const char *channel, struct err *err);

/* Records that the request's installation begins. possible: rollback_collect() has succeeded. */
int rollback_prepare(const struct installed *now, uint64_t order, bool possible, struct err *err);
/* Whether an interrupted process has already prepared this request. */
bool rollback_is_prepared(uint64_t order, bool *ret_possible);
/* Waits up to ten minutes for dpkg's lock. */
int rollback_run(struct err *err);

/* After an update, deletes the saved .deb files of all versions except the installed one. Does nothing while packages are half installed,
 * or while the installed version may be one that has failed. */
void rollback_clean_up(const struct package_order *order, enum package_state result);

#endif
