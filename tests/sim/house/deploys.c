#include "tests/sim/house/deploys.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/buf.h"
#include "common/bus/pb.h"
#include "common/spec/ids.h"
#include "proto/model.pb-c.h"
#include "tests/sim/house/cluster.h"
#include "tests/sim/house/house.h"
#include "tests/sim/house/store.h"
#include "tests/sim/house/time.h"

#define SERVICES 4u
#define DOMAINS 4u
#define TARGETS 1024u
#define LOOK_EVERY (2 * NS_PER_MS)

/* What the store has said of a revision and generation of a service. */
struct target {
  char service[130];
  uint64_t revision, generation;
  bool completed, gave_up;
  bool needed_none;                /* no instance was wanted of it */
  bool wanted, given_up_by_people; /* now; the service got another target, or was stopped or removed */
};

static struct {
  bool exchanges, with_faults;
  struct target targets[TARGETS];
  size_t target_count;
  unsigned images[SERVICES]; /* 0: the service is not in the files */
  unsigned owners[DOMAINS];
  unsigned serial;
  bool served[DOMAINS]; /* a good revision has had it on every proxy */
  int64_t looked_at;
} d;

static void *unpack(const ProtobufCMessageDescriptor *type, const uint8_t *value, size_t len) {
  struct err err;
  return value ? pb_unpack(type, value, len, &err) : NULL;
}

/* ---- results ---- */

static struct target *target_of(const char *service, uint64_t revision, uint64_t generation) {
  for (size_t i = 0; i < d.target_count; i++)
    if (d.targets[i].revision == revision && d.targets[i].generation == generation && strcmp(d.targets[i].service, service) == 0)
      return &d.targets[i];
  if (d.target_count == TARGETS)
    abort();
  struct target *t = &d.targets[d.target_count++];
  *t = (struct target){.revision = revision, .generation = generation};
  snprintf(t->service, sizeof t->service, "%.129s", service);
  return t;
}

static void on_service(const char *id, const Model__Service *service) {
  struct target *now = service && !service->stopped && !service->leaving ? target_of(id, service->revision, service->generation) : NULL;
  for (size_t i = 0; i < d.target_count; i++) {
    struct target *t = &d.targets[i];
    if (strcmp(t->service, id) != 0)
      continue;
    t->given_up_by_people |= t != now && (t->wanted || !now);
    t->wanted = t == now;
  }
  if (now && !service->replicas)
    now->needed_none = true;
  if (service && !now)
    target_of(id, service->revision, service->generation)->given_up_by_people = true;
}

static void on_rollout(const char *id, const Model__Rollout *rollout) {
  struct target *t = target_of(id, rollout->revision, rollout->generation);
  house_say("      state %d: %s; %s", (int)rollout->state, PB_STR(rollout->phase), PB_STR(rollout->reason));
  t->completed |= rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE;
  t->gave_up |= rollout->state != MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE && rollout->state != MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING;
}

static bool is_true(const Model__Deploy *deploy, const Model__DeployedService *entry, const struct target *t) {
  switch (entry->result) {
  case MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED:
    return (t->completed || t->needed_none || entry->stopped) && !deploy->returning;
  case MODEL__DEPLOY_RESULT__DEPLOY_FAILED:
    return t->gave_up || (deploy->returning && entry->n_notes) || (!d.exchanges && strcmp(PB_STR(entry->status), "timeout") == 0);
  case MODEL__DEPLOY_RESULT__DEPLOY_SUPERSEDED:
    return t->given_up_by_people || (deploy->returning && entry->n_notes);
  case MODEL__DEPLOY_RESULT__DEPLOY_RETURNED:
    return deploy->returning && t->given_up_by_people;
  default:
    return !d.exchanges; /* only lost volumes block */
  }
}

static void check_record(const Model__Deploy *deploy) {
  bool has_cause = !deploy->returning;
  for (size_t i = 0; i < deploy->n_services; i++) {
    const Model__DeployedService *entry = deploy->services[i];
    char id[130];
    snprintf(id, sizeof id, "%.63s/%.63s", entry->project, entry->name);
    house_say("    %s: %s, revision %" PRIu64 ": result %d, %s, %s", id, entry->action, entry->revision, (int)entry->result, PB_STR(entry->status),
              entry->n_notes ? entry->notes[0] : "");
    has_cause |= entry->result >= MODEL__DEPLOY_RESULT__DEPLOY_BLOCKED;
    if (!entry->rolls || entry->job ||
        (deploy->returning && !entry->returned && entry->n_notes && entry->result == MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED))
      continue;
    if (!entry->has_result || !is_true(deploy, entry, target_of(id, entry->revision, entry->generation)))
      house_fault("deploy %s: revision %" PRIu64 " of %s has the result %d (%s), which is not true", deploy->id, entry->revision, id,
                  entry->has_result ? (int)entry->result : -1, PB_STR(entry->status));
  }
  if (!has_cause)
    house_fault("deploy %s was returned, and none of its services has failed", deploy->id);
}

static const char *after(const char *key, const char *prefix) {
  return strncmp(key, prefix, strlen(prefix)) == 0 ? key + strlen(prefix) : NULL;
}

void deploys_changed(const char *key, const uint8_t *value, size_t len) {
  void *record = NULL;
  const char *id;
  if ((id = after(key, KEY_SERVICES)))
    on_service(id, record = unpack(&model__service__descriptor, value, len));
  else if ((id = after(key, KEY_ROLLOUTS)) && (record = unpack(&model__rollout__descriptor, value, len)))
    on_rollout(id, record);
  else if (after(key, KEY_DEPLOYS) && (record = unpack(&model__deploy__descriptor, value, len)) && ((Model__Deploy *)record)->has_ended_ms)
    check_record(record);
  else if (after(key, KEY_HANDOVERS) && (record = unpack(&model__handovers__descriptor, value, len)))
    for (size_t i = 0; i < ((Model__Handovers *)record)->n_list; i++) {
      const Model__Handover *h = ((Model__Handovers *)record)->list[i];
      house_say("    %s from %s to %s%s", h->route, h->from, h->to, h->done ? ": done" : "");
    }
  pb_free(record);
}

void deploys_settled(void) {
  size_t count;
  const struct store_record *const *list = store_range(KEY_DEPLOYS, &count);
  for (size_t i = 0; i < count; i++) {
    Model__Deploy *deploy = unpack(&model__deploy__descriptor, list[i]->value, list[i]->len);
    if (!deploy->has_ended_ms)
      house_fault("deploy %s has not ended", deploy->id);
    pb_free(deploy);
  }
  if (!d.exchanges)
    return;
  if (store_find(KEY_HANDOVERS))
    house_fault("all services are well, and a domain has not changed hands");
  for (unsigned i = 0; i < SERVICES; i++) {
    char key[KEY_MAX];
    snprintf(key, sizeof key, KEY_SERVICES "shop/s%u", i);
    if (!store_find(key) != !d.images[i])
      house_fault(d.images[i] ? "s%u is missing" : "s%u was removed, and is still there", i);
  }
  for (unsigned i = 0; i < DOMAINS; i++)
    if (!d.served[i])
      house_fault("d%u.test was never served", i);
}

/* ---- routes ---- */

void deploys_step(void) {
  if (!d.exchanges || time_now() < d.looked_at + LOOK_EVERY)
    return;
  d.looked_at = time_now();
  for (unsigned i = 0; i < DOMAINS; i++) {
    char host[] = "d0.test";
    bool everywhere = true;
    host[1] = (char)('0' + i);
    for (unsigned n = 0; n < cluster.count; n++) {
      int endpoints = house_proxy_count(cluster.nodes[n].processes[PROXY].part, host);
      everywhere &= endpoints > 0;
      if (d.served[i] && endpoints <= 0)
        house_fault("%s has %s on %s", host, endpoints ? "no service" : "no ready endpoint", cluster.nodes[n].name);
    }
    d.served[i] |= everywhere;
  }
}

/* ---- people ---- */

static void on_answer(void *arg, int status, const char *body) {
  (void)arg;
  house_say("  answer: %d %.300s", status, body);
  if (status == 400 || status == 422 || status == 500)
    house_fault("a deploy was answered with %d %.300s", status, body);
}

/* min_ready is longer than a crashing instance lives, so no such revision completes. */
static void send_files(bool atomic) {
  void *apiserver = cluster.nodes[sim_random(cluster.masters)].processes[APISERVER].part;
  struct buf body = BUF_INIT(4096);
  const char *comma = "";
  buf_add_str(&body, "{\"services\":[");
  for (unsigned i = 0; i < SERVICES; i++) {
    if (!d.images[i])
      continue;
    buf_printf(&body, "%s{\"name\":\"s%u\",\"project\":\"shop\",\"image\":\"app:%u\",\"port\":80,\"replicas\":%u,\"domains\":[\"own%u.test\"", comma,
               i, d.images[i], 1 + i % 2, i);
    for (unsigned k = 0; k < DOMAINS; k++)
      if (d.owners[k] == i)
        buf_printf(&body, ",\"d%u.test\"", k);
    buf_printf(&body, "],\"deploy\":{%s\"min_ready\":\"10s\",\"timeout\":\"60s\"}}", i == 3 ? "\"strategy\":\"blue-green\",\"keep\":\"20s\"," : "");
    comma = ",";
  }
  buf_add_str(&body, "]}");
  house_say("deploy%s %s%s", atomic ? " --atomic" : "", buf_str(&body), apiserver ? "" : ": no apiserver");
  if (apiserver)
    house_apiserver_ask(apiserver, "POST", atomic ? "/api/v1/deploy?prune&atomic" : "/api/v1/deploy?prune", buf_str(&body), on_answer, NULL);
  buf_free(&body);
}

static void new_image(unsigned service, bool may_fail) {
  enum behaviour behaviour = may_fail && sim_chance(35) ? (enum behaviour)sim_random(BEHAVIOURS) : BEHAVES;
  d.images[service] = engine_image_number(++d.serial, behaviour == CRASHES && d.with_faults ? CANNOT_START : behaviour);
}

static void give(unsigned domain, unsigned service) {
  if (!d.images[service] || sim_chance(50))
    new_image(service, true);
  d.owners[domain] = service;
}

void deploys_act(bool with_faults) {
  d.with_faults = with_faults;
  unsigned domain = (unsigned)sim_random(DOMAINS), other = (unsigned)sim_random(DOMAINS), from = d.owners[domain];
  unsigned to = (from + 1 + (unsigned)sim_random(SERVICES - 1)) % SERVICES;
  switch (sim_random(4)) {
  case 0:
    give(domain, to);
    break;
  case 1: /* an exchange */
    give(domain, d.owners[other]);
    give(other, from);
    break;
  case 2: /* another name, or a merger */
    for (unsigned i = 0; i < DOMAINS; i++)
      if (d.owners[i] == from)
        give(i, to);
    d.images[from] = 0;
    break;
  case 3:
    new_image(from, true);
    break;
  }
  send_files(sim_chance(35));
}

void deploys_disturb(void) {
  unsigned master = (unsigned)sim_random(cluster.masters);
  struct process *p = &cluster.nodes[master].processes[sim_chance(50) ? SCHEDULER : APISERVER];
  if (sim_chance(20)) {
    house_say("the store on %s restarts", cluster.nodes[master].name);
    node_disturbed(&cluster.nodes[master]);
    store_restart(master);
  } else if (p->part) {
    process_restart(p, sim_chance(60));
  }
}

void deploys_repair(void) {
  for (unsigned i = 0; i < SERVICES; i++)
    if (d.images[i])
      new_image(i, false);
  send_files(false);
}

void deploys_begin(bool exchanges) {
  memset(&d, 0, sizeof d);
  d.exchanges = exchanges;
  for (unsigned i = 0; exchanges && i < DOMAINS; i++)
    d.images[d.owners[i] = (unsigned)sim_random(SERVICES - 1)] = 1;
}
