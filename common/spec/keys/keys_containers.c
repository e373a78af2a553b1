/* Keys of service.toml: [[service.containers]]. */
#include "common/spec/rules/spec_files.h"

#include "common/spec/keys/option_keys.h"

static const struct spec_key resources_keys[] = {
    {KEY("memory", REACH_NOTHING), .kind = SPEC_SIZE, .min = 6 << 20, .max = BYTES_MAX, .otherwise = "(no limit)",
     .help = "Limit, and its reservation unless memory_request is given."},
    {KEY("memory_request", REACH_NOTHING), .kind = SPEC_SIZE, .max = BYTES_MAX, .otherwise = "(memory)", .help = "What placement reserves."},
    {KEY("cpu", REACH_NOTHING), .kind = SPEC_CPU, .field = "cpu_milli", .min = 10, .max = 1024000, .otherwise = "(no limit)",
     .help = "Cores: limit, and its reservation unless cpu_request is given."},
    {KEY("cpu_request", REACH_NOTHING), .kind = SPEC_CPU, .field = "cpu_request_milli", .max = 1024000, .otherwise = "(cpu)",
     .help = "Cores that placement reserves; 0 = none."},
    {KEY("pids", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 4194304, .otherwise = "(no limit)", .help = "Processes and threads at most."},
    RESOURCE_OPTION_KEYS,
};
static const struct spec_table resources_table = {"[service.containers.resources]", "What the container may use.", &model__resources__descriptor,
                                                  KEYS(resources_keys), .finish = spec_finish_resources};

static const struct spec_key volume_keys[] = {
    {KEY("source", REACH_PROJECT), .kind = SPEC_STRING, .flags = SPEC_REQUIRED | SPEC_NO_REFS, .check = spec_check_volume_name,
     .help = "One of the service's `volumes`."},
    {KEY("target", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_REQUIRED, .check = spec_check_target, .help = "Where in the container."},
    {KEY("read_only", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false", .help = "Mounted so that it cannot be written."},
    {KEY("subpath", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_subpath, .help = "Only this folder of the volume is mounted."},
};
static const struct spec_table volume_table = {"[[service.containers.volumes]]", "Volumes of the service that this container has, too.",
                                               &model__volume__descriptor, KEYS(volume_keys)};

static const struct spec_key container_keys[] = {
    {KEY("name", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_REQUIRED | SPEC_NO_REFS, .check = spec_check_name,
     .help = "For `--container` of `orcactl logs` and `exec`; at most 28 characters."},
    {KEY("image", REACH_IMAGE), .kind = SPEC_STRING, .flags = SPEC_REQUIRED, .check = spec_check_image, .help = "Its image."},
    {KEY("command", REACH_SECRETS_IN_TEXT), .kind = SPEC_STRINGS, .flags = SPEC_SECRETS, .otherwise = "(the image's)",
     .help = "Arguments. `${secrets.X}` is filled in, as in `env`."},
    {KEY("entrypoint", REACH_SECRETS_IN_TEXT), .kind = SPEC_STRINGS, .flags = SPEC_SECRETS, .otherwise = "(the image's)",
     .help = "The program, likewise. `[\"\"]` takes the image's away."},
    {KEY("user", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_user, .otherwise = "(the image's)", .help = "USER or UID, or with :GROUP."},
    {KEY("port", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 65535,
     .help = "Where it listens. All containers of an instance have one address, so each needs a port of its own."},
    {KEY("env", REACH_SECRETS_IN_TEXT), .kind = SPEC_MAP, .flags = SPEC_SECRETS, .check_name = spec_check_env_name,
     .help = "Its environment, as `[service.env]`."},
    {KEY("workdir", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_absolute, .otherwise = "(the image's)",
     .help = "Where the program starts."},
    {KEY("stop_signal", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_stop_signal, .otherwise = "(the image's, else SIGTERM)",
     .help = "What asks it to end."},
    {KEY("labels", REACH_NOTHING), .kind = SPEC_MAP, .check_name = spec_check_container_label, .help = "Labels beside those of the service."},
    {KEY("secret_files", REACH_SECRET), .kind = SPEC_STRINGS, .flags = SPEC_NO_REFS, .check = spec_check_secret_name,
     .help = "Secrets that are files /run/secrets/NAME in this container."},
    {KEY("shm_size", REACH_NOTHING), .kind = SPEC_SIZE, .min = 64 << 10, .max = BYTES_MAX, .otherwise = "(64Mi)",
     .help = "The size of its /dev/shm."},
    {KEY("privileged", REACH_PRIVILEGES), .kind = SPEC_BOOL, .otherwise = "(no)",
     .help = "All of the host's rights; [policy] allow_privileged must allow it."},
    {KEY("devices", REACH_DEVICE), .kind = SPEC_STRINGS, .check = spec_check_device, .help = "As `devices` of the service."},
    {KEY("caps", REACH_CAPABILITY), .kind = SPEC_STRINGS, .check = spec_check_known_cap, .help = "As `caps` of the service."},
    CONTAINER_OPTION_KEYS,
    {KEY("resources", REACH_NOTHING), .kind = SPEC_TABLE, .table = &resources_table, .help = "Limits and reservations."},
    {KEY("volumes", REACH_NOTHING), .kind = SPEC_TABLES, .table = &volume_table, .read = spec_read_volumes,
     .help = "Volumes of the service; also as strings, \"NAME:/TARGET[:ro]\"."},
    {KEY("mounts", REACH_NOTHING), .kind = SPEC_TABLES, .table = &spec_mount_table, .read = spec_read_mounts,
     .help = "Files and directories, as `mounts` of the service."},
};
const struct spec_table spec_containers_table = {
    "[[service.containers]]",
    "Sidecars: containers that run beside the service's own in each instance, reach it at 127.0.0.1, and are placed and stopped with it. They start "
    "after it, in this order.",
    &model__sidecar__descriptor, KEYS(container_keys), .finish = spec_finish_sidecar};
