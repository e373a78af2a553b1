/* The HTTP requests that one call of a component makes, by libcurl. They advance only in http_client_run(). A request is sent once its body is
 * complete; a response is read as fast as the component takes it. Connections are kept for later calls.
 *
 * Failures are named like the cases of wasi:http's `error-code`. Threads: a client and its transfers belong to one thread; call curl_load() first. */
#ifndef ORCA_WASM_HTTP_CLIENT_H
#define ORCA_WASM_HTTP_CLIENT_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "common/buf.h"
#include "orca-agent/helpers/wasm/curl_api.h"

#define HTTP_TRANSFERS_MAX 64u             /* of one call that run at the same time */
#define HTTP_BODIES_MAX ((size_t)64 << 20) /* bytes of the request bodies that one call holds */

enum http_timeout { HTTP_CONNECT, HTTP_FIRST_BYTE, HTTP_BETWEEN_BYTES, HTTP_TIMEOUT_COUNT };
enum http_body_state { HTTP_BODY_COMPLETE, HTTP_BODY_OPEN, HTTP_BODY_ABANDONED };

struct http_client { /* begins zeroed, apart from `log` */
  struct buf *log;   /* borrowed: gets a line for each failure */
  CURLM *multi;
  LIST_HEAD(, http_transfer) transfers;
  size_t running, body_bytes;
};

struct http_transfer {
  /* The request: its owner sets these before http_transfer_send(). Strings are owned, and NULL while they are not set. */
  char *method, *scheme, *authority, *path;
  struct buf fields;
  int64_t timeouts_ns[HTTP_TIMEOUT_COUNT]; /* 0: none */
  enum http_body_state body_state;

  /* The response. */
  bool has_head, done;
  const char *error; /* static text; NULL: it has not failed */
  uint16_t status;
  struct buf response_fields;

  /* private */
  struct http_client *client;
  LIST_ENTRY(http_transfer) link;
  unsigned refs;
  bool sent, paused;
  CURL *easy;
  struct curl_slist *lines;
  struct buf body, received;
  size_t read;      /* bytes of `received` */
  int64_t heard_ns; /* when it began, or last got something */
  char why[CURL_ERROR_SIZE];
};

/* Call it when all its transfers are released. */
void http_client_fini(struct http_client *client);
/* Does what can be done without waiting. */
void http_client_run(struct http_client *client);
/* Waits until a transfer can advance, at most until that time (monotonic). It may return earlier. */
void http_client_wait(struct http_client *client, int64_t until_ns);

/* With one reference. The last http_transfer_unref() cancels it; ref and unref take NULL. */
struct http_transfer *http_transfer_new(struct http_client *client);
struct http_transfer *http_transfer_ref(struct http_transfer *t);
void http_transfer_unref(struct http_transfer *t);

/* These return NULL, or the error. */
const char *http_transfer_send(struct http_transfer *t);
const char *http_transfer_write(struct http_transfer *t, const uint8_t *data, size_t len);
const char *http_transfer_finish_body(struct http_transfer *t);

/* The bytes of the response's body that have come and were not consumed; valid until the next call. */
size_t http_transfer_peek(const struct http_transfer *t, const uint8_t **ret);
void http_transfer_consume(struct http_transfer *t, size_t len);

/* Pure. What a request may have as its host and port, and as its path and query. */
bool http_authority_valid(const char *text, size_t len);
bool http_path_valid(const char *text, size_t len);
/* Returns wasi:http's name for an error of libcurl. os_errno: that of connect(), or 0. Pure. */
const char *http_error_code(CURLcode code, long os_errno);

#endif
