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
    {KEY("count", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 64, .otherwise = "1", .help = "How many."},
    {KEY("vendor", REACH_NOTHING), .kind = SPEC_CHOICE, .choices = gpu_vendors, .help = "Whose; any when absent."},
    {KEY("model", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_nonempty, .help = "Which model; any when absent."},
    {KEY("vram_min", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 1 << 24, .help = "Memory that each must have at least, in MiB."},
};
const struct spec_table spec_node_gpu_table = {"[[node.gpus]]", "Graphics processors of the node.", &model__gpu__descriptor, KEYS(gpu_keys)};
static const struct spec_table gpu_table = {"[service.resources.gpu]", "Graphics processors that each instance gets for itself.",
                                            &model__gpu__descriptor, KEYS(gpu_keys)};

static const struct spec_key resources_keys[] = {
    {KEY("memory", REACH_NOTHING), .kind = SPEC_SIZE, .min = 6 << 20, .max = BYTES_MAX, .otherwise = "(no limit)",
     .help = "Limit of each instance, and its reservation unless memory_request is given."},
    {KEY("memory_request", REACH_NOTHING), .kind = SPEC_SIZE, .max = BYTES_MAX, .otherwise = "(memory)",
     .help = "What placement reserves; 0 = nothing."},
    {KEY("cpu", REACH_NOTHING), .kind = SPEC_CPU, .field = "cpu_milli", .min = 10, .max = 1024000, .otherwise = "(no limit)",
     .help = "Cores: limit of each instance, and its reservation unless cpu_request is given."},
    {KEY("cpu_request", REACH_NOTHING), .kind = SPEC_CPU, .field = "cpu_request_milli", .max = 1024000, .otherwise = "(cpu)",
     .help = "Cores that placement reserves; 0 = none."},
    {KEY("pids", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 4194304, .otherwise = "(no limit)", .help = "Processes and threads at most."},
    RESOURCE_OPTION_KEYS,
    {KEY("gpu", REACH_GPU), .kind = SPEC_TABLE, .table = &gpu_table, .help = "Graphics processors."},
};
static const struct spec_table resources_table = {"[service.resources]", "What an instance may use, and what placement reserves for it.",
                                                  &model__resources__descriptor, KEYS(resources_keys), .finish = spec_finish_resources};

static const struct spec_key update_keys[] = {
    {KEY("match", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_REQUIRED | SPEC_NO_REFS, .check = spec_check_update_range,
     .help = "Which versions: `1.x`, `1.4.x`, or `x` for all. Only tags of the image's own form count."},
    {KEY("interval", REACH_NOTHING), .kind = SPEC_DURATION, .field = "interval_ms", .min = 5000, .max = MS_MAX, .otherwise = "\"5m\"",
     .help = "How often the registry is asked."},
};
static const struct spec_table update_table = {
    "[service.update]", "Newer versions of the image, found in its registry and rolled out. Deploys of the file keep a newer one.",
    &model__image_update__descriptor, KEYS(update_keys)};

static const struct spec_key placement_keys[] = {
    {KEY("node", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_name, .help = "Exactly this node."},
    {KEY("labels", REACH_SERVICE_BY_LABEL), .kind = SPEC_MAP, .check_name = spec_check_node_label,
     .help = "Node labels that must all match. `\"orca.service/NAME\" = \"true\"` is a label of the nodes where that service runs."},
    {KEY("avoid", REACH_SERVICE), .kind = SPEC_STRINGS, .check = spec_check_service_ref,
     .help = "Not on a node with these services (NAME or PROJECT/NAME)."},
    {KEY("spread", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_label_name, .otherwise = "(the node itself)",
     .help = "Spread instances over the values of this node label."},
};
static const struct spec_table placement_table = {"[service.placement]", "Where instances may run.", &model__placement__descriptor,
                                                  KEYS(placement_keys)};

static const struct spec_key probe_keys[] = {PROBE_TARGET_KEYS, PROBE_FAILURE_KEYS, PROBE_OTHER_KEYS};
static const struct spec_table readiness_table = {"[service.readiness]", "Traffic only while it passes.", &model__probe__descriptor, KEYS(probe_keys),
                                                  .finish = spec_finish_probe};
static const struct spec_table startup_table = {"[service.startup]", "Liveness starts when it has passed once.", &model__probe__descriptor,
                                                KEYS(probe_keys), .finish = spec_finish_probe};
static const struct spec_table liveness_table = {"[service.liveness]", "Restarted after failure_threshold failures in a row.",
                                                 &model__probe__descriptor, KEYS(probe_keys), .finish = spec_finish_probe};

static const struct spec_key volume_keys[] = {
    {KEY("source", REACH_PROJECT), .kind = SPEC_STRING, .flags = SPEC_REQUIRED, .check = spec_check_volume_name,
     .help = "The volume's name, in its project.", .instead = "source = \"data\", the name under which the volume is kept"},
    {KEY("target", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_REQUIRED, .check = spec_check_target, .help = "Where in the container."},
    {KEY("read_only", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false", .help = "Mounted so that it cannot be written."},
    {KEY("driver", REACH_VOLUME_DRIVER), .kind = SPEC_STRING, .check = spec_check_driver, .otherwise = "(local)",
     .help = "Docker's volume driver; others than local need [policy] allow_volume_drivers."},
    {KEY("shared", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "It is on storage that every node reaches, by its driver or options, such as NFS: the service may run on any node."},
    {KEY("copy_from", REACH_DOCKER_VOLUME), .kind = SPEC_STRING, .check = spec_check_docker_volume,
     .help = "A volume in the node's Docker whose data it begins with, such as `shop_data` of a Compose project. It is copied once, when no "
             "container runs "
             "with it."},
    {KEY("seed", REACH_PATH), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_seed,
     .help = "A directory of the infra directory whose files the volume starts with, in place of the image's. Each deploy syncs its changes."},
    {KEY("seed_files", REACH_NOTHING), .kind = SPEC_TABLES, .table = &spec_seed_file_table, .help = "Filled in by `orcactl deploy`."},
    {KEY("seed_version", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_seed_version,
     .level = FEATURE_LEVEL_SAFE_DEPLOYS, .help = "Filled in by `orcactl deploy`: identifies the files that it has sent to the node."},
    {KEY("nocopy", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "(false)",
     .help = "It begins empty: Docker does not copy into it what the image has at the target."},
    {KEY("subpath", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_subpath,
     .help = "Only this folder of the volume is mounted. It is made if it is absent, and begins empty."},
    {KEY("replicate", REACH_NOTHING), .kind = SPEC_DURATION, .field = "replicate_ms", .min = 1000, .max = 24 * 3600 * 1000, .otherwise = "(never)",
     .help = "A standby copy on a second node is brought up to date this often. After the loss of the node, `orcactl volume failover` starts the "
             "service on it."},
    {KEY("size", REACH_NOTHING), .kind = SPEC_SIZE, .min = 1 << 20, .max = BYTES_MAX, .otherwise = "(no limit)",
     .help = "How large it may become; set when it is created. Docker's own driver needs its data on XFS with `prjquota` for this: elsewhere the "
             "instance fails and says so."},
    {KEY("options", REACH_VOLUME_OPTIONS), .kind = SPEC_MAP,
     .help = "The driver's options. Those that name a host path need [policy] allow_host_paths, those that reach other "
             "hosts (types nfs and cifs) allow_volume_drivers."},
};
const struct spec_table spec_volume_table = {"[[service.volumes]]", "Named volumes. They bind the service to its node, unless they are shared.",
                                             &model__volume__descriptor, KEYS(volume_keys), .finish = spec_finish_volume};

static const struct spec_key mount_keys[] = {
    {KEY("source", REACH_PATH), .kind = SPEC_STRING, .flags = SPEC_REQUIRED | SPEC_NO_REFS, .check = spec_check_mount_source,
     .help = "A file or directory in the infra directory (shipped to the node), or an absolute host path that [policy] allow_host_paths allows."},
    {KEY("target", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_REQUIRED, .check = spec_check_mount_target, .help = "Where in the container."},
    {KEY("read_only", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "Mounted so that it cannot be written. What comes from the infra directory always is."},
    {KEY("shared", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "The host path has the same content on every node, or none that matters: the service may run on any node. Otherwise a writable path "
             "keeps the service on its node, as a volume does."},
    {KEY("template", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "`${secrets.X}` in the file is replaced by the secret, on the node and only in memory. For one file of the infra directory."},
    {KEY("template_secrets", REACH_SECRET), .kind = SPEC_STRINGS, .flags = SPEC_NO_REFS, .check = spec_check_secret_name,
     .help = "The secrets that a template names: filled in by `orcactl deploy`."},
    {KEY("files", REACH_NOTHING), .kind = SPEC_TABLES, .table = &spec_mount_file_table, .help = "Filled in by `orcactl deploy`."},
};
const struct spec_table spec_mount_table = {"[[service.mounts]]", "Files and directories from the infra directory, or host paths.",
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
     .help =
         "A command in a container of the service before its volumes are read, as a string of words or an array. No shell runs it. If it fails, so "
         "does the backup, unless it is the unedited hook of an earlier template and the backup includes the data volume."},
    {KEY("max_pause", REACH_NOTHING), .kind = SPEC_DURATION, .field = "max_pause_ms", .min = 10, .max = 600 * 1000, .otherwise = "\"10s\"",
     .level = FEATURE_LEVEL_RECOVERY,
     .help = "The longest pause for a snapshot. If that is not enough, the backup reads the files while they are in use, and is inconsistent."},
    {KEY("post_hook", REACH_NOTHING), .kind = SPEC_STRINGS, .read = spec_read_command,
     .help = "Likewise afterwards, also when the backup has failed."},
    {KEY("verify", REACH_NOTHING), .level = FEATURE_LEVEL_RECOVERY, .kind = SPEC_CHOICE, .choices = verify_depths, .otherwise = "(`application`)",
     .help = "`application` starts the service on the restored data in a sandbox and runs integrity checks. `files` only compares checksums and runs "
             "`verify_hook`."},
    {KEY("verify_hook", REACH_NOTHING), .kind = SPEC_STRINGS, .read = spec_read_command,
     .help =
         "A command in a container of the service's image that has the restored volumes, when a restore is proven. If it fails, so does the proof."},
    {KEY("restore_hook", REACH_NOTHING), .kind = SPEC_STRINGS, .read = spec_read_command,
     .help = "A command that loads a restored dump, in a ready instance that runs on the restored volumes and gets no requests. If it fails, so does "
             "the restore, and the volumes stay as they were."},
    {KEY("command", REACH_NOTHING), .kind = SPEC_STRINGS, .read = spec_read_command,
     .help = "The service backs itself up: this runs in one instance, and no volume is read. The last line of its output may be JSON with `name`, "
             "`size` and `added`."},
    {KEY("verify_command", REACH_NOTHING), .kind = SPEC_STRINGS, .read = spec_read_command,
     .help = "With `command`: runs there when a restore is to be proven. If it fails, so does the proof."},
    {KEY("hook_timeout", REACH_NOTHING), .kind = SPEC_DURATION, .field = "hook_timeout_ms", .min = 1000, .max = 24 * 3600 * 1000,
     .otherwise = "\"10m\"", .help = "A hook or command that runs longer is ended, and has failed."},
    {KEY("host_paths", REACH_NOTHING), .kind = SPEC_STRINGS, .flags = SPEC_NO_REFS, .level = FEATURE_LEVEL_RECOVERY,
     .help = "Directories of the host that are backed up and restored with the volumes. Each must be the source of a writable mount of the service."},
    {KEY("exclude", REACH_PROJECT), .kind = SPEC_STRINGS, .flags = SPEC_NO_REFS, .check = spec_check_volume_name,
     .help = "Volumes of the service that are left out."},
    {KEY("schedule", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_schedule, .otherwise = "(the cluster's)",
     .help = "Cron, seconds first, in UTC."},
};
static const struct spec_table service_backup_table = {
    "[service.backup]", "How the service's volumes are backed up. `[backup]` of cluster.toml says where to.", &model__service_backup__descriptor,
    KEYS(service_backup_keys), .finish = spec_finish_service_backup};
static const char *check_file_owner(const char *text) {
  return spec_check_group(text) ? "must be USER or UID" : NULL;
}

static const char *check_file_mode(const char *text) {
  return strcmp(text, "0400") == 0 || strcmp(text, "0440") == 0 || strcmp(text, "0444") == 0 ? NULL : "must be \"0400\", \"0440\" or \"0444\"";
}

static const struct spec_key service_keys[] = {
    {KEY("name", REACH_PROJECT), .kind = SPEC_STRING, .flags = SPEC_REQUIRED | SPEC_NO_REFS, .check = spec_check_name,
     .help = "Small letters, digits and `-`, at most 63. Unique in its project."},
    {KEY("project", REACH_PROJECT), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_name, .otherwise = "(the folder's name)",
     .help = "The name space that it belongs to, with a network of its own."},
    {KEY("runtime", REACH_NOTHING), .kind = SPEC_CHOICE, .choices = runtimes, .otherwise = "\"container\"",
     .help = "What runs it: a container of `image`, or `module`. `docker` says the same as `container`."},
    {KEY("image", REACH_IMAGE), .kind = SPEC_STRING, .check = spec_check_image,
     .otherwise = "(required for containers, unless there is [service.build])",
     .help = "The image, resolved to a digest once, at deploy; `:latest` is pulled at every deploy."},
    {KEY("command", REACH_SECRETS_IN_TEXT), .kind = SPEC_STRINGS, .flags = SPEC_SECRETS, .otherwise = "(the image's)",
     .help = "Arguments. `${secrets.X}` is filled in, as in `env`."},
    {KEY("entrypoint", REACH_SECRETS_IN_TEXT), .kind = SPEC_STRINGS, .flags = SPEC_SECRETS, .otherwise = "(the image's)",
     .help = "The program, likewise. `[\"\"]` takes the image's away."},
    {KEY("user", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_user, .otherwise = "(the image's)", .help = "USER or UID, or with :GROUP."},
    {KEY("workdir", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_absolute, .otherwise = "(the image's)",
     .help = "Where the program starts."},
    {KEY("replicas", REACH_NOTHING), .kind = SPEC_INTEGER, .flags = SPEC_OF_SERVICE, .max = 10000, .otherwise = "1", .choices = replica_modes,
     .read = spec_read_replicas, .write = spec_write_replicas,
     .help = "How many instances; 0 = none. `\"auto\"`: as many as the load needs, within [service.scale]. `\"per-node\"`: one on every node that "
             "may run it."},
    {KEY("identity", REACH_PROJECT), .kind = SPEC_BOOL, .flags = SPEC_OF_SERVICE, .otherwise = "(no)",
     .help =
         "Its instances are members, numbered from 1: each has the name NAME-N, volumes and a node of its own, and only one is stopped at a time."},
    {KEY("port", REACH_NOTHING), .kind = SPEC_INTEGER, .flags = SPEC_OF_SERVICE, .min = 1, .max = 65535,
     .help = "The container's main port, for routes, probes and host_port."},
    {KEY("host_port", REACH_NODE_PORT), .kind = SPEC_INTEGER, .flags = SPEC_OF_SERVICE, .min = 1, .max = 65535,
     .help = "A fixed port on the node's address that leads to `port`. Without it nothing is published on the node."},
    {KEY("extra_ports", REACH_NODE_PORT), .kind = SPEC_STRINGS, .flags = SPEC_OF_SERVICE, .read = spec_read_ports, .write = spec_write_ports,
     .help =
         "More ports to publish on the node: `HOST:CONTAINER` on its own address, `53:53/udp`, `127.0.0.1:5432:5432` on one address (IPv6 in `[ ]`), "
         "`10000-10100:10000-10100/udp` as a range. At most 2000 in all; for more, network = \"host\" is the way."},
    {KEY("node_port", REACH_NODE_PORT), .kind = SPEC_INTEGER, .flags = SPEC_OF_SERVICE, .min = 1, .max = 65535,
     .help = "Every node's proxy listens here and balances TCP connections over all ready instances, to their `port`."},
    {KEY("node_ports", REACH_NODE_PORT), .kind = SPEC_STRINGS, .flags = SPEC_OF_SERVICE, .read = spec_read_node_ports, .write = spec_write_ports,
     .help =
         "More ports of every node's proxy, to any port of the instances, also over UDP: `[\"30053:53/udp\", \"10000-10100:10000-10100/udp\"]`. All "
         "datagrams of a client's address go to the same instance. `80:PORT` and `443:PORT`, the proxy's own ports, get what comes for names that no "
         "service has."},
    {KEY("domain", REACH_DOMAIN), .kind = SPEC_STRING, .flags = SPEC_OF_SERVICE | SPEC_SHORT | SPEC_NO_FIELD, .read = spec_read_domain,
     .help = "Short for one of `domains`."},
    {KEY("domains", REACH_DOMAIN), .kind = SPEC_STRINGS, .flags = SPEC_OF_SERVICE, .read = spec_read_domains,
     .help = "Names that the proxy routes to it. `*.example.com` is every name below example.com, however deep; a name that is written exactly goes "
             "before, then the longest `*`. `bücher.example` is written as it is read."},
    {KEY("routes", REACH_NOTHING), .kind = SPEC_STRINGS, .flags = SPEC_OF_SERVICE, .check = spec_check_route, .otherwise = "[\"/*\"]",
     .help = "Paths of those names; the longest prefix wins."},
    {KEY("strip_prefix", REACH_NOTHING), .kind = SPEC_BOOL, .flags = SPEC_OF_SERVICE, .read = spec_read_strip_prefix, .otherwise = "false",
     .help = "Take the route's prefix off before passing on."},
    {KEY("health", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_OF_SERVICE | SPEC_SHORT | SPEC_NO_FIELD, .check = spec_check_http_path,
     .read = spec_read_health, .help = "Short for readiness and liveness by HTTP on `port`."},
    {KEY("depends_on", REACH_SERVICE), .kind = SPEC_STRINGS, .check = spec_check_service_ref,
     .help =
         "Start only when these services are ready, and these jobs without a schedule have succeeded (NAME or PROJECT/NAME); circles are refused."},
    {KEY("starts_after", REACH_SERVICE), .kind = SPEC_STRINGS, .check = spec_check_service_ref,
     .help = "Start only when these services or jobs have been started once, ready or not."},
    {KEY("wait_for_ports", REACH_NOTHING), .kind = SPEC_DURATION, .field = "wait_for_ports_ms", .flags = SPEC_OF_SERVICE, .min = 1000,
     .max = 3600 * 1000, .otherwise = "(not ready until `port` is open)",
     .help = "Without a probe: ready once `port` is open or, without that key, any TCP port that it publishes or its image exposes; and after this "
             "time at the latest."},
    {KEY("anchor", REACH_SERVICE), .kind = SPEC_STRING, .flags = SPEC_OF_SERVICE, .check = spec_check_service_ref,
     .help = "Be on the node of this service (NAME or PROJECT/NAME), and follow it when it moves."},
    {KEY("restart_with_anchor", REACH_NOTHING), .kind = SPEC_BOOL, .flags = SPEC_OF_SERVICE, .otherwise = "false",
     .help = "Replaced when the anchor's instances are: by a restart or a deploy."},
    {KEY("restart_on_anchor_crash", REACH_NOTHING), .kind = SPEC_BOOL, .flags = SPEC_OF_SERVICE, .otherwise = "(no)",
     .help = "Replaced when the anchor's container has ended and was started again, as soon as that is ready."},
    {KEY("anchor_cooldown", REACH_NOTHING), .kind = SPEC_DURATION, .field = "anchor_cooldown_ms", .flags = SPEC_OF_SERVICE, .min = 1000,
     .max = 24 * 3600 * 1000, .otherwise = "(1m)", .help = "A younger instance is replaced for a crash of the anchor only when it has this age."},
    {KEY("network", REACH_NETWORK_BY_NAME), .kind = SPEC_STRING, .check = spec_check_name, .otherwise = "(the project's own)",
     .help =
         "Another network of the project, for its services that name it; or one that [[network]] of cluster.toml shares between projects; or `host`, "
         "the node's own (which [policy] allow_host_network must allow)."},
    {KEY("networks", REACH_NETWORK_BY_NAME), .kind = SPEC_STRINGS, .check = spec_check_name,
     .help = "Several, in place of `network`; `default` is the project's own. At most 16."},
    {KEY("aliases", REACH_PROJECT), .kind = SPEC_STRINGS, .flags = SPEC_OF_SERVICE, .check = spec_check_alias,
     .help = "Further DNS names on its networks. They may have underscores and dots; case does not matter."},
    {KEY("keep_image_volumes", REACH_NOTHING), .kind = SPEC_BOOL, .level = FEATURE_LEVEL_RECOVERY, .otherwise = "(yes for Compose services)",
     .help = "`true`: a `VOLUME` of the image without a mount becomes a named volume once it is written to. `false`: its data is deleted with the "
             "container, without a warning."},
    {KEY("names_before_ready", REACH_NOTHING), .kind = SPEC_BOOL, .flags = SPEC_OF_SERVICE, .otherwise = "(no)",
     .help = "While no instance is ready, its names and address lead to those that run. Its domains and node ports still wait."},
    {KEY("internal", REACH_INTERNAL_NETWORK), .kind = SPEC_BOOL, .otherwise = "(no)",
     .help = "Also on the network of all services that say so, whatever their project. They find each other as NAME.PROJECT."},
    {KEY("restart", REACH_NOTHING), .kind = SPEC_CHOICE, .flags = SPEC_OF_SERVICE, .choices = restarts, .otherwise = "\"always\"",
     .help = "When its container ends."},
    {KEY("stop_signal", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_stop_signal, .otherwise = "(the image's, else SIGTERM)",
     .help = "What asks it to end."},
    {KEY("stop_grace", REACH_NOTHING), .kind = SPEC_DURATION, .field = "stop_grace_ms", .max = 3600 * 1000, .otherwise = "\"10s\"",
     .help = "How long it may take to end before it is killed; rounded up to whole seconds."},
    {KEY("on_partition", REACH_NOTHING), .kind = SPEC_CHOICE, .flags = SPEC_OF_SERVICE, .choices = partitions, .otherwise = "\"keep\"",
     .help = "On a node that no master reaches: keep running, or stop after 10 s, for a singleton that must never run twice. Its replacement starts "
             "15 s after "
             "the node was lost."},
    {KEY("pull", REACH_NOTHING), .kind = SPEC_CHOICE, .choices = pulls, .otherwise = "(by tag: latest = always, else if-absent)",
     .help = "When the image is pulled."},
    {KEY("tls_cert", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS | SPEC_OF_SERVICE, .check = spec_check_infra_file,
     .otherwise = "(ordered by ACME)",
     .help = "A certificate of your own for the service's domains, with its chain: a PEM file in the infra directory."},
    {KEY("tls_key", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS | SPEC_OF_SERVICE, .check = spec_check_infra_file,
     .help = "Its private key, likewise. It is sealed in the cluster; keep the file out of git."},
    {KEY("labels", REACH_NOTHING), .kind = SPEC_MAP, .check_name = spec_check_container_label, .help = "Labels of its containers."},
    {KEY("secret_files", REACH_SECRET), .kind = SPEC_STRINGS, .flags = SPEC_NO_REFS, .check = spec_check_secret_name,
     .help = "Secrets that are also files /run/secrets/NAME, in memory (tmpfs), readable by the container's user only."},
    {KEY("secret_files_user", REACH_NOTHING), .kind = SPEC_STRING, .check = check_file_owner, .otherwise = "(the container's user)",
     .help = "USER or UID that owns its secret files and templates: for a program that starts as root and has workers of another user."},
    {KEY("secret_files_mode", REACH_NOTHING), .kind = SPEC_STRING, .check = check_file_mode,
     .otherwise = "(0400; of a template 0644, or 0755 for a program)",
     .help = "The mode of its secret files and templates; \"0444\" lets every user in the container read them."},
    {KEY("shm_size", REACH_NOTHING), .kind = SPEC_SIZE, .min = 64 << 10, .max = BYTES_MAX, .otherwise = "\"64Mi\"",
     .help = "The size of /dev/shm. Only what is used takes memory, and that counts towards `memory` of [service.resources]."},
    {KEY("privileged", REACH_PRIVILEGES), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "All of the host's rights; [policy] allow_privileged must allow it."},
    {KEY("devices", REACH_DEVICE), .kind = SPEC_STRINGS, .check = spec_check_device,
     .help = "Devices or folders of them, HOST[:CONTAINER[:rwm]]; [policy] allow_devices must name them."},
    {KEY("caps", REACH_CAPABILITY), .kind = SPEC_STRINGS, .check = spec_check_known_cap,
     .help = "Capabilities to add, or `ALL`; [policy] allow_caps must name them."},
    CONTAINER_OPTION_KEYS,
    NETWORK_OPTION_KEYS,
    {OPTION("image_healthcheck", REACH_NOTHING, SPEC_BOOL), .otherwise = "(yes)", .help = "false: the image's HEALTHCHECK is not run."},
    {KEY("env", REACH_SECRETS_IN_TEXT), .kind = SPEC_MAP, .flags = SPEC_SECRETS, .check_name = spec_check_env_name,
     .help = "Its environment. `${secrets.X}` is the secret X, of the project or else for all projects; `${env.X}` is taken from orcactl's "
             "environment at "
             "deploy; `$${` is a literal `${`."},
    {KEY("resources", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_ALWAYS, .table = &resources_table, .help = "Limits and reservations."},
    {KEY("deploy", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_OF_SERVICE | SPEC_ALWAYS, .table = &spec_deploy_table,
     .help = "How changes are rolled out."},
    {KEY("update", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_OF_SERVICE, .table = &update_table, .help = "Newer versions of the image."},
    {KEY("release", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_OF_SERVICE, .table = &spec_release_table,
     .help = "A command before each new revision, such as a migration."},
    {KEY("placement", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_ALWAYS, .table = &placement_table, .help = "Where it may run."},
    {KEY("readiness", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_OF_SERVICE, .table = &readiness_table,
     .help = "Traffic only while this probe passes."},
    {KEY("startup", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_OF_SERVICE, .table = &startup_table,
     .help = "Liveness starts when this probe has passed once."},
    {KEY("liveness", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_OF_SERVICE, .table = &liveness_table,
     .help = "Restarted when this probe fails."},
    {KEY("roles", REACH_NOTHING), .kind = SPEC_TABLES, .flags = SPEC_OF_SERVICE, .table = &spec_roles_table,
     .help = "Names that lead only to the instances which pass a probe."},
    {KEY("checks", REACH_NOTHING), .kind = SPEC_TABLES, .flags = SPEC_OF_SERVICE, .table = &spec_checks_table,
     .help = "Probes that only report: while one fails, the service is not healthy."},
    {KEY("scale", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_OF_SERVICE, .table = &spec_scale_table,
     .help = "How the number of instances follows the load."},
    {KEY("volumes", REACH_NOTHING), .kind = SPEC_TABLES, .table = &spec_volume_table, .read = spec_read_volumes,
     .help = "Named volumes; also as strings, \"NAME:/TARGET[:ro]\"."},
    {KEY("volume", REACH_NOTHING), .kind = SPEC_TABLES, .flags = SPEC_SHORT, .field = "volumes", .table = &spec_volume_table,
     .read = spec_read_volumes, .help = "Older spelling of `volumes`; one string or table will do."},
    {KEY("mounts", REACH_NOTHING), .kind = SPEC_TABLES, .table = &spec_mount_table, .read = spec_read_mounts,
     .help = "Files and directories; also as strings, \"SOURCE:/TARGET[:ro]\"."},
    {KEY("containers", REACH_NOTHING), .kind = SPEC_TABLES, .flags = SPEC_OF_SERVICE, .table = &spec_containers_table,
     .help = "Sidecars: further containers of each instance."},
    {KEY("proxy", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_OF_SERVICE | SPEC_ALWAYS, .table = &spec_proxy_table,
     .help = "How its requests are treated."},
    {KEY("backup", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_OF_SERVICE, .table = &service_backup_table, .help = "Backups of its volumes."},
    {KEY("standby", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_OF_SERVICE, .table = &spec_standby_table,
     .help = "Standby copies of its volumes."},
    {KEY("build", REACH_NOTHING), .kind = SPEC_TABLE, .table = &spec_build_table, .help = "The image is built by the cluster, instead of `image`."},
    {KEY("assets", REACH_NOTHING), .kind = SPEC_TABLES, .table = &spec_assets_table, .help = "Files that nodes fetch."},
    {KEY("logs", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_OF_SERVICE, .field = "log_files", .table = &spec_log_files_table,
     .help = "Log files in its volumes."},
    {KEY("module", REACH_MODULE), .kind = SPEC_STRING, .flags = SPEC_OF_SERVICE | SPEC_NO_REFS, .check = spec_check_module,
     .help = "With runtime = \"wasm\": the WebAssembly module, a file in the infra directory, an https URL, or `oci://REGISTRY/NAME:TAG`."},
    {KEY("module_sha256", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_OF_SERVICE | SPEC_NO_REFS, .check = spec_check_sha256,
     .help = "SHA-256 of a module that is not in the infra directory: a deploy fetches it, and refuses another one. An https URL needs it."},
    {KEY("triggers", REACH_PROJECT), .kind = SPEC_STRINGS, .flags = SPEC_OF_SERVICE | SPEC_NO_REFS, .check = spec_check_trigger,
     .otherwise = "[\"http:/*\"]",
     .help = "What starts the module: `http:/PATH`, requests to that path of its domains; `cron:0 0 9 * * *`, a schedule, seconds first, in UTC; "
             "`queue:NAME`, messages of `orcactl queue push`; `event:KIND`, events of its project, like `event:rollout.failed`."},
    {KEY("wasm", REACH_NOTHING), .kind = SPEC_TABLE, .flags = SPEC_OF_SERVICE, .table = &spec_wasm_table, .help = "Limits of the module."},
    {KEY("egress", REACH_NOTHING), .kind = SPEC_TABLE, .table = &spec_egress_table, .help = "What its containers may reach."},
    {KEY("preview", REACH_NOTHING), .kind = SPEC_TABLE, .table = &spec_preview_table, .level = FEATURE_LEVEL_SAFE_DEPLOYS,
     .help = "Settings for previews."},
    /* No level: an unchanged Compose file must stay deployable during an upgrade. See compose_deploy_prepare(). */
    {KEY("compose", REACH_NOTHING), .kind = SPEC_TABLE, .table = &spec_compose_table, .help = "Docker Compose's run-time behavior."},
    {KEY("schedule", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_OF_JOB | SPEC_NO_REFS, .within = "job", .check = spec_check_schedule,
     .otherwise = "(once at each deploy that changes it, and on demand)",
     .help = "When it runs: cron with six fields (seconds first) or five, or @hourly, @daily, @weekly, @monthly, @yearly."},
    {KEY("tz", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_OF_JOB | SPEC_NO_REFS, .within = "job", .check = spec_check_zone,
     .otherwise = "\"UTC\"", .help = "The schedule's time zone, like \"Europe/Berlin\"."},
    {KEY("overlap", REACH_NOTHING), .kind = SPEC_CHOICE, .flags = SPEC_OF_JOB, .within = "job", .choices = overlaps, .otherwise = "\"forbid\"",
     .help = "When it is time and one still runs: leave this tick out, run beside it, or stop the one that runs."},
    {KEY("retries", REACH_NOTHING), .kind = SPEC_INTEGER, .flags = SPEC_OF_JOB, .within = "job", .max = 1000, .otherwise = "0",
     .help = "Further attempts of a run that failed, after 1 s, 2 s, 4 s … and at most 5 m."},
    {KEY("reschedule", REACH_NOTHING), .kind = SPEC_BOOL, .flags = SPEC_OF_JOB, .within = "job", .otherwise = "true",
     .help = "A run whose node is lost starts again, up to three times beside `retries`. false: for work that must not be done twice."},
    {KEY("timeout", REACH_NOTHING), .kind = SPEC_DURATION, .flags = SPEC_OF_JOB, .within = "job", .field = "timeout_ms", .min = 1000, .max = MS_MAX,
     .otherwise = "(none)", .help = "Of one attempt, from its being sent to a node; then it is stopped."},
    {KEY("history", REACH_NOTHING), .kind = SPEC_INTEGER, .flags = SPEC_OF_JOB, .within = "job", .min = 1, .max = 1000, .otherwise = "20",
     .help = "Ended runs that are remembered."},
};
const struct spec_table spec_service_table = {"[[service]]", "One service: instances of one image.", &model__service_spec__descriptor,
                                              KEYS(service_keys), .finish = spec_finish_service};
const struct spec_table spec_job_table = {
    "[[job]]", "What runs to its end: once at deploy, on a schedule, or on demand. It has the keys of a service that make sense for it, and its own.",
    &model__service_spec__descriptor, KEYS(service_keys), .finish = spec_finish_job};

static const struct spec_key service_file_keys[] = {
    {KEY("service", REACH_NOTHING), .kind = SPEC_TABLES, .flags = SPEC_NO_FIELD, .table = &spec_service_table, .read = spec_read_services,
     .help = "Services."},
    {KEY("job", REACH_NOTHING), .kind = SPEC_TABLES, .flags = SPEC_NO_FIELD, .table = &spec_job_table, .read = spec_read_services, .help = "Jobs."},
};
const struct spec_table spec_service_file = {"service.toml", "services/PROJECT/service.toml: the services of one project.", NULL,
                                             KEYS(service_file_keys)};
