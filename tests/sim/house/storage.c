#include "tests/sim/house/storage.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/volume_record.h"
#include "tests/sim/house/cluster.h"
#include "tests/sim/house/house.h"
#include "tests/sim/house/restic.h"
#include "tests/sim/house/store.h"
#include "tests/sim/house/time.h"

#define VOLUMES 2
#define BACKUPS_MAX 64
#define FIRST_SERVICE 4 /* volume shop/vN is that of service shop/sN */

struct volume {
  uint64_t content;     /* that it must have */
  uint64_t replaced_at; /* revision of the store with the last replacement that somebody asked for */
  char last_operation[128];
  bool unknown; /* its content was lost with a machine, and the state with it: any copy will do */
};

static struct {
  struct volume volumes[VOLUMES];
  uint64_t writes;
  unsigned images;
  bool restoring_state, must_hold;
  char snapshots[VOLUMES][BACKUPS_MAX][16]; /* of the complete backups, by their numbers */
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
      if (!copy || c->loading || c->ready_at > time_now())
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

/* A node that has not heard of a replacement keeps its containers running on the replaced copy; docs/services/volumes.md says so.
 * Docker cannot cancel a start, so what the agent knew at its request counts. */
void storage_started(const struct engine *engine, struct engine_container *c) {
  const struct engine_volume *copy = engine_find_volume(engine, c->volume);
  for (size_t i = 0; copy && i < engine->count; i++)
    if (engine->containers[i] != c && engine->containers[i]->c.state == AGENT_C_RUNNING && strcmp(engine->containers[i]->volume, c->volume) == 0)
      house_fault("%s starts while %s has the same copy", c->c.name, engine->containers[i]->c.name);
  if (copy && c->loading && !copy->is_new)
    house_fault("%s runs restore_hook on a copy that has counted", c->c.name);
  if (!copy || c->loading || !volume_of(copy->volume))
    return;
  struct volume *v = volume_of(copy->volume);
  v->content = v->unknown ? copy->content : v->content;
  v->unknown = false;
  c->left_behind = copy->left_behind && c->start_version < v->replaced_at;
  if (!c->left_behind && copy->content != v->content)
    house_fault("%s starts on %s copy of %s, and nobody has asked for that", c->c.name, content_text(copy->content), copy->volume);
}

void storage_check_removal(const struct engine_volume *copy) {
  unsigned copies = 0;
  if (copy->content == CONTENT_EMPTY || copy->content != volume_of(copy->volume)->content)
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

/* Whether a machine that runs has the content that the volume must have. in_use: and a container with it. */
static bool is_living(const struct volume *v, bool in_use) {
  for (unsigned n = 0; n < cluster.count; n++)
    for (size_t i = 0; !cluster.nodes[n].dead && i < cluster.nodes[n].engine->volume_count; i++) {
      const struct engine_volume *copy = &cluster.nodes[n].engine->volumes[i];
      if (volume_of(copy->volume) == v && copy->content == v->content && !copy->is_new && copy->content != CONTENT_EMPTY &&
          (!in_use || engine_uses_volume(cluster.nodes[n].engine, copy->name)))
        return true;
    }
  return false;
}

static void on_restored(struct volume *v, const Model__VolumeRecord *record) {
  char key[KEY_MAX];
  const char *id = record->last_operation->backup; /* shop.sN.NUMBER */
  snprintf(key, sizeof key, KEY_BACKUPS "shop/%.2s/%010lu", id + 5, strtoul(id + 8, NULL, 10));
  Model__Backup *backup = read_record(key, &model__backup__descriptor);
  const struct restic_snapshot *snapshot = backup && backup->n_copies ? restic_find(PB_STR(backup->copies[0]->snapshot)) : NULL;
  if (!snapshot)
    house_fault("%s was restored, and has no snapshot", id);
  else if (backup->restore->n_lost_volumes && !v->unknown)
    house_fault("the restored cluster has put %s over a volume of a machine that runs", id);
  else
    v->content = snapshot->content;
  pb_free(backup);
}

/* A complete backup stays on record for as long as the disk has it, mounted or not. */
static void on_backup(const char *key, const uint8_t *value, size_t len) {
  struct err err;
  size_t number = strtoul(key + strlen(KEY_BACKUPS "shop/sN/"), NULL, 10);
  char *known = g.snapshots[(unsigned)(key[strlen(KEY_BACKUPS "shop/s")] - '0' - FIRST_SERVICE) % VOLUMES][number % BACKUPS_MAX];
  Model__Backup *backup = value ? (Model__Backup *)(void *)pb_unpack(&model__backup__descriptor, value, len, &err) : NULL;
  const char *now = backup && backup->n_copies && !*PB_STR(backup->error) ? PB_STR(backup->copies[0]->snapshot) : "";
  const struct restic_snapshot *before = restic_find(known);
  if (before && before->on_disk && !before->forgotten && strcmp(known, now) != 0 && !g.restoring_state)
    house_fault("%s is forgotten, and the disk has its snapshot %s", key, known);
  snprintf(known, sizeof g.snapshots[0][0], "%s", now);
  pb_free(backup);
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
  else if (op->fill == MODEL__VOLUME_FILL__FILL_BACKUP)
    on_restored(v, record);
  v->unknown &= moved;
  v->replaced_at = moved ? v->replaced_at : store_revision();
}

void storage_changed(const char *key, const uint8_t *value, size_t len) {
  struct err err;
  struct volume *v = strncmp(key, KEY_VOLUMES, strlen(KEY_VOLUMES)) == 0 ? volume_of(key + strlen(KEY_VOLUMES)) : NULL;
  Model__VolumeRecord *record = v && value ? (Model__VolumeRecord *)(void *)pb_unpack(&model__volume_record__descriptor, value, len, &err) : NULL;
  if (strncmp(key, KEY_BACKUPS "shop/s", strlen(KEY_BACKUPS "shop/s")) == 0)
    on_backup(key, value, len);
  if (!record)
    return;
  const Model__VolumeOperation *ended = record->last_operation;
  house_say("    %s on %s, %zu copies, operation %s in phase %d", volume_state_name(record->state), volume_home(record), record->n_copies,
            record->operation ? record->operation->id : "-", record->operation ? (int)record->operation->phase : 0);
  if (ended && strcmp(ended->id, v->last_operation) != 0) {
    snprintf(v->last_operation, sizeof v->last_operation, "%s", ended->id);
    house_say("    %s has ended: %s", ended->id, PB_STR(ended->error));
    if (!*PB_STR(ended->error) && !g.restoring_state)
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
           "{\"services\":[{\"name\":\"s%u\",\"project\":\"shop\",\"image\":\"db:%u\",\"port\":80,\"volumes\":[\"v%u:/data\"],%s"
           "\"deploy\":{\"strategy\":\"recreate\",\"min_ready\":\"0s\",\"timeout\":\"600s\"}}]}",
           number, engine_image_number(++g.images, BEHAVES), number,
           number % 2 ? "\"backup\":{\"pre_hook\":[\"dump\"],\"restore_hook\":[\"load\"]}," : "");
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

static void back_up(unsigned number) {
  char body[40];
  snprintf(body, sizeof body, "{\"service\":\"s%u\"}", number);
  ask("POST", "/api/v1/backups?project=shop", body);
}

static void restore(unsigned number) {
  char path[100];
  snprintf(path, sizeof path, "/api/v1/backups/shop.s%u.%u/restore", number, 1 + (unsigned)sim_random(3));
  ask("POST", path, "{\"stop\":true}");
}

static void mount_target(bool mounted) {
  house_say("the disk of backups is %s", mounted ? "mounted" : "not mounted");
  restic_mount(mounted);
}

void storage_act(void) {
  unsigned number = FIRST_SERVICE + (unsigned)sim_random(VOLUMES), node = (unsigned)sim_random(cluster.count), choice = (unsigned)sim_random(28);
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
  else if (choice < 20)
    back_up(number);
  else if (choice < 23)
    restore(number);
  else if (choice < 25)
    mount_target(sim_chance(50));
  else if (choice < 26)
    store_save();
  else
    ask("POST", path, NULL);
}

void storage_deploy(void) {
  ask("POST", "/api/v1/deploy",
      "{\"services\":[],\"cluster\":{\"backup\":{\"enabled\":false,\"targets\":[{\"type\":\"local\",\"path\":\"" RESTIC_TARGET "\"}]}}}");
  for (unsigned i = 0; i < VOLUMES; i++)
    deploy(FIRST_SERVICE + i);
}

void storage_rejoin(void) {
  mount_target(true);
  for (unsigned n = 0; n < cluster.count; n++)
    rejoin(n);
}

static bool is_lost(unsigned number) {
  char key[KEY_MAX];
  snprintf(key, sizeof key, KEY_VOLUMES "shop/v%u", number);
  Model__VolumeRecord *record = read_record(key, &model__volume_record__descriptor);
  const char *home = volume_home(record);
  bool lost = record && (record->state == MODEL__VOLUME_STATE__VOLUME_LOST || (*home && cluster.nodes[strtoul(home + 1, NULL, 10) - 1].dead));
  pb_free(record);
  return lost;
}

void storage_repair(void) {
  for (unsigned i = FIRST_SERVICE; i < FIRST_SERVICE + VOLUMES; i++)
    if (is_lost(i))
      change(i, "reset", false);
}

bool storage_restore_state(void) {
  g.restoring_state = true;
  bool restored = store_restore();
  g.restoring_state = false;
  if (!restored)
    return false;
  house_say("the state is a backup's");
  g.must_hold = true;
  for (unsigned i = 0; i < VOLUMES; i++) /* an idle copy that the state has as old is no reason to refuse the restore of a lost one */
    g.volumes[i].unknown = !is_living(&g.volumes[i], is_lost(FIRST_SERVICE + i));
  storage_rejoin();
  return true;
}

bool storage_must_hold(void) {
  return g.must_hold;
}

void storage_release(void) {
  g.must_hold = false;
  ask("POST", "/api/v1/recovery", "{}");
}

void storage_begin(void) {
  g = (typeof(g)){.write = {.cb = on_write_time}};
  loop_timer_in(time_world(), &g.write, NS_PER_SEC);
}

void storage_end(void) {
  loop_timer_cancel(time_world(), &g.write);
  for (unsigned n = 0; n < NODES_MAX; n++)
    pb_free(g.removed[n]);
  restic_end();
  g = (typeof(g)){0};
}
