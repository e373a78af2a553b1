#include "orca-agent/image_volumes/image_volumes.h"

#include <stdio.h>
#include <sys/param.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/list.h"
#include "common/log.h"
#include "common/spec/rules/spec_image_volumes.h"
#include "orca-agent/image_volumes/ledger.h"
#include "orca-agent/image_volumes/write_tool.h"
#include "orca-agent/tools/tool_answer.h"

#define QUICK (60 * NS_PER_SEC)
#define POLL (200 * NS_PER_MS)
#define RETRY (30 * NS_PER_SEC)
#define WATCH_MS (50 * 60 * 1000) /* below the timeout of tool_answer_ask() */
#define CHECK_TIMEOUT (20 * NS_PER_SEC)
#define ADOPTION_TIME (2 * NS_PER_SEC) /* masters adopt a volume only from a node that still has an instance of its service */
#define DISCARDED_MS 1                 /* as retired_ms: long expired */

struct waiter {
  struct image_volumes *all;
  enum { WAITS_FOR_SCAN, IN_SCAN, WAITS_FOR_TIMER } state;
  struct loop_timer timer;
  void (*done)(void *arg);
  void *arg;
  struct waiter *next;
};

struct image_volumes {
  struct agent_context *agent;
  struct volume_context *volumes; /* opaque here: only for the two callbacks */
  uint64_t (*refresh)(struct volume_context *volumes);
  image_volume_delete_fn *delete_protected;
  char *path, tool[AGENT_NAME_MAX];
  Model__ImageVolumes *ledger;
  json_t *populated; /* id of a container that has not been inspected yet → when its creation finished */
  struct loop_timer timer;
  struct waiter *waiters;
  bool unsaved;

  json_t *scanned; /* {name, retired} of each volume in the running tool; NULL: none runs */
  bool watching;   /* that tool waits for a write */
  bool outdated;   /* and has to be restarted */
  int64_t next_scan, next_deletion, adoption_deadline;
  bool killing;
};

struct deletion {
  struct image_volumes *all;
  char name[AGENT_NAME_MAX];
};

static int64_t now_ms(const struct image_volumes *all) {
  return loop_wall(all->agent->loop) / NS_PER_MS;
}

static void step_soon(struct image_volumes *all) {
  loop_timer_in(all->agent->loop, &all->timer, 0);
}

/* After a failure the volumes are still kept, and saving is retried. */
static void save(struct image_volumes *all) {
  struct err err;
  all->unsaved = ledger_save(all->ledger, all->path, &err) < 0;
  if (all->unsaved)
    log_warn("failed to save the image volume list", "error", err.msg);
}

static void changed(struct image_volumes *all) {
  save(all);
  all->refresh(all->volumes);
  step_soon(all);
}

static void announce_kept(const struct image_volumes *all, const Model__ImageVolume *volume) {
  struct agent_action event = {.kind = AGENT_ACT_EVENT, .severity = "warn", .name = "volume.image_kept"};
  if (!volume->written || !volume->retired_ms || volume->adopted_as || volume->job)
    return;

  agent_instance_id(event.instance, PB_STR(volume->project), PB_STR(volume->service), volume->instance, "");
  snprintf(event.text, sizeof event.text, "the data in VOLUME %.90s is kept for 7 days as Docker volume %.64s", PB_STR(volume->path), volume->name);
  pb_make_utf8(event.text);
  report_event(&all->agent->report, &event, all->agent->core->node, now_ms(all));
}

/* ---- scans ---- */

static void release_waiter(void *arg) {
  AUTO_FREE struct waiter *waiter = arg;
  LIST_UNLINK(waiter->all->waiters, waiter);
  loop_timer_cancel(waiter->all->agent->loop, &waiter->timer);
  waiter->done(waiter->arg);
}

static void release_scanned(struct image_volumes *all) {
  for (struct waiter *waiter = all->waiters; waiter; waiter = waiter->next) {
    if (waiter->state != IN_SCAN)
      continue;
    waiter->state = WAITS_FOR_TIMER;
    loop_timer_at(all->agent->loop, &waiter->timer, MAX(all->adoption_deadline, loop_now(all->agent->loop)));
  }
}

static void mark_written(struct image_volumes *all, Model__ImageVolume *volume) {
  PB_SET(volume, written, true);
  all->adoption_deadline = loop_now(all->agent->loop) + ADOPTION_TIME;
  announce_kept(all, volume);
}

/* Redis has data in memory long before it writes a file, and a backup needs the volume to save that data. */
static void mark_databases(struct image_volumes *all) {
  for (size_t i = 0; i < all->ledger->n_list; i++) {
    Model__ImageVolume *volume = all->ledger->list[i];
    if (volume->written || volume->retired_ms || volume->sidecar || volume->job)
      continue;

    char id[INSTANCE_ID_MAX];
    agent_instance_id(id, PB_STR(volume->project), PB_STR(volume->service), volume->instance, "");
    const struct agent_instance *instance = agent_core_find(all->agent->core, id);
    if (!instance || !spec_adopts_unwritten_volume(agent_instance_spec(instance), PB_STR(volume->path)))
      continue;

    mark_written(all, volume);
    all->outdated = true;
    changed(all);
  }
}

/* Only a scan that began after the container was removed proves that a volume has no data. */
static void apply_scan(struct image_volumes *all, const json_t *scanned, const char *answer) {
  for (size_t i = 0; answer[i]; i++) {
    const json_t *item = json_array_get(scanned, i);
    Model__ImageVolume *volume = ledger_find(all->ledger, json_text(item, "name"));
    if (volume && answer[i] == '1')
      mark_written(all, volume);
    else if (volume && json_flag(item, "retired") && volume->retired_ms)
      PB_SET(volume, retired_ms, DISCARDED_MS);
  }

  all->next_deletion = 0;
  changed(all);
}

static void on_scanned(void *arg, const char *answer) {
  struct image_volumes *all = arg;
  AUTO_JSON json_t *scanned = TAKE(all->scanned);
  if (all->agent->closing)
    return;

  if (strlen(answer) == json_array_size(scanned) && strspn(answer, "01") == strlen(answer)) {
    apply_scan(all, scanned, answer);
  } else if (!all->watching || !all->outdated) {
    log_warn("failed to scan image volumes", "error", answer);
    all->next_scan = loop_now(all->agent->loop) + RETRY;
  }

  release_scanned(all);
  step_soon(all);
}

static void add_to_scan(struct image_volumes *all, bool retired, json_t *volumes, json_t *mounts) {
  for (size_t i = 0; i < all->ledger->n_list && json_array_size(volumes) < WRITE_TOOL_VOLUMES_MAX; i++) {
    const Model__ImageVolume *v = all->ledger->list[i];
    if (v->written || v->retired_ms == DISCARDED_MS || (v->retired_ms != 0) != retired)
      continue;

    AUTO_FREE char *path = xasprintf("/volumes/%zu", i);
    /* A missing volume must not fail the scan of the others. Docker recreates it, and it is discarded as unwritten. */
    json_t *mount =
        json_pack("{s:s, s:s, s:s, s:b, s:{s:b}}", "Type", "volume", "Source", v->name, "Target", path, "ReadOnly", 1, "VolumeOptions", "NoCopy", 1);
    json_array_append_new(mounts, mount);

    json_array_append_new(all->scanned, json_pack("{s:s, s:b}", "name", v->name, "retired", retired));
    json_array_append_new(volumes, json_pack("{s:s, s:I, s:I, s:o*}", "path", path, "created_ms", (json_int_t)v->created_ms, "populated_ms",
                                             (json_int_t)v->populated_ms, "mount_points", json_strings(v->mount_points, v->n_mount_points)));
  }
}

static void start_scan(struct image_volumes *all) {
  AUTO_JSON json_t *volumes = json_array();
  AUTO_JSON json_t *mounts = json_array();
  all->scanned = json_array();
  all->outdated = false;
  add_to_scan(all, true, volumes, mounts);
  all->watching = !json_array_size(volumes);
  add_to_scan(all, false, volumes, mounts);

  for (struct waiter *waiter = all->waiters; waiter; waiter = waiter->next) {
    if (waiter->state != WAITS_FOR_SCAN)
      continue;
    waiter->state = IN_SCAN;
    all->watching = false;
  }

  if (!json_array_size(volumes)) {
    json_decref(TAKE(all->scanned));
    release_scanned(all);
    return;
  }

  AUTO_JSON json_t *plan = json_pack("{s:O, s:i}", "volumes", volumes, "wait_ms", all->watching ? WATCH_MS : 0);
  AUTO_FREE char *text = json_dumps(plan, JSON_COMPACT);
  json_t *host = json_pack("{s:[s]}", "CapAdd", "DAC_OVERRIDE");
  json_t *body = tool_container_json(all->agent->core, NULL, json_pack("[s, s]", "find-writes", text), TAKE(mounts), host);
  tool_answer_ask(all->agent, all->tool, body, false, on_scanned, all);
}

/* The tool may not have started yet, so the next step repeats the request whatever its result. */
static void on_killed(void *arg, const struct docker_reply *reply) {
  struct image_volumes *all = arg;
  (void)reply;
  all->killing = false;
  loop_timer_in(all->agent->loop, &all->timer, all->scanned ? POLL : 0);
}

/* ---- deletion ---- */

void image_volumes_forget(struct image_volumes *all, const char *name) {
  Model__ImageVolume *volume = all ? ledger_find(all->ledger, name) : NULL;
  if (!volume)
    return;

  ledger_remove(all->ledger, volume);
  changed(all);
}

static void on_deleted(void *arg, const struct docker_reply *reply) {
  AUTO_FREE struct deletion *deletion = arg;
  if (reply->code == ERR_NONE || reply->code == ERR_NOT_FOUND)
    image_volumes_forget(deletion->all, deletion->name);
  else if (reply->code != ERR_CANCELLED)
    log_warn("failed to remove an expired image volume", "volume", deletion->name, "error", reply->message);
}

static bool is_still_unadopted(void *arg) {
  const struct deletion *deletion = arg;
  const Model__ImageVolume *volume = ledger_find(deletion->all->ledger, deletion->name);
  return volume && !volume->adopted_as;
}

/* Without a master the agent cannot know whether a written volume has been adopted. */
static void delete_expired(struct image_volumes *all) {
  bool informed = all->agent->core->have_desired && all->agent->core->counted;
  all->next_deletion = loop_now(all->agent->loop) + RETRY;

  for (size_t i = 0; i < all->ledger->n_list; i++) {
    const Model__ImageVolume *volume = all->ledger->list[i];
    if (!ledger_is_expired(all->ledger, volume, now_ms(all)) || (volume->written && !informed))
      continue;

    struct deletion *deletion = xmalloc(sizeof *deletion);
    deletion->all = all;
    snprintf(deletion->name, sizeof deletion->name, "%s", volume->name);
    if (volume->written)
      all->delete_protected(all->volumes, volume->name, QUICK, is_still_unadopted, on_deleted, deletion);
    else
      docker_ask(all->agent->docker, on_deleted, deletion, QUICK, NULL, "DELETE", "/volumes/%s", volume->name);
  }
}

static void step(void *arg) {
  struct image_volumes *all = arg;
  int64_t now = loop_now(all->agent->loop);
  if (all->ledger->n_list)
    loop_timer_in(all->agent->loop, &all->timer, RETRY);
  if (all->unsaved)
    save(all);
  if (!docker_is_up(all->agent->docker) || all->killing)
    return;

  if (now >= all->next_deletion)
    delete_expired(all);

  mark_databases(all);

  if (!all->scanned && (all->outdated || now >= all->next_scan)) {
    start_scan(all);
  } else if (all->scanned && all->watching && all->outdated) {
    all->killing = true;
    docker_ask(all->agent->docker, on_killed, all, QUICK, NULL, "POST", "/containers/%s/kill", all->tool);
  }
}

/* ---- containers ---- */

void image_volumes_note_created(struct image_volumes *all, const char *container) {
  if (!all)
    return;

  if (json_object_size(all->populated) >= AGENT_MAX_INSTANCES) /* containers that vanished before they were inspected */
    json_object_clear(all->populated);
  json_object_set_new(all->populated, container, json_integer(now_ms(all) + 1));
}

void image_volumes_note_inspected(struct image_volumes *all, const json_t *container, const struct agent_instance *instance) {
  if (!all)
    return;

  int64_t populated_ms = json_int(all->populated, json_text(container, "Id"));
  json_object_del(all->populated, json_text(container, "Id"));
  if (instance && spec_discards_image_volumes(agent_instance_spec(instance)))
    return;

  bool added = ledger_add_container(all->ledger, container, populated_ms, instance && agent_instance_is_job(instance));
  bool updated = ledger_note_instance(all->ledger, json_text(container, "Id"), agent_instance_created_ms(instance));

  all->outdated |= added;
  if (added || updated)
    changed(all);
}

static void set_retired(struct image_volumes *all, Model__ImageVolume *volume, bool retired) {
  if (volume->adopted_as || retired == (volume->retired_ms != 0))
    return;

  PB_SET(volume, retired_ms, retired ? now_ms(all) : 0);
  all->outdated |= !volume->written;
  announce_kept(all, volume);
  changed(all);
}

void image_volumes_note_removed(struct image_volumes *all, const char *container) {
  for (size_t i = 0; all && i < all->ledger->n_list; i++)
    if (strcmp(PB_STR(all->ledger->list[i]->container), container) == 0)
      set_retired(all, all->ledger->list[i], true);
}

/* The core also knows the containers that are newer than the list. */
static bool container_exists(const struct agent_core *core, const json_t *containers, const char *id) {
  json_each(container, containers) {
    if (strcmp(json_text(container, "Id"), id) == 0)
      return true;
  }

  for (size_t n = 0; n < core->count; n++)
    if (strcmp(core->instances[n]->c.id, id) == 0)
      return true;
  return false;
}

void image_volumes_note_listed(struct image_volumes *all, const json_t *containers) {
  if (!all)
    return;

  for (size_t i = 0; i < all->ledger->n_list; i++)
    set_retired(all, all->ledger->list[i], !container_exists(all->agent->core, containers, PB_STR(all->ledger->list[i]->container)));
  step_soon(all);
}

void image_volumes_check(struct image_volumes *all, const char *container, void (*done)(void *arg), void *arg) {
  bool unwritten = false, recent = false;
  for (size_t i = 0; all && i < all->ledger->n_list; i++) {
    const Model__ImageVolume *volume = all->ledger->list[i];
    if (volume->job || strcmp(PB_STR(volume->container), container) != 0)
      continue;
    unwritten |= !volume->written;
    recent |= !volume->adopted_as && loop_now(all->agent->loop) < all->adoption_deadline;
  }
  if (!unwritten && !recent) {
    done(arg);
    return;
  }

  struct waiter *waiter = xmalloc(sizeof *waiter);
  *waiter = (struct waiter){.all = all, .timer = {.cb = release_waiter, .arg = waiter}, .done = done, .arg = arg, .next = all->waiters};
  all->waiters = waiter;
  loop_timer_in(all->agent->loop, &waiter->timer, CHECK_TIMEOUT);

  all->outdated = true;
  step_soon(all);
}

/* ---- masters ---- */

void image_volumes_follow(struct image_volumes *all, const Node__VolumeTasks *orders) {
  for (size_t i = 0; all && orders && i < orders->n_adopted; i++) {
    const char *name = PB_STR(orders->adopted[i]->key);
    Model__ImageVolume *volume = ledger_find(all->ledger, name);
    if (!image_volume_is_anonymous(name) || (volume && volume->adopted_as))
      continue;

    if (!volume)
      volume = ledger_add(all->ledger, name);
    volume->adopted_as = xstrdup(PB_STR(orders->adopted[i]->value));
    PB_SET(volume, written, true);
    changed(all);
  }
}

bool image_volumes_exist(const struct image_volumes *all) {
  return all && all->ledger->n_list;
}

const Model__ImageVolume *image_volumes_find(const struct image_volumes *all, const char *name) {
  return all ? ledger_find(all->ledger, name) : NULL;
}

struct image_volumes *image_volumes_open(struct agent_context *agent, struct volume_context *volumes,
                                         uint64_t (*refresh)(struct volume_context *volumes), image_volume_delete_fn *delete_protected) {
  struct image_volumes *all = xmalloc(sizeof *all);
  *all = (struct image_volumes){
      .agent = agent, .volumes = volumes, .refresh = refresh, .populated = allocated(json_object()), .timer = {.cb = step, .arg = all}};
  all->delete_protected = delete_protected;
  all->path = xasprintf("%s/image-volumes", files_dir(agent->files));
  snprintf(all->tool, sizeof all->tool, "orca-%s-%s-image-volumes", agent->core->cluster8, agent->core->node);

  /* Containers and masters restore all entries but those of retired volumes, which then never expire. */
  struct err err;
  all->ledger = ledger_load(all->path, &err);
  if (!all->ledger) {
    log_warn("the image volume list is unreadable; rebuilding it", "error", err.msg);
    all->ledger = pb_new(&model__image_volumes__descriptor);
  }
  return all;
}

void image_volumes_close(struct image_volumes *all) {
  if (!all)
    return;

  for (struct waiter *waiter = TAKE(all->waiters), *next; waiter; waiter = next) {
    next = waiter->next;
    release_waiter(waiter);
  }

  loop_timer_cancel(all->agent->loop, &all->timer);
  json_decref(all->populated);
  pb_free(all->ledger);
  free(all->path);
  free(all);
}
