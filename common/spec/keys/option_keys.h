/* Rows for Docker's options, which the tables of services and of sidecars share. Include it last. Inside of common/spec only. */
#ifndef ORCA_COMMON_SPEC_OPTION_KEYS_H
#define ORCA_COMMON_SPEC_OPTION_KEYS_H

#include "common/spec/keys/service_key.h"

#define OPTION(text, reach, type) KEY(text, reach), .within = "options", .kind = (type)

/* clang-format off */
#define CONTAINER_OPTION_KEYS \
    {OPTION("read_only", REACH_NOTHING, SPEC_BOOL), .otherwise = "(`false`)", \
     .help = "Make the root file system read-only. Volumes, mounts and `tmpfs` are not affected."}, \
    {OPTION("tmpfs", REACH_NOTHING, SPEC_STRINGS), .check = spec_check_tmpfs, \
     .help = "In-memory tmpfs mounts, like `\"/scratch\"` or `\"/run:size=64m,mode=1777\"`."}, \
    {OPTION("init", REACH_NOTHING, SPEC_BOOL), .otherwise = "(`false`)", \
     .help = "Run Docker's init as PID 1 to forward signals and reap zombie processes."}, \
    {OPTION("tty", REACH_NOTHING, SPEC_BOOL), .otherwise = "(`false`)", .help = "Allocate a pseudo-TTY. All output is then logged as stdout."}, \
    {OPTION("stdin_open", REACH_NOTHING, SPEC_BOOL), .otherwise = "(`false`)", .help = "Keep stdin open."}, \
    {OPTION("group_add", REACH_NOTHING, SPEC_STRINGS), .check = spec_check_group, .help = "Supplementary groups, by name or GID."}, \
    {OPTION("cap_drop", REACH_NOTHING, SPEC_STRINGS), .check = spec_check_known_cap, .help = "Linux capabilities to drop, or `ALL`."}, \
    {OPTION("security_opt", REACH_ISOLATION, SPEC_STRINGS), .check = spec_check_security_opt, \
     .help = "Security options. `no-new-privileges` is always allowed. `[policy] allow_security_opts` can allow `seccomp=unconfined`, " \
             "`apparmor=PROFILE`, `label=…` and `systempaths=unconfined`."}, \
    {OPTION("ulimits", REACH_ISOLATION, SPEC_MAP), .min = -1, .max = INT64_MAX, .read = spec_read_ulimits, .write = spec_write_ulimits, \
     .help = "Process limits, like `{ nofile = 4096, memlock = -1, nproc = { soft = 1024, hard = 2048 } }`. `rtprio` and `nice` require " \
             "`[policy] allow_priority`."}, \
    {OPTION("sysctls", REACH_ISOLATION, SPEC_MAP), .check_name = spec_check_sysctl, .check = spec_check_nonempty, \
     .help = "Namespaced kernel parameters. Those that affect routing or addresses require `[policy] allow_sysctls`."}, \
    {OPTION("oom_score_adj", REACH_ISOLATION, SPEC_INTEGER), .min = -1000, .max = 1000, .otherwise = "(0)", \
     .help = "OOM score adjustment. Higher values are killed first. Negative values require `[policy] allow_priority`."}, \
    {OPTION("oom_kill_disable", REACH_ISOLATION, SPEC_BOOL), .otherwise = "(`false`)", \
     .help = "Block at the memory limit instead of being OOM-killed (cgroup v1 only). Requires `[policy] allow_priority`."}, \
    {OPTION("device_cgroup_rules", REACH_ISOLATION, SPEC_STRINGS), .read = spec_read_one_or_more, .check = spec_check_device_rule, \
     .help = "Device cgroup rules, like `\"c 189:* rmw\"`. Each must be listed in `[policy] allow_device_rules`."}, \
    {OPTION("pid", REACH_ISOLATION, SPEC_CHOICE), .choices = spec_host_only, .otherwise = "(private)", \
     .help = "PID namespace. Sharing any host namespace requires `[policy] allow_host_namespaces`."}, \
    {OPTION("ipc", REACH_ISOLATION, SPEC_CHOICE), .choices = spec_ipc_modes, .otherwise = "(private)", \
     .help = "IPC namespace. With `none`, the container has no `/dev/shm`."}, \
    {OPTION("uts", REACH_ISOLATION, SPEC_CHOICE), .choices = spec_host_only, .otherwise = "(private)", .help = "UTS (hostname) namespace."}, \
    {OPTION("cgroup", REACH_ISOLATION, SPEC_CHOICE), .choices = spec_cgroup_modes, .otherwise = "(Docker's default)", \
     .help = "Cgroup namespace."}, \
    {OPTION("userns_mode", REACH_ISOLATION, SPEC_CHOICE), .choices = spec_host_only, .otherwise = "(Docker's default)", \
     .help = "User namespace, when Docker's user remapping is enabled."}, \
    {OPTION("oci_runtime", REACH_ISOLATION, SPEC_STRING), .check = spec_check_oci_runtime, .otherwise = "(Docker's default)", \
     .help = "OCI runtime configured in the node's Docker, like `nvidia`. It must be listed in `[policy] allow_oci_runtimes`."}, \
    {OPTION("platform", REACH_NOTHING, SPEC_STRING), .check = spec_check_platform, .otherwise = "(any that the image supports)", \
     .help = "Image platform to pull, like `linux/amd64`. The service runs only on nodes with that architecture."}

/* Of the network namespace, which sidecars share. */
#define NETWORK_OPTION_KEYS \
    {OPTION("hostname", REACH_PROJECT, SPEC_STRING), .check = spec_check_hostname, .otherwise = "(NAME-NUMBER)", \
     .help = "Container hostname. It is also a DNS name for the service."}, \
    {OPTION("domainname", REACH_NOTHING, SPEC_STRING), .check = spec_check_hostname, .help = "Domain part of the container's FQDN."}, \
    {OPTION("extra_hosts", REACH_NOTHING, SPEC_STRINGS), .check = spec_check_extra_host, \
     .help = "Additional `/etc/hosts` entries: `\"NAME:ADDRESS\"` or `\"NAME=ADDRESS\"`. The address `host-gateway` refers to the node."}, \
    {OPTION("dns", REACH_NOTHING, SPEC_STRINGS), .check = spec_check_dns_server, .otherwise = "(from the node)", \
     .help = "DNS servers for everything except service names."}, \
    {OPTION("dns_search", REACH_NOTHING, SPEC_STRINGS), .check = spec_check_search_domain, .otherwise = "(from the node)", \
     .help = "DNS search domains. Use `\".\"` for none."}, \
    {OPTION("dns_opt", REACH_NOTHING, SPEC_STRINGS), .check = spec_check_dns_option, .help = "Options for `/etc/resolv.conf`, like `use-vc`."}, \
    {OPTION("mac_address", REACH_ISOLATION, SPEC_STRING), .check = spec_check_mac, .otherwise = "(chosen by Docker)", \
     .help = "MAC address for a single-instance service. Requires `[policy] allow_mac_address`."}

#define RESOURCE_OPTION_KEYS \
    {KEY("memory_swap", REACH_NOTHING), .kind = SPEC_SIZE, .read = spec_read_memory_swap, .write = spec_write_memory_swap, \
     .otherwise = "(same as `memory`, so no swap)", .help = "Combined memory and swap limit. -1 allows unlimited swap."}, \
    {KEY("swappiness", REACH_NOTHING), .kind = SPEC_INTEGER, .max = 100, .otherwise = "(from the node)", \
     .help = "How aggressively memory is swapped out (cgroup v1 only)."}, \
    {KEY("cpu_shares", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 2, .max = 262144, .otherwise = "(1024)", \
     .help = "Relative CPU weight when containers compete for CPU time."}, \
    {KEY("cpuset", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_cpuset, .otherwise = "(all)", \
     .help = "CPUs that the container may run on, like `\"0-3,6\"`."}
/* clang-format on */

#endif
