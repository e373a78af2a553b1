#include "tests/sim/house/engine.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/house/house.h"
#include "tests/sim/house/order.h"
#include "tests/sim/house/time.h"

#define IMAGE_ID "sha256:%064x"

struct engine_call {
  struct engine *engine;
  struct agent_action act;
  struct agent_container *made;
  struct engine_mount mount;
  unsigned image;
  uint64_t session;
  enum err_code outcome;
  bool is_done;
  char id[AGENT_CONTAINER_ID];
  struct loop_timer timer;
  struct engine_call *next;
};

struct notice { /* an event on its way to the agent */
  struct engine *engine;
  struct agent_event event;
  char id[AGENT_CONTAINER_ID];
  struct loop_timer timer;
  struct notice *next;
};

static struct {
  unsigned next_id;
  void (*started)(const struct engine *engine, struct engine_container *container);
} all;

static int64_t wall_ns(const struct engine *e) {
  return loop_wall(e->loop ? e->loop : time_world());
}

/* ---- containers ---- */

struct engine_container *engine_find(const struct engine *e, const char *name) {
  for (size_t i = 0; i < e->count; i++)
    if (strcmp(e->containers[i]->c.name, name) == 0 || strcmp(e->containers[i]->c.id, name) == 0)
      return e->containers[i];
  return NULL;
}

bool engine_answers(struct engine *e, const char *id) {
  struct engine_container *c = engine_find(e, id);
  bool answers = c && c->c.state == AGENT_C_RUNNING && c->ready_at <= time_now();
  if (answers)
    c->answered = true;
  return answers;
}

static void on_notice(void *arg) {
  struct notice *n = arg;
  struct engine *e = n->engine;
  e->notices = n->next; /* it is the first one: they keep their order */
  n->event.container_id = n->id;
  e->event(e->agent, &n->event);
  free(n);
}

static void notify(struct engine *e, enum agent_container_event what, const struct agent_container *c) {
  if (!e->up || !e->agent || (e->faults && sim_chance(1)))
    return;
  struct notice *n = calloc(1, sizeof *n);
  if (!n)
    abort();
  *n = (struct notice){.engine = e, .timer = {.cb = on_notice, .arg = n}};
  n->event = (struct agent_event){.kind = AGENT_EV_CONTAINER, .what = what, .time_ns = wall_ns(e) + 1, .exit_code = c->exit_code};
  snprintf(n->id, sizeof n->id, "%s", c->id);
  int64_t at = time_now() + sim_delay(NS_PER_MS / 10, 20 * NS_PER_MS);
  e->last_event = at > e->last_event ? at : e->last_event; /* one stream: in order */
  struct notice **last = &e->notices;
  while (*last)
    last = &(*last)->next;
  *last = n;
  loop_timer_at(e->loop, &n->timer, e->last_event);
}

static void end(struct engine_container *c, int32_t code, bool by_itself) {
  loop_timer_cancel(time_world(), &c->crash);
  if (c->c.state != AGENT_C_RUNNING)
    return;
  c->c.state = AGENT_C_EXITED;
  c->c.finished_ns = wall_ns(c->engine);
  c->c.exit_code = code;
  c->c.interrupted = code == 0 && !by_itself;
  if (code == 0 && by_itself)
    order_finished(c);
  c->c.address[0] = 0;
  c->c.pid = 0;
  notify(c->engine, AGENT_CE_DIE, &c->c);
}

void engine_kill(struct engine_container *c, int32_t code) {
  end(c, code, true);
}

static void on_crash(void *arg) {
  struct engine_container *c = arg;
  end(c, c->behaviour == CRASHES, true);
}

static void remove_container(struct engine_container *c) {
  struct engine *e = c->engine;
  end(c, 137, false);
  notify(e, AGENT_CE_DESTROY, &c->c);
  for (size_t i = 0; i < e->count; i++)
    if (e->containers[i] == c)
      e->containers[i--] = e->containers[--e->count];
  free(c);
}

static enum err_code create(struct engine_call *call) {
  struct engine *e = call->engine;
  if (engine_find(e, call->made->name))
    return ERR_CONFLICT;
  if (call->mount.must_exist && !engine_find_volume(e, call->mount.name))
    return ERR_INVALID;
  if (e->count == e->size) {
    e->size = e->size ? e->size * 2 : 16;
    e->containers = reallocarray(e->containers, e->size, sizeof *e->containers);
  }
  struct engine_container *c = calloc(1, sizeof *c);
  if (!c || !e->containers)
    abort();
  *c = (struct engine_container){
      .c = *call->made, .behaviour = (enum behaviour)(call->image % BEHAVIOURS), .serial = call->image / BEHAVIOURS, .engine = e};
  c->crash = (struct loop_timer){.cb = on_crash, .arg = c};
  c->c.state = AGENT_C_CREATED;
  snprintf(c->c.id, sizeof c->c.id, "%064x", ++all.next_id);
  snprintf(call->id, sizeof call->id, "%s", c->c.id);
  e->containers[e->count++] = c;
  memcpy(c->volume, call->mount.name, sizeof c->volume);
  c->loading = call->mount.loading;
  if (*c->volume)
    engine_create_volume(e, c->volume, call->mount.volume, false);
  return ERR_NONE;
}

static enum err_code prepare(struct engine_call *call) {
  if (*call->mount.name && call->mount.may_create)
    engine_create_volume(call->engine, call->mount.name, call->mount.volume, true);
  return !*call->mount.name || engine_find_volume(call->engine, call->mount.name) ? ERR_NONE : ERR_NOT_FOUND;
}

static enum err_code start(struct engine *e, struct engine_container *c) {
  if (c->c.state == AGENT_C_RUNNING)
    return ERR_NONE;
  if (c->behaviour == CANNOT_START)
    return ERR_INTERNAL;
  c->c.state = AGENT_C_RUNNING;
  c->answered = false;
  c->c.started_ns = wall_ns(e);
  c->c.pid = 100;
  c->ready_at = c->behaviour == NEVER_READY ? INT64_MAX : time_now() + sim_delay(0, c->behaviour == BEHAVES_SLOWLY ? 20 * NS_PER_SEC : NS_PER_SEC);
  if (!c->c.host_network)
    snprintf(c->c.address, sizeof c->c.address, "172.18.%u.%u", e->machine, 2 + (unsigned)sim_random(250));
  notify(e, AGENT_CE_START, &c->c);
  if (c->behaviour == CRASHES)
    loop_timer_in(time_world(), &c->crash, sim_delay(0, 4 * NS_PER_SEC));
  else if (c->serial >= ENGINE_TASK_SERIAL)
    loop_timer_in(time_world(), &c->crash, (int64_t)sim_random(c->behaviour == BEHAVES_SLOWLY ? 90000 : 3000) * NS_PER_MS);
  all.started(e, c);
  return ERR_NONE;
}

static enum err_code effect_on_container(struct engine_call *call) {
  struct engine_container *c = engine_find(call->engine, call->act.container);
  enum agent_op op = call->act.op_kind;
  if (op == AGENT_OP_CREATE)
    return create(call);
  if (op == AGENT_OP_PREPARE || op == AGENT_OP_NONE)
    return prepare(call);
  if (!c)
    return ERR_NOT_FOUND;
  if (op == AGENT_OP_START)
    return start(call->engine, c);
  if (op == AGENT_OP_STOP || op == AGENT_OP_KILL)
    end(c, op == AGENT_OP_STOP ? 0 : 137, false);
  if (op == AGENT_OP_REMOVE && call->act.only_unstarted && c->c.state == AGENT_C_RUNNING) /* a removal without `force` */
    return ERR_CONFLICT;
  if (op == AGENT_OP_REMOVE && call->act.started_ns && call->act.started_ns != c->c.started_ns)
    return ERR_CONFLICT;
  if (op == AGENT_OP_REMOVE)
    remove_container(c);
  return ERR_NONE;
}

/* ---- images ---- */

unsigned engine_number_of(const char *name) {
  const char *digest = strstr(name, "sha256:");
  const char *tag = strrchr(name, ':');
  return digest ? (unsigned)strtoul(digest + 7 + 56, NULL, 16) : tag ? (unsigned)strtoul(tag + 1, NULL, 10) : 0;
}

static bool has_image(const struct engine *e, unsigned number) {
  for (size_t i = 0; i < e->image_count; i++)
    if (e->images[i] == number)
      return true;
  return false;
}

/* ---- calls ---- */

static enum err_code effect(struct engine_call *call) {
  struct engine *e = call->engine;
  const char *name = call->act.name;
  switch (call->act.kind) {
  case AGENT_ACT_INSTANCE:
    return effect_on_container(call);
  case AGENT_ACT_IMAGE_INSPECT:
    return has_image(e, engine_number_of(name)) ? ERR_NONE : ERR_NOT_FOUND;
  case AGENT_ACT_IMAGE_PULL:
    if (!has_image(e, engine_number_of(name)) && e->image_count < sizeof e->images / sizeof *e->images)
      e->images[e->image_count++] = engine_number_of(name);
    return ERR_NONE;
  case AGENT_ACT_NETWORK_CREATE:
    for (size_t i = 0; i < e->network_count; i++)
      if (strcmp(e->networks[i].name, name) == 0)
        return ERR_NONE;
    if (e->network_count == sizeof e->networks / sizeof *e->networks)
      return ERR_INTERNAL;
    e->networks[e->network_count] = (struct agent_found_network){.ours = true, .created_ns = wall_ns(e)};
    snprintf(e->networks[e->network_count].name, AGENT_NAME_MAX, "%.200s", name);
    snprintf(e->networks[e->network_count++].project, 64, "%s", call->act.project);
    return ERR_NONE;
  case AGENT_ACT_NETWORK_REMOVE:
    for (size_t i = 0; i < e->network_count; i++)
      if (strcmp(e->networks[i].name, name) == 0)
        e->networks[i--] = e->networks[--e->network_count];
    return ERR_NONE;
  case AGENT_ACT_REMOVE_STRAY:
    if (engine_find(e, call->act.container))
      remove_container(engine_find(e, call->act.container));
    return ERR_NONE;
  case AGENT_ACT_LIST:
  case AGENT_ACT_RESOLVED:
  case AGENT_ACT_PREFETCHED:
  case AGENT_ACT_GONE:
  case AGENT_ACT_LOG_TAIL:
  case AGENT_ACT_EVENT:
    break;
  }
  return ERR_NONE;
}

static void call_free(struct engine_call *call) {
  struct engine_call **at = &call->engine->calls;
  while (*at != call)
    at = &(*at)->next;
  *at = call->next;
  loop_timer_cancel(time_world(), &call->timer);
  free(call->made);
  free(call);
}

static void answer_list(struct engine *e, struct agent_event *ev) {
  struct agent_container *list = calloc(e->count + 1, sizeof *list);
  if (!list)
    abort();
  for (size_t i = 0; i < e->count; i++) {
    list[i] = e->containers[i]->c;
    memset((uint8_t *)&list[i] + offsetof(struct agent_container, started_ns), 0, sizeof *list - offsetof(struct agent_container, started_ns));
  }
  ev->kind = AGENT_EV_LISTED;
  ev->containers = list;
  ev->container_count = e->count;
  ev->networks = e->networks;
  ev->network_count = e->network_count;
  e->event(e->agent, ev);
  free(list);
}

static void on_answer(void *arg) {
  struct engine_call *call = arg;
  struct engine *e = call->engine;
  char id[AGENT_IMAGE_MAX], digest[AGENT_IMAGE_MAX];
  struct agent_container seen;
  struct agent_event ev = {
      .op = call->act.op, .code = call->outcome, .text = call->outcome ? "the simulated Docker fails" : "", .instance = call->act.instance};
  if (!e->agent || e->session != call->session) {
    call_free(call);
    return;
  }
  unsigned image = engine_number_of(call->act.name);
  switch (call->act.kind) {
  case AGENT_ACT_INSTANCE:
    ev.kind = AGENT_EV_DONE;
    if (call->act.op_kind == AGENT_OP_CREATE && !call->outcome)
      ev.text = call->id;
    if (call->act.op_kind == AGENT_OP_INSPECT && !call->outcome) {
      const struct engine_container *c = engine_find(e, call->act.container);
      ev.code = c ? ERR_NONE : ERR_NOT_FOUND;
      if (c) {
        seen = c->c;
        seen.detailed = true;
        ev.containers = &seen;
      }
    }
    break;
  case AGENT_ACT_LIST:
    if (!call->outcome) {
      answer_list(e, &ev);
      call_free(call);
      return;
    }
    ev.kind = AGENT_EV_LISTED;
    break;
  case AGENT_ACT_IMAGE_INSPECT:
    ev.kind = AGENT_EV_IMAGE_INSPECTED;
    snprintf(id, sizeof id, IMAGE_ID, image);
    snprintf(digest, sizeof digest, "app@" IMAGE_ID, image);
    ev.image_id = id;
    ev.image_digest = digest;
    ev.image_health = "port";
    break;
  case AGENT_ACT_IMAGE_PULL:
    ev.kind = AGENT_EV_IMAGE_PULLED;
    break;
  case AGENT_ACT_NETWORK_CREATE:
  case AGENT_ACT_NETWORK_REMOVE:
    ev.kind = AGENT_EV_NETWORK_DONE;
    ev.ours = true;
    break;
  case AGENT_ACT_REMOVE_STRAY:
  case AGENT_ACT_RESOLVED:
  case AGENT_ACT_PREFETCHED:
  case AGENT_ACT_GONE:
  case AGENT_ACT_LOG_TAIL:
  case AGENT_ACT_EVENT:
    call_free(call);
    return;
  }
  e->event(e->agent, &ev);
  call_free(call);
}

static void on_effect(void *arg) {
  struct engine_call *call = arg;
  struct engine *e = call->engine;
  if (!e->up)
    call->outcome = ERR_UNAVAILABLE;
  else if (call->outcome == ERR_NONE)
    call->outcome = effect(call);
  else if (call->outcome == ERR_TIMEOUT && sim_chance(50)) /* it was done, and nobody heard of it */
    effect(call);
  if (!e->agent || e->session != call->session) {
    call_free(call);
    return;
  }
  call->timer.cb = on_answer;
  loop_timer_in(e->loop, &call->timer, sim_delay(NS_PER_MS / 10, 10 * NS_PER_MS));
}

static int64_t duration(const struct engine_call *call) {
  if (call->engine->faults && sim_chance(1))
    return sim_delay(NS_PER_SEC, 30 * NS_PER_SEC);
  if (call->act.kind == AGENT_ACT_IMAGE_PULL)
    return sim_delay(100 * NS_PER_MS, 8 * NS_PER_SEC);
  if (call->act.op_kind == AGENT_OP_STOP)
    return sim_delay(10 * NS_PER_MS, 3 * NS_PER_SEC);
  return sim_delay(2 * NS_PER_MS, 300 * NS_PER_MS);
}

void engine_do(struct engine *e, const struct agent_action *act, const struct agent_container *made, const char *image,
               const struct engine_mount *mount) {
  struct engine_call *call = calloc(1, sizeof *call);
  if (!call || (made && !(call->made = malloc(sizeof *made))))
    abort();
  struct agent_container *copy = call->made;
  *call = (struct engine_call){.engine = e, .act = *act, .made = copy, .session = e->session, .next = e->calls};
  if (made) {
    *copy = *made;
    call->image = engine_number_of(image);
  }
  if (mount)
    call->mount = *mount;
  e->calls = call;
  call->outcome = e->faults && sim_chance(3) ? (sim_chance(50) ? ERR_TIMEOUT : ERR_INTERNAL) : ERR_NONE;
  call->timer = (struct loop_timer){.cb = on_effect, .arg = call};
  loop_timer_in(time_world(), &call->timer, duration(call));
  if (act->kind == AGENT_ACT_INSTANCE && (act->op_kind == AGENT_OP_START || act->op_kind == AGENT_OP_KILL) &&
      (call->outcome || call->timer.at > time_now() + NS_PER_SEC) && call->timer.at > e->hangs_until)
    e->hangs_until = call->timer.at;
}

/* ---- the agent ---- */

void engine_connect(struct engine *e, struct loop *loop, void (*event)(void *agent, const struct agent_event *event), void *agent) {
  e->loop = loop;
  e->event = event;
  e->agent = agent;
  e->session++;
  e->last_event = 0;
}

void engine_disconnect(struct engine *e) {
  e->agent = NULL;
  e->session++;
  for (struct engine_call *call = e->calls, *next; call; call = next) {
    next = call->next;
    if (call->timer.cb == on_answer)
      call_free(call);
  }
  for (struct notice *n; (n = e->notices);) {
    e->notices = n->next;
    loop_timer_cancel(e->loop, &n->timer);
    free(n);
  }
  e->loop = NULL;
}

static void notify_agent(struct engine *e, enum agent_event_kind kind) {
  if (!e->agent)
    return;
  loop_enter(e->loop);
  e->event(e->agent, &(struct agent_event){.kind = kind, .text = "the Engine restarts"});
  loop_leave(e->loop);
}

void engine_stop(struct engine *e, bool with_containers) {
  bool was_up = e->up;
  e->up = false;
  for (size_t i = 0; i < e->count && with_containers; i++)
    end(e->containers[i], e->containers[i]->c.restart == MODEL__RESTART_POLICY__RESTART_ALWAYS ? 137 : 0, false); /* as at SIGTERM */
  for (size_t i = 0; i < e->count; i++)                                                                           /* its log of events is gone */
    e->containers[i]->c.interrupted = e->containers[i]->c.state == AGENT_C_EXITED && e->containers[i]->c.exit_code == 0;
  if (was_up)
    notify_agent(e, AGENT_EV_DOCKER_DOWN);
}

void engine_start(struct engine *e) {
  if (e->up)
    return;
  e->up = true;
  notify_agent(e, AGENT_EV_DOCKER_UP);
}

/* ---- */

void engine_begin(void (*started)(const struct engine *engine, struct engine_container *container)) {
  all.next_id = 0;
  all.started = started;
}

struct engine *engine_new(unsigned machine) {
  struct engine *e = calloc(1, sizeof *e);
  if (!e)
    abort();
  e->machine = machine;
  e->up = true;
  return e;
}

void engine_free(struct engine *e) {
  engine_disconnect(e);
  while (e->calls)
    call_free(e->calls);
  for (size_t i = 0; i < e->count; i++) {
    loop_timer_cancel(time_world(), &e->containers[i]->crash);
    free(e->containers[i]);
  }
  free(e->containers);
  free(e->volumes);
  free(e);
}
