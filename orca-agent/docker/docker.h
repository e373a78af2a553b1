/* Docker's Engine API over its unix socket, asynchronously: every call ends in one `done`, at the latest at its deadline.
 *
 * Responses are untrusted: sizes are limited here, docker_parse.c checks types.
 *
 * The link (docker_link_start) requests Docker's version until it answers, chooses the API version, then reads events, and reports when Docker goes
 * up or down. When it goes down, all calls in flight end with ERR_UNAVAILABLE. Threads: the loop's. */
#ifndef ORCA_AGENT_DOCKER_DOCKER_H
#define ORCA_AGENT_DOCKER_DOCKER_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"
#include "common/http/http.h"
#include "common/loop.h"
#include "orca-agent/docker/docker_engine.h"

struct docker;
struct docker_call;

struct docker *docker_new(struct loop *loop, struct http_client *http, const char *socket_path);
void docker_free(struct docker *d);                                /* ends its calls with ERR_CANCELLED; the link makes no more callbacks */
const struct docker_engine *docker_engine(const struct docker *d); /* the engine's description from the last connection */
#define DOCKER_API_PREFIX 16
void docker_api_prefix(const struct docker *d, char out[DOCKER_API_PREFIX]); /* "/v1.44", for requests that other files write themselves */

struct docker_reply {
  enum err_code code;  /* ERR_NONE: 2xx, or 304 */
  int status;          /* 0: no response */
  const char *message; /* Docker's error message, or why there was no response; never NULL */
  const json_t *json;  /* the body of a JSON response; NULL otherwise */
};
typedef void docker_done_fn(void *arg, const struct docker_reply *reply);
typedef bool docker_data_fn(void *arg, const uint8_t *data, size_t len); /* return false to end the call */

struct docker_options {
  const char *method, *path; /* "/containers/json?all=1"; the API version is added */
  bool any_version;          /* do not add the API version */
  bool fresh_connection;     /* an engine that is shutting down refuses new connections, but still serves open ones */
  json_t *body;              /* takes ownership; NULL: none */
  const void *raw;           /* instead of body: bytes that are no JSON, copied */
  size_t raw_len;
  void (*room)(void *arg); /* instead of both: docker_upload() sends the body; common/http/http.h says when this is called */
  const char *const *headers;
  int64_t timeout_ns; /* 0: none (streams) */
  docker_data_fn *data;
  docker_done_fn *done;
  void *arg;
};
/* Never calls back before it returns. A call that cannot start ends with ERR_UNAVAILABLE. */
struct docker_call *docker_call(struct docker *d, const struct docker_options *options) __attribute__((returns_nonnull));
/* The same for the usual call. Takes the body, which may be NULL. */
struct docker_call *docker_ask(struct docker *d, docker_done_fn *done, void *arg, int64_t timeout_ns, json_t *body, const char *method,
                               const char *path, ...) __attribute__((format(printf, 7, 8)));
/* Lists what has the label of the cluster, and of the node unless that is NULL. path: ends with "?" or "&". */
void docker_list(struct docker *d, docker_done_fn *done, void *arg, const char *path, const char *cluster_id, const char *node);
/* A non-blocking connection for a request that the caller writes itself. Returns its descriptor. */
int docker_connect(const char *socket_path, struct err *err);
/* One piece of the body; len 0: it is complete. -1: no memory, or the call has ended. */
int docker_upload(struct docker_call *call, const void *data, size_t len);
void docker_cancel(struct docker_call *call); /* ends the call without a callback */

/* ---- the link ---- */

struct docker_link_ops {
  void (*up)(void *arg, const char *version);
  void (*down)(void *arg, const char *why); /* called once per lost connection, and once if the first connection fails */
  void (*event)(void *arg, const json_t *event);
};
bool docker_is_up(const struct docker *d);
/* filters: JSON of the events wanted, borrowed. */
void docker_link_start(struct docker *d, const char *filters, const struct docker_link_ops *ops, void *arg);

#endif
