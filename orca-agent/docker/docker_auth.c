#include "orca-agent/docker/docker_auth.h"

#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/crypto/crypto.h"
#include "common/json.h"

#define MAX_AUTH 8192u
#define AUTH "X-Registry-Auth"

static char *base64url(const char *text) {
  size_t len = strlen(text);
  char *out = xmalloc(CRYPTO_BASE64_LEN(len) + 1);
  crypto_base64(text, len, out);
  for (char *p = out; *p; p++)
    *p = *p == '+' ? '-' : *p == '/' ? '_' : *p;
  return out;
}

/* USER:PASSWORD in standard base64. */
static char *decode(const char *auth) {
  size_t len = strlen(auth), n;
  if (!len || len > MAX_AUTH)
    return NULL;
  char *out = xmalloc(len);
  if (crypto_from_base64(auth, len, out, len - 1, &n) < 0) {
    free(out);
    return NULL;
  }
  out[n] = 0;
  return out;
}

/* Finds a registry's entry, which may have a scheme and a path in the file. */
static const json_t *entry_of(const json_t *auths, const char *registry) {
  char host[256], with_scheme[300];
  snprintf(with_scheme, sizeof with_scheme, "https://%s", registry);
  const json_t *entry = json_object_get(auths, registry);
  if (!entry)
    entry = json_object_get(auths, with_scheme);
  if (!entry && strcmp(registry, "docker.io") == 0)
    entry = json_object_get(auths, "https://index.docker.io/v1/");
  const char *key;
  json_t *value;
  json_object_foreach((json_t *)(uintptr_t)auths, key, value) {
    if (entry)
      break;
    const char *start = strstr(key, "://");
    start = start ? start + 3 : key;
    snprintf(host, sizeof host, "%.*s", (int)strcspn(start, "/"), start);
    if (strcmp(host, registry) == 0)
      entry = value;
  }
  return entry;
}

const char *docker_auth_server(const char *registry) {
  return strcmp(registry, "docker.io") == 0 ? "https://index.docker.io/v1/" : registry;
}

/* Takes body. */
static char *header_of(const char *name, json_t *body) {
  char *text = body ? json_dumps(body, JSON_COMPACT) : NULL;
  char *encoded = text ? base64url(text) : NULL;
  char *header = encoded ? xasprintf("%s: %s", name, encoded) : NULL;
  json_decref(body);
  docker_auth_free(text);
  docker_auth_free(encoded);
  return header;
}

static char *header_of_token(const char *registry, const char *token) {
  return header_of(AUTH, json_pack("{s:s, s:s}", "identitytoken", token, "serveraddress", docker_auth_server(registry)));
}

char *docker_auth_header(const char *registry, const char *user, const char *secret) {
  if (strcmp(user, "<token>") == 0) /* helpers return this user name with a token instead of a password */
    return header_of_token(registry, secret);
  return header_of(AUTH, json_pack("{s:s, s:s, s:s}", "username", user, "password", secret, "serveraddress", docker_auth_server(registry)));
}

void docker_auth_read_json(const json_t *config, const char *registry, struct docker_auth *ret) {
  const json_t *entry = entry_of(json_object_get(config, "auths"), registry);
  const char *auth = json_text_or_null(entry, "auth"), *token = json_text_or_null(entry, "identitytoken");
  const char *helper = json_string_value(entry_of(json_object_get(config, "credHelpers"), registry));
  if (!helper)
    helper = json_text_or_null(config, "credsStore");
  *ret = (struct docker_auth){0};
  snprintf(ret->helper, sizeof ret->helper, "%s", helper ? helper : "");
  char *pair = auth && *auth ? decode(auth) : NULL, *colon = pair ? strchr(pair, ':') : NULL;
  if (token) {
    ret->header = header_of_token(registry, token);
  } else if (colon) {
    *colon = 0;
    ret->header = docker_auth_header(registry, pair, colon + 1);
    *colon = ':';
  } else if (auth && *auth) {
    snprintf(ret->why, sizeof ret->why, "`auth` of %.100s is not USER:PASSWORD in base64", registry);
  }
  docker_auth_free(pair);
}

void docker_auth_fini(struct docker_auth *auth) {
  docker_auth_free(auth->header);
  auth->header = NULL;
}

void docker_auth_free(char *secret) {
  if (secret)
    crypto_wipe(secret, strlen(secret));
  free(secret);
}

void docker_auth_read(const char *registry, struct docker_auth *ret) {
  const char *dir = getenv("DOCKER_CONFIG"), *home = getenv("HOME");
  char path[256];
  *ret = (struct docker_auth){0};
  if (!dir && !home) {
    const struct passwd *pw = getpwuid(geteuid());
    home = pw ? pw->pw_dir : "/root";
  }
  int len = dir ? snprintf(path, sizeof path, "%s/config.json", dir) : snprintf(path, sizeof path, "%s/.docker/config.json", home);
  if (len >= (int)sizeof path) {
    snprintf(ret->why, sizeof ret->why, "the path of Docker's config.json is too long");
    return;
  }
  FILE *f = fopen(path, "re");
  if (!f) {
    if (errno != ENOENT)
      snprintf(ret->why, sizeof ret->why, "%s: %s", path, strerror(errno));
    return;
  }
  json_error_t fault;
  json_t *config = json_loadf(f, 0, &fault);
  fclose(f);
  if (json_is_object(config)) {
    docker_auth_read_json(config, registry, ret);
    if (*ret->why) {
      char why[sizeof ret->why];
      snprintf(why, sizeof why, "%s: %.140s", path, ret->why);
      memcpy(ret->why, why, sizeof why);
    }
  } else { /* the parser's message may contain part of the file */
    snprintf(ret->why, sizeof ret->why, "%s:%d: invalid JSON", path, config ? 1 : fault.line);
  }
  json_decref(config);
}
