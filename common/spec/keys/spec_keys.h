/* What rows of spec_keys.c need beyond the generic reader: spellings with a form of their own, and rules over several keys (spec_service.c).
 * Inside of common/spec only. */
#ifndef ORCA_COMMON_SPEC_SPEC_KEYS_H
#define ORCA_COMMON_SPEC_SPEC_KEYS_H

#include <stdint.h>

#include "common/spec/spec_table.h"
#include "proto/model.pb-c.h"

/* For tables of rows. */
#define COUNT(a) (sizeof(a) / sizeof *(a))
#define END                                                                                                                                          \
  { NULL, 0, false, false }

#define MS_MAX (INT64_C(365) * 24 * 3600 * 1000)
#define BYTES_MAX (INT64_C(1) << 50)

/* A fault of one key of a table, at that key's value, or at the table when it is not written. */
#define KEY_FAULT(r, table_, key_, ...)                                                                                                              \
  do {                                                                                                                                               \
    size_t mark_ = spec_path_push((r), ".%s", (key_));                                                                                               \
    const struct toml_value *at_ = toml_get((table_), (key_));                                                                                       \
    spec_fault((r), at_ ? at_ : (table_), __VA_ARGS__);                                                                                              \
    spec_path_pop((r), mark_);                                                                                                                       \
  } while (0)

extern const struct spec_table spec_address_table;
extern const struct spec_table spec_ai_table;
extern const struct spec_table spec_alert_rules_table;
extern const struct spec_table spec_assets_table;
extern const struct spec_table spec_build_limits_table;
extern const struct spec_table spec_build_table;
extern const struct spec_table spec_containers_table;
extern const struct spec_table spec_deploy_table;
extern const struct spec_table spec_egress_table, spec_preview_table, spec_compose_table;
spec_check_fn spec_check_egress_target;
extern const struct spec_table spec_forward_table;
extern const struct spec_table spec_gc_table;
extern const struct spec_table spec_log_files_table;
extern const struct spec_table spec_maintenance_table;
extern const struct spec_table spec_mount_table;
extern const struct spec_table spec_node_gpu_table;
extern const struct spec_table spec_oidc_table;
extern const struct spec_table spec_proxy_table;
extern const struct spec_table spec_rebalance_table;
extern const struct spec_table spec_release_table;
extern const struct spec_table spec_scale_table;
extern const struct spec_table spec_standby_table;
extern const struct spec_table spec_update_table;
extern const struct spec_table spec_volume_table;
extern const struct spec_table spec_wasm_table;

spec_read_fn spec_read_replicas, spec_read_strip_prefix, spec_read_ports, spec_read_node_ports, spec_read_domain, spec_read_domains, spec_read_health,
    spec_read_networks, spec_read_volumes, spec_read_mounts, spec_read_services;
spec_read_fn spec_read_token_hash, spec_read_cluster_domain, spec_read_command;
spec_check_fn spec_check_token_value, spec_check_collector; /* the latter: keys_forward.c */
/* spec_options.c and spec_option_words.c */
extern const struct spec_choice spec_host_only[], spec_ipc_modes[], spec_cgroup_modes[];
spec_check_fn spec_check_tmpfs, spec_check_group, spec_check_known_cap, spec_check_security_opt, spec_check_sysctl, spec_check_device_rule,
    spec_check_oci_runtime, spec_check_platform, spec_check_hostname, spec_check_extra_host, spec_check_dns_server, spec_check_search_domain,
    spec_check_dns_option, spec_check_mac, spec_check_cpuset, spec_check_namespace, spec_check_stop_signal, spec_check_container_label;
spec_read_fn spec_read_ulimits, spec_read_memory_swap;
spec_write_fn spec_write_ulimits, spec_write_memory_swap;
void spec_finish_options(struct spec_reader *r, const struct toml_value *table, Model__ServiceSpec *spec);
void spec_finish_sidecar(struct spec_reader *r, const struct toml_value *table, void *target);
void spec_finish_mount_target(struct spec_reader *r, const struct toml_value *table, void *target);
/* Options that do not go with each other, or with the rest of the container. `spec` may be that of spec_sidecar(). */
void spec_check_options(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec);
void spec_check_secret_files(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec);
/* spec_proxy.c */
#define SPEC_TEXT_FILE_MAX ((size_t)32768) /* bytes of a page or certificate that stands in a file */
spec_check_fn spec_check_rate, spec_check_basic_auth, spec_check_error_status, spec_check_http_url, spec_check_answer_header, spec_check_path_pattern,
    spec_check_address_pattern, spec_check_grpc_service, spec_check_fallback, spec_check_client_ca;
spec_read_fn spec_read_text_file, spec_read_error_pages;
void spec_finish_path_rule(struct spec_reader *r, const struct toml_value *table, void *target);
void spec_finish_proxy(struct spec_reader *r, const struct toml_value *table, void *target);
spec_write_fn spec_write_token_hash;
spec_read_fn spec_read_steps;
spec_write_fn spec_write_ports, spec_write_replicas, spec_write_steps;
void spec_finish_scale(struct spec_reader *r, const struct toml_value *table, void *target);
/* What concerns `replicas`, [service.scale] and the strategy of [service.deploy] together. */
void spec_check_scaling(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec);
void spec_finish_identity(struct spec_reader *r, const struct toml_value *table, Model__ServiceSpec *spec);
void spec_check_strategy(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec);
void spec_finish_resources(struct spec_reader *r, const struct toml_value *table, void *target);
void spec_finish_log_files(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec);
void spec_finish_containers(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec);
/* `image` and [service.build]: one of the two. */
void spec_finish_build(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec);
void spec_finish_release(struct spec_reader *r, const struct toml_value *table, void *target);
void spec_finish_deploy(struct spec_reader *r, const struct toml_value *table, void *target);
void spec_finish_probe(struct spec_reader *r, const struct toml_value *table, void *target);
extern const struct spec_table spec_roles_table, spec_checks_table;
void spec_check_roles(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec); /* and checks */
void spec_finish_service(struct spec_reader *r, const struct toml_value *table, void *target);
void spec_finish_job(struct spec_reader *r, const struct toml_value *table, void *target);
void spec_finish_backup_target(struct spec_reader *r, const struct toml_value *table, void *target);
void spec_finish_service_backup(struct spec_reader *r, const struct toml_value *table, void *target);
void spec_check_standby(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec);
const char *spec_check_engine(const char *text);
void spec_check_dump_volume(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec);
void spec_check_excluded_volumes(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec);
void spec_finish_observability(struct spec_reader *r, const struct toml_value *table, void *target);
spec_check_fn spec_check_apprise, spec_check_heartbeat, spec_check_dns_provider, spec_check_dns_variable;
void spec_finish_acme(struct spec_reader *r, const struct toml_value *table, void *target);
void spec_finish_alerts(struct spec_reader *r, const struct toml_value *table, void *target);
void spec_finish_api(struct spec_reader *r, const struct toml_value *table, void *target);
void spec_finish_token(struct spec_reader *r, const struct toml_value *table, void *target);
/* Values, once their references are filled in, become hashes; they are wiped also when they are refused. */
void spec_hash_tokens(struct spec_reader *r, Model__ClusterSpec *cluster);
void spec_finish_cluster_file(struct spec_reader *r, const struct toml_value *table, void *target);
/* Adds the sections that the file has and that are empty. */
void spec_write_empty_sections(struct toml_doc *doc, struct toml_value *tree, const Model__ClusterSpec *cluster);
void spec_finish_git(struct spec_reader *r, const struct toml_value *table, void *target);
void spec_finish_network(struct spec_reader *r, const struct toml_value *table, void *target);
void spec_finish_node(struct spec_reader *r, const struct toml_value *table, void *target);

#endif
