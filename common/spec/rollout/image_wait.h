/* How a rollout that stops old instances first waits for its new images. Threads: pure functions.
 *
 *   1. The scheduler keeps the instances of the stable revision, even while they restart, and stores the phase IMAGE_WAIT_PHASE.
 *   2. An API server has their nodes get the images (controllers/pulls/).
 *   3. It stores the result in the Service, in fields that otherwise only canaries use: `stepped_revision` lets the rollout continue, and
 *      `withdrawn_revision` with `withdrawn_reason` rolls it back.
 *
 * The scheduler cannot read secrets, so the API server also delays step 2 while the new revision lacks one. It stores the message in
 * `withdrawn_reason`, without a `withdrawn_revision`. The scheduler suspends the timeout and uses the message as the phase.
 *
 * An atomic deploy can take steps 2 and 3 early, or delay step 3: see orca-apiserver/images/atomic_pulls.h. */
#ifndef ORCA_COMMON_SPEC_ROLLOUT_IMAGE_WAIT_H
#define ORCA_COMMON_SPEC_ROLLOUT_IMAGE_WAIT_H

#include <stdbool.h>
#include <string.h>

#include "proto/model.pb-c.h"
#include "common/spec/rollout/current.h"

#define IMAGE_WAIT_PHASE "waiting for the new image" /* daemons compare it: do not reword it */
#define SECRET_WAIT_PREFIX "secret "                 /* of the message about a missing secret, and of no other phase */

/* Accepts NULL. */
static inline bool image_wait_is_for_secret(const char *phase) {
  return phase && strncmp(phase, SECRET_WAIT_PREFIX, strlen(SECRET_WAIT_PREFIX)) == 0;
}

/* Accepts NULL. */
static inline bool image_wait_has_phase(const char *phase) {
  return image_wait_is_for_secret(phase) || (phase && strcmp(phase, IMAGE_WAIT_PHASE) == 0);
}

/* Returns the stored message about a missing secret, or NULL. */
static inline const char *image_wait_missing_secret(const Model__Service *service) {
  return !service->withdrawn_revision && image_wait_is_for_secret(service->withdrawn_reason) ? service->withdrawn_reason : NULL;
}

/* Whether the service's current rollout is between steps 1 and 3. Accepts NULL. */
static inline bool image_wait_is_open(const Model__Service *service, const Model__Rollout *rollout) {
  if (!service || !rollout_is_current(rollout, service))
    return false;
  if (service->stepped_revision == service->revision || service->withdrawn_revision == service->revision)
    return false;
  return rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING && image_wait_has_phase(rollout->phase);
}

#endif
