/* `deploy`, limits, probes, and what has no counterpart. */
#include <stdlib.h>
#include <string.h>

#include "orcactl/import/importer.h"

/* ---- resources ---- */

static const struct tree_node *first_of(const struct tree_node *a, const struct tree_node *b) {
  return a ? a : b;
}

/* NULL: it is none, or 0. */
static json_t *size_of(const struct tree_node *value) {
  json_int_t bytes;
  if (!read_bytes(tree_text(value), &bytes) || !bytes)
    return NULL;
  static const char *const units[] = {"", "Ki", "Mi", "Gi"};
  size_t unit = 0;
  for (; unit < 3 && bytes % 1024 == 0; unit++)
    bytes /= 1024;
  return json_sprintf("%" JSON_INTEGER_FORMAT "%s", bytes, units[unit]);
}

static void add_size(const struct mapping *m, const struct tree_node *value, const char *key) {
  json_t *size = size_of(value);
  if (size)
    json_object_set_new(table(m, "resources"), key, size);
}

static void add_gpus(const struct mapping *m, const struct tree_node *devices) {
  for (size_t i = 0; devices && devices->type == TREE_LIST && i < devices->count; i++) {
    const struct tree_node *device = devices->entries[i].value, *capabilities = tree_get(device, "capabilities");
    const char *capability =
        capabilities && capabilities->type == TREE_LIST && capabilities->count ? tree_text(capabilities->entries[0].value) : NULL;
    long count = 1;
    if (!capability || strcmp(capability, "gpu") != 0)
      continue;
    if (!read_number(tree_get_text(device, "count"), 1, 64, &count))
      note(m, device, "deploy", "each instance gets one graphics processor", "write how many in [service.resources.gpu] count");
    json_object_set_new(table(m, "resources"), "gpu", json_pack("{s:i}", "count", (int)count));
  }
}

void map_resources(const struct mapping *m) {
  const struct tree_node *resources = tree_get(tree_get(m->service, "deploy"), "resources");
  const struct tree_node *limits = tree_get(resources, "limits"), *reservations = tree_get(resources, "reservations");
  const char *cpus = tree_text(first_of(tree_get(limits, "cpus"), tree_get(m->service, "cpus")));
  long pids;
  double cpu = cpus ? strtod(cpus, NULL) : 0;
  add_size(m, first_of(tree_get(limits, "memory"), tree_get(m->service, "mem_limit")), "memory");
  add_size(m, first_of(tree_get(reservations, "memory"), tree_get(m->service, "mem_reservation")), "memory_request");
  json_t *shm_size = size_of(tree_get(m->service, "shm_size"));
  if (shm_size)
    json_object_set_new(m->out, "shm_size", shm_size);
  if (cpu > 0)
    json_object_set_new(table(m, "resources"), "cpu", json_real(cpu));
  if (read_number(tree_text(first_of(tree_get(limits, "pids"), tree_get(m->service, "pids_limit"))), 1, 4194304, &pids))
    json_object_set_new(table(m, "resources"), "pids", json_integer(pids));
  add_gpus(m, tree_get(reservations, "devices"));
  if (tree_get(m->service, "gpus"))
    json_object_set_new(table(m, "resources"), "gpu", json_pack("{s:i}", "count", 1));
}

/* ---- placement and updates ---- */

static void add_constraint(const struct mapping *m, const struct tree_node *item) {
  const char *text = tree_text(item), *equals = text ? strstr(text, "==") : NULL;
  if (!equals)
    equals = text;
  size_t len = text ? (size_t)(equals - text) : 0;
  while (len && text[len - 1] == ' ')
    len--;
  const char *key = text ? tree_copy(&m->im->tree, text, len) : "", *value = text ? equals + 2 * (equals != text) : "";
  value += strspn(value, " ");
  if (strncmp(key, "node.labels.", 12) == 0) {
    json_t *placement = table(m, "placement");
    if (!json_object_get(placement, "labels"))
      json_object_set_new(placement, "labels", json_object());
    json_object_set_new(json_object_get(placement, "labels"), key + 12, json_string(value));
  } else if (strcmp(key, "node.hostname") == 0) {
    json_object_set_new(table(m, "placement"), "node", json_string(value));
  } else {
    note(m, item, "deploy", tree_printf(&m->im->tree, "the constraint %s has no counterpart", text ? text : ""),
         "label nodes with `orcactl node label`, and write [service.placement] labels");
  }
}

void map_placement(const struct mapping *m) {
  const struct tree_node *deploy = tree_get(m->service, "deploy"), *placement = tree_get(deploy, "placement");
  const struct tree_node *constraints = tree_get(placement, "constraints"), *preferences = tree_get(placement, "preferences");
  const struct tree_node *update = tree_get(deploy, "update_config");
  const char *order = tree_get_text(update, "order"), *on_failure = tree_get_text(update, "failure_action");
  long n = 1;
  for (size_t i = 0; constraints && constraints->type == TREE_LIST && i < constraints->count; i++)
    add_constraint(m, constraints->entries[i].value);
  const char *spread = preferences && preferences->count ? tree_get_text(preferences->entries[0].value, "spread") : NULL;
  if (spread && strncmp(spread, "node.labels.", 12) == 0)
    json_object_set_new(table(m, "placement"), "spread", json_string(spread + 12));
  if (order && strcmp(order, "stop-first") == 0) {
    read_number(tree_get_text(update, "parallelism"), 1, 10000, &n);
    json_object_set_new(table(m, "deploy"), "max_surge", json_integer(0));
    json_object_set_new(table(m, "deploy"), "max_unavailable", json_integer(n));
  } else if (read_number(tree_get_text(update, "parallelism"), 2, 10000, &n)) {
    json_object_set_new(table(m, "deploy"), "max_surge", json_integer(n));
  }
  if (on_failure && strcmp(on_failure, "pause") == 0)
    json_object_set_new(table(m, "deploy"), "auto_rollback", json_false());
}

/* ---- probes ---- */

static void add_seconds(const struct mapping *m, const struct tree_node *check, const char *key, const char *ours) {
  long seconds;
  if (read_seconds(tree_get_text(check, key), &seconds))
    json_object_set_new(table(m, "readiness"), ours, json_integer(seconds > 0 ? seconds : 1));
}

/* start_period needs no counterpart: until it was ready once, an instance just gets no requests. */
void map_health(const struct mapping *m) {
  const struct tree_node *check = tree_get(m->service, "healthcheck"), *test = tree_get(check, "test");
  const char *first = test && test->type == TREE_LIST && test->count ? tree_text(test->entries[0].value) : NULL;
  const char *script = tree_text(test), *path = tree_get_text(m->service, "x-health"); /* of Kamal's proxy */
  json_t *words = NULL;
  long retries;
  if (path)
    put(m, "health", json_string(path));
  if (tree_is_true(tree_get(check, "disable")) || (first && strcmp(first, "NONE") == 0)) {
    note(m, check, "healthcheck", "a check of the image cannot be switched off", "write a [service.readiness] that passes");
    return;
  }
  if (script) {
    words = shell_words(m, script);
  } else if (first && strcmp(first, "CMD-SHELL") == 0 && test->count > 1 && tree_text(test->entries[1].value)) {
    words = shell_words(m, test->entries[1].value->text);
  } else if (first && strcmp(first, "CMD") == 0) {
    struct tree_node *command = tree_new(&m->im->tree, TREE_LIST, test);
    for (size_t i = 1; i < test->count; i++)
      tree_add(&m->im->tree, command, test->entries[i].value);
    words = command_words(m, command, "healthcheck");
  }
  if (!words)
    return;
  json_object_set_new(table(m, "readiness"), "exec", words);
  add_seconds(m, check, "interval", "interval_secs");
  add_seconds(m, check, "timeout", "timeout_secs");
  if (read_number(tree_get_text(check, "retries"), 1, 1000, &retries))
    json_object_set_new(table(m, "readiness"), "failure_threshold", json_integer(retries));
}

/* ---- the rest ---- */

static const struct {
  const char *key, *meaning, *advice; /* meaning NULL: nothing is lost */
} others[] = {
    {"cap_drop", "took capabilities away", "not supported yet: the container keeps Docker's usual ones"},
    {"dns", "named DNS servers", "not supported yet: the node's own are asked"},
    {"dns_search", "completed short names", "write names in full"},
    {"extra_hosts", "gave names to addresses", "not supported yet: write the addresses, or names that DNS knows"},
    {"external_links", "named containers of other projects", "write [[network]] in cluster.toml, which projects share"},
    {"links", "gave services further names", "write `aliases` in the service that is meant"},
    {"group_add", "added groups to the user", "not supported yet: write `user` with the group that is needed"},
    {"init", "ran a small init process", "not supported yet: an image that leaves zombies needs tini"},
    {"ipc", "shared memory with others", "not supported yet"},
    {"pid", "showed other processes", "not supported yet"},
    {"uts", "shared the host's name", "not supported yet"},
    {"platform", "chose a processor's architecture", "write [service.placement] labels"},
    {"read_only", "made the container's files read-only", "not supported yet: they can be written"},
    {"security_opt", "changed seccomp, AppArmor or privileges", "not supported yet: Docker's defaults hold"},
    {"sysctls", "set kernel parameters", "not supported yet: the node's defaults hold"},
    {"tmpfs", "kept a folder in memory", "not supported yet: it is on disk"},
    {"ulimits", "set limits of processes", "not supported yet: Docker's defaults hold"},
    {"logging", "chose a log driver", "write [logs] in cluster.toml, for all services"},
    {"volumes_from", "took the volumes of another container", "write the same `volumes` here"},
    {"runtime", "chose an OCI runtime", "not supported yet"},
    {"userns_mode", "chose a user name space", "not supported yet"},
    {"cgroup_parent", "chose a cgroup", "not supported yet"},
    {"mac_address", "fixed the MAC address", "not supported yet"},
    {"post_start", "ran commands after the start", "write them into the image's start script, or as [service.release]"},
    {"pre_stop", "ran commands before the stop", "let the program handle the stop signal"},
    {"develop", NULL, NULL},
    {"attach", NULL, NULL},
    {"stdin_open", NULL, NULL},
    {"tty", NULL, NULL},
    {"annotations", NULL, NULL},
    {"memswap_limit", NULL, NULL},
};

void note_losses(const struct mapping *m) {
  static const char mapped[] =
      " image build pull_policy entrypoint command user working_dir deploy scale profiles ports expose depends_on network_mode networks "
      "container_name hostname restart stop_signal stop_grace_period volumes configs secrets privileged devices cap_add environment "
      "mem_limit mem_reservation cpus pids_limit shm_size gpus healthcheck labels extends env_file ";
  for (size_t i = 0; i < m->service->count; i++) {
    const char *key = m->service->entries[i].key;
    const struct tree_node *value = m->service->entries[i].value;
    size_t k = 0;
    bool off = value->type == TREE_NULL || (tree_text(value) && strcasecmp(value->text, "false") == 0);
    if (off || strncmp(key, "x-", 2) == 0 || strstr(mapped, tree_printf(&m->im->tree, " %s ", key)))
      continue;
    while (k < sizeof others / sizeof *others && strcmp(others[k].key, key) != 0)
      k++;
    if (k == sizeof others / sizeof *others)
      note(m, value, key, "this key has no counterpart", "it was left out");
    else if (others[k].meaning)
      note(m, value, key, others[k].meaning, others[k].advice);
  }
}
