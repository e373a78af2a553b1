#include "common/spec/templates/catalogues/template_project.h"

#include <errno.h>
#include <string.h>

#include "common/alloc.h"
#include "common/file.h"
#include "common/json.h"
#include "common/spec/templates/template.h"

#define TEXT_MAX ((size_t)4 << 20)
#define SECRET_MIN 8 /* characters: a shorter value may occur in a text by chance */
#define DOMAINS_FILE "domains.json"

static int write_file(const char *folder, const char *below, const char *text, struct err *err) {
  char *path = path_join(folder, below), *parent = path_join(path, "..");
  mode_t mode = strncmp(text, "#!", 2) == 0 ? 0755 : 0644;
  int rc = file_mkdir_p(parent, 0755, err) < 0 ? -1 : file_write_unsynced(path, text, strlen(text), mode, err);
  free(parent);
  free(path);
  return rc;
}

/* ---- domains ---- */

static void add_once(json_t *keys, const char *list, json_t *text) {
  if (!json_object_get(keys, list))
    json_object_set_new(keys, list, json_array());
  json_each(one, json_object_get(keys, list)) if (json_equal(one, text)) {
    json_decref(text);
    return;
  }
  json_array_append_new(json_object_get(keys, list), text);
}

static void note_domain(json_t *notes, const json_t *domain, const char *meaning, const char *advice) {
  json_array_append_new(notes, json_pack("{s:s, s:i, s:s, s:s, s:o, s:s, s:b}", "file", "", "line", 0, "service", json_text(domain, "service"), "key",
                                         "domains", "meaning",
                                         json_sprintf("%s%s is not served: %s", json_text(domain, "host"), json_text(domain, "path"), meaning),
                                         "advice", advice, "left_out", true));
}

/* A Compose file that goes on top of the template's. */
static json_t *domains_layer(const struct template_use *use, json_t *notes) {
  json_t *services = json_object();
  json_each(domain, use->domains) {
    const char *service = json_text(domain, "service"), *path = json_text(domain, "path");
    json_int_t port = json_int(domain, "port") ? json_int(domain, "port") : 80;
    char *key = xasprintf(" %s:", service), *quoted = xasprintf("%s\":", service);
    const char *compose = use->compose.data ? (const char *)use->compose.data : "";
    bool exists = *service && (strstr(compose, key) || strstr(compose, quoted));
    free(quoted);
    free(key);
    if (exists && !json_object_get(services, service))
      json_object_set_new(services, service, json_pack("{s:{s:I}}", "x-orca", "port", port));
    json_t *keys = json_object_get(json_object_get(services, service), "x-orca");
    if (!exists || json_int(keys, "port") != port) {
      note_domain(notes, domain, exists ? "all of a service's domains route to the same port" : "the template has no such service",
                  "publish the port in `node_ports`");
      continue;
    }
    add_once(keys, "domains", json_string(json_text(domain, "host")));
    add_once(keys, "routes", json_sprintf("%.*s/*", (int)(strlen(path) - (*path && path[strlen(path) - 1] == '/')), path));
  }
  const char *name;
  json_t *service;
  json_object_foreach(services, name, service) {
    json_t *keys = json_object_get(service, "x-orca"), *routes = json_object_get(keys, "routes");
    if (json_array_size(routes) == 1 && strcmp(json_as_text(json_array_get(routes, 0)), "/*") == 0)
      json_object_del(keys, "routes");
  }
  return json_pack("{s:o}", "services", services);
}

/* ---- generated values stay out of the infra directory ---- */

/* The name under which the project keeps the value. */
static const char *secret_name(json_t *secrets, const char *wanted, const char *value) {
  const char *name;
  json_t *known;
  json_object_foreach(secrets, name, known) if (strcmp(json_as_text(known), value) == 0) return name;
  char *other = xasprintf("%.50s_%zu", wanted, json_object_size(secrets));
  name = json_object_get(secrets, wanted) ? other : wanted;
  json_object_set_new(secrets, name, json_string(value));
  name = json_object_iter_key(json_object_iter_at(secrets, name));
  free(other);
  return name;
}

/* Returns whether the text had one. */
static bool hide_in_text(struct import_project *project, json_t *generated, json_t *string) {
  struct buf text = BUF_INIT(TEXT_MAX);
  const char *name;
  json_t *value;
  bool found = false;
  buf_add_str(&text, json_as_text(string));
  json_object_foreach(generated, name, value) {
    if (json_string_length(value) < SECRET_MIN || !strstr(buf_str(&text), json_string_value(value)))
      continue;
    char *reference = xasprintf("${secrets.%s}", secret_name(project->secrets, name, json_string_value(value)));
    template_replace(&text, json_string_value(value), reference);
    free(reference);
    found = true;
  }
  if (found)
    json_string_set(string, buf_str(&text));
  buf_wipe(&text);
  return found;
}

/* A mounted file with a generated value becomes a template. */
static void hide_in_mount(struct template_project *made, const struct template_use *use, json_t *mounts, size_t i) {
  const char *text = json_as_text(json_array_get(mounts, i)), *colon = strchr(text, ':');
  json_t *file = colon ? json_object_getn(made->project.files, text, (size_t)(colon - text)) : NULL;
  json_t *content = json_copy(json_object_get(use->files, json_text(file, "from")));
  if (content && hide_in_text(&made->project, use->generated, content)) {
    json_object_set(file, "content", content);
    json_object_set_new(file, "mode", json_integer(strncmp(json_string_value(content), "#!", 2) == 0 ? 0755 : 0644));
    json_array_set_new(mounts, i, json_pack("{s:s%, s:s, s:b}", "source", text, (size_t)(colon - text), "target", colon + 1, "template", true));
  }
  json_decref(content);
}

static void hide_in_container(struct template_project *made, const struct template_use *use, json_t *keys) {
  json_t *const lists[] = {json_object_get(keys, "command"), json_object_get(keys, "entrypoint"),
                           json_object_get(json_object_get(keys, "readiness"), "exec")};
  const char *name;
  json_t *value;
  json_object_foreach(json_object_get(keys, "env"), name, value) hide_in_text(&made->project, use->generated, value);
  for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
    json_each(word, lists[i]) hide_in_text(&made->project, use->generated, word);
  for (size_t i = 0; i < json_array_size(json_object_get(keys, "mounts")); i++)
    hide_in_mount(made, use, json_object_get(keys, "mounts"), i);
  json_each(sidecar, json_object_get(keys, "containers")) hide_in_container(made, use, sidecar);
}

/* Such as a file in a folder that is mounted as a whole. */
static void note_readable_secrets(struct template_project *made, const struct template_use *use) {
  const char *path, *name;
  json_t *content, *value;
  json_object_foreach(use->files, path, content) {
    char *to = xasprintf("services/%s/%s", made->project.name, path);
    bool has = false;
    json_object_foreach(use->generated, name, value) has |=
        json_string_length(value) >= SECRET_MIN && strstr(json_as_text(content), json_string_value(value));
    if (has && strcmp(path, ".env") != 0 && !json_object_get(json_object_get(made->project.files, to), "content"))
      json_array_append_new(made->project.notes,
                            json_pack("{s:s, s:i, s:s, s:s, s:s, s:s, s:b}", "file", to, "line", 0, "service", "", "key", "content", "meaning",
                                      "this file may contain a generated password", "advice", "keep it out of git", "left_out", false));
    free(to);
  }
}

/* ---- the project ---- */

/* A service without volumes can migrate the database of another, so all services of a stateful application take checkpoints. */
static void enable_checkpoints(json_t *services) {
  bool is_stateful = false;
  json_each(service, services) is_stateful |= json_array_size(json_object_get(service, "volumes")) > 0;
  if (!is_stateful)
    return;

  json_each(service, services) {
    if (!json_object_get(service, "deploy"))
      json_object_set_new(service, "deploy", json_object());
    json_object_update_missing_new(json_object_get(service, "deploy"), json_pack("{s:b}", "checkpoint", true));
  }
}

static int write_folder(struct template_project *made, const struct template_use *use, const json_t *layer, struct err *err) {
  const char *temporary = getenv("TMPDIR"), *path;
  char *folder = xasprintf("%s/orca-template-XXXXXX", temporary && *temporary ? temporary : "/tmp"), *domains = allocated(json_dumps(layer, 0));
  json_t *content;
  int rc = mkdtemp(folder) ? folder_source_open(&made->folder, folder, true, err) : err_errno(err, errno, "%s", folder);
  json_object_foreach(rc == 0 ? use->files : NULL, path, content) if (rc == 0) rc = write_file(folder, path, json_as_text(content), err);
  if (rc == 0)
    rc = write_file(folder, "compose.yaml", use->compose.data ? (const char *)use->compose.data : "", err);
  if (rc == 0)
    rc = write_file(folder, DOMAINS_FILE, domains, err);
  free(domains);
  free(folder);
  return rc;
}

int template_project_make(struct template_project *ret, const struct template_use *use, const char *name, const char *project, struct err *err) {
  *ret = (struct template_project){.folder.fd = -1};
  json_t *notes = json_array(), *layer = domains_layer(use, notes);
  const struct compose_input input = {.source = &ret->folder.source,
                                      .shown = name,
                                      .name = project,
                                      .files = (const char *const[]){"compose.yaml", DOMAINS_FILE, NULL},
                                      .lenient = true};
  int rc = write_folder(ret, use, layer, err) < 0 ? -1 : import_compose(&input, &ret->project, err);
  if (rc == 0) {
    json_array_extend(ret->project.notes, notes);
    json_array_clear(ret->project.volumes); /* there are no earlier ones */
    json_each(service, ret->project.services) hide_in_container(ret, use, service);
    json_each(job, ret->project.jobs) hide_in_container(ret, use, job);
    note_readable_secrets(ret, use);
    enable_checkpoints(ret->project.services);
  }
  json_decref(layer);
  json_decref(notes);
  return rc;
}

void template_project_free(struct template_project *made) {
  if (made->folder.path)
    file_remove_tree(made->folder.path);
  folder_source_close(&made->folder);
  import_project_free(&made->project);
}
