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

#define LIBRARY "libssl.so." OPENSSL_MSTR(OPENSSL_SHLIB_VERSION)
#define READS_MAX 64 /* before the status: interim answers may go on without end */
#define REQUEST_MAX ((size_t)65536)

#define FUNCTIONS(X)                                                                                                                                 \
  X(TLS_client_method)                                                                                                                               \
  X(SSL_CTX_new)                                                                                                                                     \
  X(SSL_new) X(SSL_free) X(SSL_set_fd) X(SSL_ctrl) X(SSL_set_connect_state) X(SSL_read) X(SSL_write) X(SSL_get_error) X(ERR_clear_error)

static struct {
#define X(name) __typeof__(name) *name; /* NOLINT(bugprone-macro-parentheses) */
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
  char answer[2048];  /* the status line, after any interim answers */
  size_t len;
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

/* Returns the status of the final answer; 0: more must come; -1: it is not HTTP. Removes interim answers. */
static int parse_status(struct https_status *h) {
  while (h->len >= strlen("HTTP/1.1 200")) {
    if (strncmp(h->answer, "HTTP/1.", 7) != 0 || h->answer[8] != ' ' || strspn(h->answer + 9, "0123456789") != 3 || h->answer[9] == '0')
      return -1;
    if (h->answer[9] != '1')
      return (int)strtol(h->answer + 9, NULL, 10);
    const char *end = strstr(h->answer, "\r\n\r\n");
    if (!end)
      return h->len + 1 < sizeof h->answer ? 0 : -1;
    h->len -= (size_t)(end + 4 - h->answer);
    memmove(h->answer, end + 4, h->len + 1);
  }
  return 0;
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
  int status = 0;
  (void)events;
  while (!status) {
    lib.ERR_clear_error();
    errno = 0;
    int n = h->request.len ? lib.SSL_write(h->ssl, h->request.data, (int)h->request.len)
                           : lib.SSL_read(h->ssl, h->answer + h->len, (int)(sizeof h->answer - 1 - h->len));
    if (n <= 0) {
      wait_or_fail(h, n);
      return;
    }
    if (h->request.len) {
      buf_reset(&h->request);
      continue;
    }
    h->len += (size_t)n;
    h->answer[h->len] = 0;
    status = parse_status(h);
    if (!status && ++h->reads == READS_MAX)
      status = -1;
  }
  h->done(h->arg, status < 0 ? 0 : status, "the response is not HTTP");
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
