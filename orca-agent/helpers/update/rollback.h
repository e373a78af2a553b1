/* Keeps the installed version's .deb files, and reinstalls them after a failed update. If an update fails without a rollback, the previous version
 * becomes the "last good version", whose files are kept until an update succeeds. Threads: none; waits for programs. */
#ifndef ORCA_UPDATE_ROLLBACK_H
#define ORCA_UPDATE_ROLLBACK_H

#include "orca-agent/helpers/update/installed.h"

/* Has the installed version's packages. During an update, apt also downloads the new ones here. */
#define KEPT_PACKAGES PACKAGE_RESULT_DIR "/packages"

/* Ends the error of a request that was rolled back. */
#define ROLLED_BACK "Rolled back to the previous version"
#define ROLLED_BACK_BY_EARLIER_RELEASE "The version before is back"

enum rollback_target { ROLLBACK_NONE, ROLLBACK_INSTALLED, ROLLBACK_LAST_GOOD };

/* Sets the last good version's packages aside if the previous request failed without a rollback. Call this before its status is overwritten. */
int rollback_keep_last_good(const struct package_status *previous, struct err *err);
/* Whether an update has failed without a rollback, and none has succeeded since. */
bool rollback_has_last_good(void);
/* Whether the last good version has the installed state format, and an intact file for each installed package. */
bool rollback_can_use_last_good(const struct installed *now);

/* Gathers the installed version's packages in KEPT_PACKAGES. Missing ones are downloaded from `channel`, or from the machine's own channel.
 * ERR_NOT_FOUND lists all that are unavailable. */
int rollback_collect(const struct installed *now, const char *channel, struct err *err);

/* Records that the request's installation begins. ROLLBACK_INSTALLED requires that rollback_collect() has succeeded. */
int rollback_prepare(const struct installed *now, uint64_t order, enum rollback_target target, struct err *err);
/* Whether an interrupted process has already prepared this request. */
bool rollback_is_prepared(uint64_t order, bool *ret_possible);
/* Waits up to ten minutes for dpkg's lock. */
int rollback_run(struct err *err);

/* After an update, deletes the saved .deb files of all versions except the installed one and those that a rollback may still need. */
void rollback_clean_up(const struct package_order *order, enum package_state result);

#endif
