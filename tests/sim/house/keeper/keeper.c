/* orca-keeper in the simulation: all but its probes' connections, which ask the simulated Docker. */
#include <stdio.h>
#include <stdlib.h>

#include "common/http/http.h"
#include "orca-keeper/keeper_link.h"
#include "orca-keeper/probe_attempt.h"
#include "tests/sim/house/engine.h"
#include "tests/sim/house/house.h"
#include "tests/sim/house/parts.h"
#include "tests/sim/house/time.h"

/* A keeper finds its machine by the client that it makes for its probes. */
static struct engine *opening;

struct http_client *http_client_new(struct loop *loop) {
  (void)loop;
  return (struct http_client *)(void *)opening;
}

void http_client_free(struct http_client *client) {
  (void)client;
}

struct probe_attempt {
  struct engine *engine;
  char container[AGENT_CONTAINER_ID];
  probe_attempt_done *done;
  void *arg;
  struct loop *loop;
  struct loop_timer timer;
};

static void on_result(void *arg) {
  struct probe_attempt t = *(struct probe_attempt *)arg;
  free(arg);
  bool answers = engine_answers(t.engine, t.container);
  t.done(t.arg, answers ? KEEPER_PASSED : KEEPER_REFUSED, answers ? "" : "connection refused");
}

struct probe_attempt *probe_attempt_start(const struct probe_attempt_context *context, const struct probe_attempt_params *params,
                                          probe_attempt_done *done, void *arg) {
  struct probe_attempt *t = calloc(1, sizeof *t);
  if (!t)
    return NULL;
  *t = (struct probe_attempt){.engine = (struct engine *)(void *)context->http, .done = done, .arg = arg, .loop = context->loop};
  snprintf(t->container, sizeof t->container, "%s", params->container_id);
  t->timer = (struct loop_timer){.cb = on_result, .arg = t};
  loop_timer_in(context->loop, &t->timer, sim_delay(NS_PER_MS / 10, 20 * NS_PER_MS));
  return t;
}

void probe_attempt_cancel(struct probe_attempt *t) {
  if (!t)
    return;
  loop_timer_cancel(t->loop, &t->timer);
  free(t);
}

void *house_keeper_open(const struct house_place *place) {
  static const struct bus_address agent = {"ipc:///tmp/agent.sock", ""};
  struct err err;
  opening = place->engine;
  struct keeper_link *link = keeper_link_new(place->daemon->loop, place->bus, &agent, &err);
  if (!link)
    house_fault("keeper: %s", err.msg);
  return link;
}

void house_keeper_close(void *keeper) {
  keeper_link_free(keeper);
}
