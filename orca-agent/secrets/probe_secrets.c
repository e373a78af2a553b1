#include "orca-agent/secrets/probe_secrets.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/spec/ids.h"
#include "common/spec/spec.h"
#include "orca-agent/secrets/secret_values.h"

#define PREFIX "ORCA_PROBE_SECRET_"
#define WORD_MAX ((size_t)1 << 20)
#define PART_MIN 4u /* of a value that the output's start has cut off */

/* The value of the variable for this secret; for a NULL name, of any. */
static const char *value_in(const json_t *entry, const char *name) {
  const char *text = json_string_value(entry), *equals = text && strncmp(text, PREFIX, strlen(PREFIX)) == 0 ? strchr(text, '=') : NULL;
  if (!equals)
    return NULL;
  text += strlen(PREFIX);
  return !name || (strlen(name) == (size_t)(equals - text) && memcmp(text, name, strlen(name)) == 0) ? equals + 1 : NULL;
}

static bool lookup(void *env, const char *name, const uint8_t **value, size_t *len) {
  const char *found = NULL;
  json_each(entry, (const json_t *)env) {
    found = value_in(entry, name) ? value_in(entry, name) : found;
  }
  *value = (const uint8_t *)found;
  *len = found ? strlen(found) : 0;
  return found != NULL;
}

struct adding {
  const Node__Secrets *secrets;
  json_t *env;
  struct err *err;
};

static int add_one(void *arg, const char *name, bool file) {
  const struct adding *a = arg;
  char reference[SPEC_SECRET_NAME_MAX + 16];
  struct buf value = BUF_INIT(WORD_MAX);
  (void)file;
  snprintf(reference, sizeof reference, "${secrets.%s}", name);
  int rc = secret_resolve(reference, a->secrets, &value, a->err);
  if (rc == 0)
    json_array_append_new(a->env, allocated(json_sprintf(PREFIX "%s=%s", name, buf_str(&value))));
  buf_wipe(&value);
  return rc < 0 ? err_context(a->err, "probe command") : 0;
}

int probe_secrets_add(const Model__ServiceSpec *spec, const Node__Secrets *secrets, json_t *env, struct err *err) {
  return spec_probe_secret_names(spec, add_one, &(struct adding){secrets, env, err});
}

char **probe_secrets_fill(char *const *argv, size_t argc, const json_t *env, struct err *err) {
  char **filled = xcalloc(argc + 1, sizeof *filled);
  for (size_t n = 0; filled && n < argc; n++) {
    struct buf word = BUF_INIT(WORD_MAX);
    if (spec_resolve_secrets(argv[n], lookup, (void *)(uintptr_t)env, &word, err) == 0) {
      filled[n] = xstrdup(buf_str(&word));
    } else {
      probe_secrets_free(filled, n);
      filled = NULL;
    }
    buf_wipe(&word);
  }
  return filled;
}

void probe_secrets_free(char **argv, size_t argc) {
  for (size_t n = 0; n < argc; n++)
    crypto_wipe(argv[n], strlen(argv[n]));
  free_strings(argv, argc);
}

static bool is_printed_as(const char *value, const char *output, size_t len) {
  for (size_t n = 0; n < len; n++) {
    unsigned char c = (unsigned char)value[n];
    if (output[n] != (c >= 0x20 && c < 0x7f ? value[n] : c == '\n' ? ' ' : '?'))
      return false;
  }
  return true;
}

/* Values may overlap, so each is looked for in the output as it was. */
void probe_secrets_hide(const json_t *env, char *output) {
  char *plain = xstrdup(output);
  size_t size = strlen(plain);
  json_each(entry, env) {
    const char *value = value_in(entry, NULL);
    size_t len = value ? strlen(value) : 0;
    for (size_t at = 0; len && at + len <= size; at++)
      if (is_printed_as(value, plain + at, len))
        memset(output + at, '*', len);
    for (size_t part = PART_MIN; part < len && part <= size; part++)
      if (is_printed_as(value + len - part, plain, part))
        memset(output, '*', part);
  }
  crypto_wipe(plain, size);
  free(plain);
}
