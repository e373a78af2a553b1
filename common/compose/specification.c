/* The keys of https://compose-spec.io/. What no importer applies is SHAPE_ANY, however deep it is. */
#include "common/compose/shape.h"

#define ROWS(...) ((const struct shape[]){__VA_ARGS__, {0}})
#define ONE(...) (&(const struct shape){__VA_ARGS__})
#define KEYS(...) .kind = SHAPE_KEYS, .inner = ROWS(__VA_ARGS__)
#define LIST(...) .kind = SHAPE_LIST, .inner = ONE(__VA_ARGS__)
#define NAMED(...) .kind = SHAPE_NAMED, .inner = ONE(__VA_ARGS__)
#define ANY .kind = SHAPE_ANY
#define TEXT .kind = SHAPE_TEXT
#define PATH .kind = SHAPE_PATH
#define FLAG .kind = SHAPE_FLAG
#define NUMBER .kind = SHAPE_NUMBER
#define BYTES .kind = SHAPE_BYTES
#define DURATION .kind = SHAPE_DURATION
#define PAIRS .kind = SHAPE_PAIRS
#define TEXTS LIST(TEXT), .identity = same_text
#define COMMAND LIST(TEXT), .replaced = true, .keeps_empty = true
#define FILES LIST(KEYS({"source", TEXT}, {"target", TEXT}, {"uid", TEXT}, {"gid", TEXT}, {"mode", NUMBER}), .before = short_source)

// clang-format off
static const struct shape build[] = {
  {"context", TEXT}, {"dockerfile", TEXT}, {"dockerfile_inline", TEXT}, {"args", PAIRS}, {"target", TEXT}, {"secrets", FILES}, {"tags", TEXTS},
  {"labels", PAIRS}, {"additional_contexts", PAIRS}, {"platforms", TEXTS}, {"network", TEXT}, {"no_cache", FLAG}, {"pull", FLAG}, {"privileged", FLAG},
  {"cache_from", ANY}, {"cache_to", ANY}, {"entitlements", ANY}, {"extra_hosts", ANY}, {"isolation", ANY}, {"no_cache_filter", ANY}, {"provenance", ANY},
  {"sbom", ANY}, {"shm_size", ANY}, {"ssh", ANY}, {"ulimits", ANY}, {0}};

static const struct shape update[] = {
  {"parallelism", NUMBER}, {"delay", DURATION}, {"failure_action", TEXT}, {"monitor", DURATION}, {"max_failure_ratio", NUMBER}, {"order", TEXT}, {0}};

static const struct shape device_request[] = {
  {"capabilities", TEXTS}, {"count", TEXT}, {"device_ids", TEXTS}, {"driver", TEXT}, {"options", PAIRS}, {0}};

static const struct shape deploy[] = {
  {"mode", TEXT}, {"endpoint_mode", TEXT}, {"replicas", NUMBER}, {"labels", PAIRS},
  {"update_config", .kind = SHAPE_KEYS, .inner = update}, {"rollback_config", .kind = SHAPE_KEYS, .inner = update},
  {"resources", KEYS({"limits", KEYS({"cpus", NUMBER}, {"memory", BYTES}, {"pids", NUMBER})},
                     {"reservations", KEYS({"cpus", NUMBER}, {"memory", BYTES}, {"generic_resources", ANY},
                                           {"devices", LIST(.kind = SHAPE_KEYS, .inner = device_request)})})},
  {"restart_policy", KEYS({"condition", TEXT}, {"delay", DURATION}, {"max_attempts", NUMBER}, {"window", DURATION})},
  {"placement", KEYS({"constraints", TEXTS}, {"preferences", LIST(KEYS({"spread", TEXT}))}, {"max_replicas_per_node", NUMBER})}, {0}};

static const struct shape healthcheck[] = {
  {"test", COMMAND, .before = short_test}, {"disable", FLAG}, {"interval", DURATION}, {"timeout", DURATION}, {"retries", NUMBER},
  {"start_period", DURATION}, {"start_interval", DURATION}, {0}};

static const struct shape service_network[] = {
  {"aliases", TEXTS}, {"ipv4_address", TEXT}, {"ipv6_address", TEXT}, {"mac_address", TEXT}, {"driver_opts", ANY}, {"gw_priority", ANY},
  {"interface_name", ANY}, {"link_local_ips", ANY}, {"priority", ANY}, {0}};

static const struct shape port[] = {
  {"target", TEXT}, {"published", TEXT}, {"host_ip", TEXT}, {"protocol", TEXT}, {"mode", TEXT}, {"name", TEXT}, {"app_protocol", TEXT}, {0}};

static const struct shape mount[] = {
  {"type", TEXT}, {"source", TEXT}, {"target", TEXT}, {"read_only", FLAG}, {"consistency", TEXT}, {"image", ANY},
  {"bind", KEYS({"propagation", TEXT}, {"create_host_path", FLAG}, {"recursive", TEXT}, {"selinux", TEXT})},
  {"volume", KEYS({"nocopy", FLAG}, {"subpath", TEXT}, {"labels", PAIRS})},
  {"tmpfs", KEYS({"size", BYTES}, {"mode", NUMBER})},
  /* Coolify's */
  {"content", TEXT}, {"mode", NUMBER}, {"is_directory", FLAG}, {"isDirectory", FLAG}, {0}};

static const struct shape service[] = {
  {"build", .kind = SHAPE_KEYS, .inner = build, .before = short_build, .after = complete_build},
  {"command", COMMAND, .before = short_command},
  {"entrypoint", COMMAND, .before = short_command},
  {"configs", FILES, .identity = same_config},
  {"secrets", FILES, .identity = same_secret},
  {"depends_on", NAMED(KEYS({"condition", TEXT}, {"required", FLAG}, {"restart", FLAG})), .before = short_dependencies},
  {"deploy", .kind = SHAPE_KEYS, .inner = deploy},
  {"devices", LIST(KEYS({"source", TEXT}, {"target", TEXT}, {"permissions", TEXT}), .before = short_device), .identity = same_target},
  {"env_file", LIST(KEYS({"path", PATH}, {"format", TEXT}, {"required", FLAG}), .before = short_path), .identity = same_path},
  {"label_file", LIST(PATH)},
  {"extends", KEYS({"service", TEXT}, {"file", PATH}), .before = short_extends},
  {"extra_hosts", TEXTS, .before = short_hosts},
  {"healthcheck", .kind = SHAPE_KEYS, .inner = healthcheck},
  {"logging", KEYS({"driver", TEXT}, {"options", PAIRS})},
  {"networks", NAMED(.kind = SHAPE_KEYS, .inner = service_network)},
  {"ports", LIST(.kind = SHAPE_KEYS, .inner = port, .before = short_port, .after = complete_port), .identity = same_port},
  {"ulimits", NAMED(KEYS({"soft", NUMBER}, {"hard", NUMBER}), .before = short_ulimit, .replaced = true)},
  {"volumes", LIST(.kind = SHAPE_KEYS, .inner = mount, .before = short_volume, .after = complete_volume), .identity = same_target},
  {"annotations", PAIRS}, {"environment", PAIRS}, {"labels", PAIRS}, {"sysctls", PAIRS},
  {"cap_add", TEXTS}, {"cap_drop", TEXTS}, {"device_cgroup_rules", TEXTS}, {"dns", TEXTS}, {"dns_opt", TEXTS}, {"dns_search", TEXTS},
  {"expose", TEXTS}, {"external_links", TEXTS}, {"group_add", TEXTS}, {"links", TEXTS}, {"security_opt", TEXTS},
  {"profiles", TEXTS, .keeps_empty = true}, {"tmpfs", TEXTS}, {"volumes_from", TEXTS},
  {"cgroup", TEXT}, {"cgroup_parent", TEXT}, {"container_name", TEXT}, {"cpuset", TEXT}, {"domainname", TEXT}, {"hostname", TEXT}, {"image", TEXT},
  {"ipc", TEXT}, {"isolation", TEXT}, {"mac_address", TEXT}, {"network_mode", TEXT}, {"pid", TEXT}, {"platform", TEXT}, {"pull_policy", TEXT},
  {"pull_refresh_after", TEXT}, {"restart", TEXT}, {"runtime", TEXT}, {"stop_signal", TEXT}, {"user", TEXT}, {"userns_mode", TEXT}, {"uts", TEXT},
  {"working_dir", TEXT},
  {"attach", FLAG}, {"init", FLAG}, {"oom_kill_disable", FLAG}, {"privileged", FLAG}, {"read_only", FLAG}, {"stdin_open", FLAG}, {"tty", FLAG},
  {"use_api_socket", FLAG},
  {"cpu_count", NUMBER}, {"cpu_percent", NUMBER}, {"cpu_period", NUMBER}, {"cpu_quota", NUMBER}, {"cpu_shares", NUMBER}, {"cpus", NUMBER},
  {"mem_swappiness", NUMBER}, {"oom_score_adj", NUMBER}, {"pids_limit", NUMBER}, {"scale", NUMBER},
  {"mem_limit", BYTES}, {"mem_reservation", BYTES}, {"memswap_limit", BYTES}, {"shm_size", BYTES},
  {"stop_grace_period", DURATION},
  {"blkio_config", ANY}, {"cpu_rt_period", ANY}, {"cpu_rt_runtime", ANY}, {"credential_spec", ANY}, {"develop", ANY}, {"gpus", ANY}, {"models", ANY},
  {"post_start", ANY}, {"pre_start", ANY}, {"pre_stop", ANY}, {"provider", ANY}, {"storage_opt", ANY},
  /* Coolify's */
  {"exclude_from_hc", FLAG}, {0}};

static const struct shape volume[] = {
  {"name", TEXT}, {"driver", TEXT}, {"driver_opts", PAIRS}, {"external", FLAG}, {"labels", PAIRS}, {0}};

static const struct shape network[] = {
  {"name", TEXT}, {"driver", TEXT}, {"driver_opts", PAIRS}, {"external", FLAG}, {"labels", PAIRS}, {"internal", FLAG}, {"attachable", FLAG},
  {"enable_ipv4", FLAG}, {"enable_ipv6", FLAG}, {"ipam", ANY}, {0}};

static const struct shape secret_or_config[] = {
  {"name", TEXT}, {"file", PATH}, {"environment", TEXT}, {"content", TEXT}, {"external", FLAG}, {"labels", PAIRS}, {"driver", TEXT},
  {"driver_opts", PAIRS}, {"template_driver", TEXT}, {0}};

const struct shape shape_of_service = {.kind = SHAPE_KEYS, .inner = service};

static const struct shape project[] = {
  {"name", TEXT}, {"version", ANY}, {"models", ANY},
  {"include", LIST(KEYS({"path", LIST(PATH)}, {"env_file", LIST(PATH)}, {"project_directory", PATH}), .before = short_path)},
  {"services", .kind = SHAPE_NAMED, .inner = &shape_of_service},
  {"volumes", NAMED(.kind = SHAPE_KEYS, .inner = volume, .before = short_external)},
  {"networks", NAMED(.kind = SHAPE_KEYS, .inner = network, .before = short_external)},
  {"configs", NAMED(.kind = SHAPE_KEYS, .inner = secret_or_config, .before = short_external)},
  {"secrets", NAMED(.kind = SHAPE_KEYS, .inner = secret_or_config, .before = short_external)}, {0}};
// clang-format on

const struct shape shape_of_project = {.kind = SHAPE_KEYS, .inner = project};
