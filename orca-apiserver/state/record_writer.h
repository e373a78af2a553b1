/* What handlers and controllers need to add records to a transaction: the cache, the clock, and this master's history of events.
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_RECORD_WRITER_H
#define ORCA_APISERVER_RECORD_WRITER_H

#include <stdarg.h>

#include "common/loop.h"
#include "orca-apiserver/state/records.h"

#define API_HISTORY_MAX 5000

struct record_writer {
  const struct api_cache *cache;
  struct loop *loop;
  uint32_t event_seq; /* makes keys of the same millisecond differ */
};

int64_t writer_now_ms(const struct record_writer *writer);

/* Appends an event to the transaction, and trims this daemon's history to the newest API_HISTORY_MAX. */
void writer_event(struct record_writer *writer, struct storec_txn *txn, const Model__Event *event);
/* The same for an event that may have been stored already. Its time and id are its key; id 0: a new key. */
void writer_event_once(struct record_writer *writer, struct storec_txn *txn, const Model__Event *event, uint32_t id);
/* The same for an event of the severity "info". actor: a token's name; NULL: the apiserver itself. */
void writer_service_event(struct record_writer *writer, struct storec_txn *txn, const char *actor, const char *kind, const char *project,
                          const char *service, const char *fmt, ...) __attribute__((format(printf, 7, 8)));
void writer_service_event_v(struct record_writer *writer, struct storec_txn *txn, const char *actor, const char *kind, const char *project,
                            const char *service, const char *fmt, va_list args) __attribute__((format(printf, 7, 0)));

/* Makes txn conflict with every other change of specs that is planned on the same state. */
void writer_serialize_spec_change(const struct record_writer *writer, struct storec_txn *txn);
/* The same for changes of users and their credentials. It also makes a cluster backup due. */
void writer_serialize_user_change(const struct record_writer *writer, struct storec_txn *txn);

/* The `done` of a transaction that only tells of something: without it the event is missing. */
void api_ignore_commit(void *arg, bool succeeded, uint64_t revision, const struct err *err);

#endif
