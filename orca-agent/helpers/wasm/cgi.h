/* Requests as a module gets them, and its answers: the conventions of CGI 1.1 (RFC 3875).
 * Threads: pure functions of their arguments. */
#ifndef ORCA_WASM_CGI_H
#define ORCA_WASM_CGI_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/err.h"

struct cgi_header {
  const char *name, *value;
};

struct cgi_request {
  const char *method, *target; /* "GET", "/a%20b?c=d" */
  const char *peer;            /* the address that the connection comes from; NULL: this machine */
  const struct cgi_header *headers;
  size_t header_count, body_len;
  bool trigger; /* of orca: its headers Orca-X become ORCA_X, which no client's can */
};

struct cgi_env {
  const char **names, **values;
  size_t count;
  char *text; /* what the request's strings point into */
};

/* The environment of a call: this process's own (`own`, NAME=VALUE, borrowed), then the request's variables. ERR_INVALID: the request's path is no
 * UTF-8, or has a %00. Free it after success. */
int cgi_env_make(const struct cgi_request *request, const struct cgi_env *own, struct cgi_env *ret, struct err *err);
/* Of NAME=VALUE strings, which it copies; what is not UTF-8 is left out. */
int cgi_env_own(char *const *environment, struct cgi_env *ret, struct err *err);
void cgi_env_free(struct cgi_env *env);

struct cgi_answer {
  int status;
  const uint8_t *body; /* borrowed from the output */
  size_t body_len;
};
/* Appends the status line and headers of the module's output to `head`, without Content-Length and Connection, which are the server's. ERR_INVALID:
 * it has no headers, or one that HTTP does not allow. */
int cgi_answer_read(const uint8_t *output, size_t len, struct cgi_answer *ret, struct buf *head, struct err *err);

#endif
