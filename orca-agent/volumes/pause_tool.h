/* `orca-agent volume pause PLAN`: pauses containers, or runs their hooks, and undoes that after SIGTERM or its time limit. It has a container of its
 * own with Docker's socket, so that the pause ends although the agent does not run.
 *
 * PLAN is {"limit_ms": 10000, "pause": [ID…], "hooks": [{"id": ID, "name": INSTANCE, "pre": [WORD…], "post": [WORD…]}…]}. It answers with one line
 * (tools/tool_answer.h) when the pause has begun, or could not. Threads: a process of its own. */
#ifndef ORCA_AGENT_VOLUMES_PAUSE_TOOL_H
#define ORCA_AGENT_VOLUMES_PAUSE_TOOL_H

#define PAUSE_TOOL_SOCKET "/docker.sock"
#define PAUSE_TOOL_HOOK_S 50 /* the limit of one hook */

enum pause_tool_exit {
  PAUSE_TOOL_HELD = 0,        /* until SIGTERM */
  PAUSE_TOOL_EXPIRED = 10,    /* it has ended at its limit */
  PAUSE_TOOL_BROKEN = 11,     /* it did not begin, or a container was no longer paused at its end */
  PAUSE_TOOL_HOOK_FAILED = 12 /* a post_hook */
};

int pause_tool_main(const char *plan); /* returns the exit code */

#endif
