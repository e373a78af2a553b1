#include "orca-apiserver/controllers/builds/build_secrets.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "orca-apiserver/access/former_secrets.h"
#include "orca-apiserver/access/registries.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/deploy/previews/preview_spec.h"

void build_secrets_wipe(Node__BuildImage *build) {
  for (size_t i = 0; i < build->n_secrets; i++) {
    if (build->secrets[i]->value.data)
      crypto_wipe(build->secrets[i]->value.data, build->secrets[i]->value.len);
    pb_free(build->secrets[i]);
  }
  free(build->secrets);
  for (size_t i = 0; i < build->n_logins; i++) {
    if (build->logins[i]->password)
      crypto_wipe(build->logins[i]->password, strlen(build->logins[i]->password));
    pb_free(build->logins[i]);
  }
  free(build->logins);
}

/* A fork's Dockerfile could copy what is in private images. */
int build_secrets_add_logins(const struct controller_context *ctx, const char *project, Node__BuildImage *build, struct err *err) {
  const struct api_cache *cache = ctx->cache;
  const Model__Preview *preview = preview_get(cache, project, NULL);
  struct api_records all = api_records(cache, API_REGISTRIES);
  PB_SET(build, fork, preview && preview->fork);
  if (build->fork)
    return 0;
  build->logins = xcalloc(all.count + 1, sizeof *build->logins);
  for (const Model__Registry *one; (one = api_next(&all));) {
    struct buf password = BUF_INIT(REGISTRY_PASSWORD_MAX + 1);
    if (registry_for(cache, project, PB_STR(one->host)) != one)
      continue;
    if (registry_password(cache, ctx->keyring, one, &password, err) < 0) {
      buf_wipe(&password);
      return -1;
    }
    Node__RegistryLogin *login = pb_new(&node__registry_login__descriptor);
    login->host = xstrdup(one->host);
    login->username = xstrdup(PB_STR(one->username));
    login->password = xstrdup(buf_str(&password));
    buf_wipe(&password);
    build->logins[build->n_logins++] = login;
  }
  return 0;
}

static int read_value(const struct controller_context *ctx, const char *project, const char *name, const json_t *pending, struct buf *value,
                      struct err *err) {
  const char *text = json_string_value(pending);
  size_t len = json_string_length(pending);
  if (text && !former_secret_retired(ctx->cache, ctx->keyring, secrets_get(ctx->cache, project, name, NULL), text, len)) {
    if (buf_add(value, text, len) < 0)
      return err_set(err, ERR_TOO_LARGE, "secret %.100s: the value exceeds %zu KiB", name, SECRETS_VALUE_MAX >> 10);
    return 0;
  }

  const Model__Secret *secret = secrets_find(ctx->cache, project, name);
  if (!secret)
    return err_set(err, ERR_NOT_FOUND, "secret %.100s is missing: orcactl secrets set %.100s --project %s", name, name, project);
  return secrets_open(ctx->keyring, secret, value, err);
}

int build_secrets_add(const struct controller_context *ctx, const Model__ServiceSpec *spec, const json_t *pending, Node__BuildImage *build,
                      struct err *err) {
  build->secrets = xcalloc(spec->build->n_secrets + 1, sizeof *build->secrets);
  for (size_t i = 0; i < spec->build->n_secrets; i++) {
    const char *name = spec->build->secrets[i];
    struct buf value = BUF_INIT(SECRETS_VALUE_MAX);
    if (read_value(ctx, spec->project, name, json_object_get(pending, name), &value, err) < 0) {
      buf_wipe(&value);
      return -1;
    }
    Node__SecretValue *one = pb_new(&node__secret_value__descriptor);
    one->name = xstrdup(name);
    one->has_value = 1;
    one->value.data = buf_take(&value, &one->value.len);
    build->secrets[build->n_secrets++] = one;
  }
  return 0;
}
