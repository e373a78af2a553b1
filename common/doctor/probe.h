/* Reads the values for the checks of doctor.h: clock, file systems, limits, cgroups, sockets, key files. Nothing here changes anything.
 * Threads: any; no state. */
#ifndef ORCA_COMMON_DOCTOR_PROBE_H
#define ORCA_COMMON_DOCTOR_PROBE_H

#include "common/doctor/doctor.h"

#define DOCTOR_SOCKETS 4096u

void doctor_read_clock(struct doctor_clock *ret);
void doctor_read_disk(const char *path, struct doctor_disk *ret); /* borrows path */
/* Read and check in one call. */
void doctor_probe_files(struct doctor_report *report, const char *who);
void doctor_probe_cgroup(struct doctor_report *report);
void doctor_probe_forward(struct doctor_report *report);
void doctor_probe_sockets(struct doctor_report *report, const struct doctor_port *ports, size_t count);
/* Who listens on a port of the node: on any address, or on the node's own when that is a loopback one, since several nodes share the machine then. */
void doctor_read_holder(const char *node_address, uint16_t port, struct doctor_holder *ret);
/* NAME.key of each daemon, and what only the apiserver may read, as far as this process sees them. */
void doctor_probe_keys(struct doctor_report *report, const char *key_dir, const char *const *names, size_t count);
void doctor_probe_pem(struct doctor_report *report, const char *what, const char *path, int64_t now_s);

#endif
