/* Which events of the history people are told of, and in which words. Threads: pure functions. */
#ifndef ORCA_APISERVER_NOTICE_EVENTS_H
#define ORCA_APISERVER_NOTICE_EVENTS_H

#include "orca-apiserver/state/cache.h"
#include "orca-apiserver/state/notice_queue.h"

/* false: it is not told. *ret borrows from the event. */
bool notice_of_event(const struct api_cache *cache, const Model__Event *event, bool successful_deploys, struct notice_news *ret);

/* Adds the events that the queue has not read, in the order in which they were stored. Those up to the revision `known_quiet` are not looked at: an
 * earlier call has found nothing in them. Returns whether the queue has to be stored. */
bool notice_read_events(const struct api_cache *cache, Model__NoticeQueue *queue, uint64_t known_quiet, int64_t now_ms);

#endif
