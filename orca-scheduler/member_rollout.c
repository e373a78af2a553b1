#include "orca-scheduler/member_rollout.h"

#include <stdio.h>

#include "common/mutant.h"
#include "common/text_elide.h"

struct step {
  const struct member_target *target;
  struct rollout_instance *list;
  size_t count;
  int64_t now;
  struct rollout_output *out;
};

static bool keeps_running(const struct rollout_instance *i) {
  return i->desired == MODEL__DESIRED__DESIRED_RUN && i->action == ROLLOUT_KEEP && !i->aside;
}

/* It may have a container, now or later. */
static bool is_present(const struct rollout_instance *i) {
  return i->action != ROLLOUT_DELETE && !i->lost && !i->aside;
}

static bool is_wanted(const struct step *s, uint32_t member) {
  return member && member <= MEMBERS_MAX && (member <= s->target->count || member == s->target->loading_member);
}

static bool is_outdated(const struct step *s, const struct rollout_instance *i) {
  return i->revision != s->target->revision || i->generation != s->target->generation;
}

/* ---- what ends without waiting ---- */

static bool is_down(const struct step *s, const struct rollout_instance *i) {
  if (i->ready || i->away)
    return false;
  int64_t down_at = i->unready_since_ms + MEMBER_UNREADY_MS;
  if (i->unready_since_ms <= s->target->started_ms || down_at <= s->now)
    return true;
  if (down_at < s->out->next_ms)
    s->out->next_ms = down_at;
  return false;
}

static void end_at_once(const struct step *s, struct rollout_instance *i) {
  if (i->lost) {
    i->action = ROLLOUT_STOP;
    i->why = ROLLOUT_WHY_LOST;
  } else if (!is_wanted(s, i->member)) {
    rollout_terminate(i, i->member || !s->target->count ? s->target->why_surplus : s->target->why_replaced);
  } else if (s->target->lacks_images && rollout_may_serve(i)) {
    return;
  } else if (is_outdated(s, i) && (!i->placed || s->target->recreate || (!i->leaving && is_down(s, i)))) {
    rollout_terminate(i, s->target->why_replaced);
  }
}

/* ---- one at a time ---- */

static unsigned rank(const struct rollout_instance *i) {
  return (unsigned)i->away << 3 | (unsigned)i->ready << 2 | (unsigned)i->leaving << 1 | (unsigned)i->goes_last;
}

static bool spares_any(const struct step *s) {
  for (size_t k = 0; k < s->count; k++)
    if (s->list[k].spared)
      return true;
  return false;
}

/* NULL: all are as they should be. A spared member pauses the whole rollout, so that the role holder is still replaced last. */
static struct rollout_instance *next_to_stop(const struct step *s) {
  bool is_paused = spares_any(s);
  struct rollout_instance *next = NULL;
  for (size_t k = 0; k < s->count; k++) {
    struct rollout_instance *i = &s->list[k];
    if (keeps_running(i) && (i->leaving || (is_outdated(s, i) && !is_paused)) &&
        (!next || rank(i) < rank(next) || (rank(i) == rank(next) && i->member > next->member)))
      next = i;
  }
  return next;
}

/* Whether others have to wait for the member. why: set then. */
static bool is_missing(const struct step *s, uint32_t member, char why[ROLLOUT_TEXT]) {
  const struct rollout_instance *i = NULL;
  for (size_t k = 0; k < s->count; k++)
    if (s->list[k].member == member && is_present(&s->list[k]) && !(i && keeps_running(i)))
      i = &s->list[k];
  if (!is_wanted(s, member) && (!i || i->away))
    return false;
  if (i && i->away)
    snprintf(why, ROLLOUT_TEXT, "is on %.63s, which is not ready", i->node);
  else if (i && !keeps_running(i))
    snprintf(why, ROLLOUT_TEXT, "is being stopped");
  else if (!i || !i->placed)
    text_format_elided(why, ROLLOUT_TEXT, "is pending%s%s", i && i->detail && *i->detail ? ": " : "", i && i->detail ? i->detail : "");
  else if (i->awaits_volume)
    snprintf(why, ROLLOUT_TEXT, "has a volume that is being moved or restored");
  else if (!rollout_available(i, s->now))
    snprintf(why, ROLLOUT_TEXT, i->ready ? "has not been ready for min_ready yet" : "is not ready");
  else
    return false;
  return true;
}

static void stop_next(const struct step *s, char wait[ROLLOUT_TEXT]) {
  char why[ROLLOUT_TEXT];
  struct rollout_instance *next = next_to_stop(s);
  if (!next || s->target->lacks_images)
    return;
  if (next->away) {
    snprintf(wait, ROLLOUT_TEXT, "member %u is on %.63s, which is not ready", next->member, next->node);
    return;
  }
  for (uint32_t member = 1; member <= MEMBERS_MAX && !MUTANT(IGNORE_BUDGET); member++) {
    if (member == next->member || !is_missing(s, member, why))
      continue;
    text_format_elided(wait, ROLLOUT_TEXT, "member %u on %.30s is waiting for member %u, which %s", next->member, next->node, member, why);
    return;
  }
  rollout_terminate(next, !next->leaving ? s->target->why_replaced : next->leaving_why ? next->leaving_why : "its node is being drained");
}

/* ---- starts ---- */

static void start_missing(const struct step *s) {
  bool has_node[MEMBERS_MAX + 1] = {false}, has_any[MEMBERS_MAX + 1] = {false}, all_wait = false;
  for (size_t k = 0; k < s->count; k++) {
    const struct rollout_instance *i = &s->list[k];
    if (!is_present(i) || i->member > MEMBERS_MAX)
      continue;
    has_any[i->member] = true;
    has_node[i->member] |= i->placed;
    all_wait |= !i->member || (s->target->recreate && is_outdated(s, i));
  }
  for (size_t k = 0; k < s->count; k++) {
    struct rollout_instance *i = &s->list[k];
    if (keeps_running(i) && !i->placed && (all_wait || has_node[i->member])) /* created while the old one was lost, which is back */
      rollout_terminate(i, "an old instance must stop first");
  }
  s->out->create = 0;
  for (uint32_t member = 1; member <= MEMBERS_MAX && !all_wait; member++)
    if (is_wanted(s, member) && !has_any[member])
      s->out->members[s->out->create++] = (uint8_t)member;
}

void member_rollout_step(const struct member_target *target, struct rollout_instance *list, size_t count, int64_t now_ms, struct rollout_output *out,
                         char wait[ROLLOUT_TEXT]) {
  const struct step s = {target, list, count, now_ms, out};
  wait[0] = 0;
  for (size_t k = 0; k < count; k++)
    if (keeps_running(&list[k]) && !list[k].spared)
      end_at_once(&s, &list[k]);
  stop_next(&s, wait);
  start_missing(&s);
}
