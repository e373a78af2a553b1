/* Chooses which images, containers and volumes of a node are removed.
 *
 * Selects resources that this cluster has used on the node and that are no longer needed. Of such images, each repository keeps its
 * `keep_images` most recently used. Threads: pure functions. */
#ifndef ORCA_AGENT_GC_GC_CHOICE_H
#define ORCA_AGENT_GC_GC_CHOICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/model.pb-c.h"

enum gc_kind { GC_IMAGE, GC_CONTAINER, GC_VOLUME };

struct gc_item {
  enum gc_kind kind;
  const char *id;       /* what Docker calls it; borrowed */
  char repository[256]; /* of an image; "" when it has no name */
  uint64_t bytes;       /* freed with it: without layers that other images have too */
  int64_t created_ms;
  int64_t used_ms; /* when it was last in use, as far as known */
  bool ours;       /* this cluster has used it on this node */
  bool in_use;     /* by a container of any program, or named by somebody else too */
  bool needed;     /* a master says so */
  bool remove;     /* the result */
};

struct gc_rules {
  uint32_t keep_images;
  int64_t grace_ms;
  bool volumes;
};

#define GC_DISK_FILLING 80u /* percent: one image of each repository stays */
#define GC_DISK_FULL 90u    /* percent: none does, and the grace period is shorter */
#define GC_GRACE_FULL_MS INT64_C(600000)

/* The rules of [gc] (NULL: the defaults) for a disk that is so full. */
struct gc_rules gc_rules_for(const Model__GcPolicy *policy, unsigned disk_percent);
/* Sets `remove` of each item. Changes the order of the list. */
void gc_choose(struct gc_item *list, size_t count, const struct gc_rules *rules, int64_t now_ms);

#endif
