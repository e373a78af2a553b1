/* Asks about the images of one revision: first all nodes of its project about their own, then one of them about the registries, with the project's
 * logins. Masters themselves need not reach a registry. Threads: the loop's. */
#ifndef ORCA_APISERVER_IMAGE_LOOKUP_H
#define ORCA_APISERVER_IMAGE_LOOKUP_H

#include "orca-apiserver/controllers/controller.h"
#include "orca-apiserver/controllers/platforms/image_findings.h"

struct image_lookup;
/* findings: one for each container, in the order of container_image(); borrowed. The lookup is freed when this returns. */
typedef void image_lookup_fn(void *arg, const struct image_finding *findings, size_t count);

/* Never calls back before it returns. turn: chooses the node that asks the registries; give the next number after a failure. */
struct image_lookup *image_lookup_start(const struct controller_context *ctx, const Model__Revision *revision, unsigned turn, image_lookup_fn *done,
                                        void *arg);
void image_lookup_cancel(struct image_lookup *lookup); /* without a callback; takes NULL */

#endif
