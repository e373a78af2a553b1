#include "orca-agent/logs/delayed_removals.h"

#include <stdlib.h>

#include "common/alloc.h"
#include "common/list.h"
#include "common/logs/last_lines.h"

#define WAIT NS_PER_SEC /* how long a removal waits for a reader that takes no lines */
#define SLOW_WAITS 10u  /* number of such waits for a reader that takes lines slowly */
#define JOB_WAITS (JOB_OUTPUT_WAIT_SECS * NS_PER_SEC / WAIT)

struct delayed_removal {
  struct delayed_removals *all;
  struct agent_action action;
  struct loop_timer timer;
  uint64_t lines; /* of the instance's readers, when the timer was set */
  unsigned waits;
  struct delayed_removal *next;
};

static struct log_readers readers_of(const struct delayed_removal *removal) {
  return removal->all->ops->readers(removal->all->arg, removal->action.instance);
}

static void carry_out(struct delayed_removals *all, struct delayed_removal *removal) {
  LIST_UNLINK(all->list, removal);
  loop_timer_cancel(all->agent->loop, &removal->timer);
  all->ops->remove_container(all->arg, &removal->action);
  free(removal);
}

static bool is_finished_job(const struct delayed_removal *removal) {
  const struct agent_instance *i = agent_core_find(removal->all->agent->core, removal->action.instance);
  return i && agent_instance_is_job(i) && i->phase == MODEL__PHASE__PHASE_EXITED;
}

static void on_timer(void *arg) {
  struct delayed_removal *removal = arg;
  struct delayed_removals *all = removal->all;
  struct log_readers readers = readers_of(removal);

  removal->waits++;
  bool slow = readers.lines != removal->lines && removal->waits < SLOW_WAITS;
  bool followed = readers.follower_behind && removal->waits < JOB_WAITS && is_finished_job(removal);
  removal->lines = readers.lines;
  if (slow || followed) {
    loop_timer_in(all->agent->loop, &removal->timer, WAIT);
    return;
  }

  carry_out(all, removal);
  delayed_removals_check(all);
}

void delayed_removals_add(struct delayed_removals *all, const struct agent_action *removal) {
  struct delayed_removal *added = xmalloc(sizeof *added);
  *added = (struct delayed_removal){.all = all, .action = *removal, .timer = {.cb = on_timer, .arg = added}, .next = all->list};
  added->lines = readers_of(added).lines;

  all->list = added;
  loop_timer_in(all->agent->loop, &added->timer, WAIT);
}

static struct delayed_removal *first_ready(const struct delayed_removals *all) {
  struct delayed_removal *removal = all->list;
  while (removal && readers_of(removal).behind)
    removal = removal->next;
  return removal;
}

void delayed_removals_check(struct delayed_removals *all) {
  for (struct delayed_removal *removal; (removal = first_ready(all));) /* from the start: a removal may change the list */
    carry_out(all, removal);
}

void delayed_removals_clear(struct delayed_removals *all) {
  while (all->list) {
    struct delayed_removal *removal = all->list;
    all->list = removal->next;
    loop_timer_cancel(all->agent->loop, &removal->timer);
    free(removal);
  }
}
