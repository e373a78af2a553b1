/* import: services of other systems become files of the infra directory. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/json.h"
#include "common/spec/spec.h"
#include "orcactl/core/ctl.h"
#include "orcactl/import/engine.h"
#include "orcactl/import/finish.h"
#include "orcactl/import/local_input.h"

/* The Docker volume that has the data of a volume; NULL: none. */
static const char *data_of(const struct import_project *project, const char *volume) {
  json_each(one, project->volumes) if (strcmp(json_text(one, "volume"), volume) == 0) return json_text(one, "from");
  return NULL;
}

/* "NAME:TARGET[:ro]" becomes a table that says where its data is. */
static void take_data(const struct import_project *project) {
  size_t i, v;
  json_t *service, *volume;
  json_array_foreach(project->services, i, service) json_array_foreach(json_object_get(service, "volumes"), v, volume) {
    const char *text = json_string_value(volume), *colon = text ? strchr(text, ':') : NULL;
    char name[128];
    snprintf(name, sizeof name, "%.*s", colon ? (int)(colon - text) : 0, text ? text : "");
    const char *from = data_of(project, name);
    if (!colon || !from)
      continue;
    size_t len = strcspn(colon + 1, ":");
    json_t *table = json_pack("{s:s, s:s%, s:s}", "source", name, "target", colon + 1, len, "copy_from", from);
    if (colon[1 + len])
      json_object_set_new(table, "read_only", json_true());
    json_array_set_new(json_object_get(service, "volumes"), v, table);
  }
  json_array_clear(project->volumes);
}

/* import: of another system's one file; NULL: Compose files. */
static int take_files(struct ctl *ctl, import_file_fn *import) {
  struct local_input local;
  struct import_project project = {0};
  struct err err;
  int rc = local_input_open(&local, ctl, (const char *const *)ctl->argv, import ? 0 : (size_t)ctl->argc, &err);
  local.input.lenient = true;
  if (rc == 0)
    rc = import ? import(&local.input, ctl->argv[0], &project, &err) : import_compose(&local.input, &project, &err);
  int code = rc < 0 ? ctl_fail(ctl, &err) : import_finish(ctl, &local.input, &project);
  import_project_free(&project);
  local_input_close(&local);
  return code;
}

int cmd_import_compose(struct ctl *ctl) {
  return take_files(ctl, NULL);
}

int cmd_import_kamal(struct ctl *ctl) {
  return take_files(ctl, import_kamal);
}

int cmd_import_orbit(struct ctl *ctl) {
  return take_files(ctl, import_orbit);
}

/* ---- from a Docker Engine ---- */

static bool is_named(const struct ctl *ctl, const char *name) {
  for (int i = 0; i < ctl->argc; i++)
    if (strcmp(ctl->argv[i], name) == 0)
      return true;
  return ctl->argc == 0;
}

/* Whether the container belongs to Coolify or Dokploy: by a label, or by the network that they share. */
static bool is_of_system(const json_t *container, const char *system) {
  const json_t *const maps[] = {json_object_get(container, "Labels"), json_object_get(json_object_get(container, "NetworkSettings"), "Networks")};
  const char *key;
  json_t *value;
  for (size_t i = 0; i < 2; i++)
    json_object_foreach((json_t *)(uintptr_t)maps[i], key, value) {
      const char *text = json_string_value(value);
      if (strncmp(key, system, strlen(system)) == 0 || (text && strstr(text, system)))
        return true;
    }
  return false;
}

/* Whether the verb is about this container: orca's own never are, and `import coolify` takes those that Coolify runs, without its own parts. */
static bool is_meant(const struct ctl *ctl, const json_t *container) {
  const char *name = json_string_value(json_array_get(json_object_get(container, "Names"), 0)), *key, *space = strrchr(ctl->command->name, ' '),
             *system = space ? space + 1 : "docker";
  json_t *value;
  json_object_foreach(json_object_get(container, "Labels"), key, value) if (strncmp(key, "orca.", 5) == 0) return false;
  if (!name || !is_named(ctl, name + (*name == '/')))
    return false;
  return strcmp(system, "docker") == 0 || (is_of_system(container, system) && strncmp(name + (*name == '/'), system, strlen(system)) != 0);
}

/* Adds what Docker says of the container and its image to the list of its project. */
static int add_container(const char *socket, const json_t *listed, const char *project, json_t *projects, struct err *err) {
  char path[300];
  snprintf(path, sizeof path, "/containers/%.128s/json", json_text(listed, "Id"));
  json_t *container = engine_get(socket, path, err);
  if (!container)
    return -1;
  snprintf(path, sizeof path, "/images/%.128s/json", json_text(container, "Image"));
  json_t *image = engine_get(socket, path, err); /* it may be gone: then its defaults are written out */
  const json_t *labels = json_object_get(json_object_get(container, "Config"), "Labels");
  const char *name = project ? project : engine_project(labels);
  if (!json_object_get(projects, name))
    json_object_set_new(projects, name, json_array());
  json_array_append_new(json_object_get(projects, name), json_pack("{s:o, s:o}", "container", container, "image", image ? image : json_object()));
  return 0;
}

static const char *engine_socket(const struct ctl *ctl) {
  const char *given = ctl_value(ctl, "docker");
  return given ? given : ENGINE_SOCKET;
}

/* Writes each project. configs: of a swarm; NULL: they are containers. */
static int finish_all(struct ctl *ctl, json_t *projects, const json_t *configs) {
  struct local_input local;
  struct err err;
  const char *name;
  json_t *list;
  int worst = local_input_open(&local, ctl, NULL, 0, &err) < 0 ? ctl_fail(ctl, &err) : CTL_OK;
  local.input.lenient = true;
  json_object_foreach(local.input.source ? projects : NULL, name, list) {
    struct import_project project;
    int rc = configs ? import_swarm(&local.input, name, list, configs, &project, &err) : import_containers(&local.input, name, list, &project, &err);
    if (rc == 0 && !configs)
      take_data(&project);
    int code = rc < 0 ? ctl_fail(ctl, &err) : import_finish(ctl, &local.input, &project);
    if (rc == 0)
      import_project_free(&project);
    worst = worst ? worst : code;
  }
  local_input_close(&local);
  return worst;
}

int cmd_import_docker(struct ctl *ctl) {
  struct err err;
  const char *socket = engine_socket(ctl);
  json_t *containers = engine_get(socket, "/containers/json", &err), *projects = json_object();
  int rc = containers ? 0 : -1;
  json_each(one, containers) if (rc == 0 && is_meant(ctl, one)) rc = add_container(socket, one, ctl_value(ctl, "project"), projects, &err);
  if (rc == 0 && !json_object_size(projects))
    rc = err_set(&err, ERR_NOT_FOUND, "no matching container is running on this machine");
  int code = rc < 0 ? ctl_fail(ctl, &err) : finish_all(ctl, projects, NULL);
  json_decref(containers);
  json_decref(projects);
  return code;
}

int cmd_import_swarm(struct ctl *ctl) {
  struct err err;
  const char *socket = engine_socket(ctl), *given = ctl_value(ctl, "project");
  json_t *services = engine_get(socket, "/services", &err), *configs = services ? engine_get(socket, "/configs", &err) : NULL;
  json_t *projects = json_object();
  int rc = configs ? 0 : -1;
  json_each(one, services) {
    const json_t *spec = json_object_get(one, "Spec");
    const char *project = given ? given : engine_project(json_object_get(spec, "Labels"));
    if (!is_named(ctl, json_text(spec, "Name")))
      continue;
    if (!json_object_get(projects, project))
      json_object_set_new(projects, project, json_array());
    json_array_append(json_object_get(projects, project), one);
  }
  if (rc == 0 && !json_object_size(projects))
    rc = err_set(&err, ERR_NOT_FOUND, "no matching service found in the swarm");
  int code = rc < 0 ? ctl_fail(ctl, &err) : finish_all(ctl, projects, configs);
  json_decref(services);
  json_decref(configs);
  json_decref(projects);
  return code;
}
