/* Keys of service.toml; larger tables stand in other keys_*.c. Order here is the order of printing and of the reference. */
#include <string.h>

#include "common/spec/rules/spec_files.h"

#include "common/spec/keys/option_keys.h"
#include "common/spec/keys/probe_keys.h"

static const struct spec_choice runtimes[] = {{"container", MODEL__RUNTIME__RUNTIME_CONTAINER, false, false},
                                              {"docker", MODEL__RUNTIME__RUNTIME_CONTAINER, false, true},
                                              {"wasm", MODEL__RUNTIME__RUNTIME_WASM, false, false},
                                              END};
static const struct spec_choice replica_modes[] = {
    {"auto", MODEL__REPLICAS_MODE__REPLICAS_AUTO, false, false}, {"per-node", MODEL__REPLICAS_MODE__REPLICAS_PER_NODE, false, false}, END};
static const struct spec_choice restarts[] = {{"always", MODEL__RESTART_POLICY__RESTART_ALWAYS, false, false},
                                              {"on-failure", MODEL__RESTART_POLICY__RESTART_ON_FAILURE, false, false},
                                              {"never", MODEL__RESTART_POLICY__RESTART_NEVER, false, false},
                                              {"unless-stopped", MODEL__RESTART_POLICY__RESTART_ALWAYS, false, true},
                                              {"no", MODEL__RESTART_POLICY__RESTART_NEVER, false, true},
                                              {"onfailure", MODEL__RESTART_POLICY__RESTART_ON_FAILURE, false, true},
                                              END};
static const struct spec_choice partitions[] = {
    {"keep", MODEL__ON_PARTITION__ON_PARTITION_KEEP, false, false}, {"stop", MODEL__ON_PARTITION__ON_PARTITION_STOP, false, false}, END};
static const struct spec_choice pulls[] = {{"if-absent", MODEL__PULL_POLICY__PULL_IF_ABSENT, false, false},
                                           {"always", MODEL__PULL_POLICY__PULL_ALWAYS, false, false},
                                           {"never", MODEL__PULL_POLICY__PULL_NEVER, false, false},
                                           {"if-not-present", MODEL__PULL_POLICY__PULL_IF_ABSENT, false, true},
                                           {"ifnotpresent", MODEL__PULL_POLICY__PULL_IF_ABSENT, false, true},
                                           {"missing", MODEL__PULL_POLICY__PULL_IF_ABSENT, false, true},
                                           END};
static const struct spec_choice overlaps[] = {{"forbid", MODEL__OVERLAP__OVERLAP_FORBID, false, false},
                                              {"allow", MODEL__OVERLAP__OVERLAP_ALLOW, false, false},
                                              {"replace", MODEL__OVERLAP__OVERLAP_REPLACE, false, false},
                                              END};
static const struct spec_choice gpu_vendors[] = {{"nvidia", 0, false, false}, {"amd", 0, false, false}, END};

static const struct spec_key gpu_keys[] = {
    {KEY("count", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 64, .otherwise = "1", .help = "Number of GPUs."},
    {KEY("vendor", REACH_NOTHING), .kind = SPEC_CHOICE, .choices = gpu_vendors, .help = "GPU vendor. A service that needs an AMD GPU must set it."},
    {KEY("model", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_nonempty, .help = "GPU model. If unset, any model matches."},
    {KEY("vram_min", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 1 << 24, .help = "Minimum memory per GPU, in MiB."},
};
const struct spec_table spec_node_gpu_table = {"[[node.gpus]]", "GPUs installed in the node.", &model__gpu__descriptor, KEYS(gpu_keys)};
static const struct spec_table gpu_table = {"[service.resources.gpu]",
                                            "GPUs that the scheduler reserves for each instance. Instances on one node may get the same device.",
                                            &model__gpu__descriptor, KEYS(gpu_keys)};

static const struct spec_key resources_keys[] = {
    {KEY("memory", REACH_NOTHING), .kind = SPEC_SIZE, .min = 6 << 20, .max = BYTES_MAX, .otherwise = "(no limit)",
     .help = "Memory limit per instance. Also the reservation, unless `memory_request` is set."},
    {KEY("memory_request", REACH_NOTHING), .kind = SPEC_SIZE, .max = BYTES_MAX, .otherwise = "(memory)",
     .help = "Memory that the scheduler reserves. 0 reserves none."},
    {KEY("cpu", REACH_NOTHING), .kind = SPEC_CPU, .field = "cpu_milli", .min = 10, .max = 1024000, .otherwise = "(no limit)",
     .help = "CPU limit per instance, in cores. Also the reservation, unless `cpu_request` is set."},
    {KEY("cpu_request", REACH_NOTHING), .kind = SPEC_CPU, .field = "cpu_request_milli", .max = 1024000, .otherwise = "(cpu)",
     .help = "CPU cores that the scheduler reserves. 0 reserves none."},
    {KEY("pids", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 4194304, .otherwise = "(no limit)",
     .help = "Maximum number of processes and threads."},
    RESOURCE_OPTION_KEYS,
    {KEY("gpu", REACH_GPU), .kind = SPEC_TABLE, .table = &gpu_table,
     .help = "GPUs that the scheduler reserves for each instance. Instances on one node may get the same device."},
};
static const struct spec_table resources_table = {"[service.resources]", "Resource limits and reservations for each instance.",
                                                  &model__resources__descriptor, KEYS(resources_keys), .finish = spec_finish_resources};

static const struct spec_key update_keys[] = {
    {KEY("match", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_REQUIRED | SPEC_NO_REFS, .check = spec_check_update_range,
     .help = "Version range: `1.x`, `1.4.x`, or `x` for any version. Only tags in the same format as the current tag are considered."},
    {KEY("interval", REACH_NOTHING), .kind = SPEC_DURATION, .field = "interval_ms", .min = 5000, .max = MS_MAX, .otherwise = "\"5m\"",
     .help = "How often to poll the registry."},
};
static const struct spec_table update_table = {
    "[service.update]",
    "Automatic image updates. orca polls the registry and rolls out newer versions. Redeploying the file does not downgrade the image.",
    &model__image_update__descriptor, KEYS(update_keys)};

static const struct spec_key placement_keys[] = {
    {KEY("node", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_name, .help = "Pin the service to this node."},
    {KEY("labels", REACH_SERVICE_BY_LABEL), .kind = SPEC_MAP, .check_name = spec_check_node_label,
     .help = "Node selector: labels that must all match. For service affinity, `\"orca.service/NAME\" = \"true\"` matches the nodes that run service "
             "NAME."},
    {KEY("avoid", REACH_SERVICE), .kind = SPEC_STRINGS, .check = spec_check_service_ref,
     .help = "Anti-affinity: avoid nodes that run these services (`NAME` or `PROJECT/NAME`)."},
    {KEY("spread", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_label_name, .otherwise = "(across nodes)",
     .help = "Spread instances over the values of this node label."},
};
static const struct spec_table placement_table = {"[service.placement]", "Placement constraints, which restrict the nodes that can run the service.",
                                                  &model__placement__descriptor, KEYS(placement_keys)};

static const struct spec_key probe_keys[] = {PROBE_TARGET_KEYS, PROBE_FAILURE_KEYS, PROBE_OTHER_KEYS};
static const struct spec_table readiness_table = {"[service.readiness]",
                                                  "Readiness probe. An instance receives traffic only while this probe passes.",
                                                  &model__probe__descriptor, KEYS(probe_keys), .finish = spec_finish_probe};
static const struct spec_table startup_table = {"[service.startup]", "Startup probe. The liveness probe is delayed until this probe has passed once.",
                                                &model__probe__descriptor, KEYS(probe_keys), .finish = spec_finish_probe};
static const struct spec_table liveness_table = {"[service.liveness]",
                                                 "Liveness probe. The container is restarted after `failure_threshold` consecutive failures.",
                                                 &model__probe__descriptor, KEYS(probe_keys), .finish = spec_finish_probe};

static const struct spec_key volume_keys[] = {
    {KEY("source", REACH_PROJECT), .kind = SPEC_STRING, .flags = SPEC_REQUIRED, .check = spec_check_volume_name,
     .help = "Volume name, scoped to the project.", .instead = "source = \"data\" to name the volume"},
    {KEY("target", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_REQUIRED, .check = spec_check_target, .help = "Mount path in the container."},
    {KEY("read_only", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false", .help = "Mount the volume read-only."},
    {KEY("driver", REACH_VOLUME_DRIVER), .kind = SPEC_STRING, .check = spec_check_driver, .otherwise = "(local)",
     .help = "Docker volume driver. Drivers other than `local` must be listed in `[policy] allow_volume_drivers`."},
    {KEY("shared", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "Declares that the driver or options provide shared storage, such as NFS, so the service can run on any node."},
    {KEY("copy_from", REACH_DOCKER_VOLUME), .kind = SPEC_STRING, .check = spec_check_docker_volume,
     .help = "Initialize the volume from an existing Docker volume on the node, such as `shop_data` from a Compose project. The data is copied once, "
             "when no running container uses the source."},
    {KEY("seed", REACH_PATH), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_seed,
     .help = "Directory sync: initialize the volume from this directory in the infra directory, instead of from the image. Each deploy syncs changes "
             "to the volume."},
    {KEY("seed_files", REACH_NOTHING), .kind = SPEC_TABLES, .table = &spec_seed_file_table, .help = "Generated by `orcactl deploy`."},
    {KEY("seed_version", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_seed_version,
     .level = FEATURE_LEVEL_SAFE_DEPLOYS, .help = "Identifies the files uploaded to the node. Generated by `orcactl deploy`."},
    {KEY("nocopy", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "(`false`)",
     .help = "Start with an empty volume instead of copying the image's files at the mount path."},
    {KEY("subpath", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_subpath,
     .help = "Mount only this subdirectory of the volume. If it does not exist, it is created empty."},
    {KEY("replicate", REACH_NOTHING), .kind = SPEC_DURATION, .field = "replicate_ms", .min = 1000, .max = 24 * 3600 * 1000, .otherwise = "(never)",
     .help = "Replication interval for a standby copy on a second node. If the node is lost, `orcactl volume failover` starts the service on the "
             "standby copy."},
    {KEY("size", REACH_NOTHING), .kind = SPEC_SIZE, .min = 1 << 20, .max = BYTES_MAX, .otherwise = "(no limit)",
     .help = "Size limit, applied when the volume is created. The `local` driver requires Docker's data to be on XFS with `prjquota`; otherwise the "
             "instance fails with an error."},
    {KEY("options", REACH_VOLUME_OPTIONS), .kind = SPEC_MAP,
     .help = "Driver options. Host paths require `[policy] allow_host_paths`. The types `nfs` and `cifs` require `[policy] allow_volume_drivers`."},
};
const struct spec_table spec_volume_table = {"[[service.volumes]]",
                                             "Named volumes provide persistent storage. A volume pins the service to its node unless it is `shared`.",
                                             &model__volume__descriptor, KEYS(volume_keys), .finish = spec_finish_volume};

static const struct spec_key mount_keys[] = {
    {KEY("source", REACH_PATH), .kind = SPEC_STRING, .flags = SPEC_REQUIRED | SPEC_NO_REFS, .check = spec_check_mount_source,
     .help = "A file or directory in the infra directory, which is uploaded to the node, or an absolute host path allowed by `[policy] "
             "allow_host_paths`."},
    {KEY("target", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_REQUIRED, .check = spec_check_mount_target,
     .help = "Mount path in the container."},
    {KEY("read_only", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "Mount read-only. Mounts from the infra directory are always read-only."},
    {KEY("shared", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "Declares that the host path has identical or disposable content on every node, so the service can run on any node. Otherwise, a "
             "writable bind mount pins the service to its node."},
    {KEY("template", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "Replace `${secrets.X}` references in the file. The result exists only in memory on the node. Requires a single file from the infra "
             "directory."},
    {KEY("template_secrets", REACH_SECRET), .kind = SPEC_STRINGS, .flags = SPEC_NO_REFS, .check = spec_check_secret_name,
     .help = "Secrets that the template references. Generated by `orcactl deploy`."},
    {KEY("files", REACH_NOTHING), .kind = SPEC_TABLES, .table = &spec_mount_file_table, .help = "Generated by `orcactl deploy`."},
};
const struct spec_table spec_mount_table = {"[[service.mounts]]", "Configuration files from the infra directory, and bind mounts of host paths.",
                                            &model__mount__descriptor, KEYS(mount_keys), .finish = spec_finish_mount_target};

static const struct spec_choice verify_depths[] = {
    {"application", MODEL__VERIFY_DEPTH__DEPTH_APPLICATION, false, false}, {"files", MODEL__VERIFY_DEPTH__DEPTH_FILES, false, false}, END};
static const struct spec_key service_backup_keys[] = {
    {KEY("engine", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_engine, .level = FEATURE_LEVEL_RECOVERY,
     .otherwise = "(from the image)", .help = "The database engine: `postgres`, `mysql`, `mariadb`, `mongodb`, `redis`, `valkey` or `none`."},
    {KEY("dump_volume", REACH_PROJECT), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_volume_name, .level = FEATURE_LEVEL_RECOVERY,
     .help = "The engine writes a complete dump into this volume of the service. The dump is backed up instead of the data volume; for MongoDB, in "
             "addition to it."},
    {KEY("ignore_unlogged_tables", REACH_NOTHING), .kind = SPEC_BOOL, .level = FEATURE_LEVEL_RECOVERY,
     .help = "PostgreSQL: the rows of unlogged tables are disposable, so a snapshot is complete without them."},
    {KEY("pre_hook", REACH_NOTHING), .kind = SPEC_STRINGS, .read = spec_read_command,
     .help = "Command to run in a service container before the volumes are read, as a string or an array. It is not run in a shell. If it fails, the "
             "backup fails, unless it is an unmodified hook from an earlier template and the backup includes the data volume."},
    {KEY("max_pause", REACH_NOTHING), .kind = SPEC_DURATION, .field = "max_pause_ms", .min = 10, .max = 600 * 1000, .otherwise = "\"10s\"",
     .level = FEATURE_LEVEL_RECOVERY,
     .help = "Maximum time to pause the service for a snapshot. If the snapshot takes longer, files are read while in use and the backup is "
             "inconsistent."},
    {KEY("post_hook", REACH_NOTHING), .kind = SPEC_STRINGS, .read = spec_read_command,
     .help = "Command to run after the volumes are read, even if the backup failed. Same format as `pre_hook`."},
    {KEY("verify", REACH_NOTHING), .level = FEATURE_LEVEL_RECOVERY, .kind = SPEC_CHOICE, .choices = verify_depths, .otherwise = "(`application`)",
     .help = "`application` starts the service on the restored data in a sandbox and runs integrity checks. `files` only compares checksums and runs "
             "`verify_hook`."},
    {KEY("verify_hook", REACH_NOTHING), .kind = SPEC_STRINGS, .read = spec_read_command,
     .help =
         "Command to run during a restore test, in a container with the service's image and the restored volumes. If it fails, verification fails."},
    {KEY("restore_hook", REACH_NOTHING), .kind = SPEC_STRINGS, .read = spec_read_command,
     .help = "Command that loads a restored dump. It runs in a ready instance that uses the restored volumes and receives no traffic. If it fails, "
             "the restore fails and the volumes are left unchanged."},
    {KEY("command", REACH_NOTHING), .kind = SPEC_STRINGS, .read = spec_read_command,
     .help = "Custom backup command, run in one instance instead of reading the volumes. Its last line of output may be a JSON object with `name`, "
             "`size` and `added`."},
    {KEY("verify_command", REACH_NOTHING), .kind = SPEC_STRINGS, .read = spec_read_command,
     .help = "Command that runs in an instance to verify a backup created by `command`. If it fails, verification fails."},
    {KEY("hook_timeout", REACH_NOTHING), .kind = SPEC_DURATION, .field = "hook_timeout_ms", .min = 1000, .max = 24 * 3600 * 1000,
     .otherwise = "\"10m\"", .help = "Timeout for each hook or command. When it expires, the command is stopped and fails."},
    {KEY("host_paths", REACH_NOTHING), .kind = SPEC_STRINGS, .flags = SPEC_NO_REFS, .level = FEATURE_LEVEL_RECOVERY,
     .help = "Host directories to back up and restore with the volumes. Each must be the source of a writable bind mount in the service."},
    {KEY("exclude", REACH_PROJECT), .kind = SPEC_STRINGS, .flags = SPEC_NO_REFS, .check = spec_check_volume_name,
     .help = "Volumes to exclude from backups."},
    {KEY("schedule", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_schedule,
     .otherwise = "(the cluster's schedule)", .help = "Backup schedule, as a cron expression (seconds first, UTC)."},
};
static const struct spec_table service_backup_table = {
    "[service.backup]", "Backup settings for the service's volumes. Configure backup targets under `[backup]` in cluster.toml.",
    &model__service_backup__descriptor, KEYS(service_backup_keys), .finish = spec_finish_service_backup};
static const char *check_file_owner(const char *text) {
  return spec_check_group(text) ? "must be USER or UID" : NULL;
}

static const char *check_file_mode(const char *text) {
  return strcmp(text, "0400") == 0 || strcmp(text, "0440") == 0 || strcmp(text, "0444") == 0 ? NULL : "must be \"0400\", \"0440\" or \"0444\"";
}

static const struct spec_key service_keys[] = {
    {KEY("name", REACH_PROJECT), .kind = SPEC_STRING, .flags = SPEC_REQUIRED | SPEC_NO_REFS, .check = spec_check_name,
     .help = "Name, unique within the project. Up to 63 lowercase letters, digits and hyphens."},
    {KEY("project", REACH_PROJECT), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_name, .otherwise = "(the directory name)",
     .help = "Project that the service belongs to. A project is a namespace with its own network."},
    {KEY("runtime", REACH_NOTHING), .kind = SPEC_CHOICE, .choices = runtimes, .otherwise = "\"container\"",
     .help = "`container` runs `image`, and `wasm` runs `module`. `docker` is a synonym for `container`."},
    {KEY("image", REACH_IMAGE), .kind = SPEC_STRING, .check = spec_check_image,
     .otherwise = "(required for containers without `[service.build]` or `inherit`)",
     .help = "Container image. The tag is resolved to a digest once, at deploy time. `:latest` is pulled for each new revision. "
             "A deploy of an unchanged file pulls nothing: use `orcactl redeploy`."},
    {KEY("inherit", REACH_PROJECT), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_name, .level = FEATURE_LEVEL_APPLICATIONS,
     .help = "Use the image, environment variables and secret files of this service in the same project, and deploy and roll back with it. Variables "
             "in `env` take precedence."},
    {KEY("command", REACH_SECRETS_IN_TEXT), .kind = SPEC_STRINGS, .flags = SPEC_SECRETS, .otherwise = "(from the image)",
     .help = "Overrides the image's `CMD`. Supports `${secrets.X}` references."},
    {KEY("entrypoint", REACH_SECRETS_IN_TEXT), .kind = SPEC_STRINGS, .flags = SPEC_SECRETS, .otherwise = "(from the image)",
     .help = "Overrides the image's `ENTRYPOINT`; `[\"\"]` clears it. Supports `${secrets.X}` references."},
    {KEY("user", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_user, .otherwise = "(from the image)",
     .help = "User to run as: `USER` or `UID`, optionally followed by `:GROUP`."},
    {KEY("workdir", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_absolute, .otherwise = "(from the image)", .help = "Working directory."},
    {KEY("replicas", REACH_NOTHING), .kind = SPEC_INTEGER, .flags = SPEC_OF_SERVICE, .max = 10000, .otherwise = "1", .choices = replica_modes,
     .read = spec_read_replicas, .write = spec_write_replicas,
     .help = "Replica count, which may be 0. `\"auto\"` enables autoscaling with `[service.scale]`. `\"per-node\"` runs one instance on every "
             "eligible node."},
    {KEY("identity", REACH_PROJECT), .kind = SPEC_BOOL, .flags = SPEC_OF_SERVICE, .otherwise = "(`false`)",
     .help = "Make this a stateful service. Each instance is a member with a stable name (`NAME-N`, numbered from 1), its own volumes and its own "
             "node. Only one member is stopped at a time."},
    {KEY("port", REACH_NOTHING), .kind = SPEC_INTEGER, .flags = SPEC_OF_SERVICE, .min = 1, .max = 65535,
     .help = "Main container port, used for routing, health checks and `host_port`."},
    {KEY("host_port", REACH_NODE_PORT), .kind = SPEC_INTEGER, .flags = SPEC_OF_SERVICE, .min = 1, .max = 65535,
     .help = "Publish `port` on this fixed port at the node's IP address. By default, no port is published."},
    {KEY("extra_ports", REACH_NODE_PORT), .preferred = "host_ports", .kind = SPEC_STRINGS, .flags = SPEC_OF_SERVICE, .read = spec_read_ports,
     .write = spec_write_ports,
     .help = "Port mappings to publish on the service's node. `HOST:CONTAINER` binds to the node's IP address. Also accepts UDP (`53:53/udp`), a "
             "bind address (`127.0.0.1:5432:5432`, IPv6 in brackets) and ranges (`10000-10100:10000-10100/udp`). For more than 2000 ports, use "
             "`network = \"host\"`."},
    {KEY("node_port", REACH_NODE_PORT), .kind = SPEC_INTEGER, .flags = SPEC_OF_SERVICE, .min = 1, .max = 65535,
     .help = "TCP load balancing: the proxy on every node listens on this port and distributes connections to `port` on all ready instances."},
    {KEY("node_ports", REACH_NODE_PORT), .kind = SPEC_STRINGS, .flags = SPEC_OF_SERVICE, .read = spec_read_node_ports, .write = spec_write_ports,
     .help = "Load-balanced TCP or UDP port mappings on every node, like `[\"30053:53/udp\", \"10000-10100:10000-10100/udp\"]`. All datagrams from "
             "one client address go to the same instance. `80:PORT` and `443:PORT` receive the traffic for domains that match no service."},
    {KEY("domain", REACH_DOMAIN), .kind = SPEC_STRING, .flags = SPEC_OF_SERVICE | SPEC_SHORT | SPEC_NO_FIELD, .read = spec_read_domain,
     .help = "Shorthand for `domains` with one entry."},
    {KEY("domains", REACH_DOMAIN), .kind = SPEC_STRINGS, .flags = SPEC_OF_SERVICE, .read = spec_read_domains,
     .help = "Domains that the reverse proxy routes to the service. The wildcard `*.example.com` matches subdomains at any depth. An exact match "
             "takes precedence, then the longest wildcard. Write internationalized domains in Unicode: `bücher.example`."},
    {KEY("routes", REACH_NOTHING), .kind = SPEC_STRINGS, .flags = SPEC_OF_SERVICE, .check = spec_check_route, .otherwise = "[\"/*\"]",
     .help = "Path-based routing: the paths to serve on those domains. The longest matching prefix wins."},
    {KEY("strip_prefix", REACH_NOTHING), .kind = SPEC_BOOL, .flags = SPEC_OF_SERVICE, .read = spec_read_strip_prefix, .otherwise = "false",
     .help = "Remove the route's prefix from the path before forwarding the request."},
    {KEY("health", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_OF_SERVICE | SPEC_SHORT | SPEC_NO_FIELD, .check = spec_check_http_path,
     .read = spec_read_health, .help = "HTTP health check path on `port`. Shorthand for both a readiness and a liveness probe."},
    {KEY("depends_on", REACH_SERVICE), .kind = SPEC_STRINGS, .check = spec_check_service_ref,
     .help = "Wait for these services to be ready, or these unscheduled jobs to succeed, before starting (`NAME` or `PROJECT/NAME`). Dependency "
             "cycles are rejected."},
    {KEY("starts_after", REACH_SERVICE), .kind = SPEC_STRINGS, .check = spec_check_service_ref,
     .help = "Wait until these services or jobs have started once, whether or not they are ready."},
    {KEY("wait_for_ports", REACH_NOTHING), .kind = SPEC_DURATION, .field = "wait_for_ports_ms", .flags = SPEC_OF_SERVICE, .min = 1000,
     .max = 3600 * 1000, .otherwise = "(not ready until `port` is open)",
     .help = "Maximum time to wait for an open port when there is no probe. The instance becomes ready when `port` opens or this time expires. If "
             "`port` is unset, any published or exposed TCP port qualifies."},
    {KEY("anchor", REACH_SERVICE), .kind = SPEC_STRING, .flags = SPEC_OF_SERVICE, .check = spec_check_service_ref,
     .help = "Colocate with this service (`NAME` or `PROJECT/NAME`), and follow it when it moves to another node."},
    {KEY("restart_with_anchor", REACH_NOTHING), .kind = SPEC_BOOL, .flags = SPEC_OF_SERVICE, .otherwise = "false",
     .help = "Replace the instances whenever a restart or deploy replaces the anchor's instances."},
    {KEY("restart_on_anchor_crash", REACH_NOTHING), .kind = SPEC_BOOL, .flags = SPEC_OF_SERVICE, .otherwise = "(`false`)",
     .help = "Replace the instances after the anchor's container exits and restarts, as soon as the anchor is ready again."},
    {KEY("anchor_cooldown", REACH_NOTHING), .kind = SPEC_DURATION, .field = "anchor_cooldown_ms", .flags = SPEC_OF_SERVICE, .min = 1000,
     .max = 24 * 3600 * 1000, .otherwise = "(1m)",
     .help = "Minimum age that an instance must reach before it is replaced because of an anchor crash."},
    {KEY("network", REACH_NETWORK_BY_NAME), .kind = SPEC_STRING, .check = spec_check_name, .otherwise = "(the project's default network)",
     .help = "Network to join: a named network within the project, a shared `[[network]]` from cluster.toml, or `host`. Host networking requires "
             "`[policy] allow_host_network`."},
    {KEY("networks", REACH_NETWORK_BY_NAME), .kind = SPEC_STRINGS, .check = spec_check_name,
     .help = "Up to 16 networks to join, instead of `network`. `default` is the project's default network."},
    {KEY("aliases", REACH_PROJECT), .kind = SPEC_STRINGS, .flags = SPEC_OF_SERVICE, .check = spec_check_alias,
     .help = "Additional DNS names on the service's networks. They are case-insensitive and may contain underscores and dots."},
    {KEY("keep_image_volumes", REACH_NOTHING), .kind = SPEC_BOOL, .level = FEATURE_LEVEL_RECOVERY, .otherwise = "(`true` for Compose services)",
     .help = "`true`: a `VOLUME` of the image without a mount becomes a named volume once it is written to. `false`: its data is deleted with the "
             "container, without a warning."},
    {KEY("names_before_ready", REACH_NOTHING), .kind = SPEC_BOOL, .flags = SPEC_OF_SERVICE, .otherwise = "(`false`)",
     .help = "While no instance is ready, route the service's DNS names and IP address to running instances. Domains and node ports still wait for "
             "readiness."},
    {KEY("internal", REACH_INTERNAL_NETWORK), .kind = SPEC_BOOL, .otherwise = "(`false`)",
     .help = "Also join the cluster-wide network of all services with `internal = true`. These services reach each other across projects as "
             "`NAME.PROJECT`."},
    {KEY("restart", REACH_NOTHING), .kind = SPEC_CHOICE, .flags = SPEC_OF_SERVICE, .choices = restarts, .otherwise = "\"always\"",
     .help = "Restart policy, applied when the container exits."},
    {KEY("stop_signal", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_stop_signal, .otherwise = "(from the image, or SIGTERM)",
     .help = "Signal that starts a graceful shutdown."},
    {KEY("stop_grace", REACH_NOTHING), .kind = SPEC_DURATION, .field = "stop_grace_ms", .max = 3600 * 1000, .otherwise = "\"10s\"",
     .help = "Grace period between the stop signal and SIGKILL, rounded up to whole seconds."},
    {KEY("on_partition", REACH_NOTHING), .kind = SPEC_CHOICE, .flags = SPEC_OF_SERVICE, .choices = partitions, .otherwise = "\"keep\"",
     .help = "Behavior during a network partition that cuts the node off from all masters. `keep` leaves instances running. `stop` stops them after "
             "10 seconds, for singletons that must never run twice; the replacement starts 15 seconds after the node was lost."},
    {KEY("pull", REACH_NOTHING), .kind = SPEC_CHOICE, .choices = pulls, .otherwise = "(`always` for `:latest`, otherwise `if-absent`)",
     .help = "Image pull policy."},
    {KEY("tls_cert", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS | SPEC_OF_SERVICE, .check = spec_check_infra_file,
     .otherwise = "(issued through ACME)", .help = "Custom TLS certificate and chain for the service's domains: a PEM file in the infra directory."},
    {KEY("tls_key", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS | SPEC_OF_SERVICE, .check = spec_check_infra_file,
     .help = "Private key for `tls_cert`: a PEM file in the infra directory. The cluster stores it encrypted. Do not commit the file to Git."},
    {KEY("labels", REACH_NOTHING), .kind = SPEC_MAP, .check_name = spec_check_container_label, .help = "Container labels."},
    {KEY("secret_files", REACH_SECRET), .kind = SPEC_STRINGS, .flags = SPEC_NO_REFS, .check = spec_check_secret_name,
     .help = "Secrets to mount at `/run/secrets/NAME`. The files are kept in memory (tmpfs) and are readable only by the container's user."},
    {KEY("secret_files_user", REACH_NOTHING), .kind = SPEC_STRING, .check = check_file_owner, .otherwise = "(the container's user)",
     .help = "Owner (`USER` or `UID`) of secret files and templates. Useful when a program starts as root and runs its workers as another user."},
    {KEY("secret_files_mode", REACH_NOTHING), .kind = SPEC_STRING, .check = check_file_mode,
     .otherwise = "(0400; templates 0644, or 0755 if executable)",
     .help = "File mode of secret files and templates. `\"0444\"` makes them readable by every user in the container."},
    {KEY("shm_size", REACH_NOTHING), .kind = SPEC_SIZE, .min = 64 << 10, .max = BYTES_MAX, .otherwise = "\"64Mi\"",
     .help = "Size of `/dev/shm`. Only the space in use consumes memory, and it counts toward the memory limit."},
    {KEY("privileged", REACH_PRIVILEGES), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "Run in privileged mode, with full access to the host. Requires `[policy] allow_privileged`."},
    {KEY("devices", REACH_DEVICE), .kind = SPEC_STRINGS, .check = spec_check_device,
     .help = "Host devices or device directories to expose, as `HOST[:CONTAINER[:rwm]]`. Each must be listed in `[policy] allow_devices`."},
    {KEY("caps", REACH_CAPABILITY), .kind = SPEC_STRINGS, .check = spec_check_known_cap,
     .help = "Linux capabilities to add, or `ALL`. Each must be listed in `[policy] allow_caps`."},
    CONTAINER_OPTION_KEYS,
    NETWORK_OPTION_KEYS,
    {OPTION("image_healthcheck", REACH_NOTHING, SPEC_BOOL), .otherwise = "(`true`)", .help = "Set to `false` to disable the image's `HEALTHCHECK`."},
    {KEY("env", REACH_SECRETS_IN_TEXT), .kind = SPEC_MAP, .flags = SPEC_SECRETS, .check_name = spec_check_env_name,
     .help = "Environment variables. `${secrets.X}` inserts the project secret X, falling back to the global secret. `${env.X}` is read from "
             "orcactl's environment at deploy time. Use `$${` for a literal `${`."},
    {KEY("resources", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_ALWAYS, .table = &resources_table, .help = "Limits and reservations."},
    {KEY("deploy", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_OF_SERVICE | SPEC_ALWAYS, .table = &spec_deploy_table,
     .help = "Deploy strategy and rollout settings."},
    {KEY("update", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_OF_SERVICE, .table = &update_table, .help = "Automatic image updates."},
    {KEY("release", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_OF_SERVICE, .table = &spec_release_table,
     .help = "Release command, run before each new revision starts."},
    {KEY("placement", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_ALWAYS, .table = &placement_table, .help = "Placement constraints."},
    {KEY("readiness", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_OF_SERVICE, .table = &readiness_table, .help = "Readiness probe."},
    {KEY("startup", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_OF_SERVICE, .table = &startup_table, .help = "Startup probe."},
    {KEY("liveness", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_OF_SERVICE, .table = &liveness_table, .help = "Liveness probe."},
    {KEY("roles", REACH_NOTHING), .kind = SPEC_TABLES, .flags = SPEC_OF_SERVICE, .table = &spec_roles_table,
     .help = "DNS names that route only to instances that pass a probe."},
    {KEY("checks", REACH_NOTHING), .kind = SPEC_TABLES, .flags = SPEC_OF_SERVICE, .table = &spec_checks_table,
     .help = "Monitoring checks, which affect only the reported health."},
    {KEY("scale", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_OF_SERVICE, .table = &spec_scale_table, .help = "Autoscaling settings."},
    {KEY("volumes", REACH_NOTHING), .kind = SPEC_TABLES, .table = &spec_volume_table, .read = spec_read_volumes,
     .help = "Named volumes. Short syntax: `\"NAME:/TARGET[:ro]\"`."},
    {KEY("volume", REACH_NOTHING), .kind = SPEC_TABLES, .flags = SPEC_SHORT, .field = "volumes", .table = &spec_volume_table,
     .read = spec_read_volumes, .help = "Shorthand for `volumes` that accepts a single string or table."},
    {KEY("mounts", REACH_NOTHING), .kind = SPEC_TABLES, .table = &spec_mount_table, .read = spec_read_mounts,
     .help = "Bind mounts and configuration files. Short syntax: `\"SOURCE:/TARGET[:ro]\"`."},
    {KEY("containers", REACH_NOTHING), .kind = SPEC_TABLES, .flags = SPEC_OF_SERVICE, .table = &spec_containers_table, .help = "Sidecar containers."},
    {KEY("proxy", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_OF_SERVICE | SPEC_ALWAYS, .table = &spec_proxy_table,
     .help = "Reverse proxy settings for the service."},
    {KEY("backup", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_OF_SERVICE, .table = &service_backup_table, .help = "Volume backup settings."},
    {KEY("standby", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_OF_SERVICE, .table = &spec_standby_table,
     .help = "Settings for standby copies."},
    {KEY("build", REACH_NOTHING), .kind = SPEC_TABLE, .table = &spec_build_table,
     .help = "Build the image from source in the cluster, instead of setting `image`."},
    {KEY("assets", REACH_NOTHING), .kind = SPEC_TABLES, .table = &spec_assets_table, .help = "Remote files to download and mount."},
    {KEY("logs", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_OF_SERVICE, .field = "log_files", .table = &spec_log_files_table,
     .help = "Log rotation for files that the service writes to its volumes."},
    {KEY("module", REACH_MODULE), .kind = SPEC_STRING, .flags = SPEC_OF_SERVICE | SPEC_NO_REFS, .check = spec_check_module,
     .help = "WebAssembly module: a file in the infra directory, an HTTPS URL, or `oci://REGISTRY/NAME:TAG`. Requires `runtime = \"wasm\"`."},
    {KEY("module_sha256", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_OF_SERVICE | SPEC_NO_REFS, .check = spec_check_sha256,
     .help = "Expected SHA-256 checksum of a remote module. The deploy downloads the module and fails on a mismatch. Required for HTTPS URLs."},
    {KEY("triggers", REACH_PROJECT), .kind = SPEC_STRINGS, .flags = SPEC_OF_SERVICE | SPEC_NO_REFS, .check = spec_check_trigger,
     .otherwise = "[\"http:/*\"]",
     .help = "Triggers that invoke the module: `http:/PATH` for requests to its domains, `cron:0 0 9 * * *` for a schedule (seconds first, UTC), "
             "`queue:NAME` for messages from `orcactl queue push`, and `event:KIND` for project events such as `event:rollout.failed`."},
    {KEY("wasm", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_OF_SERVICE, .table = &spec_wasm_table,
     .help = "Resource limits for a WebAssembly module."},
    {KEY("egress", REACH_NOTHING), .kind = SPEC_TABLE, .table = &spec_egress_table, .help = "Egress firewall rules."},
    {KEY("preview", REACH_NOTHING), .kind = SPEC_TABLE, .table = &spec_preview_table, .level = FEATURE_LEVEL_SAFE_DEPLOYS,
     .help = "Settings for previews."},
    /* No level: an unchanged Compose file must stay deployable during an upgrade. See compose_deploy_prepare(). */
    {KEY("compose", REACH_NOTHING), .kind = SPEC_TABLE, .table = &spec_compose_table, .help = "Docker Compose's run-time behavior."},
    {KEY("schedule", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_OF_JOB | SPEC_NO_REFS, .within = "job", .check = spec_check_schedule,
     .otherwise = "(once per deploy that changes the job, and on demand)",
     .help = "Cron expression with five fields, or six with seconds first. Also accepts `@hourly`, `@daily`, `@weekly`, `@monthly` and `@yearly`."},
    {KEY("tz", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_OF_JOB | SPEC_NO_REFS, .within = "job", .check = spec_check_zone,
     .otherwise = "\"UTC\"", .help = "Time zone for `schedule`, like `\"Europe/Berlin\"`."},
    {KEY("overlap", REACH_NOTHING), .kind = SPEC_CHOICE, .flags = SPEC_OF_JOB, .within = "job", .choices = overlaps, .otherwise = "\"forbid\"",
     .help = "Concurrency policy when the previous run is still in progress. `forbid` skips the new run, `allow` runs both, and `replace` stops the "
             "previous run."},
    {KEY("retries", REACH_NOTHING), .kind = SPEC_INTEGER, .flags = SPEC_OF_JOB, .within = "job", .max = 1000, .otherwise = "0",
     .help = "Number of retries for a failed run, with exponential backoff from 1 second up to 5 minutes."},
    {KEY("reschedule", REACH_NOTHING), .kind = SPEC_BOOL, .flags = SPEC_OF_JOB, .within = "job",
     .otherwise = "(true; false for a Compose job without a schedule)",
     .help = "Repeat a run that a node failure, reboot or `docker stop` interrupts, up to three times in addition to `retries`. Set to `false` for "
             "work that must not run twice: `retries` then applies only to the program's own failures."},
    {KEY("timeout", REACH_NOTHING), .kind = SPEC_DURATION, .flags = SPEC_OF_JOB, .within = "job", .field = "timeout_ms", .min = 1000, .max = MS_MAX,
     .otherwise = "(none)", .help = "Timeout for each attempt, measured from its assignment to a node. The attempt is stopped when it expires."},
    {KEY("history", REACH_NOTHING), .kind = SPEC_INTEGER, .flags = SPEC_OF_JOB, .within = "job", .min = 1, .max = 1000, .otherwise = "20",
     .help = "Number of finished runs to keep."},
};
const struct spec_table spec_service_table = {"[[service]]",
                                              "A service is a set of long-running instances of one image. Add one `[[service]]` table per service. "
                                              "The following sections list its keys by topic.",
                                              &model__service_spec__descriptor, KEYS(service_keys), .finish = spec_finish_service};
const struct spec_table spec_job_table = {"[[job]]", "A job runs to completion: once at deploy time, on a schedule (cron job), or on demand.",
                                          &model__service_spec__descriptor, KEYS(service_keys), .finish = spec_finish_job};

static const struct spec_key service_file_keys[] = {
    {KEY("service", REACH_NOTHING), .kind = SPEC_TABLES, .flags = SPEC_NO_FIELD, .table = &spec_service_table, .read = spec_read_services,
     .help = "Services."},
    {KEY("job", REACH_NOTHING), .kind = SPEC_TABLES, .flags = SPEC_NO_FIELD, .table = &spec_job_table, .read = spec_read_services, .help = "Jobs."},
};
const struct spec_table spec_service_file = {"service.toml", "`services/PROJECT/service.toml` defines the services and jobs in one project.", NULL,
                                             KEYS(service_file_keys)};
