/* Contexts: which cluster orcactl talks to, and as whom. They live in $ORCA_HOME, else ~/.orca:
 *
 *   config.json    {"current": "production", "contexts": {"production": {"url": "http://127.0.0.1:6880"}}}
 *                  "before": the current one before the current one; "node": the node.toml of a cluster that `orcactl init` made here
 *                  a context over https has the cluster's CA beside it ("ca", PEM): the only root that is trusted for it
 *                  "masters": the URLs of all masters, as one of them said last; the next one is tried when `url` can't be reached
 *   tokens/NAME    the bearer token, 0400; refused when others can read it
 *
 * Threads: none. */
#ifndef ORCA_ORCACTL_CONTEXT_H
#define ORCA_ORCACTL_CONTEXT_H

#include <jansson.h>
#include <limits.h>
#include <stdbool.h>

#include "common/err.h"

struct context {
  char name[64];
  char url[256];         /* without a trailing slash */
  char token[256];       /* wiped by context_free() */
  char ca[4096];         /* PEM; "" for http */
  char masters[1024];    /* URLs with a space between them; "": there is one master */
  char node[PATH_MAX];   /* the node.toml of the cluster's master, if it was made on this machine; else "" */
  bool from_environment; /* the token is that of ORCA_TOKEN: nothing is saved */
};

/* Loads a context. name NULL: that of $ORCA_URL (environment_context.h), else $ORCA_CONTEXT, else the current one. -1: ERR_NOT_FOUND if there is
 * none. */
int context_load(const char *name, struct context *ret, struct err *err);
/* The same for a command's requests: $ORCA_TOKEN replaces the token of the current context. */
int context_load_effective(const char *name, struct context *ret, struct err *err);
void context_free(struct context *context);

/* Adds or replaces a context. It becomes the current one if `use` is set or it is the first. Files are replaced atomically. */
int context_save(const struct context *context, bool use, struct err *err);

/* Returns {"current": …, "contexts": {…}}, without tokens; the caller decrefs it. NULL: err. */
json_t *context_all(struct err *err);
int context_home_path(char out[PATH_MAX], const char *below, struct err *err); /* in $ORCA_HOME, else in ~/.orca */
/* Keeps the masters' URLs for later runs. */
int context_save_masters(const struct context *context, struct err *err);
/* Saves the URL of another master of the same cluster, and the CA that verifies it. Returns 1, 0 if the context is not a saved one, or -1. */
int context_save_url(const struct context *context, struct err *err);
/* Pins this CA in place of the one that the context has; one that pins none stays as it is. */
int context_replace_ca(const char *name, const char *pem, struct err *err);
/* Moves a context's token to NAME-previous, or NAME-previous-N if that holds another token. Returns 1 and the name, 0 if it has none, or -1. */
int context_set_aside(const char *name, char ret[64], struct err *err);
int context_use(const char *name, struct err *err);
/* Deletes a context and its token. If it was the current one, the previous one becomes current. */
int context_remove(const char *name, struct err *err);

#endif
