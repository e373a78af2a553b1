/* Moves the cause of an error to its beginning. Docker puts it at the end of long messages, which are truncated when shown.
 * Threads: pure. */
#ifndef ORCA_AGENT_DOCKER_DOCKER_CAUSE_H
#define ORCA_AGENT_DOCKER_DOCKER_CAUSE_H

#include <stddef.h>

/* Returns "address already in use (listen tcp4 0.0.0.0:80: bind): driver failed …" of "driver failed …: listen tcp4 0.0.0.0:80: bind: address already
 * in use"; one sentence for a program that can't be executed or a port that Docker has allocated; other errors as they are. */
void docker_cause_first(const char *message, char *out, size_t size);

/* Shortens the error of a pull from `registry` to its cause, and suggests a login if the registry refused the pull. */
void docker_pull_cause(const char *message, const char *registry, char *out, size_t size);

#endif
