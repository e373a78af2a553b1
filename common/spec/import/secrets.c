/* Which values are secrets, and under which names they are kept. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/compose/generated.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/spec/ids.h"
#include "common/spec/import/importer.h"
#include "common/string_match.h"

#define WEBHOOK_PATH_MIN 20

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
    if (ends_with_no_case(name, harmless[i]))
      return false;
  if (strcasecmp(name, "pass") == 0 || strcasecmp(name, "pw") == 0)
    return true;
  for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
    if (strcasestr(name, parts[i]))
      return true;
  for (size_t i = 0; i < sizeof ends / sizeof *ends; i++)
    if (ends_with_no_case(name, ends[i]))
      return true;
  return false;
}

/* ://USER:PASSWORD@HOST at `scheme` */
static bool match_url_password(const char *value, const char *scheme, struct password_range *ret) {
  if (strncmp(scheme, "://", 3) != 0)
    return false;

  const char *user = scheme + 3, *at = memchr(user, '@', strcspn(user, "/?#"));
  if (at) /* the user and the password may contain @ too */
    at = memrchr(at, '@', strcspn(at, "/?# \n"));

  const char *colon = at ? memchr(user, ':', (size_t)(at - user)) : NULL;
  if (!colon)
    return false;

  *ret = (struct password_range){(size_t)(colon + 1 - value), (size_t)(at - value), true};
  return true;
}

/* USER:PASSWORD@tcp(HOST)/DATABASE */
static bool find_dsn_password(const char *value, struct password_range *ret) {
  const char *at = strstr(value, "@tcp("), *colon = strchr(value, ':');
  if (!at || !colon || colon > at)
    return false;

  if (!match_url_password(value, colon, ret))
    *ret = (struct password_range){(size_t)(colon + 1 - value), (size_t)(at - value), false};
  return true;
}

/* In a connection string or a list of options. */
static bool match_named_password(const char *value, const char *at, struct password_range *ret) {
  static const char *const markers[] = {
      "password=", "passwd=", ";pwd=", "secret=", "token=", "accountkey=", "--password ", "requirepass ", "masterauth "};

  for (size_t i = 0; i < sizeof markers / sizeof *markers; i++) {
    if (tolower((unsigned char)*at) != *markers[i] || strncasecmp(at, markers[i], strlen(markers[i])) != 0)
      continue;

    size_t start = (size_t)(at - value) + strlen(markers[i]);
    *ret = (struct password_range){start, start + strcspn(value + start, " ;&\n"), false};
    return true;
  }
  return false;
}

bool secret_next_password(const char *value, struct password_range *range) {
  if (!range->end && find_dsn_password(value, range))
    return true;

  for (const char *at = value + range->end; *at; at++)
    if (match_url_password(value, at, range) || match_named_password(value, at, range))
      return true;
  return false;
}

static bool has_login(const char *value, bool is_script) {
  struct password_range range = {0};
  while (secret_next_password(value, &range)) {
    const char *password = value + range.start;
    bool is_variable = is_script && !range.in_url && password[*password == '"'] == '$';
    if (range.start < range.end && !is_variable)
      return true;
  }
  return false;
}

/* The prefixes of Stripe, GitHub, GitLab, Slack, OpenAI and Anthropic credentials. */
static bool is_provider_token(const char *value) {
  static const char *const prefixes[] = {"sk_live_", "sk_test_", "rk_live_", "whsec_",   "ghp_",   "github_pat_",
                                         "glpat-",   "xoxb-",    "xoxp-",    "sk-proj-", "sk-ant-"};
  for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++)
    if (strncmp(value, prefixes[i], strlen(prefixes[i])) == 0)
      return true;
  return false;
}

/* The path of an incoming webhook is its credential. An application's own WEBHOOK_URL has a short path or none. */
static bool is_webhook_url(const char *name, const char *value) {
  const char *scheme = strstr(value, "://"), *path = scheme ? strchr(scheme + 3, '/') : NULL;
  return path && strlen(path) >= WEBHOOK_PATH_MIN && strcasestr(name, "webhook");
}

static bool is_secret(const char *name, const char *value, bool is_script) {
  static const char *const words[] = {"true", "false", "yes", "no", "on", "off", "none", "null", "0", "1"};
  if (has_login(value, is_script) || strstr(value, "PRIVATE KEY-----") || is_provider_token(value) || is_webhook_url(name, value))
    return true;
  for (size_t i = 0; i < sizeof words / sizeof *words; i++)
    if (strcasecmp(value, words[i]) == 0)
      return false;
  return *value && secret_by_name(name);
}

bool secret_by_value(const char *name, const char *value) {
  return is_secret(name, value, false);
}

bool secret_in_script(const char *name, const char *value) {
  return is_secret(name, value, true);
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

/* The nth alternative for a name that is taken: SERVICE_NAME, SERVICE_2_NAME and so on. */
static const char *prefixed_name(struct importer *im, const char *service, const char *name, unsigned n) {
  char prefix[24];
  snprintf(prefix, sizeof prefix, "%s", service);
  for (char *c = prefix; *c; c++)
    *c = *c >= 'a' && *c <= 'z' ? (char)(*c - 'a' + 'A') : *c;
  for (char *dash = prefix; (dash = strchr(dash, '-'));)
    *dash = '_';

  return valid_name(im, n == 1 ? tree_printf(&im->tree, "%s_%s", prefix, name) : tree_printf(&im->tree, "%s_%u_%s", prefix, n, name));
}

/* SERVICE.NAME. Neither services nor interpolated variables contain a dot, so it is unique. A hash keeps it unique if it must be altered. */
static const char *own_name(struct importer *im, const char *service, const char *name) {
  const char *full = tree_printf(&im->tree, "%s.%s", service, name);
  if (spec_secret_name_valid(full, strlen(full)))
    return full;

  uint8_t hash[32];
  char suffix[9] = "";
  crypto_sha256(full, strlen(full), hash);
  crypto_hex(hash, sizeof suffix / 2, suffix);
  return tree_printf(&im->tree, "%.*s.%s", (int)(SPEC_SECRET_NAME_MAX - sizeof suffix), valid_name(im, full), suffix);
}

static json_t *child_object(json_t *parent, const char *key) {
  if (!json_object_get(parent, key))
    json_object_set_new(parent, key, json_object());
  return json_object_get(parent, key);
}

json_t *secret_hint(struct importer *im, const char *section, const char *key) {
  return child_object(child_object(im->out->secret_hints, section), key);
}

void secret_add_aliases(struct importer *im, const char *secret, const char *service, const char *name) {
  const char *const names[] = {valid_name(im, name), own_name(im, service, name), prefixed_name(im, service, name, 1),
                               prefixed_name(im, service, name, 2)};
  json_t *aliases = secret_hint(im, "aliases", secret);

  for (size_t i = 0; i < sizeof names / sizeof *names; i++)
    json_object_set_new(aliases, names[i], json_true());
}

static const char *keep(struct importer *im, json_t *among, const char *service, const char *name, const char *value) {
  const char *kept = valid_name(im, name);
  for (unsigned n = 1; !fits(im, among, kept, value) && !im->tree.too_large; n++)
    kept = prefixed_name(im, service, name, n);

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

const char *secret_keep_own(struct importer *im, const char *service, const char *name, const char *value, bool initial) {
  /* An import writes its names to service.toml once, so they cannot change later. */
  if (!im->of_compose || im->compose.input->lenient)
    return secret_keep(im, service, name, value);

  const char *variable = compose_value(&im->compose, name);
  bool shared = variable && strcmp(variable, value) == 0; /* as with `env_file: .env` */
  json_t *among = initial ? im->out->initial_secrets : im->out->secrets;
  const char *kept = keep(im, among, service, shared ? name : own_name(im, service, name), value);

  if (!shared)
    tree_set_text(&im->tree, im->own_secrets, kept, name);
  secret_add_aliases(im, kept, service, name);
  return kept;
}

/* The table that holds the value of a secret that has been kept. */
static json_t *table_of(const struct importer *im, const char *secret) {
  return json_text_or_null(im->out->secrets, secret) ? im->out->secrets : im->out->initial_secrets;
}

const char *secret_share(struct importer *im, const char *service, const char *secret) {
  const char *name = tree_get_text(im->own_secrets, secret);
  if (!name)
    return secret;

  json_t *table = table_of(im, secret);
  AUTO_JSON json_t *value = json_incref(json_object_get(table, secret));
  const char *kept = secret_keep_own(im, service, name, json_as_text(value), table == im->out->initial_secrets);

  json_object_update_missing(secret_hint(im, "aliases", kept), secret_hint(im, "aliases", secret));
  return kept;
}

static int provide_short_name(void *arg, const char *name, bool file) {
  struct importer *im = arg;
  (void)file;
  if (json_object_get(im->out->secrets, name) || json_object_get(im->out->initial_secrets, name))
    return 0;

  tree_each(own, im->own_secrets) {
    if (!tree_is(own->value, name))
      continue;

    json_t *table = table_of(im, own->key);
    json_object_set(table, name, json_object_get(table, own->key));
    break;
  }
  return 0;
}

void secret_provide_short_names(struct importer *im) {
  if (!tree_count(im->own_secrets))
    return;

  const json_t *const lists[] = {im->out->services, im->out->jobs};
  for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
    AUTO_FREE char *text = allocated(json_dumps(lists[i], JSON_COMPACT));
    spec_template_secrets(text, strlen(text), provide_short_name, im);

    json_each(service, lists[i]) {
      json_each(name, json_object_get(service, "secret_files")) provide_short_name(im, json_as_text(name), true);
    }
  }
}
