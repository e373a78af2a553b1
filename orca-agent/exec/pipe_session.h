/* Streams of bytes that go both ways between a master and a container without a command: a TCP connection to one of its ports (`orcactl
 * port-forward`), and archives of its files, out of it or into it (`orcactl cp`). They are started and fed like a command (exec_sessions.h):
 * StartExec with `port` or `path`, ExecInput, ExecOutput. Threads: the loop's. */
#ifndef ORCA_AGENT_EXEC_PIPE_SESSION_H
#define ORCA_AGENT_EXEC_PIPE_SESSION_H

#include "orca-agent/context.h"

struct pipe_sessions;
#define PIPE_SESSIONS_MAX 256u

struct pipe_sessions *pipe_sessions_open(struct agent_context *agent);
void pipe_sessions_close(struct pipe_sessions *pipes);

bool pipe_session_wanted(const Node__StartExec *m);
/* i runs. Answers the call, now or later. */
void pipe_session_start(struct pipe_sessions *pipes, struct bus_call *call, const Node__StartExec *m, const struct agent_instance *i);
/* Returns false when the input is of none of these streams. */
bool pipe_session_input(struct pipe_sessions *pipes, struct bus_call *call, const Node__ExecInput *m);

#endif
