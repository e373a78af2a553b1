/* Limits, `deploy`, and health checks. */
#include <string.h>

#include "common/json.h"
#include "common/spec/import/importer.h"

#define DOCKER_CHECK_SECONDS 30 /* its default interval and timeout */
#define PORT_WAIT "30s"
#define DEPLOY_TIMEOUT_MS 300000

/* ---- resources ---- */

/* Compose has two spellings of most limits. */
static const char *either(struct mapping *m, const struct tree_node *map, const char *key, const char *of_service) {
  const char *a = take_text(m, m->service, of_service), *b = take_text(m, map, key);
  return b ? b : a;
}

static bool put_size(const struct mapping *m, const char *key, const char *text) {
  int64_t bytes;
  bool has = compose_bytes(text, &bytes) && bytes > 0;
  put_in(m, "resources", key, has ? size_text(bytes) : NULL);
  return has;
}

static bool put_cores(const struct mapping *m, const char *key, double cores) {
  put_in(m, "resources", key, cores > 0 ? json_real((double)(int64_t)((cores < 1e6 ? cores : 1e6) * 1000 + 0.5) / 1000) : NULL);
  return cores > 0;
}

static void put_integer(const struct mapping *m, const char *key, const char *text, long least) {
  long n;
  put_in(m, "resources", key, compose_integer(text, least, INT32_MAX, &n) ? json_integer(n) : NULL);
}

static double cores_of(struct mapping *m, const struct tree_node *limits) {
  double cores = 0, quota = 0, period = 100000;
  compose_number(take_text(m, m->service, "cpu_period"), &period);
  if (compose_number(take_text(m, m->service, "cpu_quota"), &quota) && period > 0)
    cores = quota / period;
  compose_number(either(m, limits, "cpus", "cpus"), &cores);
  return cores;
}

static void put_gpus(struct mapping *m, const struct tree_node *request, const char *key) {
  size_t named = tree_count(take(m, request, "device_ids"));
  long count = named ? (long)named : 1;
  if (!compose_integer(take_text(m, request, "count"), 1, 64, &count))
    note_changed(m, request, key, say(m, "each instance reserves %ld of its node's GPUs", count),
                 "set `count`, and declare each node's GPUs under [[node.gpus]] in cluster.toml");
  take_all(m, request, "capabilities driver");
  put_in(m, "resources", "gpu", json_pack("{s:i}", "count", (int)count));
}

static void map_gpus(struct mapping *m, const struct tree_node *reservations) {
  const struct tree_node *gpus = take(m, m->service, "gpus");
  if (gpus)
    put_gpus(m, gpus->type == TREE_LIST && gpus->count ? gpus->entries[0].value : gpus, "gpus");
  tree_each(e, take(m, reservations, "devices")) {
    bool is_gpu = tree_is(tree_get(e->value, "driver"), "nvidia");
    tree_each(capability, tree_get(e->value, "capabilities")) is_gpu |= tree_is(capability->value, "gpu");
    if (is_gpu)
      put_gpus(m, e->value, "deploy");
  }
}

void map_resources(struct mapping *m) {
  const struct tree_node *resources = take(m, take(m, m->service, "deploy"), "resources");
  const struct tree_node *limits = take(m, resources, "limits"), *reservations = take(m, resources, "reservations");
  double reserved = 0;
  bool limited = put_size(m, "memory", either(m, limits, "memory", "mem_limit"));
  if (!put_size(m, "memory_request", either(m, reservations, "memory", "mem_reservation")) && limited && m->im->of_compose)
    put_in(m, "resources", "memory_request", json_integer(0));
  limited = put_cores(m, "cpu", cores_of(m, limits));
  compose_number(take_text(m, reservations, "cpus"), &reserved);
  if (!put_cores(m, "cpu_request", reserved) && limited && m->im->of_compose)
    put_in(m, "resources", "cpu_request", json_integer(0));
  const char *swap = take_text(m, m->service, "memswap_limit"), *cpuset;
  if (!put_size(m, "memory_swap", swap) && swap && strcmp(swap, "-1") == 0 && json_object_get(json_object_get(m->out, "resources"), "memory"))
    put_in(m, "resources", "memory_swap", json_integer(-1));
  put_integer(m, "pids", either(m, limits, "pids", "pids_limit"), 1);
  put_integer(m, "swappiness", take_text(m, m->service, "mem_swappiness"), 0);
  put_integer(m, "cpu_shares", take_text(m, m->service, "cpu_shares"), 1);
  if ((cpuset = take_text(m, m->service, "cpuset")))
    put_in(m, "resources", "cpuset", json_string(cpuset));
  map_gpus(m, reservations);
}

/* ---- placement and updates ---- */

static void add_constraint(struct mapping *m, const struct tree_node *item) {
  const char *text = item->text, *equals = strstr(text, "=="), *value = equals ? equals + 2 + strspn(equals + 2, " ") : "";
  const char *key = equals ? tree_copy(&m->im->tree, text, strcspn(text, " =")) : "";
  m->at = item;
  if (strncmp(key, "node.labels.", 12) == 0) {
    if (!json_object_get(json_object_get(m->out, "placement"), "labels"))
      put_in(m, "placement", "labels", json_object());
    json_object_set_new(json_object_get(json_object_get(m->out, "placement"), "labels"), key + 12, json_string(value));
  } else if (strcmp(key, "node.hostname") == 0) {
    put_in(m, "placement", "node", json_string(value));
  } else {
    note_left_out(m, item, "deploy", say(m, "constraint %s is not supported, so the service may run on other nodes", text),
                  "label nodes with `orcactl node label`, and use a label constraint");
  }
}

static void map_update(struct mapping *m, const struct tree_node *update) {
  const char *order = take_text(m, update, "order"), *on_failure = take_text(m, update, "failure_action");
  const char *monitor = take_text(m, update, "monitor"), *delay = take_text(m, update, "delay");
  long n = 1;
  int64_t ms = 0, more = 0;
  char text[32];
  compose_integer(take_text(m, update, "parallelism"), 1, 10000, &n);
  if (order && strcmp(order, "stop-first") == 0) {
    put_in(m, "deploy", "max_surge", json_integer(0));
    put_in(m, "deploy", "max_unavailable", json_integer(n));
  } else if (n > 1) {
    put_in(m, "deploy", "max_surge", json_integer(n));
  }
  if (on_failure && strcmp(on_failure, "rollback") != 0)
    put_in(m, "deploy", "auto_rollback", json_false());
  compose_duration(monitor, &ms);
  compose_duration(delay, &more);
  spec_print_duration((uint64_t)(ms > more ? ms : more), text);
  put_in(m, "deploy", "min_ready", (ms || more) && ms < DEPLOY_TIMEOUT_MS / 2 && more < DEPLOY_TIMEOUT_MS / 2 ? json_string(text) : NULL);
}

void map_deploy(struct mapping *m) {
  const struct tree_node *deploy = take(m, m->service, "deploy"), *placement = take(m, deploy, "placement");
  tree_each(e, take(m, placement, "constraints")) add_constraint(m, e->value);
  const struct tree_node *preferences = take(m, placement, "preferences"), *first = tree_count(preferences) ? preferences->entries[0].value : NULL;
  const char *spread = tree_get_text(first, "spread");
  if (spread && strncmp(spread, "node.labels.", 12) == 0)
    put_in(m, "placement", "spread", json_string(take_text(m, first, "spread") + 12));
  if (tree_is(tree_get(deploy, "endpoint_mode"), "vip"))
    take(m, deploy, "endpoint_mode");
  map_update(m, take(m, deploy, "update_config"));
}

/* ---- health checks ---- */

static long seconds_of(struct mapping *m, const struct tree_node *check, const char *key) {
  int64_t ms;
  return compose_duration(take_text(m, check, key), &ms) && ms ? (long)((ms + 999) / 1000) : DOCKER_CHECK_SECONDS;
}

/* Until it was ready once, an instance just gets no requests. So start_period matters only where it is longer than a rollout would wait. */
static void put_readiness(struct mapping *m, const struct tree_node *check, json_t *words) {
  long retries, interval = seconds_of(m, check, "interval");
  int64_t start_ms;
  put_in(m, "readiness", "exec", words);
  put_in(m, "readiness", "interval_secs", json_integer(interval));
  put_in(m, "readiness", "timeout_secs", json_integer(seconds_of(m, check, "timeout")));
  if (compose_integer(take_text(m, check, "retries"), 1, INT32_MAX, &retries))
    put_in(m, "readiness", "failure_threshold", json_integer(retries < 1000 ? retries : 1000));
  if (compose_duration(take_text(m, check, "start_period"), &start_ms) && start_ms > DEPLOY_TIMEOUT_MS / 2)
    put_in(m, "deploy", "timeout", json_sprintf("%llds", (long long)(start_ms + DEPLOY_TIMEOUT_MS) / 1000));
  take(m, check, "start_interval");
}

void map_health(struct mapping *m) {
  const struct tree_node *check = take(m, m->service, "healthcheck"), *test = take(m, check, "test");
  const struct tree_node *first = tree_count(test) ? test->entries[0].value : NULL;
  const char *path = tree_get_text(m->service, "x-health"); /* of Kamal's proxy */
  put(m, "health", path ? json_string(path) : NULL);
  if (take_flag(m, check, "disable") || tree_is(first, "NONE")) {
    put(m, "image_healthcheck", json_false());
  } else if ((tree_is(first, "CMD") || tree_is(first, "CMD-SHELL")) && test->count > 1) {
    struct tree_node *words = tree_new(&m->im->tree, TREE_LIST, test);
    tree_add(&m->im->tree, words, tree_is(first, "CMD") ? NULL : tree_new_text(&m->im->tree, test, "sh"));
    tree_add(&m->im->tree, words, tree_is(first, "CMD") ? NULL : tree_new_text(&m->im->tree, test, "-c"));
    for (size_t i = 1; i < test->count; i++)
      tree_add(&m->im->tree, words, test->entries[i].value);
    put_readiness(m, check, command_words(m, words));
    return;
  } else if (first) {
    note_refused(m, test, "healthcheck", "this test has no command", "start the list with CMD or CMD-SHELL, followed by the command");
  } else if (tree_count(check) > (size_t)(tree_get(check, "disable") != NULL)) {
    note_changed(m, check, "healthcheck", "the image's health check uses its own timing settings", "also set `test`");
  }
  take_all(m, check, "interval timeout retries start_period start_interval");
  put(m, "wait_for_ports", m->im->of_compose ? json_string(PORT_WAIT) : NULL);
}
