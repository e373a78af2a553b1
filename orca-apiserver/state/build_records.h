/* Builds of images in the cache. Threads: pure functions of the cache. Results are borrowed from it. */
#ifndef ORCA_APISERVER_BUILD_RECORDS_H
#define ORCA_APISERVER_BUILD_RECORDS_H

#include "orca-apiserver/state/cache.h"

#define BUILD_CANCELLED_BY "cancelled by " /* starts the error of a cancelled build */

const char *api_build_state_text(Model__BuildState state); /* "succeeded" */
bool api_build_is_over(const Model__Build *build);
/* number 0: the newest. NULL: there is none. */
const Model__Build *api_build_get(const struct api_cache *cache, const char *project, const char *name, uint64_t number, uint64_t *mod);
/* The newest build that has succeeded; NULL: there is none. */
const Model__Build *api_build_last_good(const struct api_cache *cache, const char *project, const char *name);
/* Returns the oldest stored revision of its service that has the build's image, or NULL. */
const Model__Revision *build_first_revision(const struct api_cache *cache, const Model__Build *build);
/* Whether only a deploy that names the image may use it: it was built for a deploy that did not follow, or has not passed its rehearsal. */
bool build_is_withheld(const struct api_cache *cache, const Model__Build *build);
/* The service or job whose builds give the spec its image: itself, or its parent. */
const char *api_builder_name(const Model__ServiceSpec *spec);
/* Whether the first image of the spec needs a push, or somebody who asks for it. */
bool api_build_is_stuck(const struct api_cache *cache, const Model__ServiceSpec *spec);
/* Why the service has no image yet: "its first build runs on n1", "build 2 has failed: …". */
void api_build_explain(const struct api_cache *cache, const char *project, const char *name, char out[400]);

/* The current spec of a service or job that has [service.build]; NULL: it has none, or is stopped. */
const Model__ServiceSpec *build_spec(const struct api_cache *cache, const char *project, const char *name);
/* Returns the newest finished build of a service or job if it has failed, or NULL. Cancelled builds do not count, nor do failed builds of uploaded
 * files, which were reported to the user who uploaded them. */
const Model__Build *build_unresolved_failure(const struct api_cache *cache, const char *project, const char *name);
/* Returns whether the first image of the spec, or of the service from which it inherits, is queued or being built. */
bool build_first_is_under_way(const struct api_cache *cache, const Model__ServiceSpec *spec);
/* Whether a service or job of the project is to run the image. *ret_failing (may be NULL): one of them can't, perhaps since no node has it any more.
 */
bool build_image_is_used(const struct api_cache *cache, const char *project, const char *image, bool *ret_failing);
bool build_image_is_unavailable(const struct api_cache *cache, const Model__Build *build); /* no reachable node has it */
/* The build of these sources whose image a deploy of the spec can name: its own image, another one in use, or a recent one. NULL: there is none. */
const Model__Build *build_of_sources(const struct api_cache *cache, const Model__ServiceSpec *spec, const char *sources, int64_t now_ms);
/* Returns what built the service's newest image (common/context/builder.h), or "" if it has none. */
const char *build_last_builder(const struct api_cache *cache, const char *project, const char *name);
/* SHA-256 of [service.build]: another one needs a new build. */
void build_settings(const Model__ServiceBuild *build, uint8_t out[32]);
/* The record of a new build, which waits. The caller frees it. */
Model__Build *build_record_new(const struct api_cache *cache, const Model__ServiceSpec *spec, const char *by, int64_t now_ms);

#endif
