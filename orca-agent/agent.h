/* The agent's process: the core, the queue of its actions, and the subsystems that carry them out. Only the files of this directory may include
 * this header. Subsystems get context.h. Threads: the loop's. */
#ifndef ORCA_AGENT_AGENT_H
#define ORCA_AGENT_AGENT_H

#include "orca-agent/context.h"
#include "orca-agent/subsystems.h"

struct agent {
  struct agent_context context;
  struct subsystems subsystems;

  struct agent_core core;
  struct agent_actions queue; /* actions of the core that have not started yet */
  size_t queue_at;
  bool draining;

  struct loop_timer tick;
  struct loop_hook hook;
  bool running;          /* agent_open() has succeeded */
  uint64_t notified_seq; /* core.status_seq at the last agent_notify_peers() */
};

int agent_open(struct agent *a, struct daemon *d, struct err *err);
void agent_close(struct agent *a); /* also after agent_open() has failed */

/* The first step of agent_open(): links the contexts, without any I/O. The caller initializes the core. */
void agent_init(struct agent *a, struct daemon *d, struct loop *loop);

/* Passes changes of the core's state to the subsystems, and reports to the masters. */
void agent_notify_peers(struct agent *a);

#endif
