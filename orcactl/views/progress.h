/* Shows the progress of a deploy, one line per service. A terminal updates the lines in place; otherwise a new state, count or
 * reason is a new line. Threads: none. */
#ifndef ORCA_ORCACTL_PROGRESS_H
#define ORCA_ORCACTL_PROGRESS_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "common/buf.h"

#define PROGRESS_MAX 1024

struct progress_line {
  char service[136], state[32], phase[1024];
  char told[1024]; /* the last phase or error that was printed in full */
  long long ready, replicas, old_ready;
  long long release; /* the run of its release command whose output was printed; 0: none */
};
struct progress {
  bool live, color;
  unsigned width, height; /* of the terminal; lines aren't updated in place if there are more services than rows */
  struct progress_line *lines;
  size_t count, drawn;
};
void progress_free(struct progress *p);
/* Returns the run of the release command that a "progress" event reports for the first time; 0: none. The caller prints its output before the event
 * is handled. */
long long progress_new_release(struct progress *p, const json_t *data);
/* Handles one event of the stream ("progress", "done") and appends the output to out. */
void progress_event(struct progress *p, const char *event, const json_t *data, struct buf *out);

#endif
