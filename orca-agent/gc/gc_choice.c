#include "orca-agent/gc/gc_choice.h"

#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"

#define KEEP_IMAGES 3u
#define GRACE_MS (UINT64_C(3) * 3600 * 1000)

struct gc_rules gc_rules_for(const Model__GcPolicy *policy, unsigned disk_percent) {
  const Model__GcPolicy none = MODEL__GC_POLICY__INIT, *p = policy ? policy : &none;
  struct gc_rules rules = {
      .keep_images = PB_GET(p, keep_images, KEEP_IMAGES), .grace_ms = (int64_t)PB_GET(p, grace_ms, GRACE_MS), .volumes = PB_GET(p, volumes, false)};
  if (disk_percent >= GC_DISK_FILLING && rules.keep_images > 1)
    rules.keep_images = 1;
  if (disk_percent >= GC_DISK_FULL) {
    rules.keep_images = 0;
    if (rules.grace_ms > GC_GRACE_FULL_MS)
      rules.grace_ms = GC_GRACE_FULL_MS;
  }
  return rules;
}

/* By repository, the most recently used images first. */
static int by_age(const void *a, const void *b) {
  const struct gc_item *x = a, *y = b;
  int order = x->kind == y->kind ? strcmp(x->repository, y->repository) : (int)x->kind - (int)y->kind;
  if (order)
    return order;
  if (x->used_ms != y->used_ms)
    return x->used_ms > y->used_ms ? -1 : 1;
  if (x->created_ms != y->created_ms)
    return x->created_ms > y->created_ms ? -1 : 1;
  return strcmp(x->id, y->id);
}

void gc_choose(struct gc_item *list, size_t count, const struct gc_rules *rules, int64_t now_ms) {
  uint32_t kept = 0;
  if (count)
    qsort(list, count, sizeof *list, by_age);
  for (size_t i = 0; i < count; i++) {
    struct gc_item *item = &list[i];
    if (!i || item->kind != list[i - 1].kind || strcmp(item->repository, list[i - 1].repository) != 0)
      kept = 0;
    item->remove = false;
    if (!item->ours || item->in_use || item->needed || (item->kind == GC_VOLUME && !rules->volumes))
      continue;
    if (item->kind == GC_IMAGE && kept < rules->keep_images) {
      kept++;
      continue;
    }
    item->remove = now_ms - item->used_ms >= rules->grace_ms;
  }
}
