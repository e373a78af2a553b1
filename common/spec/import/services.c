/* A service of Docker Compose becomes one of orca, a job, or a sidecar. */
#include <stddef.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/import/importer.h"
#include "common/spec/spec_table.h"
#include "common/yaml/yaml_read.h"

#define SERVICES_MAX 1000
#define JOB_RETRIES 10 /* in place of Compose's endless ones */

static void map_environment(struct mapping *m) {
  tree_each(e, take(m, m->service, "environment")) {
    m->at = e->value;
    if (tree_text(e->value))
      put_in(m, "env", e->key, secret_text(m, e->value, e->key));
    else
      hint_omitted_variable(m, e->key);
  }
}

static void map_commands(struct mapping *m) {
  const struct tree_node *words = take(m, m->service, "entrypoint");
  if (words)
    put(m, "entrypoint", words->count ? command_words(m, words) : json_pack("[s]", ""));
  if (tree_count(words = take(m, m->service, "command")))
    put(m, "command", command_words(m, words));
}

static void map_replicas(struct mapping *m) {
  const struct tree_node *deploy = take(m, m->service, "deploy"), *off = take(m, m->service, "off");
  const char *mode = take_text(m, deploy, "mode"), *scale = take_text(m, m->service, "scale"), *replicas = take_text(m, deploy, "replicas");
  long count = 1;
  take(m, m->service, "profiles");
  if ((replicas || scale) && !compose_integer(scale ? scale : replicas, 0, 1000000, &count))
    note_refused(m, m->at, "replicas", "invalid replica count", "use a whole number");
  if (off) {
    count = 0;
    note_changed(m, off, "profiles", "a service in an inactive profile has no instances",
                 "start it with `orcactl scale NAME 1`, or import with --profile NAME");
  }
  if (!off && mode && strncmp(mode, "global", 6) == 0)
    put(m, "replicas", json_string("per-node"));
  else if (count != 1)
    put(m, "replicas", json_integer(count));
}

/* The service that stands for this one: a sidecar starts and is ready with its host. */
static const char *standing_for(const struct importer *im, const char *service) {
  const char *host = sidecar_host(im, service);
  return host ? host : service;
}

/* Compose waits for no service without instances. */
static bool has_no_instance(const struct importer *im, const char *name) {
  const struct tree_node *service = tree_get(tree_get(im->root, "services"), name), *scale = tree_get(service, "scale");
  return tree_is(scale ? scale : tree_get(tree_get(service, "deploy"), "replicas"), "0");
}

static void map_dependencies(struct mapping *m) {
  tree_each(e, take(m, m->service, "depends_on")) {
    const char *condition = take_text(m, e->value, "condition"), *other = standing_for(m->im, e->key);
    bool started = !condition || strcmp(condition, "service_started") == 0;
    take(m, e->value, "required");
    if (take_flag(m, e->value, "restart"))
      note_changed(m, e->value, "depends_on",
                   say(m, "the service is not restarted when %s is replaced; the dependency keeps its name and IP address", e->key),
                   "if the application cannot reconnect, set `anchor` and `restart_with_anchor` in x-orca");
    m->at = e->value;
    if (!started && strcmp(condition, "service_healthy") != 0 && strcmp(condition, "service_completed_successfully") != 0)
      note_refused(m, e->value, "depends_on", "unknown condition", "use service_started, service_healthy or service_completed_successfully");
    else if (strcmp(other, standing_for(m->im, m->there)) != 0 && !has_no_instance(m->im, e->key))
      put_item_once(m, started ? "starts_after" : "depends_on", json_string(import_name(&m->im->tree, other)));
  }
}

static void map_restart(struct mapping *m) {
  const struct tree_node *policy = take(m, take(m, m->service, "deploy"), "restart_policy");
  const char *text = take_text(m, m->service, "restart"), *condition = take_text(m, policy, "condition");
  const char *attempts = take_text(m, policy, "max_attempts");
  text = condition ? condition : text ? text : policy || !m->im->of_compose ? "any" : NULL;
  attempts = text && strncmp(text, "on-failure:", 11) == 0 ? text + 11 : attempts;
  bool never = text && (strcmp(text, "no") == 0 || strcmp(text, "none") == 0 || strcasecmp(text, "false") == 0);
  bool always = text && (strcmp(text, "always") == 0 || strcmp(text, "unless-stopped") == 0 || strcmp(text, "any") == 0);
  long limit = 0;
  compose_integer(attempts, 1, 1000, &limit);
  if (text && !never && !always && strncmp(text, "on-failure", 10) != 0)
    note_refused(m, m->at, "restart", "unknown restart policy", "use no, always, on-failure or unless-stopped");
  else if (m->is_job && text && !never)
    put(m, "retries", json_integer(limit ? limit : JOB_RETRIES));
  else if (!m->is_job && !always)
    put(m, "restart", json_string(never ? "never" : "on-failure"));
  if (!m->is_job && !never && (limit || take(m, policy, "delay") || take(m, policy, "window")))
    note_changed(m, m->at, "restart", "the container is restarted indefinitely, with exponential backoff", "a crash loop triggers an alert");
  take_all(m, policy, "delay window");
}

/* Leaves out what only a service has. */
static void finish_job(struct mapping *m) {
  static const char harmless[] = " aliases port readiness deploy wait_for_ports names_before_ready image_healthcheck ";
  const char *key;
  json_t *value;
  void *next;
  json_object_foreach_safe(m->out, next, key, value) {
    const struct spec_key *ours = spec_find_key(&spec_service_table, key);
    if (!ours || !(ours->flags & SPEC_OF_SERVICE))
      continue;
    if (!strstr(harmless, say(m, " %s ", key)))
      note_left_out(m, m->service, key, "this service runs as a job because others wait for it to complete, and jobs do not support this key",
                    "it was ignored");
    json_object_del(m->out, key);
  }
}

static void map_service(struct mapping *m) {
  map_image(m);
  map_commands(m);
  map_replicas(m);
  map_coolify_addresses(m);
  map_labels(m);
  map_ports(m);
  map_dependencies(m);
  map_networks(m);
  map_restart(m);
  map_options(m);
  map_volumes(m);
  map_files(m);
  map_resources(m);
  map_deploy(m);
  map_health(m);
}

/* ---- the project ---- */

static void find_jobs(struct importer *im) {
  tree_each(service, tree_get(im->root, "services")) {
    if (tree_get(tree_get(service->value, "x-orca"), "schedule"))
      tree_set(&im->tree, im->jobs, service->key, service->value);
    tree_each(e, tree_get(service->value, "depends_on")) {
      if (tree_is(tree_get(e->value, "condition"), "service_completed_successfully") && !has_no_instance(im, e->key))
        tree_set(&im->tree, im->jobs, e->key, e->value);
    }
  }
}

static void begin_service(struct importer *im, const struct tree_entry *e, struct mapping *m) {
  *m = (struct mapping){.im = im,
                        .service = e->value,
                        .there = e->key,
                        .name = import_name(&im->tree, e->key),
                        .is_job = tree_get(im->jobs, e->key) != NULL,
                        .out = json_object(),
                        .places = json_object(),
                        .networks = tree_new(&im->tree, TREE_MAP, NULL),
                        .at = e->value};
  put(m, "name", json_string(m->name));
  json_object_set(m->places, "", json_object_get(m->places, "name"));
  map_environment(m); /* of all services before any command, in which its secrets are looked for */
}

static void add_to_project(struct mapping *m) {
  struct import_project *out = m->im->out;
  if (json_object_get(out->places, m->name)) {
    note_refused(m, m->service, "name", say(m, "another service also maps to the orca name %s", m->name), "rename one of them");
    return;
  }
  if (m->im->compose.input->lenient && !keep_accepted(m))
    return;
  json_array_append(m->is_job ? out->jobs : out->services, m->out);
  json_object_set(out->places, m->name, m->places);
}

/* `x-orca` can remove the keys by which spec_keeps_image_volume() recognizes a Compose service. To always set the key would replace the containers
 * of unchanged files after an upgrade. */
static void keep_image_volumes(struct mapping *m) {
  if (!m->im->of_compose || m->is_job || sidecar_host(m->im, m->there))
    return;

  bool has_probe = json_object_get(m->out, "readiness") || json_object_get(m->out, "startup") || json_object_get(m->out, "health");
  bool on_host = strcmp(json_text(m->out, "network"), "host") == 0;
  bool recognized = json_flag(m->out, "names_before_ready") || json_object_get(m->out, "wait_for_ports") || (on_host && has_probe);
  if (!recognized && !json_object_get(m->out, "keep_image_volumes"))
    put(m, "keep_image_volumes", json_true());
}

static void map_all(struct importer *im, struct mapping *all, size_t count) {
  const struct tree_node *services = tree_get(im->root, "services");
  for (size_t i = 0; i < count && !im->tree.too_large; i++)
    map_service(&all[i]);
  map_links(all, count);
  for (size_t i = 0; i < count && !im->tree.too_large; i++) {
    if (all[i].is_job)
      finish_job(&all[i]);
    map_own_keys(&all[i]);
    keep_image_volumes(&all[i]);
    note_left_over(&all[i]);
  }
  for (size_t i = 0; i < count && !im->tree.too_large; i++) {
    const char *host = sidecar_host(im, all[i].there);
    if (host)
      make_sidecar(&all[i], &all[tree_find(services, host) - services->entries]);
  }
  for (size_t i = 0; i < count && !im->tree.too_large; i++) {
    if (sidecar_host(im, all[i].there))
      continue;
    map_runtime(&all[i]);
    add_to_project(&all[i]);
  }
  note_runtime_differences(all, count);
  note_left_over(&(struct mapping){.im = im, .there = ""});
}

/* The name in orca of the service that gets the keys of a Compose service. "*": possibly several; NULL: none. */
static const char *deployed_name(const struct importer *im, const struct mapping *all, const char *service) {
  if (strcmp(service, "*") == 0 || tree_get(im->compose.extended, service))
    return "*";

  const struct tree_node *services = tree_get(im->root, "services");
  const char *host = sidecar_host(im, service);
  const struct tree_entry *entry = tree_find(services, host ? host : service);
  return entry ? json_text(all[entry - services->entries].out, "name") : NULL;
}

static void hint_undefined(struct importer *im, const struct mapping *all) {
  tree_each(use, im->compose.undefined) {
    const char *service = use->value->text, *name = deployed_name(im, all, service);
    if (name && !im->tree.too_large)
      secret_hint(im, "undefined", tree_printf(&im->tree, "%s%s", name, use->key + strlen(service)));
  }
}

int map_services(struct importer *im, const struct tree_node *root) {
  im->root = tree_clone(&im->tree, root); /* so that what one service takes of shared nodes stays untaken for others */
  const struct tree_node *services = tree_get(im->root, "services");
  size_t count = tree_count(services);
  if (count > SERVICES_MAX)
    return err_set(im->compose.err, ERR_TOO_LARGE, "the project has more than %d services: split it into several", SERVICES_MAX);
  struct mapping *all = xcalloc(count, sizeof *all);
  find_jobs(im);
  find_folders(im);
  find_middlewares(im);
  for (size_t i = 0; i < count; i++)
    begin_service(im, &services->entries[i], &all[i]);
  map_all(im, all, count);
  secret_provide_short_names(im);
  hint_undefined(im, all);
  for (size_t i = 0; i < count; i++) {
    json_decref(all[i].out);
    json_decref(all[i].places);
  }
  free(all);
  if (im->failed)
    return -1;
  if (json_array_size(im->out->services) || json_array_size(im->out->jobs) || im->tree.too_large)
    return 0;
  const json_t *why = json_array_get(im->out->notes, json_array_size(im->out->notes) - 1);
  return err_set(im->compose.err, ERR_INVALID, "no services remain%s%s", why ? ": " : ": check that their profiles are enabled",
                 json_text(why, "meaning"));
}

int map_foreign_services(struct importer *im, const struct tree_node *root) {
  root = root ? compose_long_form(&im->compose, root) : NULL;
  return root ? map_services(im, root) : -1;
}

/* ---- Compose files ---- */

static const char *missing_variable(struct compose *c, const char *name, bool required, enum variable_state *state) {
  struct importer *im = (struct importer *)((char *)c - offsetof(struct importer, compose));
  const char *value = coolify_variable(im, name, state);
  if (!value && required && (c->input->lenient || secret_by_name(name)))
    *state = VARIABLE_REQUIRED;
  return value;
}

static void note_variables(struct importer *im) {
  struct compose *c = &im->compose;
  tree_each(e, c->unset) {
    bool required = *e->value->text, secret = secret_by_name(e->key);
    if (secret && (required || !c->input->lenient))
      compose_note(c, e->value, "", e->key, false,
                   required ? "this required variable is not set, so the project secret with the same name is used"
                            : "this variable is not set, so it is empty unless the project has a secret with this name",
                   "set it in the environment or in .env");
    else if (!required && !c->input->lenient)
      compose_note(c, e->value, "", e->key, false, "this variable is not set, so it is empty unless it was deployed as a secret",
                   "set it in the environment or in .env");
    else
      compose_note(c, e->value, "", e->key, false,
                   required ? "this required variable is not set" : "this variable is not set, and defaults to an empty string",
                   required ? "set it in the environment of `orcactl deploy`" : "set it in the environment or in .env");
  }
  if (im->generated->count)
    compose_note(c, NULL, "", im->generated->entries[0].key, false, "variables of this kind get random values, as in Coolify",
                 "the values are stored as project secrets");
}

bool import_compose_is_for_orca(const struct file_source *source, const char *file) {
  struct buf text = BUF_INIT(YAML_FILE_MAX);
  bool has = file_source_read_text(source, file, &text, NULL) == 0 && strstr(buf_str(&text), "x-orca");
  buf_wipe(&text);
  return has;
}

int import_compose_name(const struct compose_input *input, char ret[64], struct err *err) {
  AUTO(import_project_free) struct import_project project = {0};
  struct importer im;
  importer_start(&im, input, &project, err);

  const char *name = compose_load_name(&im.compose);
  if (!name)
    return importer_end(&im, -1);

  importer_name(&im, name);
  memcpy(ret, project.name, sizeof project.name);
  return importer_end(&im, 0);
}

int import_compose(const struct compose_input *input, struct import_project *ret, struct err *err) {
  struct importer im;
  importer_start(&im, input, ret, err);
  im.of_compose = true;
  im.compose.missing = missing_variable;
  const struct tree_node *root = compose_load(&im.compose);
  if (root) {
    importer_name(&im, im.compose.name);
    note_variables(&im);
    ret->has_layer = im.compose.has_layer;
    ret->inactive = allocated(json_array());
    tree_each(e, im.compose.inactive) json_array_append_new(ret->inactive, json_string(import_name(&im.tree, e->key)));
  }
  return importer_end(&im, root ? map_services(&im, root) : -1);
}
