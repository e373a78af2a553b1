#include "orca-apiserver/masking/preview_passwords.h"

#include <assert.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "common/string_match.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/deploy/previews/preview_secrets.h"
#include "orca-apiserver/deploy/previews/preview_spec.h"
#include "orca-apiserver/state/repositories/repository_link.h"

#define FILE_SUFFIX "_FILE"
#define SECRET_FILES "/run/secrets/"
#define NAMES_MAX ((size_t)64 << 10)

struct lookup {
  const struct api_cache *cache;
  const struct keyring *ring;
  const Model__Preview *preview;
  const Model__ServiceSpec *production;
  struct buf value;
};

static void lookup_fini(struct lookup *lookup) {
  buf_wipe(&lookup->value);
}

/* A literal password in a repository's Compose file is the secret SERVICE.NAME. The branch's deploy sets it again, unless it has a preview value. */
static bool is_set_by_branch(const struct lookup *l, const char *name) {
  AUTO_FREE char *prefix = xasprintf("%s.", l->production->name);
  const Model__RepositoryLink *link = repository_link_get(l->cache, l->preview->from, NULL);

  return *PB_STR(l->preview->branch) && repository_owns(link, l->production->name) && starts_with(name, prefix) &&
         !preview_value_of(l->cache, l->production, name);
}

static bool open_secret(void *arg, const char *name, const uint8_t **ret, size_t *ret_len) {
  struct lookup *l = arg;
  const Model__Secret *secret = secrets_find(l->cache, is_set_by_branch(l, name) ? l->preview->from : l->preview->name, name);
  struct err err;

  buf_wipe(&l->value);
  l->value = BUF_INIT(SECRETS_VALUE_MAX);
  if (!secret || secrets_open(l->ring, secret, &l->value, &err) < 0)
    return false;

  *ret = l->value.data;
  *ret_len = l->value.len;
  return true;
}

static bool is_shell_name(const char *name) {
  return *name && !strchr("0123456789", *name) && !name[strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_")];
}

/* Returns the secret that a variable such as POSTGRES_PASSWORD_FILE points to, or NULL. */
static const char *secret_file_of(const Model__ServiceSpec *spec, const Model__Pair *variable) {
  if (!ends_with(variable->key, FILE_SUFFIX))
    return NULL;

  /* A Compose secret with its own target is a template that contains only the secret. */
  for (size_t i = 0; i < spec->n_mounts; i++)
    if (spec->mounts[i]->n_template_secrets == 1 && strcmp(PB_STR(spec->mounts[i]->target), PB_STR(variable->value)) == 0)
      return spec->mounts[i]->template_secrets[0];
  if (!starts_with(PB_STR(variable->value), SECRET_FILES))
    return NULL;

  const char *name = variable->value + strlen(SECRET_FILES);
  return names_contain(spec->secret_files, spec->n_secret_files, name) ? name : NULL;
}

int preview_passwords_collect(const struct api_cache *cache, const struct keyring *ring, const Model__Preview *preview, const char *service,
                              struct preview_passwords *passwords, struct err *err) {
  assert(preview->has_secrets);
  AUTO(lookup_fini) struct lookup lookup = {cache, ring, preview, api_deployed_spec(cache, preview->from, service), BUF_INIT(0)};
  if (!lookup.production)
    return err_set(err, ERR_NOT_FOUND, "%s/%s was removed", preview->from, service);

  AUTO_PB Model__ServiceSpec *spec = preview_spec(lookup.production, preview);
  AUTO_BUF struct buf names = BUF_INIT(NAMES_MAX);
  for (size_t i = 0; i < spec->n_env; i++) {
    const Model__Pair *variable = spec->env[i];
    const char *file = secret_file_of(spec, variable);
    AUTO_FREE char *name = xstrndup(variable->key, strlen(variable->key) - (file ? strlen(FILE_SUFFIX) : 0));
    AUTO_FREE char *text = file ? xasprintf("${secrets.%s}", file) : xstrdup(PB_STR(variable->value));
    if (!is_shell_name(name))
      continue;

    AUTO(buf_wipe) struct buf value = BUF_INIT(SECRETS_VALUE_MAX + 1);
    if (spec_resolve_secrets(text, open_secret, &lookup, &value, err) < 0)
      return err_context(err, "%s of %s in the preview", variable->key, service);

    ARRAY_PUSH(passwords->env, passwords->count, passwords->size) = xasprintf("ORCA_NEW_%s=%s", name, buf_str(&value));
    buf_printf(&names, " %s", name);
  }
  if (buf_failed(&names))
    return err_set(err, ERR_TOO_LARGE, "%s has too many variables", service);

  ARRAY_PUSH(passwords->env, passwords->count, passwords->size) = xasprintf("ORCA_NEW=%s", buf_str(&names));
  return 0;
}

void preview_passwords_fini(struct preview_passwords *passwords) {
  for (size_t i = 0; i < passwords->count; i++)
    secrets_text_free(passwords->env[i]);
  free(passwords->env);
}
