#include "orca-apiserver/controllers/volumes/transfer_steps.h"

#include <stdio.h>
#include <string.h>

#include "common/loop.h"

#define SHORT_ROUND NS_PER_SEC
#define RSYNC_PARTIAL 23 /* among other causes: a file has shrunk while it was read */
#define RSYNC_VANISHED 24

/* The last round takes about as long as another live one would. */
static bool gains_from_another_round(const struct transfer_course *c) {
  return c->rounds < TRANSFER_LIVE_ROUNDS_MAX && c->round_ns > SHORT_ROUND && (c->rounds == 1 || c->round_ns < c->before_ns / 4 * 3);
}

static enum transfer_step after_live_round(const struct transfer_course *c) {
  if (!c->pass)
    return c->rounds == 1 ? STEP_FLUSH : gains_from_another_round(c) ? STEP_LIVE : c->read_ahead ? STEP_READ_AHEAD : STEP_WAIT;
  if (c->still && !c->hooks)
    return STEP_SYNC;
  return gains_from_another_round(c) ? STEP_LIVE : STEP_PAUSE;
}

enum transfer_step transfer_next_step(const struct transfer_course *c, enum transfer_step ended) {
  switch (ended) {
  case STEP_LIVE:
    return after_live_round(c);
  case STEP_FLUSH:
  case STEP_READ_AHEAD:
    return STEP_LIVE;
  case STEP_WAIT:
    return STEP_LAST;
  case STEP_LAST:
    return c->pass ? STEP_RESUME : STEP_COMPARE;
  case STEP_RESUME:
    return STEP_SYNC;
  case STEP_OPEN:
  case STEP_MEASURE:
  case STEP_PREFILL:
  case STEP_PAUSE:
  case STEP_COMPARE:
  case STEP_SYNC:
    return ended + 1;
  case STEP_OVER:
    break;
  }
  return STEP_OVER;
}

bool transfer_accepts_exit(const struct transfer_course *c, enum transfer_step step, int code) {
  if (step == STEP_LIVE) /* what it has missed comes again */
    return !code || code == RSYNC_PARTIAL || code == RSYNC_VANISHED;
  return !code || (step == STEP_LAST && c->hooks && code == RSYNC_VANISHED);
}

bool transfer_take_report(struct transfer_course *c, char *errors) {
  char *report = NULL, mark[COPY_MARK_MAX], word[16], more;
  for (char *at = errors; (at = strstr(at, COPY_REPORT)); at++) /* rsync prints names of files before it */
    report = at;
  if (!report || sscanf(report + strlen(COPY_REPORT), "%47[-0-9.] %15s %c", mark, word, &more) != 2)
    return false;
  snprintf(c->mark, sizeof c->mark, "%s", mark);
  c->still = strcmp(word, COPY_STILL) == 0;
  *report = 0;
  return true;
}
