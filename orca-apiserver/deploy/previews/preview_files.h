/* Keeps mounted files with production's secrets or unmasked data out of a preview. Threads: pure functions. */
#ifndef ORCA_APISERVER_DEPLOY_PREVIEWS_PREVIEW_FILES_H
#define ORCA_APISERVER_DEPLOY_PREVIEWS_PREVIEW_FILES_H

#include "common/err.h"
#include "proto/model.pb-c.h"

/* Removes environment and key files, recognized by their names, and the mounts that become empty. */
void preview_omit_secret_files(Model__ServiceSpec *spec);

/* Returns the borrowed path of a mounted .env file that is not a template, or NULL. */
const char *preview_find_env_file(const Model__ServiceSpec *spec);

/* For a preview with data: fails if the spec mounts a host path that may expose production's data. No masking command reaches such a path. */
int preview_check_host_paths(const Model__ServiceSpec *spec, struct err *err);

#endif
