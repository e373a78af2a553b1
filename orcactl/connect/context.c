#include "orcactl/connect/context.h"

#include <errno.h>
#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/buf.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "orcactl/connect/environment_context.h"

int context_home_path(char out[PATH_MAX], const char *below, struct err *err) {
  const char *own = getenv("ORCA_HOME"), *home = getenv("HOME");
  int n;
  if (own && *own)
    n = snprintf(out, PATH_MAX, "%s/%s", own, below);
  else if (home && *home)
    n = snprintf(out, PATH_MAX, "%s/.orca/%s", home, below);
  else
    return err_set(err, ERR_NOT_FOUND, "cannot locate the saved contexts: set ORCA_HOME or HOME");
  if (n < 0 || n >= PATH_MAX)
    return err_set(err, ERR_INVALID, "path too long: ORCA_HOME");
  return 0;
}

/* Returns the content of config.json; an empty object if there is no file. */
json_t *context_all(struct err *err) {
  char path[PATH_MAX];
  if (context_home_path(path, "config.json", err) < 0)
    return NULL;
  struct buf text = BUF_INIT(1 << 20);
  json_t *config = NULL;
  struct err why;
  if (file_read(path, 0, &text, &why) < 0) {
    if (why.code == ERR_NOT_FOUND)
      config = json_pack("{s:{}}", "contexts");
    else if (err)
      *err = why;
  } else {
    json_error_t at;
    config = json_loadb(buf_str(&text), text.len, JSON_REJECT_DUPLICATES, &at);
    if (config && !json_is_object(json_object_get(config, "contexts"))) {
      json_decref(config);
      config = NULL;
      snprintf(at.text, sizeof at.text, "\"contexts\" is missing");
    }
    if (!config)
      err_set(err, ERR_INVALID, "%s:%d:%d: %s", path, at.line, at.column, at.text);
  }
  buf_free(&text);
  return config;
}

static int token_path(char out[PATH_MAX], const char *name, struct err *err) {
  char below[96];
  snprintf(below, sizeof below, "tokens/%s", name);
  return context_home_path(out, below, err);
}

static int read_token(struct context *c, struct err *err) {
  char path[PATH_MAX];
  if (token_path(path, c->name, err) < 0)
    return -1;
  struct buf text = BUF_INIT(sizeof c->token - 1);
  int rc = file_read(path, FILE_SECRET, &text, err);
  if (rc == 0) {
    while (text.len && (text.data[text.len - 1] == '\n' || text.data[text.len - 1] == ' '))
      text.len--;
    memcpy(c->token, text.len ? (const char *)text.data : "", text.len);
    c->token[text.len] = 0;
  }
  buf_wipe(&text);
  return rc;
}

static int load_without_token(const char *name, struct context *ret, struct err *err) {
  json_t *config = context_all(err);
  if (!config)
    return -1;
  *ret = (struct context){0};
  const char *wanted = name ? name : getenv("ORCA_CONTEXT");
  if (!wanted || !*wanted)
    wanted = json_text_or_null(config, "current");
  const json_t *entry = wanted ? json_object_get(json_object_get(config, "contexts"), wanted) : NULL;
  const char *url = json_text_or_null(entry, "url"), *ca = json_text_or_null(entry, "ca");
  const char *node = json_text_or_null(entry, "node");
  const char *masters = json_text_or_null(entry, "masters");
  int rc = 0;
  if (!wanted && json_object_size(json_object_get(config, "contexts")))
    rc = err_set(err, ERR_NOT_FOUND, "no current context: run `orcactl context list`, then `orcactl context use NAME`");
  else if (!wanted)
    rc = err_set(err, ERR_NOT_FOUND,
                 "not logged in: run `orcactl login HOST` to connect to a cluster, or create one with `orcactl setup` or `orcactl init`");
  else if (!spec_name_valid(wanted) || !url)
    rc = err_set(err, ERR_NOT_FOUND, "context %s not found: run `orcactl context list`", wanted);
  else if (strlen(url) >= sizeof ret->url)
    rc = err_set(err, ERR_INVALID, "context %s: url is too long", wanted);
  else if (ca && strlen(ca) >= sizeof ret->ca)
    rc = err_set(err, ERR_INVALID, "context %s: ca is too long", wanted);
  if (rc == 0) {
    snprintf(ret->name, sizeof ret->name, "%s", wanted);
    snprintf(ret->url, sizeof ret->url, "%s", url);
    snprintf(ret->ca, sizeof ret->ca, "%s", ca ? ca : "");
    snprintf(ret->node, sizeof ret->node, "%s", node ? node : "");
    snprintf(ret->masters, sizeof ret->masters, "%s", masters ? masters : "");
  }
  json_decref(config);
  return rc;
}

int context_load(const char *name, struct context *ret, struct err *err) {
  if (!name && environment_context_is_set())
    return environment_context_load(ret, err);
  return load_without_token(name, ret, err) < 0 ? -1 : read_token(ret, err);
}

int context_load_effective(const char *name, struct context *ret, struct err *err) {
  if (name || !environment_token_is_alone())
    return context_load(name, ret, err);
  if (load_without_token(name, ret, err) < 0)
    return err_context(err, "ORCA_TOKEN requires ORCA_URL or a saved context");
  return environment_token_load(ret, err);
}

void context_free(struct context *context) {
  if (context)
    crypto_wipe(context, sizeof *context);
}

/* Takes config. */
static int write_config(json_t *config, struct err *err) {
  char path[PATH_MAX];
  char *text = allocated(json_dumps(config, JSON_INDENT(2) | JSON_SORT_KEYS));
  int rc = context_home_path(path, "config.json", err) < 0 ? -1 : file_write(path, text, strlen(text), 0600, err);
  json_decref(config);
  free(text);
  return rc;
}

static void make_current(json_t *config, const char *name) {
  json_t *current = json_object_get(config, "current");
  if (json_is_string(current) && strcmp(json_string_value(current), name) != 0)
    json_object_set(config, "before", current);
  json_object_set_new(config, "current", json_string(name));
}

int context_save(const struct context *c, bool use, struct err *err) {
  char path[PATH_MAX], folder[PATH_MAX];
  if (context_home_path(folder, "tokens", err) < 0 || file_mkdir_p(folder, 0700, err) < 0 || token_path(path, c->name, err) < 0)
    return -1;
  json_t *config = context_all(err);
  if (!config)
    return -1;
  json_t *contexts = json_object_get(config, "contexts"), *entry = json_pack("{s:s}", "url", c->url);
  if (*c->ca)
    json_object_set_new(entry, "ca", json_string(c->ca));
  json_t *old = json_object_get(contexts, c->name);
  if (*c->node)
    json_object_set_new(entry, "node", json_string(c->node));
  else if (json_equal(json_object_get(old, "url"), json_object_get(entry, "url")) && json_object_get(old, "node"))
    json_object_set(entry, "node", json_object_get(old, "node")); /* a new token for the same cluster */
  /* Deletes the old token before changing the URL, so that an interruption never leaves a token with another cluster's URL. */
  if (!json_equal(old, entry) && unlink(path) < 0 && errno != ENOENT) {
    err_errno(err, errno, "remove %s", path);
    json_decref(entry);
    json_decref(config);
    return -1;
  }
  json_object_set_new(contexts, c->name, entry);
  if (use || !json_is_string(json_object_get(config, "current")))
    make_current(config, c->name);
  return write_config(config, err) < 0 ? -1 : file_write(path, c->token, strlen(c->token), 0400, err);
}

int context_save_masters(const struct context *c, struct err *err) {
  if (c->from_environment)
    return 0;
  json_t *config = context_all(err), *entry = json_object_get(json_object_get(config, "contexts"), c->name);
  if (!config)
    return -1;
  if (!entry) { /* it was removed meanwhile, or never saved */
    json_decref(config);
    return 0;
  }
  if (*c->masters)
    json_object_set_new(entry, "masters", json_string(c->masters));
  else
    json_object_del(entry, "masters");
  return write_config(config, err);
}

int context_save_url(const struct context *c, struct err *err) {
  if (c->from_environment)
    return 0;

  AUTO_JSON json_t *config = context_all(err);
  if (!config)
    return -1;

  json_t *entry = json_object_get(json_object_get(config, "contexts"), c->name);
  if (!entry)
    return 0;

  json_object_set_new(entry, "url", json_string(c->url));
  if (*c->ca)
    json_object_set_new(entry, "ca", json_string(c->ca));
  return write_config(TAKE(config), err) < 0 ? -1 : 1;
}

int context_replace_ca(const char *name, const char *pem, struct err *err) {
  if (!*pem || strlen(pem) >= sizeof((struct context *)NULL)->ca)
    return err_set(err, ERR_INVALID, "the CA's certificate is empty or too large");
  json_t *config = context_all(err), *entry = json_object_get(json_object_get(config, "contexts"), name);
  if (!config)
    return -1;
  if (!json_object_get(entry, "ca")) {
    json_decref(config);
    return 0;
  }
  json_object_set_new(entry, "ca", json_string(pem));
  return write_config(config, err);
}

static bool have_same_login(const char *first, const char *second) {
  AUTO(context_free) struct context a = {0};
  AUTO(context_free) struct context b = {0};
  return context_load(first, &a, NULL) == 0 && context_load(second, &b, NULL) == 0 && strcmp(a.url, b.url) == 0 && strcmp(a.token, b.token) == 0;
}

int context_set_aside(const char *name, char ret[64], struct err *err) {
  char from[PATH_MAX], to[PATH_MAX];
  AUTO_JSON json_t *config = context_all(err);
  if (!config || token_path(from, name, err) < 0)
    return -1;

  json_t *contexts = json_object_get(config, "contexts"), *entry = json_object_get(contexts, name);
  if (!entry || (access(from, F_OK) < 0 && errno == ENOENT))
    return 0;

  snprintf(ret, 64, "%.40s-previous", name);
  for (unsigned n = 2; strcmp(name, ret) == 0 || (json_object_get(contexts, ret) && !have_same_login(name, ret)); n++)
    snprintf(ret, 64, "%.40s-previous-%u", name, n);

  json_object_del(entry, "masters"); /* the new login may have stored another cluster's */
  json_object_set(contexts, ret, entry);
  if (token_path(to, ret, err) < 0 || write_config(TAKE(config), err) < 0)
    return -1;
  return rename(from, to) < 0 ? err_errno(err, errno, "rename %s", from) : 1;
}

int context_use(const char *name, struct err *err) {
  json_t *config = context_all(err);
  if (!config)
    return -1;
  if (!json_object_get(json_object_get(config, "contexts"), name)) {
    json_decref(config);
    return err_set(err, ERR_NOT_FOUND, "context %.64s not found: run `orcactl context list`", name);
  }
  make_current(config, name);
  return write_config(config, err);
}

int context_remove(const char *name, struct err *err) {
  char path[PATH_MAX];
  json_t *config = context_all(err);
  if (!config)
    return -1;
  if (!spec_name_valid(name) || json_object_del(json_object_get(config, "contexts"), name) < 0) {
    json_decref(config);
    return err_set(err, ERR_NOT_FOUND, "context %.64s not found: run `orcactl context list`", name);
  }
  const char *current = json_text_or_null(config, "current");
  if (current && strcmp(current, name) == 0) {
    json_t *before = json_object_get(config, "before");
    if (json_is_string(before) && json_object_get(json_object_get(config, "contexts"), json_string_value(before)))
      json_object_set(config, "current", before);
    else
      json_object_del(config, "current");
    json_object_del(config, "before");
  }
  if (token_path(path, name, err) < 0 || (unlink(path) < 0 && errno != ENOENT && err_errno(err, errno, "remove %s", path) < 0)) {
    json_decref(config);
    return -1;
  }
  return write_config(config, err);
}
