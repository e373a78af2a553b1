/* Keys of service.toml: [[service.containers]]. */
#include "common/spec/rules/spec_files.h"

#include "common/spec/keys/option_keys.h"

static const struct spec_key resources_keys[] = {
    {KEY("memory", REACH_NOTHING), .kind = SPEC_SIZE, .min = 6 << 20, .max = BYTES_MAX, .otherwise = "(no limit)",
     .help = "Memory limit. Also the reservation, unless `memory_request` is set."},
    {KEY("memory_request", REACH_NOTHING), .kind = SPEC_SIZE, .max = BYTES_MAX, .otherwise = "(memory)",
     .help = "Memory that the scheduler reserves. 0 reserves none."},
    {KEY("cpu", REACH_NOTHING), .kind = SPEC_CPU, .field = "cpu_milli", .min = 10, .max = 1024000, .otherwise = "(no limit)",
     .help = "CPU limit in cores. Also the reservation, unless `cpu_request` is set."},
    {KEY("cpu_request", REACH_NOTHING), .kind = SPEC_CPU, .field = "cpu_request_milli", .max = 1024000, .otherwise = "(cpu)",
     .help = "CPU cores that the scheduler reserves. 0 reserves none."},
    {KEY("pids", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 4194304, .otherwise = "(no limit)",
     .help = "Maximum number of processes and threads."},
    RESOURCE_OPTION_KEYS,
};
static const struct spec_table resources_table = {"[service.containers.resources]", "Resource limits and reservations for the sidecar.",
                                                  &model__resources__descriptor, KEYS(resources_keys), .finish = spec_finish_resources};

static const struct spec_key volume_keys[] = {
    {KEY("source", REACH_PROJECT), .kind = SPEC_STRING, .flags = SPEC_REQUIRED | SPEC_NO_REFS, .check = spec_check_volume_name,
     .help = "Name of a volume in the service's `volumes`."},
    {KEY("target", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_REQUIRED, .check = spec_check_target, .help = "Mount path in the container."},
    {KEY("read_only", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false", .help = "Mount the volume read-only."},
    {KEY("subpath", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_subpath, .help = "Mount only this subdirectory of the volume."},
};
static const struct spec_table volume_table = {"[[service.containers.volumes]]", "Service volumes to mount in the sidecar.",
                                               &model__volume__descriptor, KEYS(volume_keys)};

static const struct spec_key container_keys[] = {
    {KEY("name", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_REQUIRED | SPEC_NO_REFS, .check = spec_check_name,
     .help = "Sidecar name, up to 28 characters. Pass it to `--container` in `orcactl logs` and `orcactl exec`."},
    {KEY("image", REACH_IMAGE), .kind = SPEC_STRING, .flags = SPEC_REQUIRED, .check = spec_check_image, .help = "Container image."},
    {KEY("command", REACH_SECRETS_IN_TEXT), .kind = SPEC_STRINGS, .flags = SPEC_SECRETS, .otherwise = "(from the image)",
     .help = "Overrides the image's `CMD`. Supports `${secrets.X}` references."},
    {KEY("entrypoint", REACH_SECRETS_IN_TEXT), .kind = SPEC_STRINGS, .flags = SPEC_SECRETS, .otherwise = "(from the image)",
     .help = "Overrides the image's `ENTRYPOINT`; `[\"\"]` clears it. Supports `${secrets.X}` references."},
    {KEY("user", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_user, .otherwise = "(from the image)",
     .help = "User to run as: `USER` or `UID`, optionally followed by `:GROUP`."},
    {KEY("port", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 65535,
     .help = "Port that the sidecar listens on. The containers in an instance share an IP address, so their ports must differ."},
    {KEY("env", REACH_SECRETS_IN_TEXT), .kind = SPEC_MAP, .flags = SPEC_SECRETS, .check_name = spec_check_env_name,
     .help = "Environment variables, in the same format as `[service.env]`."},
    {KEY("workdir", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_absolute, .otherwise = "(from the image)", .help = "Working directory."},
    {KEY("stop_signal", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_stop_signal, .otherwise = "(from the image, or SIGTERM)",
     .help = "Signal that starts a graceful shutdown."},
    {KEY("labels", REACH_NOTHING), .kind = SPEC_MAP, .check_name = spec_check_container_label,
     .help = "Container labels, added to the service's labels."},
    {KEY("secret_files", REACH_SECRET), .kind = SPEC_STRINGS, .flags = SPEC_NO_REFS, .check = spec_check_secret_name,
     .help = "Secrets to mount at `/run/secrets/NAME` in this container."},
    {KEY("shm_size", REACH_NOTHING), .kind = SPEC_SIZE, .min = 64 << 10, .max = BYTES_MAX, .otherwise = "(64Mi)", .help = "Size of `/dev/shm`."},
    {KEY("privileged", REACH_PRIVILEGES), .kind = SPEC_BOOL, .otherwise = "(`false`)",
     .help = "Run in privileged mode, with full access to the host. Requires `[policy] allow_privileged`."},
    {KEY("devices", REACH_DEVICE), .kind = SPEC_STRINGS, .check = spec_check_device,
     .help = "Host devices or device directories to expose, as `HOST[:CONTAINER[:rwm]]`. Each must be listed in `[policy] allow_devices`."},
    {KEY("caps", REACH_CAPABILITY), .kind = SPEC_STRINGS, .check = spec_check_known_cap,
     .help = "Linux capabilities to add, or `ALL`. Each must be listed in `[policy] allow_caps`."},
    CONTAINER_OPTION_KEYS,
    {KEY("resources", REACH_NOTHING), .kind = SPEC_TABLE, .table = &resources_table, .help = "Limits and reservations."},
    {KEY("volumes", REACH_NOTHING), .kind = SPEC_TABLES, .table = &volume_table, .read = spec_read_volumes,
     .help = "Service volumes to mount. Short syntax: `\"NAME:/TARGET[:ro]\"`."},
    {KEY("mounts", REACH_NOTHING), .kind = SPEC_TABLES, .table = &spec_mount_table, .read = spec_read_mounts,
     .help = "Bind mounts and configuration files, in the same format as the service's `mounts`."},
};
const struct spec_table spec_containers_table = {"[[service.containers]]",
                                                 "Sidecars run alongside the main container in each instance and can reach it at 127.0.0.1. They "
                                                 "start after the main container, in the listed order, and are scheduled and stopped with it.",
                                                 &model__sidecar__descriptor, KEYS(container_keys), .finish = spec_finish_sidecar};
