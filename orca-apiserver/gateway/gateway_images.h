/* Images that are in no registry, from a node that has one to a node that needs it. Threads: the loop's. */
#ifndef ORCA_APISERVER_GATEWAY_IMAGES_H
#define ORCA_APISERVER_GATEWAY_IMAGES_H

#include "common/bus/bus.h"
#include "orca-apiserver/rest/api.h"
#include "proto/node.pb-c.h"

/* A worker gets only the images of its instances and builds, of services that are moving to it, and those that it was told to copy. */
bool gw_image_is_permitted(const struct api_cache *cache, const char *node, const char *id);
/* Answers the call of the node's agent with the archive, now or later. */
void gw_image_fetch(struct api *api, const char *node, struct bus_call *call, const Node__FetchImage *what);
/* Returns the revision whose images the node prefetches before it replaces the instance, or 0. */
uint64_t gw_prefetched_revision(const struct api_cache *cache, const Model__Instance *one);

#endif
