/* Which values are secrets, and under which names they are kept. */
#include <stdio.h>
#include <string.h>

#include "common/compose/generated.h"
#include "common/json.h"
#include "common/spec/ids.h"
#include "common/spec/import/importer.h"

static bool ends_with(const char *text, const char *end) {
  size_t len = strlen(text), n = strlen(end);
  return len >= n && strcasecmp(text + len - n, end) == 0;
}

bool secret_by_name(const char *name) {
  static const char *const parts[] = {"password", "passwd",  "passphrase",  "secret", "token", "credential",
                                      "apikey",   "api_key", "private_key", "_pass",  "_pwd"};
  static const char *const ends[] = {"_key", "_salt", "_dsn", "_key_base", "_auth", "requirepass", "_pw"};
  /* What names a place, a name, a time or a number beside a secret. */
  static const char *const harmless[] = {"_file",   "_path",   "_url",     "_uri",    "_host",       "_name",     "_id",
                                         "_ttl",    "_expiry", "_expires", "_expire", "_expiration", "_lifetime", "_timeout",
                                         "_length", "_limit",  "_enabled", "_type",   "public_key",  "_algorithm"};
  if (coolify_generates(name))
    return true;
  for (size_t i = 0; i < sizeof harmless / sizeof *harmless; i++)
    if (ends_with(name, harmless[i]))
      return false;
  if (strcasecmp(name, "pass") == 0 || strcasecmp(name, "pw") == 0)
    return true;
  for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
    if (strcasestr(name, parts[i]))
      return true;
  for (size_t i = 0; i < sizeof ends / sizeof *ends; i++)
    if (ends_with(name, ends[i]))
      return true;
  return false;
}

/* "postgres://USER:PASSWORD@HOST" */
static bool has_login(const char *value) {
  const char *scheme = strstr(value, "://"), *end = scheme ? scheme + 3 + strcspn(scheme + 3, "/?#") : NULL;
  const char *at = scheme ? memchr(scheme + 3, '@', (size_t)(end - scheme) - 3) : NULL;
  const char *colon = at ? memchr(scheme + 3, ':', (size_t)(at - scheme) - 3) : NULL;
  return colon && colon + 1 < at;
}

bool secret_by_value(const char *name, const char *value) {
  static const char *const words[] = {"true", "false", "yes", "no", "on", "off", "none", "null", "0", "1"};
  if (has_login(value) || strstr(value, "PRIVATE KEY-----"))
    return true;
  for (size_t i = 0; i < sizeof words / sizeof *words; i++)
    if (strcasecmp(value, words[i]) == 0)
      return false;
  return *value && secret_by_name(name);
}

/* The characters that names of secrets may have; others become _. */
static const char *valid_name(struct importer *im, const char *text) {
  char name[SPEC_SECRET_NAME_MAX + 1];
  snprintf(name, sizeof name, "%s", *text ? text : "_");
  for (char *c = name; *c; c++)
    if (!spec_secret_name_valid(name, (size_t)(c - name) + 1))
      *c = '_';
  return tree_copy(&im->tree, name, strlen(name));
}

/* Whether the name is free for this value. An unknown value goes with any. */
static bool fits(const struct importer *im, const json_t *among, const char *name, const char *value) {
  const char *own = json_text_or_null(im->out->secrets, name), *initial = json_text_or_null(im->out->initial_secrets, name);
  const char *old = own ? own : initial;
  return !old || !value || (strcmp(old, value) == 0 && json_object_get(among, name));
}

static const char *keep(struct importer *im, json_t *among, const char *service, const char *name, const char *value) {
  const char *kept = valid_name(im, name);
  char prefix[24];
  snprintf(prefix, sizeof prefix, "%s", service);
  for (char *c = prefix; *c; c++)
    *c = *c == '-' ? '_' : *c >= 'a' && *c <= 'z' ? (char)(*c - 'a' + 'A') : *c;
  for (unsigned n = 1; !fits(im, among, kept, value) && !im->tree.too_large; n++)
    kept = valid_name(im, n == 1 ? tree_printf(&im->tree, "%s_%s", prefix, name) : tree_printf(&im->tree, "%s_%u_%s", prefix, n, name));
  if (value || !json_object_get(among, kept))
    json_object_set_new(among, kept, value ? json_string(value) : json_null());
  return kept;
}

const char *secret_keep(struct importer *im, const char *service, const char *name, const char *value) {
  return keep(im, im->out->secrets, service, name, value);
}

const char *secret_keep_initial(struct importer *im, const char *service, const char *name, const char *value) {
  return keep(im, im->out->initial_secrets, service, name, value);
}
