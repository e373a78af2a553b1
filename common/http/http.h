/* A small asynchronous HTTP/1.1 client on the event loop, for Docker's socket and probes: Unix sockets and numeric addresses, no TLS. It is based on
 * llhttp, because libcurl would add two dozen libraries (three megabytes per daemon) that are not needed here.
 *
 * Every request ends in exactly one `done`, at the latest when its deadline has passed. Responses are either collected (up to max_body) or passed on
 * as they arrive (`data`); redirects are not followed. A few idle connections are kept; a request whose idle connection was just closed is sent again
 * on a new one. Threads: the loop's. */
#ifndef ORCA_COMMON_HTTP_HTTP_H
#define ORCA_COMMON_HTTP_HTTP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"
#include "common/loop.h"

struct http_client;
struct http_request;

struct http_client *http_client_new(struct loop *loop);
void http_client_free(struct http_client *client); /* ends all its requests without callbacks */

struct http_answer {
  int status;          /* 0 when there was no answer: err says why */
  const uint8_t *body; /* borrowed; followed by a NUL; empty when `data` took it */
  size_t len;
  const char *content_type; /* "" when absent */
};

struct http_options {
  const char *method;         /* "GET" */
  const char *url;            /* with unix_socket: "http://docker/v1.41/…" */
  const char *unix_socket;    /* NULL: TCP */
  const char *host;           /* of the Host header; NULL: the url's */
  const char *const *headers; /* "Name: value", NULL-terminated; may be NULL */
  const void *body;           /* copied */
  size_t body_len;
  /* Instead of a body: http_upload() sends it in pieces. `room` is called each time that all pieces so far are sent, also after the head. */
  void (*room)(void *arg);
  int64_t timeout_ns;         /* whole request; 0: none (streams) */
  int64_t connect_timeout_ns; /* 0: timeout_ns, or 10 s */
  size_t max_body;            /* 0: 16 MiB. More: ERR_TOO_LARGE */
  bool fresh_connection;      /* for probes: do not use or keep an idle connection */
  /* Streaming: called for each piece of a 2xx body; return false to end the request (done gets ERR_CANCELLED). */
  bool (*data)(void *arg, const uint8_t *data, size_t len);
  /* err is NULL when an HTTP answer came, whatever its status. */
  void (*done)(void *arg, const struct http_answer *answer, const struct err *err);
  void *arg;
};
/* Copies everything it needs from options. Returns NULL and sets *err when the request cannot be started. */
struct http_request *http_start(struct http_client *client, const struct http_options *options, struct err *err);
/* One piece of the body; copied. len 0: it is complete. -1: no memory. */
int http_upload(struct http_request *request, const void *data, size_t len);
void http_cancel(struct http_request *request); /* ends the request without a callback */

/* Percent-encodes one path segment or query value into out; -1 when it does not fit. */
int http_escape(const char *text, char *out, size_t size);

#endif
