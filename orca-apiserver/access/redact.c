#include "orca-apiserver/access/redact.h"

#include <ctype.h>
#include <jansson.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/http/http.h"
#include "orca-apiserver/access/former_secrets.h"
#include "orca-apiserver/access/projects.h"
#include "orca-apiserver/state/records.h"

#define LINE_MIN 8u /* of a value with several lines: shorter ones are words like "end" */
#define MASK "[redacted]"

struct value {
  char *text;
  size_t len;
};

struct redactor {
  struct value *list; /* sorted by text; of values with the same beginning, the longest comes last */
  size_t count, size;
  bool sorted;
  uint8_t begins[65536 / 8]; /* by the first two bytes: whether any value begins so */
};

static void add_text(struct redactor *r, const char *text, size_t len) {
  if (len < REDACT_MIN)
    return;
  ARRAY_PUSH(r->list, r->count, r->size) = (struct value){xmemdup(text, len), len};
  r->begins[(uint8_t)text[0] * 32 + (uint8_t)text[1] / 8] |= (uint8_t)(1u << (uint8_t)text[1] % 8);
  r->sorted = false;
}

/* The forms in which programs print a value. */
static void add_forms(struct redactor *r, const char *text, size_t len) {
  add_text(r, text, len);
  json_t *string = json_stringn(text, len);
  char *json = string ? json_dumps(string, JSON_ENCODE_ANY) : NULL;
  if (json && strlen(json) != len + 2)
    add_text(r, json + 1, strlen(json) - 2);
  secrets_text_free(json);
  json_decref(string);
  size_t room = 3 * len + 1;
  if (len < REDACT_MIN)
    return;
  char *other = xmalloc(room);
  if (!memchr(text, 0, len) && http_escape(text, other, room) == 0 && strlen(other) != len)
    add_text(r, other, strlen(other));
  for (size_t end = len - len % 3; len >= LINE_MIN; end = len) { /* the last characters depend on what follows the value */
    sodium_bin2base64(other, room, (const uint8_t *)text, end, sodium_base64_VARIANT_ORIGINAL);
    add_text(r, other, strlen(other));
    if (end == len)
      break;
  }
  crypto_wipe(other, room);
  free(other);
}

/* postgres://user:PASSWORD@host: finds the password. */
static bool url_password(const char *text, size_t len, size_t *start, size_t *end) {
  const char *scheme = memmem(text, len, "://", 3);
  size_t at = scheme ? (size_t)(scheme - text) + 3 : len, colon = 0;
  for (size_t i = at; i < len && !isspace((unsigned char)text[i]) && !strchr("/\"'<>", text[i]); i++) {
    if (text[i] == ':' && !colon)
      colon = i;
    if (text[i] == '@' && colon) {
      *start = colon + 1;
      *end = i;
      return true;
    }
  }
  return false;
}

void redactor_add(struct redactor *r, const char *value, size_t len) {
  size_t start, end;
  while (len && isspace((unsigned char)value[len - 1]))
    len--;
  add_forms(r, value, len);
  if (url_password(value, len, &start, &end))
    add_forms(r, value + start, end - start);
  for (size_t at = 0, line; memchr(value, '\n', len) && at < len; at += line + 1) {
    const char *newline = memchr(value + at, '\n', len - at);
    line = newline ? (size_t)(newline - value) - at : len - at;
    if (line >= LINE_MIN)
      add_text(r, value + at, line);
  }
}

/* Whether a name like DB_PASSWORD or "api_key" says that its value is secret. */
static bool is_secret_name(const char *name, size_t len) {
  static const char *const ends[] = {"password", "passwd", "passphrase", "secret",      "token",      "api_key",     "apikey",
                                     "api-key",  "auth",   "credential", "credentials", "access_key", "private_key", "secret_key"};
  for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
    size_t n = strlen(ends[i]);
    if (len >= n && strncasecmp(name + len - n, ends[i], n) == 0)
      return true;
  }
  return false;
}

struct collecting {
  struct redactor *redactor;
  const struct api_cache *cache;
  const struct api_principal *who;
  const char *project;     /* of the spec that is being walked */
  struct api_smap globals; /* names of the secrets for all projects that the visible ones get */
};

static int add_global(void *arg, const char *name, bool file) {
  struct collecting *c = arg;
  (void)file;
  if (!api_smap_has(&c->globals, name) && project_gets_global_secret(c->cache, c->project, name))
    api_smap_slot(&c->globals, name);
  return 0;
}

static void add_spec_value(void *arg, const struct spec_value *value) {
  struct collecting *c = arg;
  spec_value_secrets(value, add_global, c);
  if (value->reaches == REACH_SECRETS_IN_TEXT && is_secret_name(value->label, strlen(value->label)) && !strstr(value->text, "${"))
    redactor_add(c->redactor, value->text, strlen(value->text));
}

static void add_specs(struct collecting *c) {
  struct api_records all = api_records(c->cache, API_REVISIONS);
  for (const Model__Revision *revision; (revision = api_next(&all));) {
    c->project = PB_STR(revision->project);
    if (revision->spec && api_auth_sees(c->cache, c->who, c->project))
      spec_walk(revision->spec, add_spec_value, c);
  }
}

static bool is_in_reach(const struct collecting *c, const Model__Secret *secret) {
  struct former_owner former;
  bool is_former = former_secret_owner(secret, &former);
  const char *project = is_former ? former.project : PB_STR(secret->project), *name = is_former ? former.name : PB_STR(secret->name);
  return !api_auth_is_limited(c->cache, c->who) ||
         (*project ? api_auth_sees(c->cache, c->who, api_sandbox_origin(c->cache, project)) : api_smap_has(&c->globals, name));
}

static int add_secrets(const struct collecting *c, const struct keyring *ring, struct err *err) {
  struct api_records all = api_records(c->cache, API_SECRETS);
  for (const Model__Secret *secret; (secret = api_next(&all));) {
    struct buf value = BUF_INIT(SECRETS_VALUE_MAX);
    if (strcmp(all.key, KEY_SECRETS_CURRENT) == 0 || !is_in_reach(c, secret))
      continue;
    int rc = secrets_open(ring, secret, &value, err);
    if (rc == 0)
      redactor_add(c->redactor, buf_str(&value), value.len);
    buf_wipe(&value);
    if (rc < 0)
      return -1;
  }
  return 0;
}

static int by_text(const void *a, const void *b) {
  const struct value *x = a, *y = b;
  int order = memcmp(x->text, y->text, x->len < y->len ? x->len : y->len);
  return order ? order : (x->len > y->len) - (x->len < y->len);
}

static void sort(struct redactor *r) {
  if (r->count)
    qsort(r->list, r->count, sizeof *r->list, by_text);
  r->sorted = true;
}

struct redactor *redactor_new(const struct api_cache *cache, const struct keyring *ring, const struct api_principal *who, struct err *err) {
  struct collecting c = {.redactor = xcalloc(1, sizeof *c.redactor), .cache = cache, .who = who};
  add_specs(&c);
  int rc = add_secrets(&c, ring, err);
  api_smap_clear(&c.globals, NULL);
  if (rc == 0)
    return c.redactor;
  redactor_free(c.redactor);
  return NULL;
}

void redactor_free(struct redactor *r) {
  for (size_t i = 0; r && i < r->count; i++) {
    crypto_wipe(r->list[i].text, r->list[i].len);
    free(r->list[i].text);
  }
  if (r)
    free(r->list);
  free(r);
}

/* The length of the longest value that the text begins with; 0: none. */
static size_t known_at(const struct redactor *r, const char *text, size_t left) {
  if (left < REDACT_MIN || !(r->begins[(uint8_t)text[0] * 32 + (uint8_t)text[1] / 8] & 1u << (uint8_t)text[1] % 8))
    return 0;
  size_t low = 0, high = r->count, longest = 0;
  while (low < high) { /* the first value that is not before the text's first bytes */
    size_t middle = low + (high - low) / 2;
    if (memcmp(r->list[middle].text, text, 2) < 0)
      low = middle + 1;
    else
      high = middle;
  }
  for (; low < r->count && memcmp(r->list[low].text, text, 2) == 0; low++)
    if (r->list[low].len <= left && r->list[low].len > longest && memcmp(r->list[low].text, text, r->list[low].len) == 0)
      longest = r->list[low].len;
  return longest;
}

static bool is_name(char c) {
  return isalnum((unsigned char)c) || c == '_' || c == '-';
}

/* `password = "x"`, `"token": "x"`, `--password x`: where the value begins and ends, when the text at `at` ends a name. */
static bool assigned_value(const char *text, size_t len, size_t at, size_t *start, size_t *end) {
  size_t name = at;
  while (name && at - name < 64 && is_name(text[name - 1]))
    name--;
  if (name == at || !is_secret_name(text + name, at - name))
    return false;
  size_t i = at;
  while (i < len && (text[i] == '\\' || text[i] == '"' || text[i] == '\''))
    i++;
  while (i < len && text[i] == ' ')
    i++;
  if (i == len || (text[i] != '=' && text[i] != ':'))
    return false;
  i++;
  while (i < len && text[i] == ' ')
    i++;
  while (i < len && (text[i] == '\\' || text[i] == '"' || text[i] == '\''))
    i++;
  *start = i;
  while (i < len && !isspace((unsigned char)text[i]) && !strchr("\\\"',;&}])", text[i]))
    i++;
  *end = i;
  size_t n = *end - *start;
  return n >= REDACT_MIN && strncmp(text + *start, "${", 2) != 0 && strncmp(text + *start, "true", n) != 0 &&
         strncmp(text + *start, "false", n) != 0 && strncmp(text + *start, "null", n) != 0;
}

/* What only looks like a secret, at `at`: *start and *end are set to what is masked. */
static bool looks_secret(const char *text, size_t len, size_t at, size_t *start, size_t *end) {
  static const char pem[] = "-----BEGIN ", token[] = "orca_", *const schemes[] = {"Bearer ", "Basic "};
  const char *here = text + at;
  size_t left = len - at;
  if (*here == '-' && left > sizeof pem && memcmp(here, pem, sizeof pem - 1) == 0 && memmem(here, left < 60 ? left : 60, "PRIVATE KEY", 11)) {
    const char *last = memmem(here, left, "-----END", 8);
    *start = at;
    *end = last ? (size_t)(last - text) : len;
    return true;
  }
  *start = *here == 'o' && left > sizeof token && memcmp(here, token, sizeof token - 1) == 0 ? at : len;
  for (size_t i = 0; *here == 'B' && i < sizeof schemes / sizeof *schemes; i++)
    if (left > strlen(schemes[i]) && memcmp(here, schemes[i], strlen(schemes[i])) == 0)
      *start = at + strlen(schemes[i]);
  if (*start < len) {
    for (*end = *start; *end < len && text[*end] && (is_name(text[*end]) || strchr(".+/=~", text[*end])); ++*end)
      ;
    return *end - at >= 16;
  }
  if (*here == ':' && left > 3 && memcmp(here, "://", 3) == 0 && url_password(here, left < 512 ? left : 512, start, end)) {
    *start += at;
    *end += at;
    return *end > *start;
  }
  return at && !is_name(*here) && is_name(here[-1]) && assigned_value(text, len, at, start, end);
}

void redact(struct redactor *r, const char *text, size_t len, struct buf *to) {
  size_t copied = 0, start, end;
  if (!r->sorted)
    sort(r);
  for (size_t at = 0; at < len;) {
    size_t known = known_at(r, text + at, len - at);
    if (known) {
      start = at;
      end = at + known;
    } else if (!looks_secret(text, len, at, &start, &end)) {
      at++;
      continue;
    }
    for (size_t i = at + 1; i < end; i++) { /* values may overlap */
      size_t more = known_at(r, text + i, len - i);
      start = more && i < start ? i : start;
      end = more && i + more > end ? i + more : end;
    }
    buf_add(to, text + copied, start - copied);
    buf_add_str(to, MASK);
    copied = at = end;
  }
  buf_add(to, text + copied, len - copied);
}
