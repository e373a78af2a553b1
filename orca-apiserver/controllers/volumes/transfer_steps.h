/* The order of a transfer's steps (volume_transfer.h), and what the results of rsync's rounds mean. Threads: pure functions. */
#ifndef ORCA_APISERVER_VOLUMES_TRANSFER_STEPS_H
#define ORCA_APISERVER_VOLUMES_TRANSFER_STEPS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/spec/volume_tool_words.h"

#define TRANSFER_LIVE_ROUNDS_MAX 4u

enum transfer_step {
  STEP_OPEN,       /* both agents make their containers */
  STEP_MEASURE,    /* whether it fits */
  STEP_PREFILL,    /* from earlier copies on the receiving node */
  STEP_LIVE,       /* a round while the services run */
  STEP_FLUSH,      /* to the disk, so that the end of a move has little to do */
  STEP_READ_AHEAD, /* of a large move, so that comparing has little to read */
  STEP_WAIT,       /* of a move: until the services are stopped */
  STEP_PAUSE,      /* of a pass */
  STEP_LAST,       /* the round that makes the copy one of a single moment */
  STEP_RESUME,
  STEP_COMPARE, /* of a move */
  STEP_SYNC,    /* a power cut must not take a copy that counts as whole */
  STEP_OVER,
};

struct transfer_course {
  bool pass, hooks;  /* it fills a standby copy, and is no move; a service has hooks in place of the pause */
  bool read_ahead;   /* it is large, and that step is still to come */
  unsigned rounds;   /* live ones that have ended */
  int64_t round_ns;  /* how long the last of them took */
  int64_t before_ns; /* likewise the one before */
  bool still;        /* the last round was complete, and no file has changed meanwhile */
  char mark[COPY_MARK_MAX];
};

enum transfer_step transfer_next_step(const struct transfer_course *course, enum transfer_step ended);
/* Whether an exit code of rsync lets the transfer go on after this step. */
bool transfer_accepts_exit(const struct transfer_course *course, enum transfer_step step, int code);
/* Takes the sender's report from the end of its stderr, and cuts it off there. false: there is none. */
bool transfer_take_report(struct transfer_course *course, char *errors);

#endif
