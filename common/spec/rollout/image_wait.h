/* How a rollout that stops old instances first waits for its new images. Threads: pure functions.
 *
 *   1. The scheduler keeps the instances of the stable revision, even while they restart, and stores the phase IMAGE_WAIT_PHASE.
 *   2. An API server has their nodes get the images (controllers/pulls/).
 *   3. It stores the result in the Service, in fields that otherwise only canaries use: `stepped_revision` lets the rollout continue, and
 *      `withdrawn_revision` with `withdrawn_reason` rolls it back.
 *
 * An atomic deploy can take steps 2 and 3 early, or delay step 3: see orca-apiserver/images/atomic_pulls.h. */
#ifndef ORCA_COMMON_SPEC_ROLLOUT_IMAGE_WAIT_H
#define ORCA_COMMON_SPEC_ROLLOUT_IMAGE_WAIT_H

#include <stdbool.h>
#include <string.h>

#include "proto/model.pb-c.h"
#include "common/spec/rollout/current.h"

#define IMAGE_WAIT_PHASE "waiting for the new image" /* daemons compare it: do not reword it */

/* Whether the service's current rollout is between steps 1 and 3. Accepts NULL. */
static inline bool image_wait_is_open(const Model__Service *service, const Model__Rollout *rollout) {
  if (!service || !rollout_is_current(rollout, service))
    return false;
  if (service->stepped_revision == service->revision || service->withdrawn_revision == service->revision)
    return false;
  return rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING && rollout->phase && strcmp(rollout->phase, IMAGE_WAIT_PHASE) == 0;
}

#endif
