/* struct api: the state of this process, passed to every handler.
 *
 * http.c, gateway.c and store_link.c feed the cache and answer sockets; handlers read the cache and build transactions; deploy_plan, route_table,
 * desired_state and status_view make decisions without I/O. Threads: the loop's. */
#ifndef ORCA_APISERVER_API_H
#define ORCA_APISERVER_API_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "common/loop.h"
#include "common/spec/node_config.h"
#include "common/storec/storec.h"
#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/access/throttle.h"
#include "orca-apiserver/controllers/controller_set.h"
#include "orca-apiserver/rest/audit.h"
#include "orca-apiserver/rest/barrier.h"
#include "orca-apiserver/rest/request.h"
#include "orca-apiserver/rest/token_use.h"
#include "orca-apiserver/state/record_writer.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/state/stats.h"

#define API_COMMIT_TIMEOUT (10 * NS_PER_SEC)

struct api_sites {
  uint64_t version; /* of what proxies need for HTTPS: site_version() */
};

/* Commits a transaction, in the store or in a test's model of it. Takes txn. */
typedef void api_commit_fn(void *arg, struct storec_txn *txn, storec_txn_fn *done, void *done_arg);

struct api_waiter {
  uint64_t revision;
  int64_t deadline;
  void (*cb)(void *arg);
  void *arg;
  struct api_waiter *next;
};

struct api {
  struct loop *loop;
  const struct node_config *config;
  struct api_cache cache;
  struct record_writer writer;
  bool synced;                /* the cache has been complete at least once */
  int64_t startup_deadline;   /* until then, requests wait for `synced` */
  bool store_connected;       /* and receives changes now */
  char not_ready_reason[256]; /* if not connected */
  bool disk_full;             /* the store refused the last transaction because its disk is full */
  api_commit_fn *commit;
  void *commit_arg;
  struct storec *store; /* for reads that are not cached; NULL unless the store's link is open */
  struct api_barrier barrier;
  struct api_waiter *waiters;
  struct loop_timer waiters_timer;
  struct api_request *streams;
  size_t stream_count;
  LIST_HEAD(, exec_relay) execs;
  struct {
    char name[65]; /* as from cluster_ca_replacement(); "": the first CA */
    int64_t ms;
  } ca_expiry;             /* cluster_ca.c */
  struct api_stats stats;  /* statistics that nodes report; not stored */
  struct gateway *gateway; /* NULL until it is open */
  struct api_sites sites;
  struct controller_set controllers;       /* for notices, and for the interfaces that README.md lists */
  struct api_listeners *listeners;         /* NULL unless they are open */
  const struct bus_counters *bus_counters; /* for /metrics; zeroes until the bus is open */
  struct api_audit audit;
  struct api_throttle throttle;
  struct keyring keyring;
  struct api_token_uses uses;
  int64_t ai_day;      /* since 1970, of ai_tokens */
  uint64_t ai_tokens;  /* that the assistant has used on that day */
  unsigned ai_running; /* conversations */
  bool changes_git;    /* a change of the infra repository is on its way */
  unsigned sign_ons;   /* questions to the provider of [oidc] */
  int64_t started_ms;
  uint64_t requests[6]; /* by status / 100, for /metrics */
  uint64_t wrong_tokens;
  int64_t refused_delivery_ms; /* when the last event about a wrong signature was written */
};

void api_init(struct api *api, struct loop *loop, const struct node_config *config);
void api_fini(struct api *api);
void api_finish_waits(struct api *api); /* runs all waiting callbacks at once */
int64_t api_now_ms(const struct api *api);
/* Calls cb when the cache has reached the revision, after wait_ns at the latest. If it already has, cb runs before the function returns. */
void api_wait_for_revision(struct api *api, uint64_t revision, int64_t wait_ns, void (*cb)(void *arg), void *arg);
void api_cache_advanced(struct api *api); /* call it when the cache's revision has grown: wakes waiters and streams */
void api_wake_streams(void *api);         /* call it when data outside the cache has changed */

/* Runs the handler of an admitted request whose body is complete. That of a change runs after a barrier (barrier.h), so that every answer, also
 * "unchanged" or a refusal, rests on a state that is at least as new as the request; without a quorum the answer is 503. */
void api_dispatch(struct api *api, struct api_request *request);
/* Checks a request before its body is read. False: it has been answered with 401, 403, 404, 405, 429 or 503; or, if it is not answered, another
 * master may know more about its token: call this again when the request is woken. */
bool api_admit(struct api *api, struct api_request *request, const char *authorization);

#define API_CA_MAX 8192 /* of the certificate of the cluster's CA, PEM */

/* For changes of the cluster as a whole. False: the token is limited to some projects, and the request has been answered with 403. */
bool api_requires_all_projects(struct api_request *request);

/* Call it before failing a request that changed nothing, and that another master may accept. */
void api_suggest_another_master(struct api_request *request);
bool api_request_sees(void *request, const char *project); /* api_auth_sees() for its token; also serves as a callback */

/* ---- transactions ---- */

void api_commit(struct api *api, struct storec_txn *txn, storec_txn_fn *done, void *arg); /* takes txn */

struct api_write;
/* Builds the transaction from the cache; called again after a conflict. 0: commit; 1: nothing to change, answer; 2: commit this part, then call
 * again for the next; -1: err, or `faults` if there are any. */
typedef int api_build_fn(struct api_write *write, struct storec_txn *txn, struct err *err);
typedef void api_answer_fn(struct api_write *write); /* called when the transaction is committed and the cache contains it */

struct api_write {
  struct api *api;
  struct api_request *request;
  api_build_fn *build;
  api_answer_fn *answer;
  void (*free_ctx)(void *ctx); /* may be NULL */
  void *ctx;
  struct spec_faults faults;
  int64_t began_ms; /* one time for all that it does: `orcactl undo` knows by it what was removed together */
  unsigned tries, parts_committed;
  bool more; /* the last build returned 2 */
};
/* Takes ctx. The request is answered by `answer`, or with the error. */
void api_write_start(struct api_request *request, api_build_fn *build, api_answer_fn *answer, void *ctx, void (*free_ctx)(void *ctx));
/* The same with the request's body as ctx: request->json is freed before a retry or the answer. */
void api_write_body(struct api_request *request, api_build_fn *build, api_answer_fn *answer);
api_answer_fn api_answer_removed; /* {"removed": the path's name} */

/* Call it for every transaction that adds specs, or removes some that others may refer to. Domains, ports and names are checked against the cache; of
 * two transactions that were planned on the same state, the second one conflicts and is planned again. */
void api_serialize_spec_change(struct api *api, struct storec_txn *txn);

/* writer_event() and writer_service_event() for handlers. by: NULL for what the apiserver does by itself. */
void api_event(struct api *api, struct storec_txn *txn, const Model__Event *event);
void api_service_event(struct api *api, struct storec_txn *txn, const struct api_request *by, const char *kind, const char *project,
                       const char *service, const char *fmt, ...) __attribute__((format(printf, 7, 8)));

/* Parses ?since= (a time, an age, or a revision of the store) and ?limit=. */
int api_parse_since(struct api_request *request, uint64_t *after, int64_t *from_ms, struct err *err);
int api_parse_limit(struct api_request *request, size_t *ret, struct err *err);

#endif
