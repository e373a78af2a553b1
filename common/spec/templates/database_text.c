#include "common/spec/templates/database_text.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "common/spec/templates/template.h"

#define OLDEST_MAJOR 14
#define PLAIN "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."

void database_secret_prefix(const char *name, char out[64]) {
  snprintf(out, 64, "%s%.60s", *name >= '0' && *name <= '9' ? "_" : "", name);
  for (char *c = out; *c; c++)
    *c = *c == '-' ? '_' : *c >= 'a' && *c <= 'z' ? (char)(*c - 'a' + 'A') : *c;
}

static bool is_made_of(const char *text, const char *letters) {
  return *text && !text[strspn(text, letters)];
}

static int add_bucket(const struct postgres_wish *wish, struct buf *to, struct err *err) {
  const char *host = wish->archive + strlen("https://"), *bucket = host + strcspn(host, "/");
  int host_len = (int)(bucket - host);
  bucket += *bucket == '/';
  int bucket_len = (int)strcspn(bucket, "/");
  const char *path = bucket + bucket_len + strspn(bucket + bucket_len, "/"), *region = wish->region ? wish->region : "us-east-1";
  int path_len = (int)strlen(path);
  while (path_len && path[path_len - 1] == '/')
    path_len--;
  if (!host_len || !bucket_len || !is_made_of(host, PLAIN ":/") || strstr(host, "//"))
    return err_set(err, ERR_INVALID, "--archive: expected https://HOST/BUCKET without credentials; the access keys are stored as secrets");
  if (!is_made_of(region, PLAIN))
    return err_set(err, ERR_INVALID, "--region: expected a name like eu-central-1");
  buf_printf(to,
             "PGBACKREST_REPO1_TYPE = \"s3\"\nPGBACKREST_REPO1_S3_ENDPOINT = \"https://%.*s\"\nPGBACKREST_REPO1_S3_BUCKET = \"%.*s\"\n"
             "PGBACKREST_REPO1_S3_REGION = \"%s\"\nPGBACKREST_REPO1_S3_URI_STYLE = \"path\"\nPGBACKREST_REPO1_PATH = \"/%.*s\"\n",
             host_len, host, bucket_len, bucket, region, path_len ? path_len : (int)strlen(wish->project), path_len ? path : wish->project);
  return 0;
}

/* Continues [service.env]. */
static int add_archive(const struct postgres_wish *wish, const char *prefix, struct buf *to, json_t *given, struct err *err) {
  static const char *const keys[][2] = {{"KEY", "S3_ACCESS_KEY"}, {"KEY_SECRET", "S3_SECRET_KEY"}};
  bool is_bucket = strncmp(wish->archive, "https://", 8) == 0;
  if (strncmp(wish->archive, "http://", 7) == 0)
    return err_set(err, ERR_INVALID, "--archive: pgBackRest requires TLS for S3: use an https:// URL");
  if (!is_bucket && (*wish->archive != '/' || !is_made_of(wish->archive, PLAIN "/")))
    return err_set(err, ERR_INVALID, "--archive: expected https://HOST/BUCKET, or a directory mounted on all nodes, like /mnt/archive");
  if (is_bucket && add_bucket(wish, to, err) < 0)
    return -1;
  for (size_t i = 0; is_bucket && i < 2; i++) {
    char name[96];
    snprintf(name, sizeof name, "%s_%s", prefix, keys[i][1]);
    json_object_set_new(given, name, json_true());
    buf_printf(to, "PGBACKREST_REPO1_S3_%s = \"${secrets.%s}\"\n", keys[i][0], name);
  }
  if (!is_bucket)
    buf_add_str(to, "PGBACKREST_REPO1_PATH = \"/archive\"\n");
  if (template_read("postgres", "archive", to, err) < 0)
    return -1;
  if (!is_bucket)
    buf_printf(to, "[[service.mounts]]\nsource = \"%s\"\ntarget = \"/archive\"\nread_only = false\n%s", wish->archive,
               wish->members > 1 ? "shared = true\n" : "");
  return 0;
}

int postgres_text(const struct postgres_wish *wish, struct buf *to, json_t *given, struct err *err) {
  char prefix[64], members[16], major[16];
  database_secret_prefix(wish->name, prefix);
  snprintf(members, sizeof members, "%u", wish->members);
  snprintf(major, sizeof major, "%u", wish->major);
  if (template_read("postgres", "members", to, err) < 0 || (wish->archive && add_archive(wish, prefix, to, given, err) < 0) ||
      (wish->members > 1 && template_read("postgres", "roles", to, err) < 0))
    return -1;
  template_replace(to, "DB_MEMBERS", members);
  template_replace(to, "DB_MAJOR", major);
  template_replace(to, "DB_NAME", prefix);
  template_replace(to, "db-name", wish->name);
  template_replace(to, "db-project", wish->project);
  return 0;
}

int postgres_check_members(unsigned members, struct err *err) {
  if (members == 2)
    return err_set(err, ERR_INVALID, "--replicas 2: two members lose quorum if either one fails: use 1, or 3 to %d", POSTGRES_MEMBERS_MAX);
  return members && members <= POSTGRES_MEMBERS_MAX ? 0 : err_set(err, ERR_INVALID, "--replicas: expected 1, or 3 to %d", POSTGRES_MEMBERS_MAX);
}

int postgres_check_wish(const struct postgres_wish *wish, struct err *err) {
  if (!spec_name_valid(wish->name) || strlen(wish->name) > DATABASE_NAME_MAX)
    return err_set(err, ERR_INVALID, "%.64s: the name must be at most %d lowercase letters, digits or hyphens", wish->name, DATABASE_NAME_MAX);
  if (wish->major < OLDEST_MAJOR || wish->major > 99)
    return err_set(err, ERR_INVALID, "--major: expected version %d or later, like %d", OLDEST_MAJOR, POSTGRES_DEFAULT_MAJOR);
  return postgres_check_members(wish->members, err);
}

int database_text(const char *kind, const char *name, struct buf *to, struct err *err) {
  char prefix[64];
  if (!spec_name_valid(name) || strlen(name) > DATABASE_SINGLE_NAME_MAX)
    return err_set(err, ERR_INVALID, "%.64s: the name must be at most %d lowercase letters, digits or hyphens", name, DATABASE_SINGLE_NAME_MAX);
  if (template_read("db", kind, to, err) < 0)
    return err->code != ERR_NOT_FOUND ? -1 : err_set(err, ERR_NOT_FOUND, "%.64s: expected postgres, mysql, mariadb, redis or mongodb", kind);
  database_secret_prefix(name, prefix);
  template_replace(to, "db-name", name);
  template_replace(to, "DB_NAME", prefix);
  return 0;
}

int database_connection(const char *project, const struct buf *text, struct connection *ret, struct err *err) {
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  if (spec_parse_services("the template", (const char *)text->data, text->len, project, &set, &faults) < 0)
    return spec_faults_err(&faults, err);

  assert(set.service_count == 1);
  return connection_of_service(set.services[0], ret, err);
}
