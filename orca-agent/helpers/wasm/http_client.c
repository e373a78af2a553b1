#include "orca-agent/helpers/wasm/http_client.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "common/alloc.h"
#include "common/clock.h"
#include "orca-agent/helpers/wasm/fields.h"

#define MS INT64_C(1000000)
#define UNREAD_MAX ((size_t)256 << 10) /* bytes of a response; then its connection waits for the component */
#define IDLE_MAX 64                    /* multi handles between calls */
#define KEPT_CONNECTIONS 8L            /* of each */

/* ---- pure ---- */

static bool is_printable_without(const char *text, size_t len, const char *forbidden) {
  for (size_t i = 0; i < len; i++)
    if ((unsigned char)text[i] <= ' ' || text[i] == 127 || strchr(forbidden, text[i]))
      return false;
  return true;
}

bool http_authority_valid(const char *text, size_t len) {
  return len && is_printable_without(text, len, "/?#@\\");
}

bool http_path_valid(const char *text, size_t len) {
  return (!len || *text == '/' || *text == '?') && is_printable_without(text, len, "#");
}

const char *http_error_code(CURLcode code, long os_errno) {
  switch (code) {
  case CURLE_URL_MALFORMAT:
    return "HTTP-request-URI-invalid";
  case CURLE_COULDNT_RESOLVE_HOST:
  case CURLE_COULDNT_RESOLVE_PROXY:
    return "DNS-error";
  case CURLE_COULDNT_CONNECT: /* the kernel reports a firewall's "administratively prohibited" as EHOSTUNREACH, like a missing route */
    return os_errno == ECONNREFUSED                              ? "connection-refused"
           : os_errno == EACCES || os_errno == EPERM             ? "destination-IP-prohibited"
           : os_errno == EHOSTUNREACH || os_errno == ENETUNREACH ? "destination-IP-unroutable"
                                                                 : "destination-unavailable";
  case CURLE_OPERATION_TIMEDOUT:
    return "connection-timeout";
  case CURLE_PEER_FAILED_VERIFICATION:
  case CURLE_SSL_CACERT_BADFILE:
    return "TLS-certificate-error";
  case CURLE_SSL_CONNECT_ERROR:
    return "TLS-protocol-error";
  case CURLE_GOT_NOTHING:
  case CURLE_SEND_ERROR:
  case CURLE_RECV_ERROR:
    return "connection-terminated";
  case CURLE_PARTIAL_FILE:
    return "HTTP-response-incomplete";
  case CURLE_OUT_OF_MEMORY:
    return "internal-error";
  default:
    return "HTTP-protocol-error";
  }
}

/* Such fields describe one connection, which is libcurl's. */
static bool is_hop_by_hop(const char *name, size_t len) {
  static const char *const names[] = {"connection", "keep-alive", "proxy-connection", "te", "transfer-encoding", "upgrade"};
  for (size_t i = 0; i < sizeof names / sizeof *names; i++)
    if (strlen(names[i]) == len && strncasecmp(name, names[i], len) == 0)
      return true;
  return false;
}

static bool has_method(const struct http_transfer *t, const char *method) {
  return strcmp(t->method ? t->method : "GET", method) == 0;
}

/* -1: it has no Content-Length. */
static long long declared_length(const struct http_transfer *t) {
  const char *length = fields_find(&t->fields, "content-length");
  return length ? strtoll(length, NULL, 10) : -1;
}

/* ---- multi handles: each has its connections, and the authorities' certificates, which take long to read ---- */

static struct {
  pthread_mutex_t lock;
  CURLM *list[IDLE_MAX];
  size_t count;
} idle = {.lock = PTHREAD_MUTEX_INITIALIZER};

static CURLM *take_multi(void) {
  pthread_mutex_lock(&idle.lock);
  CURLM *multi = idle.count ? idle.list[--idle.count] : NULL;
  pthread_mutex_unlock(&idle.lock);
  if (!multi && (multi = curl.multi_init()))
    curl.multi_setopt(multi, CURLMOPT_MAXCONNECTS, KEPT_CONNECTIONS);
  return multi;
}

void http_client_fini(struct http_client *c) {
  if (!c->multi)
    return;
  pthread_mutex_lock(&idle.lock);
  bool kept = idle.count < IDLE_MAX;
  if (kept)
    idle.list[idle.count++] = c->multi;
  pthread_mutex_unlock(&idle.lock);
  if (!kept)
    curl.multi_cleanup(c->multi);
  c->multi = NULL;
}

/* ---- a transfer's life ---- */

struct http_transfer *http_transfer_new(struct http_client *c) {
  struct http_transfer *t = xmalloc(sizeof *t);
  *t = (struct http_transfer){.client = c,
                              .refs = 1,
                              .fields = BUF_INIT(FIELDS_MAX),
                              .response_fields = BUF_INIT(FIELDS_MAX),
                              .body = BUF_INIT(HTTP_BODIES_MAX),
                              .received = BUF_INIT(2 * UNREAD_MAX + CURL_MAX_WRITE_SIZE)};
  LIST_INSERT_HEAD(&c->transfers, t, link);
  return t;
}

struct http_transfer *http_transfer_ref(struct http_transfer *t) {
  if (t)
    t->refs++;
  return t;
}

static void stop(struct http_transfer *t) {
  if (t->easy) {
    curl.multi_remove_handle(t->client->multi, t->easy);
    curl.easy_cleanup(t->easy);
    curl.slist_free_all(t->lines);
    t->client->running--;
  }
  t->easy = NULL;
  t->lines = NULL;
  t->done = true;
  t->client->body_bytes -= t->body.len;
  buf_free(&t->body);
}

/* The log gets the host only: paths and queries may have secrets. */
static const char *fail(struct http_transfer *t, const char *error, const char *cause) {
  buf_printf(t->client->log, "orca: the request to %.200s failed with %s: %s\n", t->authority ? t->authority : "no host", error, cause);
  stop(t);
  return t->error = error;
}

void http_transfer_unref(struct http_transfer *t) {
  if (!t || --t->refs)
    return;
  stop(t);
  LIST_REMOVE(t, link);
  free(t->method);
  free(t->scheme);
  free(t->authority);
  free(t->path);
  buf_free(&t->fields);
  buf_free(&t->response_fields);
  buf_free(&t->received);
  free(t);
}

/* ---- the request ---- */

const char *http_transfer_send(struct http_transfer *t) {
  if (t->error)
    return t->error;
  if (!t->authority)
    return fail(t, "HTTP-request-URI-invalid", "the request has no authority");
  if (t->scheme && strcasecmp(t->scheme, "http") != 0 && strcasecmp(t->scheme, "https") != 0)
    return fail(t, "HTTP-request-URI-invalid", "the scheme must be http or https");
  t->sent = true;
  return NULL;
}

const char *http_transfer_write(struct http_transfer *t, const uint8_t *data, size_t len) {
  if (t->error || !len)
    return t->error;
  if (t->done)
    return "HTTP-request-body-size";
  if (t->easy)
    return fail(t, "HTTP-request-body-size", "the body was written to after it was sent");
  if (t->client->body_bytes + len > HTTP_BODIES_MAX || buf_add(&t->body, data, len) < 0)
    return fail(t, "HTTP-request-body-size", "request bodies exceed the limit of 64 MiB per call");
  t->client->body_bytes += len;
  return NULL;
}

static bool has_wrong_length(const struct http_transfer *t) {
  return declared_length(t) >= 0 && (size_t)declared_length(t) != t->body.len;
}

const char *http_transfer_finish_body(struct http_transfer *t) {
  t->body_state = HTTP_BODY_COMPLETE;
  if (!t->done && has_wrong_length(t))
    return fail(t, "HTTP-request-body-size", "the body length does not match Content-Length");
  return t->error;
}

static bool add_line(struct http_transfer *t, const char *line) {
  struct curl_slist *lines = curl.slist_append(t->lines, line);
  t->lines = lines ? lines : t->lines;
  return lines != NULL;
}

/* For libcurl, "name:" removes a field of its own, and "name;" is one with an empty value. */
static bool add_lines(struct http_transfer *t) {
  struct field f;
  bool ok = add_line(t, "Expect:") && (fields_find(&t->fields, "accept") || add_line(t, "Accept:")) &&
            (fields_find(&t->fields, "content-type") || add_line(t, "Content-Type:"));
  for (size_t at = 0; ok && fields_next(&t->fields, &at, &f);) {
    if (is_hop_by_hop(f.name, strlen(f.name)) || strcmp(f.name, "host") == 0 || strcmp(f.name, "content-length") == 0 ||
        strcmp(f.name, "expect") == 0)
      continue;
    char *line = xasprintf("%s%s%s", f.name, *f.value ? ": " : ";", f.value);
    ok = add_line(t, line);
    free(line);
  }
  return ok;
}

/* ---- the response ---- */

static size_t on_line(char *line, size_t size, size_t count, void *arg) {
  struct http_transfer *t = arg;
  size_t len = size * count;
  long status = 0;
  t->heard_ns = clock_ns(CLOCK_MONOTONIC);
  while (len && strchr("\r\n \t", line[len - 1]))
    len--;
  const char *colon = memchr(line, ':', len);
  if (t->has_head) /* trailers */
    return size * count;
  if (!len) {
    curl.easy_getinfo(t->easy, CURLINFO_RESPONSE_CODE, &status);
    t->status = (uint16_t)status;
    t->has_head = status >= 200;
    if (!t->has_head)
      buf_reset(&t->response_fields);
  } else if (colon && is_http_token(line, (size_t)(colon - line)) && !is_hop_by_hop(line, (size_t)(colon - line))) {
    const char *value = colon + 1;
    while (value < line + len && (*value == ' ' || *value == '\t'))
      value++;
    if (fields_add(&t->response_fields, line, (size_t)(colon - line), value, (size_t)(line + len - value)) < 0)
      return 0;
  }
  return size * count;
}

static size_t on_data(char *data, size_t size, size_t count, void *arg) {
  struct http_transfer *t = arg;
  t->heard_ns = clock_ns(CLOCK_MONOTONIC);
  t->paused = t->received.len >= UNREAD_MAX;
  if (t->paused)
    return CURL_WRITEFUNC_PAUSE;
  return buf_add(&t->received, data, size * count) == 0 ? size * count : 0;
}

size_t http_transfer_peek(const struct http_transfer *t, const uint8_t **ret) {
  *ret = t->received.len ? t->received.data + t->read : NULL;
  return t->received.len - t->read;
}

void http_transfer_consume(struct http_transfer *t, size_t len) {
  t->read += len;
  if (t->read < t->received.len)
    return;
  buf_reset(&t->received);
  t->read = 0;
  if (!t->paused || !t->easy)
    return;
  t->paused = false;
  t->heard_ns = clock_ns(CLOCK_MONOTONIC);
  CURLcode code = curl.easy_pause(t->easy, CURLPAUSE_CONT);
  if (code != CURLE_OK)
    fail(t, http_error_code(code, 0), curl.easy_strerror(code));
}

/* ---- running ---- */

static bool configure(struct http_transfer *t) {
  const char *authorities = getenv("SSL_CERT_FILE"), *path = t->path ? t->path : "";
  char *url = xasprintf("%s://%s%s%s", t->scheme ? t->scheme : "https", t->authority, *path == '/' ? "" : "/", path);
  CURL *e = t->easy;
  bool ok = add_lines(t) && curl.easy_setopt(e, CURLOPT_URL, url) == CURLE_OK;
  free(url);
  curl.easy_setopt(e, CURLOPT_PRIVATE, t);
  curl.easy_setopt(e, CURLOPT_ERRORBUFFER, t->why);
  curl.easy_setopt(e, CURLOPT_NOSIGNAL, 1L);
  curl.easy_setopt(e, CURLOPT_PATH_AS_IS, 1L);
  curl.easy_setopt(e, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1); /* a paused stream of HTTP/2 would be buffered by libcurl */
  curl.easy_setopt(e, CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L);
  curl.easy_setopt(e, CURLOPT_CAPATH, NULL); /* with a folder, libcurl reads the certificates anew for each connection */
  curl.easy_setopt(e, CURLOPT_HTTPHEADER, t->lines);
  curl.easy_setopt(e, CURLOPT_HEADERFUNCTION, on_line);
  curl.easy_setopt(e, CURLOPT_HEADERDATA, t);
  curl.easy_setopt(e, CURLOPT_WRITEFUNCTION, on_data);
  curl.easy_setopt(e, CURLOPT_WRITEDATA, t);
  if (t->timeouts_ns[HTTP_CONNECT])
    curl.easy_setopt(e, CURLOPT_CONNECTTIMEOUT_MS, (long)(t->timeouts_ns[HTTP_CONNECT] / MS + 1));
  if (has_method(t, "HEAD")) {
    curl.easy_setopt(e, CURLOPT_NOBODY, 1L);
  } else if (t->body.len || has_method(t, "POST") || has_method(t, "PUT") || has_method(t, "PATCH")) {
    curl.easy_setopt(e, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)t->body.len);
    curl.easy_setopt(e, CURLOPT_POSTFIELDS, buf_str(&t->body));
  }
  return ok && curl.easy_setopt(e, CURLOPT_CUSTOMREQUEST, t->method ? t->method : "GET") == CURLE_OK &&
         (!authorities || !*authorities || curl.easy_setopt(e, CURLOPT_CAINFO, authorities) == CURLE_OK);
}

static void start(struct http_transfer *t) {
  struct http_client *c = t->client;
  if (c->running == HTTP_TRANSFERS_MAX) {
    fail(t, "connection-limit-reached", "exceeded the limit of 64 concurrent requests per call");
    return;
  }
  if (!c->multi)
    c->multi = take_multi();
  t->easy = c->multi ? curl.easy_init() : NULL;
  c->running += t->easy != NULL;
  t->heard_ns = clock_ns(CLOCK_MONOTONIC);
  if (!t->easy || !configure(t) || curl.multi_add_handle(c->multi, t->easy) != CURLM_OK)
    fail(t, "internal-error", "out of memory");
}

/* A component may wait for the response without finishing a body that has its declared length, or that the method does not need. */
static void start_if_complete(struct http_transfer *t) {
  bool needs_none = !t->body.len && declared_length(t) < 0 && (has_method(t, "GET") || has_method(t, "HEAD"));
  if (t->body_state == HTTP_BODY_COMPLETE && has_wrong_length(t))
    fail(t, "HTTP-request-body-size", "the body length does not match Content-Length");
  else if (t->body_state == HTTP_BODY_COMPLETE || needs_none || declared_length(t) == (long long)t->body.len)
    start(t);
  else if (t->body_state == HTTP_BODY_ABANDONED)
    fail(t, "HTTP-protocol-error", "the body was dropped without outgoing-body.finish");
}

static void end(struct http_transfer *t, CURLcode code) {
  long os_errno = 0;
  curl.easy_getinfo(t->easy, CURLINFO_OS_ERRNO, &os_errno);
  if (code == CURLE_COULDNT_CONNECT && os_errno == EHOSTUNREACH)
    fail(t, http_error_code(code, os_errno), "no route to the host, or [service.egress] does not allow it");
  else if (code != CURLE_OK)
    fail(t, http_error_code(code, os_errno), *t->why ? t->why : curl.easy_strerror(code));
  else if (!t->has_head)
    fail(t, "HTTP-protocol-error", "no final response was received");
  else
    stop(t);
}

/* INT64_MAX: none */
static int64_t read_deadline(const struct http_transfer *t) {
  int64_t timeout = t->timeouts_ns[t->has_head ? HTTP_BETWEEN_BYTES : HTTP_FIRST_BYTE];
  return t->easy && !t->paused && timeout && timeout < INT64_MAX - t->heard_ns ? t->heard_ns + timeout : INT64_MAX;
}

void http_client_run(struct http_client *c) {
  struct http_transfer *t;
  int count;
  LIST_FOREACH(t, &c->transfers, link) {
    if (t->sent && !t->easy && !t->done)
      start_if_complete(t);
  }
  if (!c->running)
    return;
  CURLMcode rc = curl.multi_perform(c->multi, &count);
  for (const CURLMsg *message; (message = curl.multi_info_read(c->multi, &count));) {
    char *ended = NULL;
    if (message->msg == CURLMSG_DONE && curl.easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, &ended) == CURLE_OK)
      end((struct http_transfer *)(void *)ended, message->data.result);
  }
  int64_t now = clock_ns(CLOCK_MONOTONIC);
  LIST_FOREACH(t, &c->transfers, link) {
    if (t->easy && rc != CURLM_OK)
      fail(t, "internal-error", "libcurl failed");
    else if (read_deadline(t) <= now)
      fail(t, "connection-read-timeout", "the timeout in request-options expired");
  }
}

void http_client_wait(struct http_client *c, int64_t until_ns) {
  const struct http_transfer *t;
  LIST_FOREACH(t, &c->transfers, link) {
    until_ns = read_deadline(t) < until_ns ? read_deadline(t) : until_ns;
  }
  int64_t left = until_ns - clock_ns(CLOCK_MONOTONIC);
  if (left <= 0)
    return;
  left = left < 1000 * MS ? left : 1000 * MS;
  if (!c->running || curl.multi_poll(c->multi, NULL, 0, (int)((left + MS - 1) / MS), NULL) != CURLM_OK)
    nanosleep(&(struct timespec){.tv_sec = left / (1000 * MS), .tv_nsec = left % (1000 * MS)}, NULL);
}
