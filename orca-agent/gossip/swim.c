#include "orca-agent/gossip/swim.h"

#include <math.h>

#define ACK_WAIT_MIN (SWIM_PERIOD * 2 / 5) /* the helpers have the rest of the period */
#define ROUND_TRIP_MAX 1000                /* older ACKs are ignored */
#define STRAIN_MAX 8u
#define SUSPICION_MIN 2  /* periods, when SWIM_HELPERS members have confirmed it */
#define SUSPICION_MAX 12 /* periods, when nobody has */
#define TRANSMITS 8u     /* of an update by each member: enough for a group of SWIM_MEMBERS */

static uint32_t draw(struct swim *s) {
  s->random = s->random * UINT64_C(6364136223846793005) + 1; /* Knuth's multiplier; only the upper half is used */
  return (uint32_t)(s->random >> 32);
}

static struct swim_member *find(struct swim *s, uint64_t id) {
  for (size_t i = 0; i < s->count; i++)
    if (s->members[i].id == id)
      return &s->members[i];
  return NULL;
}

/* Incarnations wrap around, so that every suspicion can be refuted. */
static bool is_newer(uint32_t a, uint32_t b) {
  return (int32_t)(a - b) > 0;
}

/* The number of a ping is its time, so that a late ACK still tells the round-trip time. */
static uint32_t seq_at(const struct swim *s, int64_t now) {
  return (uint32_t)now + s->seq_offset;
}

static int64_t ack_wait(const struct swim_member *m) {
  return 2 * m->round_trip > ACK_WAIT_MIN ? 2 * m->round_trip : ACK_WAIT_MIN;
}

static int64_t period(const struct swim_member *m) {
  return ack_wait(m) * SWIM_PERIOD / ACK_WAIT_MIN;
}

static void add_strain(struct swim *s, unsigned more) {
  if (!s->plain)
    s->strain = s->strain + more < STRAIN_MAX ? s->strain + more : STRAIN_MAX;
}

/* ---- sending ---- */

static void add_update(struct swim_message *message, const struct swim_member *m) {
  message->updates[message->update_count++] = (struct swim_update){m->id, m->suspicions ? m->suspected_by[m->suspicions - 1] : 0, m->incarnation};
}

static void send_to(struct swim *s, const struct swim_member *to, struct swim_message message, const struct swim_actions *actions) {
  message.incarnation = s->incarnation;
  if (to->state != SWIM_ALIVE)
    add_update(&message, to);
  for (size_t i = 0, first = draw(s); i < s->count && message.update_count < SWIM_UPDATES; i++) {
    struct swim_member *m = &s->members[(first + i) % s->count];
    if (m != to && m->transmits) {
      m->transmits--;
      add_update(&message, m);
    }
  }
  actions->send(actions->arg, to->id, &message);
}

static bool can_help(const struct swim_member *m) {
  return m->state == SWIM_ALIVE && m->answered;
}

/* Returns to how many members it was sent. The list is in random order. */
static unsigned send_to_helpers(struct swim *s, struct swim_message message, const struct swim_actions *actions) {
  unsigned sent = 0;
  for (size_t i = 0, first = draw(s); i < s->count && sent < SWIM_HELPERS; i++) {
    const struct swim_member *m = &s->members[(first + i) % s->count];
    if (can_help(m) && m->id != message.target) {
      send_to(s, m, message, actions);
      sent++;
    }
  }
  return sent;
}

/* ---- suspicions ---- */

static void take_incarnation(struct swim_member *m, uint32_t incarnation, const struct swim_actions *actions) {
  if (!is_newer(incarnation, m->incarnation))
    return;
  if (m->state == SWIM_FAILED)
    actions->changed(actions->arg, m->id, false);
  m->state = SWIM_ALIVE;
  m->incarnation = incarnation;
  m->probe_failed = false;
  m->suspicions = 0;
  m->transmits = TRANSMITS;
}

static void suspect(struct swim_member *m, uint64_t by, int64_t now) {
  if (m->state == SWIM_ALIVE) {
    m->state = SWIM_SUSPECT;
    m->suspected_at = now;
  }
  for (unsigned i = 0; i < m->suspicions; i++)
    if (m->suspected_by[i] == by)
      return;
  if (m->suspicions > SWIM_HELPERS)
    return;
  m->suspected_by[m->suspicions++] = by;
  m->transmits = TRANSMITS;
}

/* Lifeguard's dynamic timeout: it falls with the logarithm of the confirmations. */
static int64_t fails_at(const struct swim *s, const struct swim_member *m) {
  unsigned expected = s->count - 1 < SWIM_HELPERS ? (unsigned)s->count - 1 : SWIM_HELPERS;
  double confirmed = s->plain || m->suspicions > expected ? 1 : log(m->suspicions) / log(expected + 1);
  return m->suspected_at + (int64_t)((SUSPICION_MAX - (SUSPICION_MAX - SUSPICION_MIN) * confirmed) * (double)period(m));
}

/* Returns whether the agent has refuted a suspicion of itself. */
static bool take_update(struct swim *s, const struct swim_update *u, int64_t now, const struct swim_actions *actions) {
  struct swim_member *m = find(s, u->member);
  if (u->member == s->self && u->suspected_by && !is_newer(s->incarnation, u->incarnation)) {
    s->incarnation = u->incarnation + 1;
    add_strain(s, 1);
    return true;
  }
  if (m)
    take_incarnation(m, u->incarnation, actions);
  if (m && u->suspected_by && u->incarnation == m->incarnation)
    suspect(m, u->suspected_by, now);
  return false;
}

/* ---- receiving ---- */

static void on_ack(struct swim *s, struct swim_member *sender, const struct swim_message *ack, int64_t now, const struct swim_actions *actions) {
  uint32_t age = seq_at(s, now) - ack->seq;
  if (ack->seq == s->probe.seq && s->probe.target == (ack->target ? ack->target : sender->id)) {
    s->probe.target = 0;
    s->strain -= s->strain > 0;
    s->probe.end = now - age + SWIM_PERIOD * (1 + s->strain); /* a slow member does not delay the probes of the others */
  }
  if (ack->target || age > ROUND_TRIP_MAX || (sender->answered && now - age <= sender->acked_ping)) /* the last: a replay */
    return;
  sender->acked_ping = now - age;
  sender->round_trip = sender->answered ? (sender->round_trip + age) / 2 : age;
  sender->answered = true;
  for (size_t i = 0; i < s->count; i++) {
    struct swim_member *m = &s->members[i];
    if (m->request.target != sender->id || is_newer(m->request.own_seq, ack->seq))
      continue;
    struct swim_message relayed = {.kind = GOSSIP__KIND__ACK, .seq = m->request.seq, .target = sender->id};
    add_update(&relayed, sender); /* the asking member may have missed a refutation */
    send_to(s, m, relayed, actions);
    m->request.target = 0;
  }
}

void swim_receive(struct swim *s, uint64_t from, const struct swim_message *message, int64_t now, const struct swim_actions *actions) {
  struct swim_member *sender = find(s, from), *target = find(s, message->target);
  bool refuted = false;
  if (!sender)
    return;
  take_incarnation(sender, message->incarnation, actions);
  for (size_t i = 0; i < message->update_count; i++)
    refuted |= take_update(s, &message->updates[i], now, actions);
  for (size_t i = 0; refuted && i < s->count; i++) /* a group is small enough to tell all at once */
    send_to(s, &s->members[i], (struct swim_message){.kind = GOSSIP__KIND__NEWS}, actions);
  if (message->kind == GOSSIP__KIND__PING) {
    send_to(s, sender, (struct swim_message){.kind = GOSSIP__KIND__ACK, .seq = message->seq}, actions);
  } else if (message->kind == GOSSIP__KIND__ACK) {
    on_ack(s, sender, message, now, actions);
  } else if (message->kind == GOSSIP__KIND__NACK) {
    s->probe.nacks += message->seq == s->probe.seq && s->probe.nacks < s->probe.helpers;
  } else if (message->kind == GOSSIP__KIND__PING_REQUEST && target) {
    sender->request.target = target->id;
    sender->request.seq = message->seq;
    sender->request.own_seq = seq_at(s, now);
    sender->request.nack_at = now + ack_wait(target);
    send_to(s, target, (struct swim_message){.kind = GOSSIP__KIND__PING, .seq = sender->request.own_seq}, actions);
  }
}

/* ---- probes ---- */

static void shuffle(struct swim *s) {
  for (size_t i = s->count; i > 1; i--) {
    size_t k = draw(s) % i;
    struct swim_member moved = s->members[k];
    s->members[k] = s->members[i - 1];
    s->members[i - 1] = moved;
  }
  s->next = 0;
}

static void start_probe(struct swim *s, int64_t now, const struct swim_actions *actions) {
  if (s->next >= s->count)
    shuffle(s);
  const struct swim_member *m = find(s, s->urgent);
  if (!m || m->probe_failed)
    m = &s->members[s->next++];
  s->urgent = 0;
  s->probe.target = m->answered && m->state != SWIM_FAILED ? m->id : 0; /* of the others no answer is expected */
  s->probe.seq = seq_at(s, now);
  s->probe.ask_at = now + ack_wait(m) * (1 + s->strain);
  s->probe.end = now + (s->probe.target ? period(m) : SWIM_PERIOD) * (1 + s->strain);
  s->probe.helpers = s->probe.nacks = 0;
  send_to(s, m, (struct swim_message){.kind = GOSSIP__KIND__PING, .seq = s->probe.seq}, actions);
}

static void fail_probe(struct swim *s, struct swim_member *m, int64_t now, const struct swim_actions *actions) {
  add_strain(s, s->probe.helpers ? s->probe.helpers - s->probe.nacks : 1);
  if (m->probe_failed)
    return;
  m->probe_failed = true;
  suspect(m, s->self, now);
  send_to_helpers(s, (struct swim_message){.kind = GOSSIP__KIND__NEWS}, actions);
  send_to(s, m, (struct swim_message){.kind = GOSSIP__KIND__NEWS}, actions);
}

static int64_t run_probe(struct swim *s, int64_t now, const struct swim_actions *actions) {
  struct swim_member *m = find(s, s->probe.target);
  if (m && s->probe.ask_at && now >= s->probe.ask_at) {
    s->probe.helpers = send_to_helpers(s, (struct swim_message){.kind = GOSSIP__KIND__PING_REQUEST, .seq = s->probe.seq, .target = m->id}, actions);
    s->probe.end += now - s->probe.ask_at; /* the helpers get their time also when this process is late */
    s->probe.ask_at = 0;
  }
  if (now >= s->probe.end) {
    if (m)
      fail_probe(s, m, now, actions);
    start_probe(s, now, actions);
  }
  return s->probe.target && s->probe.ask_at ? s->probe.ask_at : s->probe.end;
}

/* Returns whether the time has come; else lowers *next to it. */
static bool is_due(int64_t at, int64_t now, int64_t *next) {
  if (at > now && at < *next)
    *next = at;
  return at <= now;
}

int64_t swim_tick(struct swim *s, int64_t now, const struct swim_actions *actions) {
  int64_t next = s->count ? run_probe(s, now, actions) : INT64_MAX;
  for (size_t i = 0; i < s->count; i++) {
    struct swim_member *m = &s->members[i];
    if (m->request.target && m->request.nack_at && is_due(m->request.nack_at, now, &next)) {
      m->request.nack_at = 0;
      s->urgent = m->request.target; /* confirmations come as fast in a large group as in a small one */
      send_to(s, m, (struct swim_message){.kind = GOSSIP__KIND__NACK, .seq = m->request.seq}, actions);
    }
    if (m->state == SWIM_SUSPECT && m->probe_failed && is_due(fails_at(s, m), now, &next)) {
      m->state = SWIM_FAILED;
      actions->changed(actions->arg, m->id, true);
    }
  }
  return next;
}

/* ---- the group ---- */

void swim_init(struct swim *s, uint64_t self, uint64_t seed) {
  *s = (struct swim){.self = self, .random = seed};
  s->seq_offset = draw(s);
}

void swim_set_members(struct swim *s, const uint64_t *ids, size_t count) {
  struct swim before = *s;
  s->count = 0;
  for (size_t i = 0; i < count && s->count < SWIM_MEMBERS; i++) {
    const struct swim_member *known = find(&before, ids[i]);
    if (ids[i] && ids[i] != s->self && !find(s, ids[i]))
      s->members[s->count++] = known ? *known : (struct swim_member){.id = ids[i]};
  }
  if (!find(s, s->probe.target))
    s->probe.target = 0;
  shuffle(s);
}
