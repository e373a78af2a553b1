#include "tests/sim/house/order.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "tests/sim/house/cluster.h"
#include "tests/sim/house/house.h"
#include "tests/sim/house/store.h"
#include "tests/sim/house/time.h"

#define SERIALS 64u
#define NUMBERS 512u
#define SEED_INSTANCES KEY_INSTANCES "chain/seed/"

static struct {
  bool active;
  unsigned serial;              /* of the migration and the application, which change together */
  unsigned db, seed, migration; /* the numbers of their images */
  bool db_started, app_started, seed_started, migrated[SERIALS];
  struct {
    bool seen, finished, completed;
    bool replaced; /* terminated before it had finished, so another instance must run even if it still finishes */
    uint64_t revision, generation;
  } seeds[NUMBERS]; /* the instances of the one-shot service */
} o;

/* ---- rules ---- */

static bool is(const struct engine_container *c, const char *service) {
  return o.active && strcmp(c->c.service, service) == 0;
}

void order_finished(const struct engine_container *c) {
  if (is(c, "migrate"))
    o.migrated[c->serial - ENGINE_TASK_SERIAL] = true;
  if (is(c, "seed"))
    o.seeds[c->c.number % NUMBERS].finished = true;
}

void order_started(const struct engine_container *c) {
  o.db_started |= is(c, "db");
  o.seed_started |= is(c, "seed"); /* without a probe it is ready while it runs */
  o.app_started |= is(c, "app");
  if ((is(c, "migrate") && !o.db_started) || (is(c, "app") && !(o.migrated[c->serial] && o.seed_started)) || (is(c, "back") && !o.app_started))
    house_fault("%s starts before what it waits for", c->c.name);
  if (is(c, "seed") && o.seeds[c->c.number % NUMBERS].completed)
    house_fault("%s has completed, and starts again", c->c.name);
}

void order_changed(const char *key, const uint8_t *value, size_t len) {
  struct err err;
  if (!o.active || !value || strncmp(key, SEED_INSTANCES, strlen(SEED_INSTANCES)) != 0)
    return;
  Model__Instance *m = (Model__Instance *)pb_unpack(&model__instance__descriptor, value, len, &err);
  typeof(o.seeds[0]) *own = &o.seeds[m->number % NUMBERS];
  for (unsigned n = 0; n < NUMBERS && !own->seen; n++)
    if (o.seeds[n].completed && !o.seeds[n].replaced && o.seeds[n].revision == m->revision && o.seeds[n].generation == m->generation)
      house_fault("seed.%u has completed, and seed.%" PRIu64 " is to run again", n, m->number);
  if (m->completed && !own->finished)
    house_fault("seed.%" PRIu64 " was stopped, and is said to have completed", m->number);
  own->seen = true;
  own->replaced |= m->desired != MODEL__DESIRED__DESIRED_RUN && !own->finished;
  own->completed |= m->completed;
  own->revision = m->revision;
  own->generation = m->generation;
  pb_free(m);
}

void order_settled(void) {
  static const char *const names[] = {"db", "seed", "app", "back"};
  unsigned running = 0;
  for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
    char key[KEY_MAX];
    struct err err;
    key_service(key, KEY_ROLLOUTS, "chain", names[i]);
    const struct store_record *r = store_find(key);
    Model__Rollout *m = r ? (Model__Rollout *)pb_unpack(&model__rollout__descriptor, r->value, r->len, &err) : NULL;
    if (!m || m->state != MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE)
      house_fault("%s is not complete: %s %s", names[i], m ? PB_STR(m->phase) : "", m ? PB_STR(m->reason) : "");
    pb_free(m);
  }
  for (unsigned n = 0; n < cluster.count; n++)
    for (size_t i = 0; i < cluster.nodes[n].engine->count; i++)
      running += cluster.nodes[n].engine->containers[i]->c.state == AGENT_C_RUNNING;
  if (running != 3 || !o.migrated[o.serial])
    house_fault("%u containers run, and 3 are wanted; the last migration has %s", running, o.migrated[o.serial] ? "run" : "not run");
}

/* ---- people ---- */

static void on_answer(void *arg, int status, const char *body) {
  (void)arg;
  house_say("  answer: %d %.300s", status, body);
  if (status == 400 || status == 422 || status == 500)
    house_fault("a request was answered with %d %.300s", status, body);
}

static void post(const char *path, const char *body) {
  void *apiserver = cluster.nodes[sim_random(cluster.masters)].processes[APISERVER].part;
  house_say("POST %s %s%s", path, body ? body : "", apiserver ? "" : ": no apiserver");
  if (apiserver)
    house_apiserver_ask(apiserver, "POST", path, body, on_answer, NULL);
}

#define SPEC(name) "{\"name\":\"" name "\",\"project\":\"chain\",\"image\":\"app:%u\","

static void send_files(void) {
  char body[1000];
  snprintf(
      body, sizeof body,
      "{\"services\":[" SPEC("db") "\"port\":80}," SPEC("seed") "\"restart\":\"on-failure\",\"deploy\":{\"min_ready\":\"2m\",\"auto_rollback\":false}"
                                                                "}," SPEC("app") "\"port\":80,\"depends_on\":[\"migrate\",\"seed\"],\"deploy\":{"
                                                                                 "\"strategy\":\"recreate\",\"timeout\":\"60s\"}}," SPEC(
                                                                                     "back") "\"starts_after\":[\"app\"]}],"
                                                                                             "\"jobs\":[" SPEC("migrate") "\"depends_on\":[\"db\"],"
                                                                                                                          "\"history\":1}]}",
      o.db, o.seed, engine_image_number(o.serial, BEHAVES), engine_image_number(1, BEHAVES), o.migration);
  post("/api/v1/deploy", body);
}

static enum behaviour any_speed(void) {
  return sim_chance(30) ? BEHAVES_SLOWLY : BEHAVES;
}

static void change_files(bool may_fail) {
  o.serial++;
  o.migration = engine_image_number(ENGINE_TASK_SERIAL + o.serial, may_fail && sim_chance(30) ? CRASHES : any_speed());
  if (!o.db || sim_chance(20))
    o.db = engine_image_number(o.serial, any_speed());
  if (!o.seed || sim_chance(20))
    o.seed = engine_image_number(ENGINE_TASK_SERIAL + o.serial, any_speed());
}

void order_act(void) {
  char path[80];
  unsigned what = o.serial ? (unsigned)sim_random(8) : 0;
  if (what < 3)
    change_files(true);
  if (what < 4) {
    send_files();
    return;
  }
  if (what == 4)
    snprintf(path, sizeof path, "/api/v1/services/%s/restart", sim_chance(50) ? "app" : "seed");
  else if (what == 5)
    snprintf(path, sizeof path, "/api/v1/jobs/migrate/run");
  else
    snprintf(path, sizeof path, "/api/v1/cluster/nodes/n%u/%s", 1 + (unsigned)sim_random(cluster.count), sim_chance(60) ? "drain" : "undrain");
  post(path, NULL);
}

void order_repair(void) {
  change_files(false);
  send_files();
}

void order_begin(bool active) {
  memset(&o, 0, sizeof o);
  o.active = active;
}
