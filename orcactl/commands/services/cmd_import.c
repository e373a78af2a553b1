/* import: services of other systems become files of the infra directory. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/json.h"
#include "common/spec/spec.h"
#include "orcactl/core/ctl.h"
#include "orcactl/import/engine.h"
#include "orcactl/import/write_project.h"
#include "orcactl/terminal/text.h"

static void print_notes(const json_t *notes) {
  if (json_array_size(notes))
    printf("\nWhat differs from before (%zu):\n", json_array_size(notes));
  json_each(one, notes) {
    struct buf line = BUF_INIT((size_t)1 << 20);
    const char *file = json_text(one, "file"), *service = json_text(one, "service");
    long long number = json_int(one, "line");
    buf_printf(&line, "  %s", file);
    if (number)
      buf_printf(&line, ":%lld", number);
    buf_printf(&line, "%s%s%s%s: %s\n      %s\n", *file ? ": " : "", service, *service ? "." : "", json_text(one, "key"), json_text(one, "meaning"),
               json_text(one, "advice"));
    text_print_lines(buf_str(&line));
    buf_free(&line);
  }
}

/* The Docker volume that has the data of a volume; NULL: none. */
static const char *data_of(const struct import_project *project, const char *volume) {
  json_each(one, project->volumes) if (strcmp(json_text(one, "volume"), volume) == 0 && *json_text(one, "from") != '/') return json_text(one, "from");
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
  for (i = json_array_size(project->volumes); i-- > 0;)
    if (*json_text(json_array_get(project->volumes, i), "from") != '/')
      json_array_remove(project->volumes, i);
}

static void print_data(const struct import_project *project) {
  if (json_array_size(project->volumes))
    printf("\nData to take over: write copy_from = \"VOLUME\" below [[service.volumes]] (docs/start/compose.md, \"Data in volumes\"):\n");
  json_each(one, project->volumes) {
    struct buf line = BUF_INIT((size_t)1 << 16);
    buf_printf(&line, "  %s  ->  volume %s of project %s\n", json_text(one, "from"), json_text(one, "volume"), project->name);
    text_print_lines(buf_str(&line));
    buf_free(&line);
  }
}

static void print_next(const struct import_project *project, const char *dir) {
  const char *name;
  json_t *value;
  bool known = false;
  printf("\nNext:\n");
  json_object_foreach(project->secrets, name, value) {
    known |= json_is_string(value);
    if (!json_is_string(value))
      printf("  orcactl secrets set %s -p %s\n", name, project->name);
  }
  if (known)
    printf("  orcactl secrets import -f %s/services/%s/.env -p %s\n", dir, project->name, project->name);
  printf("  orcactl -C %s plan\n", dir);
}

/* Values of secrets stay out of all output. */
static json_t *as_json(const struct import_project *project, json_t *written) {
  json_t *secrets = json_array(), *value;
  const char *name;
  json_object_foreach(project->secrets, name, value) json_array_append_new(secrets, json_string(name));
  return json_pack("{s:s, s:O, s:O, s:O, s:O, s:o, s:O}", "project", project->name, "services", project->services, "jobs", project->jobs, "notes",
                   project->notes, "volumes", project->volumes, "secrets", secrets, "written", written);
}

static int print_dry(const struct ctl *ctl, const struct import_project *project, struct err *err) {
  struct buf text = BUF_INIT((size_t)16 << 20);
  int rc = import_to_toml(project, &text, err);
  if (rc == 0 && ctl->output != CTL_JSON)
    text_print_lines(buf_str(&text));
  buf_free(&text);
  return rc;
}

static void print_faults(const struct import_project *project, const char *dir, const struct buf *faults) {
  struct buf clean = BUF_INIT((size_t)2 << 20), policy = BUF_INIT((size_t)1 << 20);
  json_t *root = json_object_size(project->policy) ? json_pack("{s:O}", "policy", project->policy) : NULL;
  text_clean_lines((const char *)faults->data, &clean);
  fprintf(stderr, "\n`orcactl plan` will refuse this until it is corrected:\n%s", buf_str(&clean));
  buf_reset(&clean);
  if (root && spec_json_to_toml(root, &policy) == 0) {
    text_clean_lines(buf_str(&policy), &clean);
    fprintf(stderr, "\nThe services need this in %s/cluster.toml:\n%s", dir, buf_str(&clean));
  }
  json_decref(root);
  buf_free(&clean);
  buf_free(&policy);
}

/* Writes one project and says what differs. */
static int finish(struct ctl *ctl, const struct import_project *project) {
  struct err err;
  bool dry = ctl_flag(ctl, "dry-run");
  char *dir = import_target_dir(ctl->dir);
  json_t *written = NULL;
  struct buf faults = BUF_INIT((size_t)1 << 20);
  int rc = dry ? print_dry(ctl, project, &err) : import_write(project, dir, ctl_flag(ctl, "force"), &written, &err);
  written = written ? written : json_array();
  if (rc == 0 && !dry)
    import_check(dir, &faults);
  if (rc == 0 && ctl->output == CTL_JSON) {
    json_t *all = as_json(project, written);
    ctl_print_json(ctl, all);
    json_decref(all);
  } else if (rc == 0) {
    json_each(one, written) printf("%s/%s\n", dir, CLEAN(json_as_text(one)));
    print_notes(project->notes);
    print_data(project);
    if (!dry)
      print_next(project, dir);
  }
  if (faults.len)
    print_faults(project, dir, &faults);
  int code = rc < 0 ? ctl_fail(ctl, &err) : CTL_OK;
  buf_free(&faults);
  json_decref(written);
  free(dir);
  return code;
}

int cmd_import_compose(struct ctl *ctl) {
  const char *profiles[CTL_GIVEN_MAX];
  struct import_options options = {.project = ctl_value(ctl, "project"), .profiles = profiles};
  struct import_project project;
  struct err err;
  while (options.profile_count < CTL_GIVEN_MAX && (profiles[options.profile_count] = ctl_value_at(ctl, "profile", options.profile_count)))
    options.profile_count++;
  if (import_compose(&import_disk, &options, (const char *const *)ctl->argv, (size_t)ctl->argc, &project, &err) < 0)
    return ctl_fail(ctl, &err);
  int rc = finish(ctl, &project);
  import_project_free(&project);
  return rc;
}

static int take_file(struct ctl *ctl, import_file_fn *import) {
  const struct import_options options = {.project = ctl_value(ctl, "project")};
  struct import_project project;
  struct err err;
  if (import(&import_disk, &options, ctl->argv[0], &project, &err) < 0)
    return ctl_fail(ctl, &err);
  int rc = finish(ctl, &project);
  import_project_free(&project);
  return rc;
}

int cmd_import_kamal(struct ctl *ctl) {
  return take_file(ctl, import_kamal);
}

int cmd_import_orbit(struct ctl *ctl) {
  return take_file(ctl, import_orbit);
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
  return given ? given : "/run/docker.sock";
}

/* Writes each project. configs: of a swarm; NULL: they are containers. */
static int finish_all(struct ctl *ctl, json_t *projects, const json_t *configs) {
  const struct import_options options = {.project = ctl_value(ctl, "project")};
  const char *name;
  json_t *list;
  int worst = CTL_OK;
  json_object_foreach(projects, name, list) {
    struct import_project project;
    struct err err;
    int rc = configs ? import_swarm(&import_disk, &options, name, list, configs, &project, &err)
                     : import_containers(&import_disk, &options, name, list, &project, &err);
    if (rc == 0 && !configs)
      take_data(&project);
    int code = rc < 0 ? ctl_fail(ctl, &err) : finish(ctl, &project);
    if (rc == 0)
      import_project_free(&project);
    worst = worst ? worst : code;
  }
  return worst;
}

int cmd_import_docker(struct ctl *ctl) {
  struct err err;
  const char *socket = engine_socket(ctl);
  json_t *containers = engine_get(socket, "/containers/json", &err), *projects = json_object();
  int rc = containers ? 0 : -1;
  json_each(one, containers) if (rc == 0 && is_meant(ctl, one)) rc = add_container(socket, one, ctl_value(ctl, "project"), projects, &err);
  if (rc == 0 && !json_object_size(projects))
    rc = err_set(&err, ERR_NOT_FOUND, "no such container runs here");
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
    rc = err_set(&err, ERR_NOT_FOUND, "the swarm has no such service");
  int code = rc < 0 ? ctl_fail(ctl, &err) : finish_all(ctl, projects, configs);
  json_decref(services);
  json_decref(configs);
  json_decref(projects);
  return code;
}
