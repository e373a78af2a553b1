#include "orca-apiserver/deploy/previews/preview_secrets.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/spec/pairs.h"
#include "common/spec/spec.h"
#include "common/string_match.h"
#include "orca-apiserver/access/projects.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/deploy/previews/preview_database.h"
#include "orca-apiserver/deploy/previews/preview_spec.h"

#define RANDOM_LEN 32 /* characters */
#define PREVIEW_SUFFIX ".preview"

struct adding {
  const struct record_writer *writer;
  const struct keyring *keyring;
  const Model__Preview *preview;
  const Model__ServiceSpec **specs;
  struct storec_txn *txn;
  struct api_smap names; /* those that are added */
  struct api_smap archive_secrets;
  bool failed;
  struct secrets_room room;
  struct err *err;
};

/* One that the preview has stays: it may have been changed there. */
static int add(struct adding *a, const char *name, const struct buf *value) {
  if (secrets_get(a->writer->cache, a->preview->name, name, NULL))
    return 0;
  a->room.count++;
  a->room.bytes += secrets_cost(a->preview->name, name, value->len);
  if (secrets_room_check(&a->room, a->err) < 0)
    return err_context(a->err, "the preview's secrets");
  return secrets_put_internal(a->writer->cache, a->keyring, a->preview->name, name, value, writer_now_ms(a->writer), a->txn, a->err);
}

static bool is_preview_value(const char *name) {
  const char *suffix = strrchr(name, '.');
  return suffix && strcmp(suffix, PREVIEW_SUFFIX) == 0;
}

static int add_copy(struct adding *a, const char *name, const Model__Secret *source) {
  AUTO(buf_wipe) struct buf value = BUF_INIT(SECRETS_VALUE_MAX);
  if (secrets_open(a->keyring, source, &value, a->err) < 0)
    return -1;

  return add(a, name, &value);
}

static int add_random(struct adding *a, const char *name) {
  AUTO(buf_wipe) struct buf value = BUF_INIT(RANDOM_LEN + 1);
  char text[RANDOM_LEN + 1];
  if (crypto_random_id(text, RANDOM_LEN, a->err) < 0)
    return -1;

  buf_add_str(&value, text);
  return add(a, name, &value);
}

static const Model__Secret *find_preview_value(const struct adding *a, const char *name) {
  AUTO_FREE char *preview_name = xasprintf("%s%s", name, is_preview_value(name) ? "" : PREVIEW_SUFFIX);
  return secrets_find(a->writer->cache, a->preview->from, preview_name);
}

/* A literal password in a Compose file is the secret SERVICE.NAME. */
static const char *without_service(const struct adding *a, const char *name) {
  for (size_t i = 0; a->specs[i]; i++) {
    size_t len = strlen(a->specs[i]->name);
    if (strncmp(name, a->specs[i]->name, len) == 0 && name[len] == '.')
      return name + len + 1;
  }
  return name;
}

/* A secret of the preview hides the global secret of the same name. */
static int provide(void *arg, const char *name, bool file) {
  struct adding *a = arg;
  (void)file;
  if (api_smap_has(&a->names, name))
    return 0;
  api_smap_slot(&a->names, name);

  if (a->preview->fork)
    return add_random(a, name);

  const Model__Secret *source = find_preview_value(a, name);
  if (!source)
    source = find_preview_value(a, without_service(a, name));
  if (source)
    return add_copy(a, name, source);

  if (a->preview->no_production_secrets || api_smap_has(&a->archive_secrets, name))
    return add_random(a, name);

  source = secrets_get(a->writer->cache, a->preview->from, name, NULL);
  return source ? add_copy(a, name, source) : 0;
}

static void provide_referenced(void *arg, const struct spec_value *value) {
  struct adding *a = arg;
  if (!a->failed)
    a->failed = spec_value_secrets(value, provide, a) < 0;
}

/* Tasks in the preview can use secrets that no service refers to. */
static void provide_unreferenced(struct adding *a) {
  struct api_records all = api_records_of_project(a->writer->cache, API_SECRETS, a->preview->from);

  for (const Model__Secret *secret; !a->failed && (secret = api_next(&all));)
    if (*PB_STR(secret->name) && !is_preview_value(secret->name))
      a->failed = provide(a, secret->name, false) < 0;
}

static int note_name(void *names, const char *name, bool file) {
  (void)file;
  api_smap_slot(names, name);
  return 0;
}

static void note_archive_secrets(void *names, const struct spec_value *value) {
  if (preview_is_archive_variable(value->label))
    spec_value_secrets(value, note_name, names);
}

bool preview_copies_secrets(const struct api_cache *cache, const char *project) {
  const Model__Project *record = project_get(cache, project, NULL);
  if (record && record->no_production_secrets)
    return false;

  AUTO_FREE const Model__ServiceSpec **specs = preview_source_specs(cache, project);

  for (size_t i = 0; specs[i]; i++)
    if (specs[i]->preview && !PB_GET(specs[i]->preview, copy_secrets, true))
      return false;
  return true;
}

int preview_add_secrets(const struct record_writer *writer, const struct keyring *keyring, const Model__Preview *preview, struct storec_txn *txn,
                        struct err *err) {
  struct adding a = {.writer = writer, .keyring = keyring, .preview = preview, .txn = txn, .room = secrets_room_used(writer->cache), .err = err};
  AUTO_FREE const Model__ServiceSpec **specs = preview_source_specs(writer->cache, preview->from);
  a.specs = specs;

  for (size_t i = 0; specs[i]; i++)
    spec_walk(specs[i], note_archive_secrets, &a.archive_secrets);

  for (size_t i = 0; specs[i]; i++)
    spec_walk(specs[i], provide_referenced, &a);
  if (!preview->fork && !preview->no_production_secrets)
    provide_unreferenced(&a);

  api_smap_clear(&a.names, NULL);
  api_smap_clear(&a.archive_secrets, NULL);
  return a.failed ? -1 : 0;
}

static bool source_has(const struct adding *a, const char *name) {
  return secrets_find(a->writer->cache, a->preview->from, name) || find_preview_value(a, name) || find_preview_value(a, without_service(a, name));
}

int preview_add_missing_secrets(const struct record_writer *writer, const struct keyring *keyring, const Model__Preview *preview, const json_t *names,
                                struct storec_txn *txn, struct err *err) {
  Model__Preview current = *preview; /* shares its parts */
  current.no_production_secrets |= !preview_copies_secrets(writer->cache, preview->from);

  AUTO_FREE const Model__ServiceSpec **specs = preview_source_specs(writer->cache, preview->from);
  struct adding a = {
      .writer = writer, .keyring = keyring, .preview = &current, .specs = specs, .txn = txn, .room = secrets_room_used(writer->cache), .err = err};
  for (size_t i = 0; specs[i]; i++)
    spec_walk(specs[i], note_archive_secrets, &a.archive_secrets);

  json_each(name, names) {
    if (!a.failed && source_has(&a, json_as_text(name)))
      a.failed = provide(&a, json_as_text(name), false) < 0;
  }

  api_smap_clear(&a.names, NULL);
  api_smap_clear(&a.archive_secrets, NULL);
  return a.failed ? -1 : 0;
}

/* Returns the name if the value is exactly one reference to a secret, or NULL. The caller frees it. */
static char *referenced_secret(const char *value) {
  static const char prefix[] = "${secrets.";
  if (!starts_with(value, prefix))
    return NULL;

  const char *name = value + sizeof prefix - 1;
  size_t len = strcspn(name, "}");
  return strcmp(name + len, "}") == 0 ? xstrndup(name, len) : NULL;
}

/* Follows the rules of provide(), for a secret of this service. */
const Model__Secret *preview_value_of(const struct api_cache *cache, const Model__ServiceSpec *spec, const char *name) {
  AUTO_FREE char *preview_name = xasprintf("%s" PREVIEW_SUFFIX, name);
  AUTO_FREE char *prefix = xasprintf("%s.", spec->name);
  const Model__Secret *secret = secrets_find(cache, spec->project, preview_name);
  if (secret || !starts_with(name, prefix))
    return secret;
  return secrets_find(cache, spec->project, preview_name + strlen(prefix));
}

int preview_secrets_follow_rename(const struct api_cache *cache, const struct keyring *keyring, const Model__ServiceSpec *spec, json_t *new_secrets,
                                  struct err *err) {
  const Model__ServiceSpec *deployed = api_deployed_spec(cache, spec->project, spec->name);

  for (size_t i = 0; deployed && i < spec->n_env; i++) {
    AUTO_FREE char *from = referenced_secret(spec_env(deployed, PB_STR(spec->env[i]->key)));
    AUTO_FREE char *to = referenced_secret(PB_STR(spec->env[i]->value));
    if (!from || !to || !json_object_get(new_secrets, to))
      continue;

    AUTO_FREE char *new_name = xasprintf("%s" PREVIEW_SUFFIX, to);
    const Model__Secret *source = preview_value_of(cache, spec, from);
    if (!source || secrets_find(cache, spec->project, new_name) || !spec_secret_name_valid(new_name, strlen(new_name)))
      continue;

    AUTO(buf_wipe) struct buf value = BUF_INIT(SECRETS_VALUE_MAX + 1);
    if (secrets_open(keyring, source, &value, err) < 0)
      return -1;
    json_object_set_new(new_secrets, new_name, allocated(json_stringn_nocheck(buf_str(&value), value.len)));
  }
  return 0;
}
