#include "orca-scheduler/election/link_watch.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/log.h"
#include "common/spec/ids.h"
#include "orca-scheduler/map/sched_map.h"

struct link_watch {
  struct storec_mirror *mirror;
  struct sched_map keys; /* each value is the allocated key */
  bool synced;
  void (*changed)(void *arg);
  void *arg;
};

static void on_put(void *arg, const char *key, const uint8_t *value, size_t len, uint64_t mod_revision) {
  struct link_watch *watch = arg;
  (void)value;
  (void)len;
  (void)mod_revision;
  if (sched_map_get(&watch->keys, key))
    return;

  char *copy = xstrdup(key);
  sched_map_put(&watch->keys, copy, copy);
}

static void on_del(void *arg, const char *key, uint64_t mod_revision) {
  struct link_watch *watch = arg;
  (void)mod_revision;

  char *copy = sched_map_get(&watch->keys, key);
  sched_map_remove(&watch->keys, key);
  free(copy);
}

static void on_end_of_revision(void *arg, uint64_t revision) {
  struct link_watch *watch = arg;
  (void)revision;
  watch->changed(watch->arg);
}

static void on_synced(void *arg, uint64_t revision) {
  struct link_watch *watch = arg;
  (void)revision;
  watch->synced = true;
  watch->changed(watch->arg);
}

static void on_lost(void *arg, const struct err *why) {
  struct link_watch *watch = arg;
  log_debug("cannot read the node links", "error", why->msg);
  watch->synced = false;
  watch->changed(watch->arg);
}

struct link_watch *link_watch_new(struct storec *store, void (*changed)(void *arg), void *arg) {
  static const struct storec_mirror_ops ops = {on_put, on_del, on_end_of_revision, on_synced, on_lost};
  static const char *const prefix = KEY_NODE_LINKS;

  struct link_watch *watch = xcalloc(1, sizeof *watch);
  watch->changed = changed;
  watch->arg = arg;
  watch->mirror = storec_mirror_new(store, &prefix, 1, &ops, watch);
  return watch;
}

bool link_watch_has_master(const struct link_watch *watch, const char *master) {
  if (!watch->synced)
    return false;

  for (size_t i = 0; i < watch->keys.size; i++) {
    const char *key = watch->keys.slots[i].key;
    if (key && strcmp(strrchr(key, '/') + 1, master) == 0)
      return true;
  }
  return false;
}

void link_watch_free(struct link_watch *watch) {
  if (!watch)
    return;

  storec_mirror_free(watch->mirror);
  for (size_t i = 0; i < watch->keys.size; i++)
    if (watch->keys.slots[i].key)
      free(watch->keys.slots[i].value);
  sched_map_fini(&watch->keys);
  free(watch);
}
