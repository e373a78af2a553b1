/* [service.backup] and [backup]: hooks as words, addresses of targets, and rules over several keys. */
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/keys/spec_keys.h"
#include "common/spec/spec.h"
#include "common/spec/engines/backup_rules.h"
#include "common/spec/volume_record.h"

#define BLANK " \t\r\n"
#define TEXT_MAX 4096u

/* Copies the next word of *text, without its quotes. Returns false at the end; *text is NULL when a quote has no end. */
static bool next_word(const char **text, char out[TEXT_MAX]) {
  const char *p = *text + strspn(*text, BLANK);
  size_t len = 0;
  if (!*p)
    return false;
  while (*p && !strchr(BLANK, *p)) {
    char quote = *p == '"' || *p == '\'' ? *p++ : 0;
    const char *end = quote ? strchr(p, quote) : p + 1;
    if (!end) {
      *text = NULL;
      return false;
    }
    memcpy(out + len, p, (size_t)(end - p));
    len += (size_t)(end - p);
    p = quote ? end + 1 : end;
  }
  out[len] = 0;
  *text = p;
  return true;
}

static void add_word(const struct spec_key *key, const char *word, void *target) {
  spec_repeated_add(target, spec_key_field(key), xstrdup(word));
}

static void split(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value, void *target) {
  const char *text = spec_read_string(r, key, value);
  char word[TEXT_MAX];
  if (!text)
    return;
  if (strlen(text) >= TEXT_MAX) {
    spec_fault(r, value, "must not be longer than %u bytes", TEXT_MAX - 1);
    return;
  }
  size_t count = 0;
  for (; next_word(&text, word); count++)
    add_word(key, word, target);
  if (!text)
    spec_fault(r, value, "unterminated quote");
  else if (!count)
    spec_fault(r, value, "must specify a command");
}

void spec_read_command(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value, void *target) {
  if (value->type == TOML_STRING) {
    split(r, key, value, target);
    return;
  }
  if (value->type != TOML_ARRAY) {
    spec_fault(r, value, "expected a command, as a string or an array of strings");
    return;
  }
  if (!value->array.count)
    spec_fault(r, value, "must specify a command");
  for (size_t i = 0; i < value->array.count; i++) {
    size_t mark = spec_path_push(r, "[%zu]", i);
    const char *word = spec_read_string(r, key, value->array.items[i]);
    if (word)
      add_word(key, word, target);
    spec_path_pop(r, mark);
  }
}

bool spec_volume_name_valid(const char *name) {
  return spec_check_volume_name(name) == NULL;
}

const char *spec_check_endpoint(const char *s) {
  size_t scheme = strncmp(s, "https://", 8) == 0 ? 8 : strncmp(s, "http://", 7) == 0 ? 7 : 0;
  const char *host = s + scheme;
  return scheme && *host && strlen(s) <= 256 && strspn(host, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-:[]") == strlen(host)
             ? NULL
             : "must be a URL like \"https://s3.example.com\", without a path";
}

const char *spec_check_bucket(const char *s) {
  size_t len = strlen(s);
  return len && len <= 256 && strspn(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_/") == len && *s != '/' &&
                 s[len - 1] != '/' && !strstr(s, "//") && !strstr(s, "..")
             ? NULL
             : "must be a bucket name, or BUCKET/PREFIX";
}

void spec_finish_backup_target(struct spec_reader *r, const struct toml_value *table, void *target) {
  const Model__BackupTarget *t = target;
  static const char *const of_s3[] = {"endpoint", "bucket", "access_key", "secret_key", "region"};
  if (!t->has_type)
    return;
  bool s3 = t->type == MODEL__BACKUP_TARGET_TYPE__BACKUP_S3;
  if (t->path && strchr(t->path, ':'))
    spec_fault(r, toml_get(table, "path"), "must not contain a colon");
  if (s3 == (toml_get(table, "path") != NULL))
    spec_fault(r, table, s3 ? "`path` is only valid for a local target: use `bucket` for S3" : "a local target requires a `path`");
  for (size_t i = 0; i < sizeof of_s3 / sizeof *of_s3; i++) {
    bool given = toml_get(table, of_s3[i]) != NULL;
    if (given && !s3)
      spec_fault(r, table, "`%s` is only valid for an S3 target", of_s3[i]);
    else if (!given && s3 && strcmp(of_s3[i], "region") != 0)
      spec_fault(r, table, "an S3 target requires `%s`", of_s3[i]);
  }
}

void spec_finish_service_backup(struct spec_reader *r, const struct toml_value *table, void *target) {
  static const char *const of_volumes[] = {"pre_hook", "post_hook", "verify_hook", "restore_hook", "exclude", "host_paths", "dump_volume"};
  bool by_command = toml_get(table, "command") != NULL;
  (void)target;
  if (!by_command && !r->partial && toml_get(table, "verify_command"))
    KEY_FAULT(r, table, "verify_command", "has no effect without `command`: use `verify_hook` to verify volume backups");
  for (size_t i = 0; by_command && i < sizeof of_volumes / sizeof *of_volumes; i++)
    if (toml_get(table, of_volumes[i]))
      KEY_FAULT(r, table, of_volumes[i], "has no effect with `command`, which replaces the volume backup");
}

static void check_host_paths(struct spec_reader *r, const struct toml_value *at, const Model__ServiceSpec *spec) {
  for (size_t i = 0; spec->backup && i < spec->backup->n_host_paths; i++) {
    const char *path = spec->backup->host_paths[i];
    if (spec->identity)
      spec_fault(r, at, "`host_paths` cannot be combined with `identity`: use a named volume");
    else if (!spec_can_back_up_host_path(spec, path))
      spec_fault(r, at, "`host_paths` lists %s: it must be the source of a writable mount of this service, without `shared` or a colon", path);
  }
}

void spec_check_excluded_volumes(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  const struct toml_value *backup = toml_get(table, "backup");
  check_host_paths(r, backup ? backup : table, spec);
  for (size_t i = 0; spec->backup && i < spec->backup->n_exclude; i++) {
    bool found = false;
    for (size_t k = 0; k < spec->n_volumes && !found; k++)
      found = strcmp(PB_STR(spec->volumes[k]->source), spec->backup->exclude[i]) == 0;
    if (!found)
      spec_fault(r, backup ? backup : table, "`exclude` lists %s, which is not one of this service's volumes", spec->backup->exclude[i]);
  }
}

void spec_check_dump_volume(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  if (!spec->backup || !spec->backup->dump_volume)
    return;

  const struct toml_value *backup = toml_get(table, "backup");
  const struct toml_value *place = backup ? backup : table;
  struct err err;
  if (spec->backup->n_pre_hook || spec->backup->n_restore_hook)
    spec_fault(r, place, "`dump_volume` replaces `pre_hook` and `restore_hook`: remove the hooks");
  else if (backup_rules_check_dump_volume(spec, &err) < 0)
    spec_fault(r, place, "`dump_volume`: %s", err.msg);
}

const char *spec_check_engine(const char *text) {
  if (engine_by_name(text) || strcmp(text, ENGINE_NONE) == 0)
    return NULL;
  return "must be postgres, mysql, mariadb, mongodb, redis, valkey or none";
}
