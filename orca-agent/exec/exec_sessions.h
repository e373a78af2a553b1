/* `orcactl exec`: runs commands in containers, with their input and output on a stream to the gateway (StartExec, ExecInput).
 *
 * Output has flow control: without credit Docker's socket is not read, which blocks the command. After its exit, the rest is buffered. Input arrives
 * one piece at a time, and each is answered once Docker has taken it. When the stream is cancelled or the connection lost, the agent ends the
 * command, because Docker would leave it running: its process group gets SIGHUP, and SIGKILL five seconds later. If the agent itself ends, the next
 * one does so (exec_marks.h). Processes that have left the group (setsid) run until the container stops.
 *
 * A command with StartExec.attempt is resumable: without a stream it keeps running, blocked on its input or output, until ResumeExec attaches another
 * one. It is ended by its operation's next command in the container, or after ten minutes without a stream.
 *
 * With StartExec.attach, the session is with the main process of a one-off container. It attaches before the container starts, so that no output is
 * lost, and tells the core when it has attached and when its client is gone. Threads: the loop's. */
#ifndef ORCA_AGENT_EXEC_EXEC_SESSIONS_H
#define ORCA_AGENT_EXEC_EXEC_SESSIONS_H

#include "common/bus/bus.h"
#include "common/err.h"
#include "proto/node.pb-c.h"

#define EXEC_SESSIONS_MAX 64u

struct exec_context;
struct exec_sessions;

struct exec_sessions *exec_sessions_open(struct exec_context *ctx);
/* Must be called before Docker's client and the gateway are closed. Sends SIGHUP to running commands. Accepts NULL. */
void exec_sessions_close(struct exec_sessions *execs);

/* These functions answer the call, now or later. */
void exec_sessions_start(struct exec_sessions *execs, struct bus_call *call, const Node__StartExec *m);
void exec_sessions_resume(struct exec_sessions *execs, struct bus_call *call, const Node__ResumeExec *m);
void exec_sessions_input(struct exec_sessions *execs, struct bus_call *call, const Node__ExecInput *m);

#endif
