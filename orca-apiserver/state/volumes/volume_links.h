/* Volumes that have to be on one node, because services and jobs have them together, and the nodes that these may run on.
 * Threads: pure functions of the cache; results borrow from it. */
#ifndef ORCA_APISERVER_VOLUMES_VOLUME_LINKS_H
#define ORCA_APISERVER_VOLUMES_VOLUME_LINKS_H

#include "orca-apiserver/state/volumes/volume_operation.h"

struct linked_volume {
  char name[VOLUME_NAME_MAX], slot[64];
  Model__VolumeStorage storage;
  const Model__VolumeRecord *record; /* NULL, or removed: it does not exist yet */
  bool replaced;                     /* set by the caller: it gets another copy, so its present node does not matter */
};

struct volume_links {
  const char *project, *slot;
  uint32_t member;      /* whose volumes they are; 0: no member's */
  bool leaves_drained;  /* set by the caller: a member's present node does not count while it is drained */
  const char *per_node; /* a user that runs on every node; "": none */
  struct linked_volume volumes[VOLUME_GROUP_MAX];
  size_t count;
};

/* The named volumes come first, in their order. slot: the node or member whose own volumes these are, or "". -1: there are more than
 * VOLUME_GROUP_MAX. */
int volume_links_find(const struct api_cache *cache, const char *project, const char *slot, const char *const *names, size_t count,
                      struct volume_links *ret, struct err *err);
/* Whether the node can take the volumes, and their users may run there. */
int volume_links_check_node(const struct api_cache *cache, const struct volume_links *links, const char *node, struct err *err);
/* The node of the volumes that stay; else `wanted`, unless that is ""; else the present node if it works; else the emptiest one that is allowed. */
int volume_links_choose_node(const struct api_cache *cache, const struct volume_links *links, const char *wanted, char out[64], struct err *err);
/* -1: the node, or a master, has to be updated before a volume can get another copy. */
int volume_check_release(const struct api_cache *cache, const char *node, struct err *err);
/* -1: the node has to be updated before volumes are copied from it, or to it. */
int volume_check_copying(const struct api_cache *cache, const char *node, struct err *err);

#endif
