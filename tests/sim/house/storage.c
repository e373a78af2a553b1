#include "tests/sim/house/storage.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/volume_record.h"
#include "tests/sim/house/cluster.h"
#include "tests/sim/house/house.h"
#include "tests/sim/house/store.h"
#include "tests/sim/house/time.h"

#define VOLUMES 2
#define FIRST_SERVICE 4 /* volume shop/vN is that of service shop/sN */

struct volume {
  uint64_t content;     /* that it must have */
  uint64_t replaced_at; /* revision of the store with the last replacement that somebody asked for */
  char last_operation[128];
};

static struct {
  struct volume volumes[VOLUMES];
  uint64_t writes;
  unsigned images;
  struct loop_timer write;
  Model__Node *removed[NODES_MAX]; /* as the node was; it joins with the same record again */
} g;

static struct volume *volume_of(const char *id) {
  return strncmp(id, "shop/v", 6) == 0 ? &g.volumes[(unsigned)(id[6] - '0' - FIRST_SERVICE) % VOLUMES] : NULL;
}

/* NULL: there is no such record. The caller frees it. */
static void *read_record(const char *key, const ProtobufCMessageDescriptor *type) {
  struct err err;
  const struct store_record *r = store_find(key);
  return r ? pb_unpack(type, r->value, r->len, &err) : NULL;
}

/* ---- what must hold ---- */

static const char *content_text(uint64_t content) {
  return content == CONTENT_EMPTY ? "an empty" : content == CONTENT_PARTIAL ? "half a" : "an older";
}

static void on_write_time(void *arg) {
  (void)arg;
  for (unsigned n = 0; n < cluster.count; n++) {
    struct engine *engine = cluster.nodes[n].engine;
    for (size_t i = 0; i < engine->count; i++) {
      const struct engine_container *c = engine->containers[i];
      struct engine_volume *copy = c->c.state == AGENT_C_RUNNING ? engine_find_volume(engine, c->volume) : NULL;
      if (!copy || c->ready_at > time_now())
        continue;
      struct volume *v = volume_of(copy->volume);
      if (!c->left_behind && copy->content != v->content)
        house_fault("%s runs on %s copy of %s", c->c.name, content_text(copy->content), copy->volume);
      copy->content = ++g.writes;
      v->content = c->left_behind ? v->content : copy->content;
    }
  }
  loop_timer_in(time_world(), &g.write, sim_delay(200 * NS_PER_MS, 5 * NS_PER_SEC));
}

/* A node that has not heard of a replacement keeps its containers running on the replaced copy; docs/volumes.md says so. */
void storage_started(const struct engine *engine, struct engine_container *c) {
  const struct engine_volume *copy = engine_find_volume(engine, c->volume);
  const void *agent = cluster.nodes[engine->machine].processes[AGENT].part;
  if (!copy)
    return;
  const struct volume *v = volume_of(copy->volume);
  c->left_behind = copy->left_behind && (!agent || house_agent_version(agent) < v->replaced_at);
  if (!c->left_behind && copy->content != v->content)
    house_fault("%s starts on %s copy of %s, and nobody has asked for that", c->c.name, content_text(copy->content), copy->volume);
}

void storage_check_removal(const struct engine_volume *copy) {
  unsigned copies = 0;
  if (copy->content != volume_of(copy->volume)->content || copy->content == CONTENT_EMPTY)
    return;
  for (unsigned n = 0; n < cluster.count; n++)
    for (size_t i = 0; i < cluster.nodes[n].engine->volume_count; i++)
      copies += cluster.nodes[n].engine->volumes[i].content == copy->content;
  if (copies == 1 && !copy->is_new)
    house_fault("the only copy with the newest content of %s is deleted", copy->volume);
}

static void leave_behind(struct engine *engine, const struct engine_volume *copy, bool may_run) {
  for (size_t i = 0; i < engine->count; i++) {
    struct engine_container *c = engine->containers[i];
    if (strcmp(c->volume, copy->name) != 0 || c->c.state != AGENT_C_RUNNING || c->left_behind)
      continue;
    c->left_behind = true;
    if (!may_run)
      house_fault("%s was replaced while %s still writes to it", copy->volume, c->c.name);
  }
}

static void on_replaced(struct volume *v, const Model__VolumeRecord *record) {
  const Model__VolumeOperation *op = record->last_operation;
  const Model__VolumeCopy *current = volume_current(record);
  bool moved = op->work == MODEL__VOLUME_WORK__VOLUME_WORK_MOVE;
  for (unsigned n = 0; n < cluster.count; n++) {
    struct engine *engine = cluster.nodes[n].engine;
    bool here = strcmp(cluster.nodes[n].name, op->node) == 0;
    for (size_t i = 0; i < engine->volume_count; i++) {
      struct engine_volume *copy = &engine->volumes[i];
      if (volume_of(copy->volume) != v)
        continue;
      bool counts = here && strcmp(copy->name + strlen("orca-housesim-"), current->name) == 0;
      copy->left_behind = !counts && (copy->left_behind || (!moved && !here));
      copy->is_new &= !counts;
      if (!counts)
        leave_behind(engine, copy, copy->left_behind);
      else if (op->fill == MODEL__VOLUME_FILL__FILL_NONE)
        v->content = copy->content;
    }
  }
  if (op->fill == MODEL__VOLUME_FILL__FILL_EMPTY)
    v->content = CONTENT_EMPTY;
  v->replaced_at = moved ? v->replaced_at : store_revision();
}

void storage_changed(const char *key, const uint8_t *value, size_t len) {
  struct err err;
  struct volume *v = strncmp(key, KEY_VOLUMES, strlen(KEY_VOLUMES)) == 0 ? volume_of(key + strlen(KEY_VOLUMES)) : NULL;
  Model__VolumeRecord *record = v && value ? (Model__VolumeRecord *)(void *)pb_unpack(&model__volume_record__descriptor, value, len, &err) : NULL;
  if (!record)
    return;
  const Model__VolumeOperation *ended = record->last_operation;
  house_say("    %s on %s, %zu copies, operation %s in phase %d", volume_state_name(record->state), volume_home(record), record->n_copies,
            record->operation ? record->operation->id : "-", record->operation ? (int)record->operation->phase : 0);
  if (ended && strcmp(ended->id, v->last_operation) != 0) {
    snprintf(v->last_operation, sizeof v->last_operation, "%s", ended->id);
    house_say("    %s has ended: %s", ended->id, PB_STR(ended->error));
    if (!*PB_STR(ended->error))
      on_replaced(v, record);
  }
  pb_free(record);
}

/* ---- people ---- */

static void on_answer(void *arg, int status, const char *body) {
  (void)arg;
  house_say("  answer: %d %.300s", status, body);
  if (status == 400 || status == 500)
    house_fault("a request was answered with %d %.300s", status, body);
}

static void ask(const char *method, const char *path, const char *body) {
  void *apiserver = cluster.nodes[sim_random(cluster.masters)].processes[APISERVER].part;
  house_say("%s %s %s%s", method, path, body ? body : "", apiserver ? "" : ": no apiserver");
  if (apiserver)
    house_apiserver_ask(apiserver, method, path, body, on_answer, NULL);
}

static void deploy(unsigned number) {
  char body[400];
  snprintf(body, sizeof body,
           "{\"services\":[{\"name\":\"s%u\",\"project\":\"shop\",\"image\":\"db:%u\",\"port\":80,\"volumes\":[\"v%u:/data\"],"
           "\"deploy\":{\"strategy\":\"recreate\",\"min_ready\":\"0s\",\"timeout\":\"600s\"}}]}",
           number, engine_image_number(++g.images, BEHAVES), number);
  ask("POST", "/api/v1/deploy", body);
}

static void change(unsigned number, const char *verb, bool with_node) {
  char path[100], body[40] = "{}";
  snprintf(path, sizeof path, "/api/v1/volumes/v%u/%s?project=shop", number, verb);
  if (with_node)
    snprintf(body, sizeof body, "{\"node\":\"%s\"}", cluster.nodes[sim_random(cluster.count)].name);
  ask("POST", path, body);
}

static void rejoin(unsigned n) {
  char key[KEY_MAX];
  key_named(key, KEY_NODES, cluster.nodes[n].name);
  if (!g.removed[n] || store_find(key))
    return;
  house_say("%s joins again", cluster.nodes[n].name);
  node_disturbed(&cluster.nodes[n]);
  store_put(key, &g.removed[n]->base);
}

static void remove_or_rejoin(unsigned n) {
  char key[KEY_MAX], path[100];
  key_named(key, KEY_NODES, cluster.nodes[n].name);
  if (cluster.nodes[n].master || !store_find(key)) {
    rejoin(n);
    return;
  }
  pb_free(g.removed[n]);
  g.removed[n] = read_record(key, &model__node__descriptor);
  node_disturbed(&cluster.nodes[n]);
  snprintf(path, sizeof path, "/api/v1/cluster/nodes/%s?force=true", cluster.nodes[n].name);
  ask("DELETE", path, NULL);
}

void storage_act(void) {
  unsigned number = FIRST_SERVICE + (unsigned)sim_random(VOLUMES), node = (unsigned)sim_random(cluster.count), choice = (unsigned)sim_random(16);
  char path[100];
  snprintf(path, sizeof path, "/api/v1/services/s%u/%s", number, sim_chance(30) ? "stop" : sim_chance(50) ? "start" : "restart");
  if (choice < 5)
    change(number, "move", true);
  else if (choice < 6)
    change(number, "reset", sim_chance(50));
  else if (choice < 8)
    change(number, "revert", false);
  else if (choice < 11)
    remove_or_rejoin(node);
  else if (choice < 12)
    engine_prune_volumes(cluster.nodes[node].engine);
  else if (choice < 14)
    deploy(number);
  else
    ask("POST", path, NULL);
}

void storage_deploy(void) {
  for (unsigned i = 0; i < VOLUMES; i++)
    deploy(FIRST_SERVICE + i);
}

void storage_rejoin(void) {
  for (unsigned n = 0; n < cluster.count; n++)
    rejoin(n);
}

void storage_repair(void) {
  char key[KEY_MAX];
  for (unsigned i = FIRST_SERVICE; i < FIRST_SERVICE + VOLUMES; i++) {
    snprintf(key, sizeof key, KEY_VOLUMES "shop/v%u", i);
    Model__VolumeRecord *record = read_record(key, &model__volume_record__descriptor);
    const char *home = volume_home(record);
    if (record && (record->state == MODEL__VOLUME_STATE__VOLUME_LOST || (*home && cluster.nodes[strtoul(home + 1, NULL, 10) - 1].dead)))
      change(i, "reset", false);
    pb_free(record);
  }
}

void storage_begin(void) {
  g = (typeof(g)){.write = {.cb = on_write_time}};
  loop_timer_in(time_world(), &g.write, NS_PER_SEC);
}

void storage_end(void) {
  loop_timer_cancel(time_world(), &g.write);
  for (unsigned n = 0; n < NODES_MAX; n++)
    pb_free(g.removed[n]);
  g = (typeof(g)){0};
}
