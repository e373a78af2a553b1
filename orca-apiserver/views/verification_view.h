/* Describes exactly what a backup's verification has observed. Threads: pure functions. */
#ifndef ORCA_APISERVER_VIEWS_VERIFICATION_VIEW_H
#define ORCA_APISERVER_VIEWS_VERIFICATION_VIEW_H

#include "orca-apiserver/state/records.h"
#include "proto/model.pb-c.h"

/* "application", "files" or "command"; "" unless the backup has passed a verification. Accepts NULL. */
const char *verification_depth(const Model__Backup *backup);
/* A sentence for people; "" unless the backup has passed a verification. The caller frees it. */
char *verification_summary(const Model__Backup *backup);
/* What to know before restoring the backup, which may be NULL. Empty unless it or its verification has failed. The caller frees it. */
char *verification_warning(const struct api_cache *cache, const Model__Backup *backup);

#endif
