#include "orca-apiserver/deploy/removed_settings.h"

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "common/spec/team_auth.h"

#define TEXT_MAX ((size_t)16 << 20)

static void add(json_t *settings, const char *kind, const char *name, const char *sidecar) {
  AUTO_FREE char *key = xasprintf("%s %s%s%s", kind, PB_STR(name), sidecar ? " of sidecar " : "", PB_STR(sidecar));
  json_object_set_new_nocheck(settings, key, json_true());
}

static int add_secret(void *settings, const char *name, bool file) {
  (void)file;
  add(settings, "its use of secret", name, NULL);
  return 0;
}

static void add_secrets(void *settings, const struct spec_value *value) {
  spec_value_secrets(value, add_secret, settings);
}

/* Returns an object with a key for each setting. */
static json_t *list_settings(const Model__ServiceSpec *spec) {
  json_t *settings = allocated(json_object());

  for (size_t i = 0; i < spec->n_env; i++)
    add(settings, "variable", spec->env[i]->key, NULL);
  for (size_t n = 0; n < spec->n_containers; n++)
    for (size_t i = 0; i < spec->containers[n]->n_env; i++)
      add(settings, "variable", spec->containers[n]->env[i]->key, spec->containers[n]->name);

  for (size_t i = 0; i < spec->n_volumes; i++)
    add(settings, "the mount of volume", spec->volumes[i]->source, NULL);
  for (size_t i = 0; i < spec->n_domains; i++)
    add(settings, "domain", spec->domains[i], NULL);

  if (team_auth_is_on(spec->proxy))
    add(settings, "the team login of", "its domains", NULL);
  if (team_auth_covers_previews(spec))
    add(settings, "the team login of", "previews", NULL);

  spec_walk(spec, add_secrets, settings);
  return settings;
}

char *removed_settings_text(const Model__ServiceSpec *before, const Model__ServiceSpec *after) {
  AUTO_JSON json_t *present = list_settings(before);
  AUTO_JSON json_t *wanted = list_settings(after);
  AUTO_BUF struct buf text = BUF_INIT(TEXT_MAX);

  const char *setting;
  json_t *value;
  json_object_foreach(present, setting, value) {
    if (!json_object_get(wanted, setting))
      buf_printf(&text, "%s%s", text.len ? ", " : "", setting);
  }
  return text.len ? xstrdup(buf_str(&text)) : NULL;
}
