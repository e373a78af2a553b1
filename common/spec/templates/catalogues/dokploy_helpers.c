#include "common/spec/templates/catalogues/dokploy_helpers.h"

#include <sodium.h>
#include <string.h>
#include <time.h>

#include "common/alloc.h"
#include "common/compose/generated.h"
#include "common/compose/values.h"
#include "common/json.h"

#define DEPTH_MAX 16
#define TEXT_MAX ((size_t)1 << 20)
#define VALUES_MAX 5000
#define TOKEN_SECONDS (10L * 365 * 86400) /* of a token whose template names no end */

static const char *variable(struct dokploy_values *v, const char *name) {
  const struct toml_value *written = v->variables ? toml_get(v->variables, name) : NULL;
  char *key = xasprintf("=%s", name); /* apart from the numbered texts in `known` */
  if (written && !json_object_get(v->known, key) && v->depth < DEPTH_MAX) {
    json_object_set_new(v->known, key, json_null()); /* `password = "${password}"` means the helper */
    v->depth++;
    json_object_set_new(v->known, key, json_string(dokploy_fill(v, written, name)));
    v->depth--;
  }
  const char *value = json_text_or_null(v->known, key);
  free(key);
  return value;
}

/* Takes and returns the value. */
static char *secret(struct dokploy_values *v, const char *name, char *value) {
  char *key = xstrndup(name, 50);
  for (char *c = key; *c; c++)
    *c = *c >= 'a' && *c <= 'z' ? (char)(*c - 'a' + 'A') : (*c >= 'A' && *c <= 'Z') || (c > key && *c >= '0' && *c <= '9') ? *c : '_';
  char *numbered = xasprintf("%s_%zu", key, json_object_size(v->use->generated));
  json_object_set_new(v->use->generated, json_object_get(v->use->generated, key) ? numbered : key, json_string(value));
  free(numbered);
  free(key);
  return value;
}

static size_t length_or(const char *argument, long otherwise) {
  compose_integer(argument, 1, GENERATED_MAX, &otherwise);
  return (size_t)otherwise;
}

/* argument: SECRET or SECRET:PAYLOAD, names of variables. */
static char *token(struct dokploy_values *v, const char *argument) {
  char *name = xstrndup(argument, strcspn(argument, ":"));
  const char *key = variable(v, name), *payload = argument[strlen(name)] ? variable(v, argument + strlen(name) + 1) : NULL;
  json_int_t now = time(NULL);
  json_t *claims = json_pack("{s:s, s:I, s:I}", "iss", "dokploy", "iat", now, "exp", now + TOKEN_SECONDS),
         *own = payload ? json_loads(payload, 0, NULL) : NULL;
  char *random = generated_value(GENERATED_HEX, 64);
  if (own)
    json_object_update(claims, own);
  char *made = generated_token(claims, key ? key : random);
  json_decref(own);
  json_decref(claims);
  free(random);
  free(name);
  return made;
}

static char *timestamp(const char *argument, long long per_second) {
  struct tm fields = {0};
  bool given = argument && (strptime(argument, "%Y-%m-%dT%H:%M:%S", &fields) || strptime(argument, "%Y-%m-%d", &fields));
  return xasprintf("%lld", (long long)(given ? timegm(&fields) : time(NULL)) * per_second);
}

static char *uuid(void) {
  char *hex = generated_value(GENERATED_HEX, 32);
  char *text = xasprintf("%.8s-%.4s-4%.3s-%c%.3s-%.12s", hex, hex + 8, hex + 13, "89ab"[randombytes_uniform(4)], hex + 17, hex + 20);
  free(hex);
  return text;
}

/* "api_domain" gives api.DOMAIN. */
static char *domain(struct dokploy_values *v, const char *name) {
  char *word = xstrdup(name), *end = strcasestr(word, "_domain") ? strcasestr(word, "_domain") : strcasestr(word, "_host");
  if (end && end > word)
    *end = 0;
  char *made = template_domain(v->use, v->has_domain ? word : NULL);
  v->has_domain = true;
  free(word);
  return made;
}

/* NULL: there is no such helper. The caller frees. */
static char *helper(struct dokploy_values *v, const char *kind, const char *argument, const char *name) {
  long n;
  if (strcmp(kind, "domain") == 0)
    return domain(v, name);
  if (strcmp(kind, "password") == 0)
    return secret(v, name, generated_value(GENERATED_SMALL_LETTERS, length_or(argument, 16)));
  if (strcmp(kind, "base64") == 0)
    return secret(v, name, generated_value(GENERATED_BASE64, length_or(argument, 32)));
  if (strcmp(kind, "hash") == 0)
    return secret(v, name, generated_value(GENERATED_HEX, length_or(argument, 8)));
  if (strcmp(kind, "jwt") == 0 && compose_integer(argument, 1, GENERATED_MAX / 2, &n))
    return secret(v, name, generated_value(GENERATED_HEX, (size_t)n * 2));
  if (strcmp(kind, "jwt") == 0)
    return secret(v, name, token(v, argument ? argument : ""));
  if (strcmp(kind, "uuid") == 0)
    return secret(v, name, uuid());
  if (strcmp(kind, "username") == 0)
    return generated_value(GENERATED_SMALL_LETTERS, 10);
  if (strcmp(kind, "email") == 0)
    return xasprintf("admin@%s", v->use->domain);
  if (strcmp(kind, "randomPort") == 0)
    return xasprintf("%u", 20000 + randombytes_uniform(10000));
  if (strcmp(kind, "timestamp") == 0 || strcmp(kind, "timestampms") == 0 || strcmp(kind, "timestamps") == 0)
    return timestamp(argument, strcmp(kind, "timestamps") == 0 ? 1 : 1000);
  return NULL;
}

/* One ${…}; false: it is neither a variable nor a helper. */
static bool add_reference(struct dokploy_values *v, const char *inside, size_t len, const char *name, struct buf *to) {
  char *kind = xstrndup(inside, len), *argument = strchr(kind, ':');
  const char *known = variable(v, kind);
  if (argument)
    *argument++ = 0;
  char *made = known || (argument && *argument && strchr("-?+", *argument)) ? NULL : helper(v, kind, argument, name);
  bool found = known || made;
  buf_add_str(to, known ? known : made ? made : "");
  free(made);
  free(kind);
  return found;
}

const char *dokploy_fill(struct dokploy_values *v, const struct toml_value *value, const char *name) {
  struct buf out = BUF_INIT(TEXT_MAX);
  if (!value || json_object_size(v->known) > VALUES_MAX)
    return "";
  if (value->type != TOML_STRING)
    toml_print_value(value, &out);
  for (const char *p = value->type == TOML_STRING ? value->string.data : ""; *p && !buf_failed(&out);) {
    size_t len = p[0] == '$' && p[1] == '{' ? strcspn(p + 2, "${}\n") : 0;
    if (len && p[2 + len] == '}' && add_reference(v, p + 2, len, name, &out))
      p += len + 3;
    else
      buf_add_byte(&out, (uint8_t)*p++);
  }
  char *key = xasprintf("%zu", json_object_size(v->known));
  json_object_set_new(v->known, key, json_string(buf_str(&out)));
  const char *text = json_text(v->known, key);
  free(key);
  buf_wipe(&out);
  return text;
}
