/* One command of exec_sessions.h, from its creation in Docker to its end. Its states:
 *
 *   WAITING   a command of an operation waits until the container's abandoned commands have ended; or a one-off container does not exist yet
 *   CREATING  Docker makes the exec
 *   STARTING  the raw connection is open, its answer's head has not come
 *   ATTACHED  the connection to a one-off container is ready, and the core starts that container
 *   RUNNING   bytes go both ways
 *   ENDED     Docker has closed the stream: its exit code is asked for until there is one, then said
 *   HANGUP    nobody listens any more (call is NULL): the process is ended, in all states it may have got into
 *
 * Threads: the loop's. */
#ifndef ORCA_AGENT_EXEC_EXEC_SESSION_H
#define ORCA_AGENT_EXEC_EXEC_SESSION_H

#include "common/http/upgrade.h"
#include "orca-agent/docker/docker_frames.h"
#include "orca-agent/exec/exec_context.h"
#include "orca-agent/exec/exec_fault.h"
#include "orca-agent/exec/exec_history.h"

#define EXEC_PIECE ((size_t)32 << 10) /* bytes of one read, and of one item at most */

enum exec_state { EXEC_WAITING, EXEC_CREATING, EXEC_STARTING, EXEC_ATTACHED, EXEC_RUNNING, EXEC_ENDED, EXEC_HANGUP };

struct exec_session {
  struct exec_sessions *execs;
  struct exec_session *next, *prev;
  enum exec_state state;
  uint64_t id;
  struct bus_conn *conn;
  struct bus_call *call, *input;
  struct docker_call *docker, *resizing;
  struct exec_create *creation;
  char container[AGENT_CONTAINER_ID], exec_id[AGENT_CONTAINER_ID];
  bool tty, stdin_open, eof, half_closed, bad_frames, have_exit;
  bool over; /* no process of it is known to run: remove its mark */
  int32_t exit_code;
  struct exec_fault fault; /* detects Docker's message that the command does not exist */
  pid_t pid;               /* 0: not known yet */
  uint32_t rows, cols;
  bool resized; /* Docker does not know rows and cols yet */
  int fd;
  struct loop_io io;
  struct loop_timer timer;
  int64_t wait;
  unsigned tries;
  struct http_upgrade head;
  struct docker_frames frames;
  struct buf request;   /* input waits for the response: Docker drops bytes that arrive earlier */
  struct buf to_docker; /* input */
  struct buf unsent;    /* output that waits for credit: stream, length, bytes */
  struct buf item;      /* of one stream, while frames are decoded */
  int item_stream;
  size_t drain_limit;         /* bytes to read without credit, because the process has exited or may have */
  bool start_sent, exit_sent; /* on the current stream */

  char *one_off; /* the instance, if the session is with its container's own process; NULL for an exec */

  json_t *creation_request; /* while EXEC_WAITING */
  char *operation;          /* NULL: none */
  uint32_t attempt;         /* 0: not resumable */
  uint64_t input_offset;
  struct exec_history history[2]; /* of stdout and stderr */
  struct loop_timer detached;
};

struct exec_sessions {
  struct exec_context *ctx;
  struct exec_session *list;
  size_t count;
};

/* Adds a session to the list. container: "" if it does not exist yet. */
struct exec_session *exec_session_new(struct exec_sessions *execs, const char *container);
/* Removes the session without ending its command. */
void exec_session_free(struct exec_session *s);
/* Makes `call` the stream that gets the output. */
void exec_session_attach(struct exec_session *s, struct bus_call *call, uint64_t id);
/* Has no effect without a terminal, or for a size of 0. */
void exec_session_resize(struct exec_session *s, uint32_t rows, uint32_t cols);

/* Each of these functions may free the session. */

/* Starts the command of `creation_request`. For an operation, waits until the container's abandoned commands have ended. */
void exec_session_create_when_alone(struct exec_session *s);
/* Connects to the one-off container, and waits for its start. */
void exec_session_follow_start(struct exec_session *s);
/* Writes `to_docker` once the command runs. */
void exec_session_send_input(struct exec_session *s);
/* Sends the pending output, as far as the stream has credit. */
void exec_session_send_output(struct exec_session *s);
/* Ends the command if it may already run. */
void exec_session_hang_up(struct exec_session *s);
/* Sends the error to the master, and ends the command if it may already run. */
void exec_session_fail(struct exec_session *s, enum err_code code, const char *why);

#endif
