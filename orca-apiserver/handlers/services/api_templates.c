/* /templates: the files that `orcactl template add` and `orcactl db create` write. The caller deploys or commits them. */
#include "orca-apiserver/handlers/services/api_templates.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file_source.h"
#include "common/json.h"
#include "common/spec/templates/database_text.h"
#include "common/spec/templates/template.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define TEXT_MAX ((size_t)1 << 20)

static void list_json(const char *key, const json_t *list, struct api_json *json) {
  api_json_array(json, key);
  json_each(one, list) {
    api_json_object(json, NULL);
    api_json_str(json, "name", json_text(one, "name"));
    api_json_str(json, "summary", json_text(one, "summary"));
    api_json_object_end(json);
  }
  api_json_array_end(json);
}

void api_get_templates(struct api_request *r) {
  struct err err;
  json_t *templates = template_list("", &err), *databases = templates ? template_list("db", &err) : NULL;
  if (databases) {
    struct api_json json = api_reply_json(r, 200);
    list_json("templates", templates, &json);
    list_json("databases", databases, &json);
    api_reply_end(r);
  } else {
    api_fail(r, &err);
  }
  json_decref(templates);
  json_decref(databases);
}

/* ---- the files of one ---- */

struct use {
  const char *project;
  struct buf text; /* of service.toml */
  json_t *files;   /* {PATH in the project's folder: TEXT} */
  json_t *given;   /* its keys: secrets that people have to set */
};

static int add_text(json_t *files, const char *path, const struct buf *text, struct err *err) {
  return json_object_set_new(files, path, json_stringn(text->len ? (const char *)text->data : "", text->len)) < 0
             ? err_set(err, ERR_CORRUPT, "template file %.200s is not valid UTF-8", path)
             : 0;
}

/* Adds the files below `path`, without what Python and editors leave there. */
static int add_folder(const struct file_source *source, const char *path, const char *as, json_t *files, struct err *err) {
  char **names = NULL;
  size_t count = 0;
  int rc = source->list(source, path, &names, &count, err);
  for (size_t i = 0; rc == 0 && i < count; i++) {
    if (*names[i] == '.' || strcmp(names[i], "__pycache__") == 0)
      continue;
    char *from = path_join(path, names[i]), *to = path_join(as, names[i]);
    struct buf text = BUF_INIT(TEXT_MAX);
    if (file_source_kind(source, from) == FILE_KIND_FOLDER)
      rc = add_folder(source, from, to, files, err);
    else
      rc = source->read(source, from, &text, err) < 0 ? -1 : add_text(files, to, &text, err);
    buf_free(&text);
    free(from);
    free(to);
  }
  free_strings(names, count);
  return rc;
}

static int add_image_files(const char *name, json_t *files, struct err *err) {
  char root[PATH_MAX];
  struct folder_source folder;
  if (template_folder(root, err) < 0 || folder_source_open(&folder, root, false, err) < 0)
    return -1;
  char *as = xasprintf("%s-image", name);
  int rc = add_folder(&folder.source, POSTGRES_IMAGE_FILES, as, files, err);
  free(as);
  folder_source_close(&folder);
  return rc;
}

/* The keys of `secrets` that the project has, or lacks. */
static void names_json(struct api_request *r, const struct use *use, json_t *secrets, bool has, struct api_json *json) {
  for (void *at = json_object_iter(secrets); at; at = json_object_iter_next(secrets, at))
    if ((secrets_find(&r->api->cache, use->project, json_object_iter_key(at)) != NULL) == has)
      api_json_str(json, NULL, json_object_iter_key(at));
}

json_t *templates_kept_volumes(const struct api_cache *cache, const char *project, const struct spec_set *set) {
  json_t *names = allocated(json_array());
  AUTO_JSON json_t *listed = allocated(json_object());
  struct api_records volumes = volumes_of_project(cache, project);

  for (const Model__VolumeRecord *volume; (volume = api_next(&volumes));) {
    for (size_t i = 0; i < set->service_count && !json_object_get(listed, volume->name); i++) {
      if (!api_spec_volume(set->services[i], volume->name))
        continue;
      json_object_set_new(listed, volume->name, json_true());
      json_array_append_new(names, json_string(volume->name));
    }
  }
  return names;
}

static void reply_files(struct api_request *r, const struct use *use, const struct spec_set *set, json_t *random) {
  struct api_json json = api_reply_json(r, 200);
  const char *key;
  json_t *value;
  api_json_object(&json, "files");
  json_object_foreach(use->files, key, value) api_json_str(&json, key, json_as_text(value));
  api_json_object_end(&json);
  api_json_object(&json, "initial_secrets");
  json_object_foreach(random, key, value) if (!secrets_find(&r->api->cache, use->project, key)) api_json_str(&json, key, json_as_text(value));
  api_json_object_end(&json);
  api_json_array(&json, "kept_secrets");
  names_json(r, use, random, true, &json);
  names_json(r, use, use->given, true, &json);
  api_json_array_end(&json);
  api_json_array(&json, "needed_secrets");
  names_json(r, use, use->given, false, &json);
  api_json_array_end(&json);

  AUTO_JSON json_t *volumes = templates_kept_volumes(&r->api->cache, use->project, set);
  api_json_array(&json, "kept_volumes");
  json_each(volume, volumes) {
    api_json_str(&json, NULL, json_as_text(volume));
  }
  api_json_array_end(&json);

  struct err ignored;
  AUTO(connection_fini) struct connection connection = {0};
  bool is_database = set->service_count == 1 && connection_of_service(set->services[0], &connection, &ignored) == 0;
  api_json_str(&json, "connection_url", is_database ? connection.url : "");
  api_json_str(&json, "connection_variable", is_database ? connection.variable : "");
  api_reply_end(r);
}

/* keys: those that the body may have, with a space before and after each; # before one that is a number. */
static int check_body(struct api_request *r, const char *keys, struct err *err) {
  const char *key, *project = json_text(r->json, "project");
  json_t *value;
  json_object_foreach(r->json, key, value) {
    char *word = xasprintf(json_is_integer(value) ? " #%s " : " %s ", key);
    bool known = !strpbrk(key, " #") && strstr(keys, word) && (json_is_integer(value) || json_is_string(value));
    free(word);
    if (!known)
      return err_set(err, ERR_INVALID, "`%.64s`: unknown key or wrong value type: see /api/v1/openapi.json", key);
  }
  if (!spec_name_valid(project))
    return err_set(err, ERR_INVALID, "`project`: expected 1 to 63 lowercase letters, digits and hyphens");
  return api_request_sees(r, project)
             ? 0
             : err_set(err, ERR_DENIED, "%s %s has no access to project %s", api_principal_noun(&r->who), r->who.name, project);
}

static void answer(struct api_request *r, const char *keys, int (*write)(struct api_request *r, struct use *use, struct err *err)) {
  struct use use = {json_text(r->json, "project"), BUF_INIT(TEXT_MAX), allocated(json_object()), allocated(json_object())};
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  struct err err;
  json_t *random = NULL;
  api_audit_skip(r);
  int rc = check_body(r, keys, &err) < 0 || write(r, &use, &err) < 0 ? -1 : add_text(use.files, "service.toml", &use.text, &err);
  if (rc == 0 && spec_parse_services("service.toml", buf_str(&use.text), use.text.len, use.project, &set, &faults) < 0)
    api_fail_faults(r, ERR_INVALID, &faults);
  else if (rc < 0 || !(random = template_random_secrets(&set, use.given, &err)))
    api_fail(r, &err);
  else
    reply_files(r, &use, &set, random);
  json_decref(random);
  json_decref(use.files);
  json_decref(use.given);
  buf_free(&use.text);
  spec_faults_free(&faults);
  spec_set_free(&set);
}

/* A name of this machine gets no certificate, and programs redirect to the address that they are told. */
static void write_local_address(const struct api *api, const char *domain, struct buf *text) {
  const Model__ClusterSpec *cluster = api_settings(&api->cache);
  const char *last = strrchr(domain, '.');
  unsigned port = cluster->has_http_port ? cluster->http_port : api->config->port_http;
  if (!last || strcmp(last, ".localhost") != 0)
    return;
  char *url = port == 80 ? xstrdup("http://" TEMPLATE_DOMAIN) : xasprintf("http://" TEMPLATE_DOMAIN ":%u", port);
  template_replace(text, "https://" TEMPLATE_DOMAIN, url);
  template_replace(text, "= \"https\"", "= \"http\"");
  free(url);
}

static int write_application(struct api_request *r, struct use *use, struct err *err) {
  const char *domain = json_text(r->json, "domain");
  if (!template_takes_domain(domain))
    return err_set(err, ERR_INVALID, "`domain`: expected a domain, like blog.example.com");
  if (template_read("", r->param, &use->text, err) < 0)
    return -1;
  write_local_address(r->api, domain, &use->text);
  template_replace(&use->text, TEMPLATE_DOMAIN, domain);
  return 0;
}

void api_post_template(struct api_request *r) {
  answer(r, " project domain ", write_application);
}

/* One that is out of range becomes 0, which no check accepts. */
static unsigned number_of(const json_t *body, const char *key, unsigned otherwise) {
  json_int_t number = json_int(body, key);
  return !json_object_get(body, key) ? otherwise : number > 0 && number < 100 ? (unsigned)number : 0;
}

static int write_database(struct api_request *r, struct use *use, struct err *err) {
  const struct postgres_wish wish = {.project = use->project,
                                     .name = json_text(r->json, "name"),
                                     .members = number_of(r->json, "replicas", 1),
                                     .major = number_of(r->json, "major", POSTGRES_DEFAULT_MAJOR),
                                     .archive = json_text_or_null(r->json, "archive"),
                                     .region = json_text_or_null(r->json, "region")};
  if (!wish.archive && !json_object_get(r->json, "replicas") && !json_object_get(r->json, "major"))
    return database_text(r->param, wish.name, &use->text, err);
  if (strcmp(r->param, "postgres") != 0)
    return err_set(err, ERR_INVALID,
                   "`replicas`, `archive` and `major` apply only to postgres; use `replicate` to keep a standby copy of any volume");
  if (postgres_check_wish(&wish, err) == 0 && postgres_text(&wish, &use->text, use->given, err) == 0)
    return add_image_files(wish.name, use->files, err);
  if (strncmp(err->msg, "--", 2) == 0) /* the keys are named like the options */
    memmove(err->msg, err->msg + 2, strlen(err->msg + 2) + 1);
  return -1;
}

void api_post_database_template(struct api_request *r) {
  answer(r, " project name #replicas #major archive region ", write_database);
}
