/* Builds of images: records of the store that the leading master carries out, one at a time on each node. A finished image becomes a new revision of
 * its service. Threads: the loop's. */
#ifndef ORCA_APISERVER_BUILDS_H
#define ORCA_APISERVER_BUILDS_H

#include <jansson.h>

#include "orca-apiserver/controllers/controller_set.h"

/* Gives a build of build_request_of_files() or build_request_for_deploy() its files: it takes the file, whose archive begins at `offset`. spec: NULL
 * if the service has gone. secrets: borrowed, see build_secrets_add(). */
int builds_take(const struct controller_set *set, const Model__ServiceSpec *spec, uint64_t number, json_t *secrets, int archive, uint64_t offset,
                struct err *err);
/* Saves the project's next build of a given commit a fetch. Takes the file, which has a pack (helpers/git/commit_pack.h); -1 withdraws the offer. */
void builds_offer_pack(const struct controller_set *set, const char *project, int pack);
/* The image that was built from these sources and will do for the spec; borrowed. "": it has to be built. */
const char *builds_find_image(const struct api_cache *cache, const Model__ServiceSpec *spec, const char *sources, int64_t now_ms);

#endif
