/* The membership: changes requested by operators, and learners that become voters once they have caught up. */
#include "orca-store/member/store_int.h"

#include <stdlib.h>
#include <string.h>

#include "orca-store/member/membership.h"

#define STEP_DOWN_NS (10 * NS_PER_SEC) /* between two: the other disks may be full too */
#define PROMOTE_NS (200 * NS_PER_MS)

/* Returns what the core says; the change is done when `done` is called. */
static enum err_code change(struct store *s, const struct raft_change *c, store_done_fn *done, void *arg) {
  struct raft_event ev = {.type = RAFT_EV_CHANGE, .change = *c};
  struct err err;
  if (dlog_reserve(s->log, 1, RAFT_MEMBERS_BYTES, &err) < 0) {
    store_note_fault(s, &err);
    return err.code;
  }
  store_step_core(s, &ev);
  const struct raft_actions *a = &s->step.actions;
  enum err_code said = a->proposed;
  struct proposal p = {.index = a->proposed_first, .term = a->proposed_term, .done = done, .arg = arg};
  if (said == ERR_NONE && done)
    proposal_push(&s->proposals.waiting, &p);
  store_step_act(s);
  return said;
}

/* The founder's record has no key or name until a second member comes, and a node may get another address or key. Returns whether it is as it should
 * be. */
static bool own_record_is_current(struct store *s) {
  const struct raft_member *m = raft_members_find(raft_members(s->raft), s->self.id);
  if (!m || (strcmp(m->key, s->self.key) == 0 && strcmp(m->address, s->self.address) == 0 && strcmp(m->name, s->self.name) == 0))
    return true;
  struct raft_change c = {.type = RAFT_ADD_LEARNER, .id = s->self.id, .member = &s->self};
  change(s, &c, NULL, NULL);
  return false;
}

static const char *refusal(const struct raft_change *c, enum err_code code) {
  switch (code) {
  case ERR_NO_LEADER:
    return "this store is not the leader";
  case ERR_BUSY:
    return "another membership change is in progress";
  case ERR_CONFLICT:
    return c->type == RAFT_PROMOTE ? "the member is already a voter, or has not caught up yet" : "this ID belongs to a member with a different key";
  case ERR_NOT_FOUND:
    return "there is no such member";
  case ERR_INVALID:
    return c->type == RAFT_REMOVE ? "the member is the only voter: promote another one first" : "there are too many members";
  default:
    return "the change was not accepted";
  }
}

void store_change(struct store *s, const struct raft_change *c, store_done_fn *done, void *arg) {
  struct err err;
  enum err_code said = own_record_is_current(s) ? change(s, c, done, arg) : ERR_BUSY;
  if (said == ERR_NONE || s->stopping)
    return;
  err_set(&err, said, "%s", refusal(c, said));
  done(arg, NULL, &err);
}

void store_transfer(struct store *s, uint64_t to) {
  struct raft_event ev = {.type = RAFT_EV_TRANSFER, .peer = to};
  store_step(s, &ev);
}

static void step_down(void *arg) {
  struct store *s = arg;
  s->members.next_step_down = loop_now(s->loop) + STEP_DOWN_NS;
  if (!s->stopping)
    store_transfer(s, 0);
}

/* By a timer, since the fault may be noted within a step of the core. */
void store_members_hand_over(struct store *s) {
  if (s->raft && store_is_leader(s) && loop_now(s->loop) >= s->members.next_step_down)
    store_set_timer(s, &s->members.step_down, loop_now(s->loop));
}

/* ---------------------------------------------------------------- learners */

static void promote(void *arg) {
  struct store *s = arg;
  struct raft_members members = *raft_members(s->raft);
  if (!store_is_leader(s) || !membership_wants_voter(&members))
    return;
  for (size_t i = 0; i < members.n; i++) {
    struct raft_change c = {.type = RAFT_PROMOTE, .id = members.m[i].id};
    if (!members.m[i].voter && change(s, &c, NULL, NULL) == ERR_NONE)
      break;
  }
  if (!s->stopping)
    store_members_changed(s);
}

void store_members_changed(struct store *s) {
  if (store_is_leader(s) && membership_wants_voter(raft_members(s->raft)) && !loop_timer_is_set(&s->members.promote))
    store_set_timer(s, &s->members.promote, loop_now(s->loop) + PROMOTE_NS);
}

void store_members_init(struct store *s) {
  s->members.promote = (struct loop_timer){.cb = promote, .arg = s};
  s->members.step_down = (struct loop_timer){.cb = step_down, .arg = s};
}

void store_members_fini(struct store *s) {
  loop_timer_cancel(s->loop, &s->members.promote);
  loop_timer_cancel(s->loop, &s->members.step_down);
}
