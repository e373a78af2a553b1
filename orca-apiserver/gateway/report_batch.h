/* Collects the reports of nodes for the store: each key is written once, with the newest value.
 *
 * Reports are compared with the cache: an instance's status counts only for the node and epoch that the scheduler assigned. Values that haven't
 * changed are not written. Texts are cut and made printable; records that are too large are refused. The store limits the size of a transaction, so
 * api_report_batch_take() moves a part to in_flight. New reports are compared with that part as if it were stored, until api_report_batch_committed()
 * (the cache contains it) or api_report_batch_failed() (it and all that was compared with it are dropped; agents report again).
 *
 * Another master may have written the same record meanwhile, when an agent has just turned to it or the node seemed lost. Each write is bound to the
 * revision of the record that it was compared with; api_report_batch_drop_conflicts() removes those that came too late. Threads: one owner; no I/O.
 */
#ifndef ORCA_APISERVER_REPORT_BATCH_H
#define ORCA_APISERVER_REPORT_BATCH_H

#include <stdbool.h>
#include <stdint.h>

#include "common/storec/storec.h"
#include "orca-apiserver/state/cache.h"
#include "proto/node.pb-c.h"

#define API_REPORT_EVENTS_MAX 64 /* of one report; more are dropped */

struct api_batch_event {
  Model__Event *event;
  uint32_t id; /* for writer_event_once(); 0: none */
};

struct api_report_batch {
  const struct api_cache *cache; /* borrowed */
  struct api_smap writes;        /* key → message to put, or NULL to delete */
  struct api_smap in_flight;     /* writes that were taken and are not committed yet */
  struct api_smap bases;         /* key → revision of the stored record that the write was compared with, of writes */
  struct api_smap flight_bases;  /* the same of in_flight */
  struct api_batch_event *events;
  size_t event_count, event_size;
  uint64_t refused; /* instances, events … that were not the node's to report */
};

void api_report_batch_init(struct api_report_batch *r, const struct api_cache *cache);
void api_report_batch_fini(struct api_report_batch *r);
bool api_report_batch_is_empty(const struct api_report_batch *r);
bool api_report_batch_is_full(const struct api_report_batch *r); /* takes no more reports until some of it has been sent */

/* Call it only when in_flight is empty. The caller stores r->in_flight and the events, at most API_TAKE_EVENTS, and frees the events with
 * model__event__free_unpacked(). */
#define API_TAKE_EVENTS 60u /* as many as each transaction may trim away */
void api_report_batch_take(struct api_report_batch *r, struct api_batch_event events[API_TAKE_EVENTS], size_t *ret_count);
/* Binds the transaction to the records that the writes in flight were compared with. */
void api_report_batch_add_conditions(const struct api_report_batch *r, struct storec_txn *txn);
/* Call it when the conditions did not hold, and the cache shows why. Returns the number of removed writes; *ret_reported: one was a status, which its
 * agent must report again. */
size_t api_report_batch_drop_conflicts(struct api_report_batch *r, bool *ret_reported);
void api_report_batch_committed(struct api_report_batch *r);
void api_report_batch_failed(struct api_report_batch *r);

void api_report_batch_add(struct api_report_batch *r, const char *node, const Node__StatusReport *report, int64_t now_ms);
/* The node is unreachable. machine_answers: other daemons of it are connected. A lost node stays lost until its agent reports. */
void api_report_batch_set_unreachable(struct api_report_batch *r, const char *node, bool machine_answers, int64_t now_ms);
void api_report_batch_set_suspected(struct api_report_batch *r, const char *node, bool suspected, int64_t now_ms);
void api_report_batch_add_drained(struct api_report_batch *r, const Model__Instance *instance);
/* Marks the roles on nodes as unsure whose agent has been unreachable for API_ROLES_UNSURE_MS, which is longer than its restart takes. On a lost
 * node, that also ends their routing. Returns in how many ms to call it again; 0: there is no need. */
#define API_ROLES_UNSURE_MS 8000
int64_t api_report_batch_doubt_roles(struct api_report_batch *r, int64_t now_ms);
/* After api_report_batch_drop_conflicts(): whether the event tells of a node's state that is no longer written. */
bool api_report_batch_is_outdated(const struct api_report_batch *r, const Model__Event *event);
void api_report_batch_add_event(struct api_report_batch *r, const Model__Event *event); /* copied */

#endif
