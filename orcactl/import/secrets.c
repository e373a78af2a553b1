/* Which values are secrets, and where they are kept until `orcactl secrets import` has them. */
#include <stdio.h>
#include <string.h>

#include "common/json.h"
#include "common/spec/ids.h"
#include "orcactl/import/importer.h"

#define KNOWN_MIN 6 /* characters of a value that is searched for: shorter ones are found in other words */

static bool ends_with(const char *text, const char *end) {
  size_t len = strlen(text), n = strlen(end);
  return len >= n && strcasecmp(text + len - n, end) == 0;
}

bool secret_by_name(const char *name) {
  static const char *const parts[] = {"password", "passwd",  "passphrase",  "secret", "token", "credential",
                                      "apikey",   "api_key", "private_key", "_pass",  "_pwd"};
  static const char *const ends[] = {"_key", "_salt", "_dsn", "_key_base", "_auth", "requirepass"};
  /* What names a place, a name, a time or a number beside a secret. */
  static const char *const harmless[] = {"_file",   "_path",   "_url",     "_uri",    "_host",       "_name",     "_id",
                                         "_ttl",    "_expiry", "_expires", "_expire", "_expiration", "_lifetime", "_timeout",
                                         "_length", "_limit",  "_enabled", "_type",   "public_key",  "_algorithm"};
  for (size_t i = 0; i < sizeof harmless / sizeof *harmless; i++)
    if (ends_with(name, harmless[i]))
      return false;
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

/* Marks every occurrence, except in the names of earlier marks. */
static const char *mark_all(struct importer *im, const char *text, const char *name, const char *value) {
  struct buf out = BUF_INIT((size_t)4 << 20);
  size_t len = strlen(value);
  bool in_mark = false;
  while (*text) {
    if (!in_mark && strncmp(text, value, len) == 0) {
      buf_printf(&out, "%c%s%c", MARK_SECRET, name, MARK_END);
      text += len;
      continue;
    }
    in_mark = in_mark ? *text != MARK_END : *text == MARK_SECRET || *text == MARK_ENV;
    buf_add_byte(&out, (uint8_t)*text++);
  }
  im->tree.failed |= buf_failed(&out);
  const char *marked = tree_copy(&im->tree, buf_str(&out), out.len);
  buf_free(&out);
  return marked;
}

const char *secrets_marked(struct importer *im, const char *text) {
  const char *name;
  json_t *value;
  json_object_foreach(im->out->secrets, name, value) {
    if (json_string_length(value) >= KNOWN_MIN && strstr(text, json_string_value(value)))
      text = mark_all(im, text, name, json_string_value(value));
  }
  return text;
}

/* The characters that names of secrets may have; others become _. */
static void make_valid(char *name) {
  for (char *c = name; *c; c++)
    if (!spec_secret_name_valid(name, (size_t)(c - name) + 1))
      *c = '_';
}

const char *secret_keep(struct importer *im, const char *service, const char *name, const char *value) {
  char plain[SPEC_SECRET_NAME_MAX + 1], longer[SPEC_SECRET_NAME_MAX + 1];
  snprintf(plain, sizeof plain, "%s", name);
  make_valid(plain);
  const char *kept = plain, *old = json_text_or_null(im->out->secrets, plain);
  if (old && value && strcmp(old, value) != 0 && *service) {
    size_t len = (size_t)snprintf(longer, sizeof longer, "%.60s_%s", service, name);
    for (size_t i = 0; i < len && i < strlen(service); i++)
      if (longer[i] >= 'a' && longer[i] <= 'z')
        longer[i] = (char)(longer[i] - 'a' + 'A');
      else if (longer[i] == '-')
        longer[i] = '_';
    make_valid(longer);
    kept = longer;
  }
  if (value || !json_object_get(im->out->secrets, kept))
    json_object_set_new(im->out->secrets, kept, value ? json_string(value) : json_null());
  return tree_copy(&im->tree, kept, strlen(kept));
}
