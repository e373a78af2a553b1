/* One request to the API, independent of the transport.
 *
 * A handler ends with api_reply…() or api_fail(), at once or later. To answer later, call api_request_ref() before returning and api_request_unref()
 * after the answer; it is dropped if the client has disconnected. Streams (server-sent events) are pulled: `fill` is called for the next piece when
 * the client can receive it, so a slow reader uses no memory. api_stream_wake() announces new data. Threads: the loop's. */
#ifndef ORCA_APISERVER_REQUEST_H
#define ORCA_APISERVER_REQUEST_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/spec/faults.h"
#include "orca-apiserver/access/auth.h"
#include "orca-apiserver/access/client_address.h"
#include "orca-apiserver/state/json_out.h"

#define API_BODY_MAX ((size_t)12 << 20) /* SPEC_FILES_MAX in base64, plus the services */
#define API_ARCHIVE "Archive"           /* a route that takes this gets the body as a file */
#define API_ARCHIVE_MAX ((size_t)256 << 20)
#define API_BODY_DEPTH 64
#define API_BODY_PARTS 300000u /* values; each needs a few hundred bytes while it is parsed */
#define API_PARAM_MAX 132      /* a secret's name with its NUL */
#define API_QUERY_MAX 16

struct api;
struct api_route;

struct api_query {
  char *key, *value;
};
enum api_piece { API_PIECE_NONE, API_PIECE_SOME, API_PIECE_LAST };
struct api_stream_ops {
  enum api_piece (*fill)(void *arg, struct buf *out); /* appends up to about 64 KiB */
  void (*free)(void *arg);
};

struct api_socket; /* an upgraded connection, owned by http.c */
/* Callbacks of a connection after 101. Exactly one of open and drop is called. */
struct api_upgrade_ops {
  void (*open)(void *arg, struct api_socket *socket, int fd, const void *early, size_t len); /* early: bytes received after the head, borrowed */
  void (*shutdown)(void *arg); /* the process ends: call api_socket_close() before returning */
  void (*drop)(void *arg);     /* the client disconnected before the upgrade */
};

struct api_request {
  struct api *api;
  const struct api_route *route;
  char *method, *path;
  struct api_query query[API_QUERY_MAX];
  size_t query_count;
  bool query_cut;            /* there were too many parameters: the request is refused */
  char param[API_PARAM_MAX]; /* the value of {name} in the path */
  char *last_event_id;       /* header, NULL when absent */
  char *source;              /* the Orca-Source header, NULL when absent */
  char *if_match;            /* all If-Match headers as one list, NULL when absent */
  struct buf body;
  int archive;  /* on disk, of a route that takes one; the handler may take it, and leaves -1. -1: none */
  json_t *json; /* the body, if the route has one; freed when the handler returns */
  struct api_principal who;
  struct api_client_address from;
  bool token_rechecked; /* its token was about to be refused, and api_admit() has asked for a barrier */
  bool current;         /* it has passed a barrier: the cache is at least as new as the request */
  struct {              /* for the audit log */
    char project[64], target[160], result[160], reason[200];
    bool done; /* the entry is complete, or not needed */
  } audit;

  /* the answer */
  bool from_encrypted_file; /* for POST /secrets: the values of a secrets.enc.toml */

  bool by_git;               /* the deploy of a push: prune removes only what an earlier push had */
  bool by_preview;           /* the deploy that makes a preview: no other may write into one */
  char by_repository[64];    /* the project whose application repository this deploy is from; "": none */
  char stopped_service[130]; /* as in struct controller_request; "": none */
  int64_t stopped_ms;
  bool answered;
  bool last; /* close the connection after the response */
  int status;
  const char *content_type; /* static text */
  struct buf out;
  unsigned retry_after;       /* seconds; 0: no header */
  char allow[48];             /* header of a 405 response */
  const char *const *headers; /* further ones, name and value in turn, ending with NULL: static text. NULL: only Cache-Control: no-store */
  char set_cookie[256];
  char *etag;     /* NULL: no header */
  char *location; /* of a redirect */
  const struct api_stream_ops *stream;
  void *stream_arg;
  bool stream_over;
  unsigned write_timeout_secs; /* for a client that does not read the stream; 0: the default */
  const struct api_upgrade_ops *upgrade;
  void *upgrade_arg;
  char accept[32];                               /* Sec-WebSocket-Accept */
  const char *upgrade_protocol;                  /* Sec-WebSocket-Protocol, static text */
  struct api_request *next_stream, *prev_stream; /* in api->streams */

  unsigned refs;
  void *transport;                                                      /* owned by http.c; NULL after the client has disconnected */
  void (*wake)(struct api_request *request);                            /* set by http.c; announces a response, or stream data */
  const char *(*header)(struct api_request *request, const char *name); /* set by http.c; only while the handler runs; NULL in tests */
};

struct api_request *api_request_new(struct api *api, const char *method, const char *path);
struct api_request *api_request_ref(struct api_request *request);
void api_request_unref(struct api_request *request); /* takes NULL */
/* Adds a query parameter. -1: too many; api_dispatch() then refuses the request. */
int api_request_add_query(struct api_request *request, const char *key, const char *value);
/* Refuses unknown parameters and invalid flags of requests that change something: a misspelled ?dryrun=true would deploy. */
int api_request_check_query(const struct api_request *request, struct err *err);
const char *api_request_query(const struct api_request *request, const char *key); /* NULL when absent */
const char *api_request_header(struct api_request *request, const char *name);     /* the same; only while the handler runs */
bool api_request_flag(const struct api_request *request, const char *key);         /* true, 1, yes, or present without a value */
json_t *api_parse_object(const struct buf *body, struct err *err);                 /* a new reference; NULL: err */
/* False, and *ret stays, unless the text has only digits. A number that is too large becomes UINT64_MAX. */
bool api_parse_number(const char *text, uint64_t *ret);

/* Starts a JSON response: write it to the result, then call api_reply_end(). */
struct api_json api_reply_json(struct api_request *request, int status);
void api_reply_end(struct api_request *request);
void api_reply_one(struct api_request *request, const char *key, const char *text);              /* 200, and an object with this one key */
void api_reply_text(struct api_request *request, int status, const char *content_type);          /* body: request->out, already written */
void api_reply_stream(struct api_request *request, const struct api_stream_ops *ops, void *arg); /* takes arg */
void api_stream_wake(struct api_request *request);
void api_stream_link(struct api_request *request); /* into api->streams, which are woken when the cache changes */
void api_stream_unlink(struct api_request *request);
/* Answers with 101: the connection becomes a WebSocket. Takes arg. */
void api_reply_upgrade(struct api_request *request, const char *accept, const char *protocol, const struct api_upgrade_ops *ops, void *arg);
void api_socket_close(struct api_socket *socket); /* doesn't flush; closes the descriptor */
void api_fail(struct api_request *request, const struct err *err);
void api_fail_with(struct api_request *request, enum err_code code, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
void api_fail_precondition(struct api_request *request, const char *message);      /* 412 */
void api_fault(struct spec_faults *faults, const char *path, const char *message); /* of a key of the body */
void api_fail_faults(struct api_request *request, enum err_code code, const struct spec_faults *faults);

/* Parses the body as JSON. Depth, size and number of values are limited; duplicate keys are refused. */
int api_request_parse(struct api_request *request, struct err *err);

#endif
