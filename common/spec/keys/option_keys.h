/* Rows for Docker's options, which the tables of services and of sidecars share. Include it last. Inside of common/spec only. */
#ifndef ORCA_COMMON_SPEC_OPTION_KEYS_H
#define ORCA_COMMON_SPEC_OPTION_KEYS_H

#include "common/spec/keys/service_key.h"

#define OPTION(text, reach, type) KEY(text, reach), .within = "options", .kind = (type)

/* clang-format off */
#define CONTAINER_OPTION_KEYS \
    {OPTION("read_only", REACH_NOTHING, SPEC_BOOL), .otherwise = "(no)", \
     .help = "The image's files cannot be written. Volumes, mounts and `tmpfs` still can."}, \
    {OPTION("tmpfs", REACH_NOTHING, SPEC_STRINGS), .check = spec_check_tmpfs, \
     .help = "Folders in memory: `\"/scratch\"`, `\"/run:size=64m,mode=1777\"`."}, \
    {OPTION("init", REACH_NOTHING, SPEC_BOOL), .otherwise = "(no)", \
     .help = "Docker's small init is process 1: it passes signals on and reaps zombies."}, \
    {OPTION("tty", REACH_NOTHING, SPEC_BOOL), .otherwise = "(no)", .help = "The program has a terminal. All of its log is then stdout."}, \
    {OPTION("stdin_open", REACH_NOTHING, SPEC_BOOL), .otherwise = "(no)", .help = "Its stdin stays open."}, \
    {OPTION("group_add", REACH_NOTHING, SPEC_STRINGS), .check = spec_check_group, .help = "Further groups of its user, by name or number."}, \
    {OPTION("cap_drop", REACH_NOTHING, SPEC_STRINGS), .check = spec_check_known_cap, .help = "Capabilities to take away, or `ALL`."}, \
    {OPTION("security_opt", REACH_ISOLATION, SPEC_STRINGS), .check = spec_check_security_opt, \
     .help = "`no-new-privileges`; with [policy] allow_security_opts also `seccomp=unconfined`, `apparmor=PROFILE`, `label=…` and " \
             "`systempaths=unconfined`."}, \
    {OPTION("ulimits", REACH_ISOLATION, SPEC_MAP), .min = -1, .max = INT64_MAX, .read = spec_read_ulimits, .write = spec_write_ulimits, \
     .help = "Limits of its processes: `{ nofile = 4096, memlock = -1, nproc = { soft = 1024, hard = 2048 } }`. `rtprio` and `nice` need " \
             "[policy] allow_priority."}, \
    {OPTION("sysctls", REACH_ISOLATION, SPEC_MAP), .check_name = spec_check_sysctl, .check = spec_check_nonempty, \
     .help = "Kernel parameters of its own namespaces. Those that change routing or addresses need [policy] allow_sysctls."}, \
    {OPTION("oom_score_adj", REACH_ISOLATION, SPEC_INTEGER), .min = -1000, .max = 1000, .otherwise = "(0)", \
     .help = "The higher, the sooner the kernel ends it when the node has no memory left. Below 0 it needs [policy] allow_priority."}, \
    {OPTION("oom_kill_disable", REACH_ISOLATION, SPEC_BOOL), .otherwise = "(no)", \
     .help = "At its memory limit it waits and is not killed; with cgroup v1 only. Needs [policy] allow_priority."}, \
    {OPTION("device_cgroup_rules", REACH_ISOLATION, SPEC_STRINGS), .read = spec_read_one_or_more, .check = spec_check_device_rule, \
     .help = "Devices that it may open, like `\"c 189:* rmw\"`; [policy] allow_device_rules must name them."}, \
    {OPTION("pid", REACH_ISOLATION, SPEC_CHOICE), .choices = spec_host_only, .otherwise = "(its own)", \
     .help = "Its namespace of processes. The host's namespaces need [policy] allow_host_namespaces."}, \
    {OPTION("ipc", REACH_ISOLATION, SPEC_CHOICE), .choices = spec_ipc_modes, .otherwise = "(its own)", \
     .help = "Its namespace of shared memory; with `none` it has no /dev/shm."}, \
    {OPTION("uts", REACH_ISOLATION, SPEC_CHOICE), .choices = spec_host_only, .otherwise = "(its own)", .help = "Its namespace of the host name."}, \
    {OPTION("cgroup", REACH_ISOLATION, SPEC_CHOICE), .choices = spec_cgroup_modes, .otherwise = "(Docker's default)", \
     .help = "Its namespace of control groups."}, \
    {OPTION("userns_mode", REACH_ISOLATION, SPEC_CHOICE), .choices = spec_host_only, .otherwise = "(Docker's default)", \
     .help = "Its namespace of users, where Docker remaps them."}, \
    {OPTION("oci_runtime", REACH_ISOLATION, SPEC_STRING), .check = spec_check_oci_runtime, .otherwise = "(Docker's default)", \
     .help = "A runtime that the node's Docker knows, like `nvidia`; [policy] allow_oci_runtimes must name it."}, \
    {OPTION("platform", REACH_NOTHING, SPEC_STRING), .check = spec_check_platform, .otherwise = "(any that the image has)", \
     .help = "Like `linux/amd64`: it runs only on nodes of that architecture, and its image is pulled for it."}

/* Of the network namespace, which sidecars share. */
#define NETWORK_OPTION_KEYS \
    {OPTION("hostname", REACH_PROJECT, SPEC_STRING), .check = spec_check_hostname, .otherwise = "(NAME-NUMBER)", \
     .help = "The host name of its containers. It is also one of the service's names."}, \
    {OPTION("domainname", REACH_NOTHING, SPEC_STRING), .check = spec_check_hostname, .help = "What follows the host name in its full name."}, \
    {OPTION("extra_hosts", REACH_NOTHING, SPEC_STRINGS), .check = spec_check_extra_host, \
     .help = "Lines of its /etc/hosts: `\"NAME:ADDRESS\"` or `\"NAME=ADDRESS\"`. The address `host-gateway` is the node."}, \
    {OPTION("dns", REACH_NOTHING, SPEC_STRINGS), .check = spec_check_dns_server, .otherwise = "(the node's)", \
     .help = "DNS servers for all names but those of services."}, \
    {OPTION("dns_search", REACH_NOTHING, SPEC_STRINGS), .check = spec_check_search_domain, .otherwise = "(the node's)", \
     .help = "Search domains; `\".\"` for none."}, \
    {OPTION("dns_opt", REACH_NOTHING, SPEC_STRINGS), .check = spec_check_dns_option, .help = "Options of its /etc/resolv.conf, like `use-vc`."}, \
    {OPTION("mac_address", REACH_ISOLATION, SPEC_STRING), .check = spec_check_mac, .otherwise = "(chosen by Docker)", \
     .help = "For a service with one instance; [policy] allow_mac_address must allow it."}

#define RESOURCE_OPTION_KEYS \
    {KEY("memory_swap", REACH_NOTHING), .kind = SPEC_SIZE, .read = spec_read_memory_swap, .write = spec_write_memory_swap, \
     .otherwise = "(memory: no swap)", .help = "Limit of memory and swap together; -1: any amount of swap."}, \
    {KEY("swappiness", REACH_NOTHING), .kind = SPEC_INTEGER, .max = 100, .otherwise = "(the node's)", \
     .help = "How readily its memory is swapped out; with cgroup v1 only."}, \
    {KEY("cpu_shares", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 2, .max = 262144, .otherwise = "(1024)", \
     .help = "Its weight while containers compete for the processors."}, \
    {KEY("cpuset", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_cpuset, .otherwise = "(all)", \
     .help = "The processors that it may run on, like `\"0-3,6\"`."}
/* clang-format on */

#endif
