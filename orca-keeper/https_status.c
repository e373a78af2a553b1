#include "orca-keeper/https_status.h"

#include <arpa/inet.h>
#include <dlfcn.h>
#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/buf.h"
#include "common/http/response.h"

#define LIBRARY "libssl.so." OPENSSL_MSTR(OPENSSL_SHLIB_VERSION)
#define READS_MAX 64 /* before the status: interim answers may go on without end */
#define REQUEST_MAX ((size_t)65536)

#define FUNCTIONS(X)                                                                                                                                 \
  X(TLS_client_method)                                                                                                                               \
  X(SSL_CTX_new)                                                                                                                                     \
  X(SSL_new) X(SSL_free) X(SSL_set_fd) X(SSL_ctrl) X(SSL_set_connect_state) X(SSL_read) X(SSL_write) X(SSL_get_error) X(ERR_clear_error)

static struct {
#define X(name) typeof(name) *name; /* NOLINT(bugprone-macro-parentheses) */
  FUNCTIONS(X)
#undef X
  SSL_CTX *ctx; /* NULL until all are loaded */
} lib;

struct https_status {
  struct loop *loop;
  struct loop_io io;
  int fd;
  SSL *ssl;
  struct buf request; /* empty once it is sent */
  struct http_response response;
  unsigned reads;
  https_status_done *done;
  void *arg;
};

static int load_library(struct err *err) {
  if (lib.ctx)
    return 0;
  void *library = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL);
  bool found = library != NULL;
#define X(name) found = found && (*(void **)&lib.name = dlsym(library, #name));
  FUNCTIONS(X)
#undef X
  if (!found)
    return err_set(err, ERR_UNSUPPORTED, "failed to load %s: install OpenSSL", LIBRARY);
  lib.ctx = lib.SSL_CTX_new(lib.TLS_client_method());
  return lib.ctx ? 0 : err_set(err, ERR_MEMORY, "out of memory for TLS");
}

/* rc: of a read or a write that has moved nothing. */
static void wait_or_fail(struct https_status *h, int rc) {
  int sys_errno = errno, what = lib.SSL_get_error(h->ssl, rc);
  struct err err;
  if (what == SSL_ERROR_SYSCALL && sys_errno)
    h->done(h->arg, 0, strerror(sys_errno));
  else if (what != SSL_ERROR_WANT_READ && what != SSL_ERROR_WANT_WRITE)
    h->done(h->arg, 0, h->request.len ? "the TLS handshake failed" : "the connection was closed without a response");
  else if (loop_io_change(h->loop, &h->io, what == SSL_ERROR_WANT_READ ? EPOLLIN : EPOLLOUT, &err) < 0)
    h->done(h->arg, 0, err.msg);
}

static void on_io(void *arg, uint32_t events) {
  struct https_status *h = arg;
  (void)events;

  while (!h->response.status && h->response.state != HTTP_RESPONSE_BAD && h->reads < READS_MAX) {
    uint8_t piece[2048];
    lib.ERR_clear_error();
    errno = 0;
    int n = h->request.len ? lib.SSL_write(h->ssl, h->request.data, (int)h->request.len) : lib.SSL_read(h->ssl, piece, (int)sizeof piece);
    if (n <= 0) {
      wait_or_fail(h, n);
      return;
    }

    if (h->request.len) {
      buf_reset(&h->request);
      continue;
    }
    h->reads++;
    http_response_decode(&h->response, piece, (size_t)n);
  }
  h->done(h->arg, h->response.status, "the response is not HTTP");
}

static int write_request(struct buf *out, const struct https_status_request *r, struct err *err) {
  bool clean = !strpbrk(r->host, "\r\n");
  buf_printf(out, "GET %s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n", r->path, r->host);
  for (const char *const *header = r->headers; *header; header++) {
    clean = clean && !strpbrk(*header, "\r\n");
    buf_printf(out, "%s\r\n", *header);
  }
  buf_add_str(out, "\r\n");
  return clean && !buf_failed(out) ? 0 : err_set(err, ERR_INVALID, "the headers are too long or contain a line break");
}

static int connect_to(struct https_status *h, const struct https_status_request *r, struct err *err) {
  char name[256];
  struct in_addr ip;
  h->fd = socket(r->to->sa.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (h->fd < 0 || (connect(h->fd, &r->to->sa, socket_address_len(r->to)) < 0 && errno != EINPROGRESS))
    return err_set(err, ERR_UNAVAILABLE, "%s", strerror(errno));
  snprintf(name, sizeof name, "%.*s", (int)strcspn(r->host, ":["), r->host);
  bool is_name = *name && inet_pton(AF_INET, name, &ip) != 1;
  if (!(h->ssl = lib.SSL_new(lib.ctx)) || lib.SSL_set_fd(h->ssl, h->fd) != 1 ||
      (is_name && lib.SSL_ctrl(h->ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, name) != 1))
    return err_set(err, ERR_MEMORY, "out of memory for TLS");
  lib.SSL_set_connect_state(h->ssl);
  return loop_io_add(h->loop, &h->io, h->fd, EPOLLOUT, err);
}

struct https_status *https_status_start(struct loop *loop, const struct https_status_request *request, https_status_done *done, void *arg,
                                        struct err *err) {
  if (load_library(err) < 0)
    return NULL;
  struct https_status *h = xmalloc(sizeof *h);
  *h = (struct https_status){.loop = loop, .io = {.cb = on_io, .arg = h}, .fd = -1, .request = BUF_INIT(REQUEST_MAX), .done = done, .arg = arg};
  http_response_init(&h->response);
  if (write_request(&h->request, request, err) == 0 && connect_to(h, request, err) == 0)
    return h;
  https_status_free(h);
  return NULL;
}

void https_status_free(struct https_status *h) {
  if (!h)
    return;
  loop_io_remove(h->loop, &h->io);
  lib.SSL_free(h->ssl);
  if (h->fd >= 0)
    close(h->fd);
  buf_free(&h->request);
  free(h);
}
