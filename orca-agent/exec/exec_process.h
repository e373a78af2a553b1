/* Signals the processes of an exec, because Docker has no call for that. The pid comes from Docker and may be outdated. Threads: none. */
#ifndef ORCA_AGENT_EXEC_EXEC_PROCESS_H
#define ORCA_AGENT_EXEC_EXEC_PROCESS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* Returns the pid in Docker's response about an exec; 0: it has none. */
pid_t exec_process_pid(const json_t *exec);

#define EXEC_PROCESS_ENDED INT64_C(-1)
#define EXEC_PROCESS_UNKNOWN INT64_C(-2) /* the agent cannot see that it is a process of the container */
/* Returns the ns since the process was started, or one of the above. */
int64_t exec_process_age(const char *container, pid_t pid);

/* Signals the process and its process group. Returns false when the process has ended, or cannot be verified to belong to the container (which is
 * logged). */
bool exec_process_signal(const char *container, pid_t pid, int signo);

/* Returns whether an exec's processes must be reaped by their own parents. PostgreSQL as PID 1 takes an orphan that has died of a signal for a
 * crashed backend, disconnects all clients and empties its unlogged tables. */
bool exec_process_must_reap(pid_t pid);
/* Sends signo to the command's childless processes, and SIGINT to the shells above them. Returns false like exec_process_signal(). Callers repeat it
 * until the command has exited, starting with SIGINT: bash continues a script after a child has died of another signal. */
bool exec_process_signal_leaves(const char *container, pid_t pid, int signo);

#endif
