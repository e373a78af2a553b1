/* Lists what a deploy removes from a service or job. Threads: pure functions. */
#ifndef ORCA_APISERVER_DEPLOY_REMOVED_SETTINGS_H
#define ORCA_APISERVER_DEPLOY_REMOVED_SETTINGS_H

#include "proto/model.pb-c.h"

/* Returns a text like "variable A, the mount of volume data, domain a.test", without any values, or NULL if nothing is removed. The caller frees it.
 */
char *removed_settings_text(const Model__ServiceSpec *before, const Model__ServiceSpec *after);

#endif
