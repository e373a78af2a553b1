/* What Docker stores on this node, from its answer to GET /system/df, as items for gc_choose().
 *
 * Items borrow their texts from the answer. Threads: pure functions. */
#ifndef ORCA_AGENT_GC_DISK_USAGE_H
#define ORCA_AGENT_GC_DISK_USAGE_H

#include <jansson.h>

#include "orca-agent/core/core.h"
#include "orca-agent/gc/gc_choice.h"
#include "orca-agent/gc/gc_record.h"

#define DISK_USAGE_MAX 4096u /* items of one kind; the rest waits for the next time */

struct disk_usage {
  json_t *answer;
  struct gc_item *items;              /* first the images, then the volumes, then the containers */
  size_t images, volumes, containers; /* numbers of each */
  uint64_t cache;                     /* bytes of build cache that was not used for the grace period */
};

/* Updates the record: what is in use now, what is unused for the first time, and what is gone. */
int disk_usage_read(struct disk_usage *ret, json_t *answer, const struct agent_core *core, struct gc_record *record, int64_t now_ms, struct err *err);
void disk_usage_free(struct disk_usage *u);

/* The names of an image, NAME:TAG and NAME@sha256:…; NULL: there are no more. Docker's "<none>" is left out. */
const char *disk_usage_image_name(const struct disk_usage *u, const char *id, size_t n);
/* A new question for a master about all images and volumes, in the order of `items` before gc_choose(). */
Node__FindNeeded *disk_usage_question(const struct disk_usage *u, const struct agent_core *core);
/* Bytes of build cache that nothing has used since then. */
uint64_t disk_usage_cache(const struct disk_usage *u, int64_t unused_since_ms);

#endif
