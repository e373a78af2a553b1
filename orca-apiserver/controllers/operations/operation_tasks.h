/* The commands and deploys that operations are waiting for. They exist only in the leader's memory, so each must be safe to repeat.
 *
 * An operation has one task at a time. Request it in every round: the first request starts it and replaces the previous task, and later ones return
 * its result. A task belongs to the phase in which it was started. Threads: the loop's. */
#ifndef ORCA_APISERVER_CONTROLLERS_OPERATIONS_OPERATION_TASKS_H
#define ORCA_APISERVER_CONTROLLERS_OPERATIONS_OPERATION_TASKS_H

#include "orca-apiserver/controllers/operations/command_pipe.h"

struct operation_tasks {
  struct controller *controller;
  struct api_smap by_operation;
};

enum task_state { TASK_PENDING, TASK_SUCCEEDED, TASK_FAILED, TASK_INTERRUPTED };

struct task_result { /* the texts are valid until the next request, and never NULL */
  enum task_state state;
  const char *output; /* a command's standard output without its last newline, or the response to a deploy */
  const char *error;  /* without secrets. For a pending task: why it is delayed */
  uint64_t bytes;     /* that a pipe has transferred */
  const char *log;    /* the end of both output streams. It may contain secrets */
};

/* Runs a command. It is repeated after an interruption, and with `until_success` also after a failure. what: starts the error, and
 * identifies a command with `argv`. */
struct task_result task_command(struct operation_tasks *all, const Model__Operation *operation, const struct instance_command *command,
                                const char *what, bool until_success);
/* Pipes a dump from one instance to another, and resumes it after a lost connection. took_over: an earlier leader may have started it. It ends
 * as TASK_INTERRUPTED when one of its commands is gone. */
struct task_result task_pipe(struct operation_tasks *all, const Model__Operation *operation, const struct instance_command *dump,
                             const struct instance_command *load, bool took_over);
/* Reads the last lines of an instance's log. */
struct task_result task_log(struct operation_tasks *all, const Model__Operation *operation, const Model__Instance *instance, unsigned lines);
/* Asks the Git host for the newest commit of [service.build]'s branch, which becomes the output. It asks again for each `build` number. */
struct task_result task_branch_head(struct operation_tasks *all, const Model__Operation *operation, const Model__ServiceSpec *spec, uint64_t build);
/* Deploys a service with the permissions of the operation's caller. replaces_source: the deploy requires that the source is unchanged since the
 * operation stopped it. Otherwise the service must be new. */
struct task_result task_deploy(struct operation_tasks *all, const Model__Operation *operation, json_t *service, bool replaces_source);
const char *task_deploy_response(const struct operation_tasks *all, const Model__Operation *operation); /* NULL: this master has none */
/* Returns "MESSAGE: " and the end of a container's output, without the project's secrets. The caller frees it. */
char *task_quote(const struct operation_tasks *all, const char *project, const char *message, ProtobufCBinaryData output);

/* Returns whether a command or deploy is running. The operation must not move on before its effects are known. */
bool tasks_must_wait(const struct operation_tasks *all, const Model__Operation *operation);
/* Drops the operation's task, if any, so that the next request starts it again. */
void tasks_drop(struct operation_tasks *all, const Model__Operation *operation);
/* Drops the tasks of operations that have ended or are in another phase. */
void tasks_sweep(struct operation_tasks *all);
void tasks_clear(struct operation_tasks *all);

#endif
