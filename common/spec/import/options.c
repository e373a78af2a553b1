/* The options of a container that service.toml has under the same name, or nearly. */
#include <string.h>

#include "common/spec/import/importer.h"

enum option_kind { TEXT, FLAG, TEXTS, CAPABILITIES, INTEGER, NAMESPACE };

static const struct {
  const char *key;
  enum option_kind kind;
  const char *ours; /* NULL: the same */
} options[] = {
    {"user", TEXT, NULL},
    {"working_dir", TEXT, "workdir"},
    {"stop_signal", TEXT, NULL},
    {"hostname", TEXT, NULL},
    {"domainname", TEXT, NULL},
    {"mac_address", TEXT, NULL},
    {"platform", TEXT, NULL},
    {"runtime", TEXT, "oci_runtime"},
    {"privileged", FLAG, NULL},
    {"read_only", FLAG, NULL},
    {"init", FLAG, NULL},
    {"tty", FLAG, NULL},
    {"stdin_open", FLAG, NULL},
    {"oom_kill_disable", FLAG, NULL},
    {"oom_score_adj", INTEGER, NULL},
    {"cap_add", CAPABILITIES, "caps"},
    {"cap_drop", CAPABILITIES, NULL},
    {"security_opt", TEXTS, NULL},
    {"group_add", TEXTS, NULL},
    {"dns", TEXTS, NULL},
    {"dns_search", TEXTS, NULL},
    {"dns_opt", TEXTS, NULL},
    {"device_cgroup_rules", TEXTS, NULL},
    {"extra_hosts", TEXTS, NULL},
    {"tmpfs", TEXTS, NULL},
    {"pid", NAMESPACE, NULL},
    {"ipc", NAMESPACE, NULL},
    {"uts", NAMESPACE, NULL},
    {"cgroup", NAMESPACE, NULL},
    {"userns_mode", NAMESPACE, NULL},
};

static json_t *capability(const struct mapping *m, const char *text) {
  char *name = tree_alloc(&m->im->tree, strlen(text) + 1);
  text += strncasecmp(text, "cap_", 4) == 0 ? 4 : 0;
  for (size_t i = 0; text[i]; i++)
    name[i] = text[i] >= 'a' && text[i] <= 'z' ? (char)(text[i] - 'a' + 'A') : text[i];
  return json_string(name);
}

static void map_option(struct mapping *m, const char *key, enum option_kind kind, const char *ours) {
  const struct tree_node *value = take(m, m->service, key);
  long n;
  if (!value || (tree_is(value, "") && !value->uses) || (strcmp(key, "runtime") == 0 && tree_is(value, "runc")))
    return;
  if (kind == NAMESPACE && strchr(value->text, ':')) {
    note_left_out(m, value, key, say(m, "this namespace is not shared with %s", value->text),
                  "containers in an instance share only the network namespace");
  } else if (kind == TEXT || kind == NAMESPACE) {
    json_t *text = plain_text(m, value, key);
    put(m, ours, json_string_length(text) ? json_incref(text) : NULL);
    json_decref(text);
  } else if (kind == FLAG) {
    put(m, ours, tree_is_true(value) ? json_true() : NULL);
  } else if (kind == INTEGER) {
    put(m, ours, compose_integer(value->text, -1000000, 1000000, &n) ? json_integer(n) : json_string(value->text));
  }
  tree_each(e, value) {
    m->at = e->value;
    put_item_once(m, ours, kind == CAPABILITIES ? capability(m, e->value->text) : plain_text(m, e->value, key));
  }
}

static json_t *limit(struct mapping *m, const struct tree_node *limits, const char *key) {
  const char *text = take_text(m, limits, key);
  long n;
  return compose_integer(text, -1, INT64_MAX, &n) ? json_integer(n) : json_string(text ? text : "");
}

static void map_ulimits(struct mapping *m) {
  tree_each(e, take(m, m->service, "ulimits")) {
    json_t *soft = limit(m, e->value, "soft"), *hard = limit(m, e->value, "hard");
    put_in(m, "ulimits", e->key, json_equal(soft, hard) ? json_incref(soft) : json_pack("{s:O, s:O}", "soft", soft, "hard", hard));
    json_decref(soft);
    json_decref(hard);
  }
}

static void map_devices(struct mapping *m) {
  tree_each(e, take(m, m->service, "devices")) {
    const char *source = take_text(m, e->value, "source"), *target = take_text(m, e->value, "target"),
               *rights = take_text(m, e->value, "permissions");
    source = source ? source : "";
    target = target ? target : source;
    if (*source != '/' && strchr(source, '='))
      note_refused(m, e->value, "devices", "CDI device names are not supported", "use the device path, or reserve a GPU in `deploy.resources`");
    else if (rights && strcmp(rights, "rwm") != 0)
      put_item_once(m, "devices", json_sprintf("%s:%s:%s", source, target, rights));
    else
      put_item_once(m, "devices", strcmp(source, target) == 0 ? json_string(source) : json_sprintf("%s:%s", source, target));
  }
}

static void map_logging(struct mapping *m) {
  const struct tree_node *logging = take(m, m->service, "logging");
  const char *driver = take_text(m, logging, "driver");
  bool has_options = tree_count(take(m, logging, "options"));
  if (driver && strcmp(driver, "json-file") != 0 && strcmp(driver, "local") != 0)
    note_left_out(m, logging, "logging", say(m, "logs are stored on the node and are not sent to the %s driver", driver),
                  "to forward logs, use [[logs.forward]] in cluster.toml");
  else if (has_options && is_first_time(m->im, "logging"))
    note_changed(m, logging, "logging", "log rotation is a cluster-wide setting", "configure it under [logs] in cluster.toml");
}

void map_options(struct mapping *m) {
  int64_t number;
  char text[32];
  for (size_t i = 0; i < sizeof options / sizeof *options; i++)
    map_option(m, options[i].key, options[i].kind, options[i].ours ? options[i].ours : options[i].key);
  if (compose_duration(take_text(m, m->service, "stop_grace_period"), &number)) {
    spec_print_duration((uint64_t)number, text);
    put(m, "stop_grace", json_string(text));
  }
  if (compose_bytes(take_text(m, m->service, "shm_size"), &number) && number > 0)
    put(m, "shm_size", size_text(number));
  tree_each(e, take(m, m->service, "sysctls")) if (tree_text(e->value)) put_in(m, "sysctls", e->key, plain_text(m, e->value, "sysctls"));
  map_ulimits(m);
  map_devices(m);
  map_logging(m);
  take_all(m, m->service, "attach develop exclude_from_hc"); /* for the terminal of `compose up`, for `compose watch`, for Coolify's page */
}
