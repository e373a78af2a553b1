/* Generates docs/reference/configuration.md from the table of keys. */
#include "common/spec/formats/command_file.h"
#include "common/spec/spec.h"

#include <assert.h>
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "common/spec/formats/spec_spelling.h"

#define TABLE_HEADER "\n| Key | Type | Default | Description |\n|---|---|---|---|\n"

/* Each key of [[service]] and each section of cluster.toml belongs to exactly one topic. */
struct topic {
  const char *title; /* letters and spaces; NULL ends the list */
  const char *keys;  /* each between spaces */
};

static const struct topic service_topics[] = {
    {"Name and project", " name project labels "},
    {"Image and command", " image inherit command entrypoint user workdir pull platform init tty stdin_open build update "},
    {"Environment variables and secrets", " env secret_files secret_files_user secret_files_mode "},
    {"Domains and routing", " domain domains routes strip_prefix tls_cert tls_key proxy "},
    {"Container and published ports", " port host_port extra_ports node_port node_ports "},
    {"Networks and DNS", " network networks aliases names_before_ready internal hostname domainname extra_hosts dns dns_search dns_opt mac_address "},
    {"Health checks", " health wait_for_ports image_healthcheck readiness startup liveness roles checks "},
    {"Dependencies and restarts", " depends_on starts_after restart stop_signal stop_grace on_partition "},
    {"Deploy strategy", " deploy release preview "},
    {"Scaling", " replicas identity scale "},
    {"Resource limits", " resources shm_size ulimits oom_score_adj oom_kill_disable "},
    {"Placement", " placement anchor restart_with_anchor restart_on_anchor_crash anchor_cooldown "},
    {"Storage", " volumes volume mounts tmpfs keep_image_volumes assets logs "},
    {"Backups and replication", " backup standby "},
    {"Security", " privileged devices caps cap_drop read_only group_add security_opt sysctls device_cgroup_rules pid ipc uts cgroup "
                 "userns_mode oci_runtime egress "},
    {"Sidecars", " containers "},
    {"WebAssembly", " runtime module module_sha256 triggers wasm "},
    {"Compose compatibility", " compose "},
    {NULL, NULL},
};

static const struct topic cluster_topics[] = {
    {"Cluster and nodes", " cluster node rebalance "},
    {"HTTPS and reverse proxy", " acme proxy "},
    {"Private networks and floating IPs", " network address overlay "},
    {"Access control", " api project token policy oidc "},
    {"GitOps and builds", " git build "},
    {"Backup schedule and targets", " backup "},
    {"Logs and alerts", " logs observability "},
    {"Upgrades and maintenance", " maintenance update gc "},
    {"AI assistant", " ai "},
    {NULL, NULL},
};

static const char *type_text(const struct spec_key *key) {
  switch (key->kind) {
  case SPEC_STRING:
    return "string";
  case SPEC_INTEGER:
    return key->choices ? "integer or string" : "integer";
  case SPEC_CPU:
    return "number";
  case SPEC_BOOL:
    return "boolean";
  case SPEC_DURATION:
    return "duration";
  case SPEC_SIZE:
    return "size";
  case SPEC_CHOICE:
    return "one of";
  case SPEC_STRINGS:
    return key->max ? "array of integers" : "array of strings";
  case SPEC_MAP:
    return key->max ? "table of limits" : "table of strings";
  case SPEC_TABLE:
    return "table";
  case SPEC_TABLES:
    return "array of tables";
  }
  return "";
}

static void print_range(const struct spec_key *key, struct buf *to) {
  char low[32], high[32];
  if (key->kind == SPEC_CHOICE) {
    for (const struct spec_choice *c = key->choices; c->text; c++)
      if (!c->alias)
        buf_printf(to, "%s `\"%s\"`%s", c == key->choices ? "" : ",", c->text, c->later ? " (not yet)" : "");
    return;
  }
  if (!key->max || key->kind == SPEC_MAP)
    return;
  spec_print_bound(key, key->min, low);
  spec_print_bound(key, key->max, high);
  buf_printf(to, ", %s to %s", low, high);
}

/* A bar would end the cell. */
static void print_cell(const char *text, struct buf *to) {
  for (; *text; text++)
    buf_printf(to, *text == '|' ? "\\%c" : "%c", *text);
}

/* Tables that several others have stand at the first. */
static bool is_printed(const struct spec_table *table, struct buf *to) {
  char heading[128];
  snprintf(heading, sizeof heading, "\n### `%s`\n", table->heading);
  return strstr(buf_str(to), heading);
}

static void print_default(const struct spec_key *key, struct buf *to) {
  const char *text = key->otherwise;
  if (key->flags & SPEC_REQUIRED)
    buf_add_str(to, " | **required** | ");
  else if (!text)
    buf_add_str(to, " | | ");
  else if (*text == '(')
    buf_printf(to, " | %.*s | ", (int)strlen(text) - 2, text + 1);
  else
    buf_printf(to, " | `%s` | ", text);
}

static void print_row(const struct spec_key *key, struct buf *to) {
  char default_text[40];
  const struct spec_key shown = spec_preferred_key(key, default_text);
  buf_printf(to, "| `%s` | %s", shown.name, type_text(&shown));
  print_range(&shown, to);
  print_default(&shown, to);
  print_cell(key->help ? key->help : "", to);

  if (key->unit_ms > 1)
    buf_printf(to, " Must be a whole number of %s.", spec_unit_name(key));
  if (key->unit_ms)
    buf_printf(to, " Alias: `%s` (an integer, in %s).", key->name, spec_unit_name(key));
  else if (key->preferred)
    buf_printf(to, " Alias: `%s`.", key->name);

  if (spec_reach_text(key->reaches))
    buf_printf(to, " *Can access %s.*", spec_reach_text(key->reaches));
  buf_add_str(to, " |\n");
}

static void print_heading(const struct spec_table *table, struct buf *to) {
  buf_printf(to, "\n### `%s`\n\n%s\n", table->heading, table->help);
}

/* A NULL topic has all keys. */
static bool is_in_topic(const struct spec_key *key, const struct topic *topic) {
  char word[64];
  snprintf(word, sizeof word, " %s ", key->name);
  return !topic || strstr(topic->keys, word);
}

static void print_rows(const struct spec_table *table, const struct topic *topic, struct buf *to) {
  buf_add_str(to, TABLE_HEADER);
  for (size_t i = 0; i < table->count; i++)
    if (is_in_topic(&table->keys[i], topic))
      print_row(&table->keys[i], to);
}

static void print_subtables(const struct spec_table *table, const struct topic *topic, struct buf *to) {
  for (size_t i = 0; i < table->count; i++) {
    const struct spec_table *inner = table->keys[i].table;
    bool is_shared = inner && table != &spec_node_file && is_printed(inner, to); /* node.toml has its own [cluster] */
    if (!inner || is_shared || !is_in_topic(&table->keys[i], topic))
      continue;

    print_heading(inner, to);
    print_rows(inner, NULL, to);
    print_subtables(inner, NULL, to);
  }
}

static void assert_one_topic_per_key(const struct spec_table *table, const struct topic *topics) {
  for (size_t i = 0; i < table->count; i++) {
    unsigned topics_of_key = (table->keys[i].flags & SPEC_OF_JOB) != 0;
    for (const struct topic *topic = topics; topic->title; topic++)
      topics_of_key += is_in_topic(&table->keys[i], topic);
    assert(topics_of_key == 1);
  }
}

static void print_topics(const struct spec_table *table, const struct topic *topics, struct buf *to) {
  assert_one_topic_per_key(table, topics);

  for (const struct topic *topic = topics; topic->title; topic++) {
    buf_printf(to, "\n## %s\n", topic->title);
    if (table == &spec_service_table) {
      buf_add_str(to, "\nSet these keys in `[[service]]`.\n");
      print_rows(table, topic, to);
    } else {
      buf_printf(to, "\nSet in `%s`.\n", table->heading);
    }
    print_subtables(table, topic, to);
  }
}

static void print_jobs(struct buf *to) {
  const struct spec_table *table = &spec_job_table;
  buf_add_str(to, "\n## Jobs\n");
  print_heading(table, to);

  buf_add_str(to, TABLE_HEADER);
  for (size_t i = 0; i < table->count; i++)
    if (table->keys[i].flags & SPEC_OF_JOB)
      print_row(&table->keys[i], to);

  const char *separator = "\nA job also accepts these `[[service]]` keys: ";
  for (size_t i = 0; i < table->count; i++) {
    if (table->keys[i].flags & (SPEC_OF_JOB | SPEC_OF_SERVICE))
      continue;
    buf_printf(to, "%s`%s`", separator, table->keys[i].name);
    separator = ", ";
  }
  buf_add_str(to, ".\n");
}

static void print_links(const struct topic *topics, struct buf *to) {
  for (const struct topic *topic = topics; topic->title; topic++) {
    buf_printf(to, "%s[%s](#", topic == topics ? "" : ", ", topic->title);
    for (const char *c = topic->title; *c; c++)
      buf_printf(to, "%c", *c == ' ' ? '-' : tolower((unsigned char)*c));
    buf_add_byte(to, ')');
  }
}

static void print_introduction(struct buf *to) {
  buf_add_str(to, "# Configuration reference\n\n"
                  "<!-- Generated by `make docs` from common/spec/keys. Do not edit. -->\n\n"
                  "This page lists every key in orca's three configuration files. "
                  "For a complete example, see [examples/every-key](../../examples/every-key).\n\n"
                  "| File | Topics |\n|---|---|\n| [service.toml](#servicetoml) | ");
  print_links(service_topics, to);
  buf_add_str(to, ", [Jobs](#jobs) |\n| [cluster.toml](#clustertoml) | ");
  print_links(cluster_topics, to);
  buf_add_str(to, " |\n| [commands.toml](#commandstoml) | Restarts, reboots and syncs that run once");
  buf_add_str(to, " |\n| [node.toml](#nodetoml) | Addresses, directories, store backend and daemon ports of one node |\n");

  buf_add_str(to, "\n## Syntax\n\n"
                  "- Files use TOML 1.0 and UTF-8. Every error is reported with its line and column. Unknown keys are errors.\n"
                  "- Durations are strings such as `\"500ms\"`, `\"30s\"`, `\"5m\"`, `\"1h30m\"` or `\"14d\"`.\n"
                  "- Sizes are strings such as `\"512Mi\"`, `\"1.5Gi\"` or `\"512M\"`, or a number of bytes.\n"
                  "- Some keys have an alias. Set either the key or its alias, not both. Switching between them restarts nothing. "
                  "JSON output and drift reports use the alias. If an older version of orca must read the file, use the alias.\n"
                  "- Docker Compose keys and values with the same meaning, such as `environment` and `restart = \"unless-stopped\"`, "
                  "are accepted. For other Compose keys, the error message gives the equivalent.\n"
                  "- Keys marked *can access* have effects outside their project. "
                  "See [Threat model](threat-model.md#project-scoped-tokens) for who may use them.\n");
}

static void print_file_heading(const struct spec_table *file, struct buf *to) {
  buf_printf(to, "\n## %s\n\n%s\n", file->heading, file->help);
}

int spec_reference_markdown(struct buf *to) {
  print_introduction(to);

  print_file_heading(&spec_service_file, to);
  print_heading(&spec_service_table, to);
  print_topics(&spec_service_table, service_topics, to);
  print_jobs(to);

  print_file_heading(&spec_cluster_file, to);
  print_topics(&spec_cluster_file, cluster_topics, to);

  print_file_heading(&spec_command_file, to);
  print_subtables(&spec_command_file, NULL, to);

  print_file_heading(&spec_node_file, to);
  print_subtables(&spec_node_file, NULL, to);
  return buf_failed(to) ? -1 : 0;
}
