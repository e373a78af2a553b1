/* Requests to an image registry (OCI Distribution Specification), with the login that it asks for. They block. Threads: none. */
#ifndef ORCA_COMMON_REGISTRY_CLIENT_H
#define ORCA_COMMON_REGISTRY_CLIENT_H

#include <stdbool.h>
#include <stddef.h>

#include "common/buf.h"
#include "common/err.h"

#define REGISTRY_URL_MAX 2048
#define REGISTRY_HEADER_MAX 2048
#define REGISTRY_TOKEN_MAX 16384

struct registry {
  const char *user, *password; /* borrowed; "" without a login */
  char url[320];               /* "https://registry.example.com" */
  bool basic;                  /* the registry takes them itself; else the token is from its authority */
  char token[REGISTRY_TOKEN_MAX];
};

struct registry_want {
  const char *accept; /* media types; NULL: all */
  size_t max;         /* bytes */
  long ms;
  bool redirects; /* blobs and lists of tags may be on another host */
};

struct registry_answer {
  long status;
  struct buf body;
  char challenge[REGISTRY_HEADER_MAX], next[REGISTRY_HEADER_MAX]; /* WWW-Authenticate; the URL of the next page */
};

/* The value of a parameter in a WWW-Authenticate header: `Bearer realm="https://…",service="…"`. Pure. false: it is not there. */
bool registry_challenge(const char *header, const char *name, char *out, size_t size);
/* The URL that a link of the page `base` leads to; `out` may be `link`. Pure. false: it is malformed, or too long. */
bool registry_resolve(const char *base, const char *link, char out[REGISTRY_HEADER_MAX]);

/* host: as in names of images. */
void registry_init(struct registry *r, const char *host, const char *user, const char *password);
/* Gets a path such as "/v2/NAME/tags/list", or an answer's `next`; another host gets no login. The caller frees the answer's body, also after -1.
 * ERR_NOT_FOUND: the registry doesn't have it. */
int registry_fetch(struct registry *r, const char *path, const struct registry_want *want, struct registry_answer *answer, struct err *err);

enum registry_verdict { REGISTRY_ACCEPTS, REGISTRY_REFUSES, REGISTRY_UNKNOWN };
/* Whether the registry takes the user and password. REGISTRY_UNKNOWN: *err says why. */
enum registry_verdict registry_try_login(struct registry *r, struct err *err);

#endif
