/* Rehearses a new image from a build, a webhook or [service.update], and deploys it if that passes. Threads: pure functions. */
#ifndef ORCA_APISERVER_REHEARSALS_IMAGE_REHEARSAL_H
#define ORCA_APISERVER_REHEARSALS_IMAGE_REHEARSAL_H

#include "orca-apiserver/rehearsals/rehearsal.h"

struct image_rehearsal {
  const char *project, *name;   /* of a service or job */
  const char *image;            /* NULL: the tag is pulled again */
  const char *commit, *subject; /* may be NULL */
  const char *actor;
};

/* If `rehearse = true` applies, adds an operation to the transaction and returns true. Otherwise, the caller deploys the image. */
bool image_rehearsal_start(struct record_writer *writer, const struct keyring *ring, const struct image_rehearsal *request, struct storec_txn *txn);
/* Whether the image is being rehearsed for the service's current revision, or has failed and must not be tried again yet. */
bool image_rehearsal_blocks(const struct api_cache *cache, const Model__Service *service, const char *image, int64_t now_ms);

/* The rest is for the operation's rounds. */

/* Returns why the update is no longer wanted, or NULL. The other functions require NULL. */
const char *image_rehearsal_why_obsolete(const struct api_cache *cache, const Model__Operation *operation);
/* Creates the sandbox, and discards the report of an earlier attempt. */
int image_rehearsal_plan(struct record_writer *writer, const struct keyring *ring, Model__Operation *operation, struct storec_txn *txn,
                         struct err *err);
/* Whether production is still as it was rehearsed. */
bool image_rehearsal_is_current(const struct api_cache *cache, const struct keyring *ring, const Model__Operation *operation);
int image_rehearsal_deploy(struct record_writer *writer, const Model__Operation *operation, struct storec_txn *txn, struct err *err);
/* Returns the service's latest build that competes with the rehearsed image, or that produced it. NULL: the image is not built from a commit. */
const Model__Build *image_rehearsal_last_build(const struct api_cache *cache, const Model__Operation *operation);
/* Returns whether the plan or the deploy must wait for a newer build, or for the first image of a declared dependency. */
bool image_rehearsal_awaits_build(const struct api_cache *cache, const Model__Operation *operation, int64_t now_ms);

#endif
