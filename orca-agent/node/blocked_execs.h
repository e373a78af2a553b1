/* Breaks a deadlock in containerd 1.6.20, as in Debian 12. If a container is paused while `docker exec` starts a process in it, `runc exec` waits
 * for the frozen process, and containerd does not unpause the container until runc exits. Threads: any. */
#ifndef ORCA_AGENT_NODE_BLOCKED_EXECS_H
#define ORCA_AGENT_NODE_BLOCKED_EXECS_H

/* Kills each `runc exec` process that targets one of the containers and has run for at least min_age_seconds. Its `docker exec` then fails.
 * Commands that have already started, and other OCI runtimes, are not affected. `containers` lists full IDs, with a space after each. */
void blocked_execs_kill(const char *containers, unsigned min_age_seconds);

#endif
