/* Which messages the triggers of WebAssembly services make, who takes them, and when. Schedules and events become messages of a queue of the
 * service's own, so that all of them are delivered in one way. Pure functions of the cache and the time. */
#ifndef ORCA_APISERVER_TRIGGER_RULES_H
#define ORCA_APISERVER_TRIGGER_RULES_H

#include <stdbool.h>

#include "common/storec/storec.h"
#include "orca-apiserver/state/cache.h"

#define QUEUE_BODY_MAX ((size_t)256 << 10)
#define QUEUE_MESSAGES_MAX 10000u          /* of one queue, dead ones too */
#define QUEUES_SIZE_MAX ((size_t)64 << 20) /* of all queues together */
#define QUEUE_ATTEMPTS 10u                 /* then a message is dead */
#define QUEUE_NAME_MAX 80                  /* ".SERVICE" or a name */
#define QUEUE_TRIGGER "queue:"

/* A service of the project whose triggers name the queue; NULL: there is none. */
const Model__Service *trigger_consumer(const struct api_cache *cache, const char *project, const char *queue);

/* Adds to txn the messages of schedules that have ticked and of events that have happened since the last time, and the new TriggerState. Returns how
 * many. events_from: events up to this revision are known to make none. next_ms: when the next schedule ticks; INT64_MAX: none does. seq: of keys,
 * counted up. */
size_t trigger_make_messages(const struct api_cache *cache, int64_t now_ms, uint64_t events_from, uint32_t *seq, struct storec_txn *txn,
                             int64_t *next_ms);

/* Puts a message into the transaction. ERR_TOO_LARGE: the queue, or all of them together, are full. */
int queue_put(const struct api_cache *cache, const Model__QueueMessage *message, int64_t now_ms, uint32_t seq, struct storec_txn *txn,
              struct err *err);
/* A message after a failed attempt: when the next one is, or that there is none. */
void queue_failed(Model__QueueMessage *message, int64_t now_ms);

/* A ready instance that can take the message, and how long its call may take. The nth, modulo their number. NULL: there is none now. */
const Model__InstanceStatus *trigger_instance(const struct api_cache *cache, const Model__Service *service, uint32_t nth, uint64_t *timeout_ms);

#endif
