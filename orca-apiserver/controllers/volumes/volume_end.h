/* One side of a copy of volumes: a node whose agent keeps a container with them, in which programs of the node run (copy_tool.h).
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_VOLUMES_VOLUME_END_H
#define ORCA_APISERVER_VOLUMES_VOLUME_END_H

#include "orca-apiserver/controllers/controller.h"
#include "proto/node.pb-c.h"

#define VOLUME_END_WORDS_MAX 80u

struct volume_end {
  const struct controller_context *ctx;
  char node[64];
  const char *operation;   /* borrowed */
  struct bus_call *holder; /* open for as long as the container is needed; NULL again if the agent does not know of the copying yet */
  struct bus_call *run, *input, *pause;
  uint64_t session;
  uint64_t max_pause_ms; /* set by a snapshot: see PauseVolumes */
  bool free_space;       /* likewise: see HoldVolumes */
  bool pause_expired;    /* that is the failure */
  bool ready, running;
  int exit_code;
  struct buf text;   /* the beginning of what the program has written, when nothing else takes it */
  char errors[300];  /* the end of its stderr */
  char failure[400]; /* why the node or its program can't go on; "": it can */
  uint64_t bytes;    /* that it has written */
  /* Of the lines that it has written, in any order: two sides with the same files have the same. */
  bool digests;
  struct buf line;
  uint64_t digest[4], lines;
  struct volume_end *to; /* gets its output as input */
  void (*changed)(void *arg);
  void *arg;
};

void volume_end_init(struct volume_end *end, const struct controller_context *ctx, const char *node, const char *operation,
                     void (*changed)(void *arg), void *arg);
void volume_end_fini(struct volume_end *end); /* the agent ends the program and removes the container */

/* Lets the agent make the container; `ready` follows. The volumes are at /volumes/NAME. */
int volume_end_open(struct volume_end *end, struct err *err);
/* argv ends with NULL. `running` is false again when it has ended. */
int volume_end_run(struct volume_end *end, const char *const *argv, bool with_input, struct err *err);
/* Pauses the containers that write to the volumes, or resumes them. `pause` is NULL again when the agent has done so. */
int volume_end_pause(struct volume_end *end, bool resume, struct err *err);

#endif
