/* Files of [[service.assets]]: fetched before a container is created, and again at their interval, by the program orca-fetch.
 *
 * Each lies in a folder of its own, STATE_DIR/agent/assets/HASH, which containers mount: so a new file, which takes the old one's name, appears in
 * them. Assets with one target have a further folder, with hard links. Threads: the loop's. */
#ifndef ORCA_AGENT_ASSETS_ASSETS_H
#define ORCA_AGENT_ASSETS_ASSETS_H

#include <limits.h>

#include "orca-agent/context.h"

struct assets;

struct assets *assets_open(struct agent_context *agent);
void assets_close(struct assets *all);

/* The folder on the node that is mounted at the target of the spec's asset n. dir: files_dir(). False: an earlier asset has that target too. */
bool asset_target_folder(const char *dir, const Model__ServiceSpec *spec, size_t n, char out[PATH_MAX]);

/* Fetches what is missing of the spec's assets, and calls `done`; at once when nothing is missing. */
typedef void assets_done_fn(void *arg, enum err_code code, const char *why);
void assets_fetch(struct assets *all, const Model__ServiceSpec *spec, assets_done_fn *done, void *arg);

#endif
