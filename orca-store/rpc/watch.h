/* The core of watches: which watcher watches which ranges, and which revision it has received. Every watcher gets each revision that changes its
 * ranges exactly once, complete and in order.
 *
 * A watcher is live (watch_publish() sends new revisions) or lagging: it had no credit, or started in the past. A lagging watcher gets old revisions
 * by watch_replay() until it has caught up. They come from the map's history, so a slow watcher uses no memory. Pure: no I/O, no clock; items leave
 * through `send`. Threads: one. */
#ifndef ORCA_STORE_RPC_WATCH_H
#define ORCA_STORE_RPC_WATCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "orca-store/kv/kv.h"

#define WATCH_MAX_RANGES 64u
#define WATCH_MAX_ITEM ((size_t)7 << 20) /* bytes of one item, well below the bus's limit */

struct watch_set;
struct watcher;

/* Sends an item to the watcher's owner. Returns false without credit: watch_replay() then sends it later. The item is borrowed. */
typedef bool watch_send_fn(void *owner, const Store__WatchItem *item);

struct watch_set *watch_set_new(watch_send_fn *send);
void watch_set_free(struct watch_set *set); /* and its watchers */
size_t watch_count(const struct watch_set *set);

/* next: the first revision to send. live: `next` is the next new revision, so the watcher needs no history. */
struct watcher *watch_add(struct watch_set *set, Store__KeyRange *const *ranges, size_t n, bool prev_kv, uint64_t next, bool live, void *owner);
void watch_remove(struct watch_set *set, struct watcher *w); /* also from within send */
bool watch_is_live(const struct watcher *w);
uint64_t watch_next(const struct watcher *w);
void *watch_owner(const struct watcher *w);

/* Sends a new revision to all live watchers. Those without credit become lagging. */
void watch_publish(struct watch_set *set, uint64_t revision, const struct kv_event *events, size_t count);
/* Sends an old revision to a lagging watcher; call it in order from watch_next(). Returns false without credit. */
bool watch_replay(struct watch_set *set, struct watcher *w, uint64_t revision, const struct kv_event *events, size_t count);
/* The watcher has received all revisions before `next`. live: it has caught up. */
void watch_caught_up(struct watcher *w, uint64_t next, bool live);
/* Tells a live watcher that it has received everything up to `revision`. Returns false without credit: the message is skipped. */
bool watch_progress(struct watch_set *set, struct watcher *w, uint64_t revision);
/* Calls fn for all watchers in no particular order; fn may remove the current one. */
void watch_each(struct watch_set *set, void (*fn)(void *arg, struct watcher *w), void *arg);

#endif
