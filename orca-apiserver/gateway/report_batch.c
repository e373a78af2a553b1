#include "orca-apiserver/gateway/report_batch.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/logs/last_lines.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/spec/node_faults.h"
#include "common/spec/spec.h"
#include "orca-apiserver/gateway/node_claims.h"
#include "orca-apiserver/state/failed_output.h"
#include "orca-apiserver/state/json_out.h"

#define TAKE_WRITES 500u             /* of one transaction: the store takes 10,000 operations, */
#define TAKE_BYTES ((size_t)2 << 20) /* and 4 MiB */
#define FULL_WRITES 10000u
#define FULL_EVENTS 2000u
#define STATUS_MAX ((size_t)12 << 10)     /* bytes of an instance's status */
#define NODE_STATUS_MAX ((size_t)1 << 20) /* bytes of a node's */
#define IMAGE_MAX 512u

void api_report_batch_init(struct api_report_batch *r, const struct api_cache *cache) {
  *r = (struct api_report_batch){.cache = cache};
}

void api_report_batch_fini(struct api_report_batch *r) {
  api_smap_clear(&r->writes, pb_free);
  api_smap_clear(&r->in_flight, pb_free);
  api_smap_clear(&r->bases, NULL);
  api_smap_clear(&r->flight_bases, NULL);
  for (size_t i = 0; i < r->event_count; i++)
    model__event__free_unpacked(r->events[i].event, NULL);
  free(r->events);
  *r = (struct api_report_batch){0};
}

bool api_report_batch_is_empty(const struct api_report_batch *r) {
  return !r->writes.count && !r->event_count;
}

bool api_report_batch_is_full(const struct api_report_batch *r) {
  return r->writes.count >= FULL_WRITES || r->event_count >= FULL_EVENTS;
}

static void drop_events(struct api_report_batch *r, size_t count) {
  memmove(r->events, r->events + count, (r->event_count - count) * sizeof *r->events);
  r->event_count -= count;
}

/* ---- what the writes were compared with ---- */

#define OWN_WRITE UINTPTR_MAX /* a write in flight, whose revision is known when it is committed */

static uint64_t stored_revision(const struct api_report_batch *r, const char *key) {
  static const enum api_kind kinds[] = {API_INSTANCE_STATUS, API_NODE_STATUS, API_REVISION_STATUS};
  for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
    const struct api_object *object = api_cache_object(r->cache, kinds[i], key);
    if (object)
      return object->mod;
  }
  return 0;
}

/* The place of a write. */
static void **write_slot(struct api_report_batch *r, const char *key) {
  size_t before = r->bases.count;
  void **base = api_smap_slot(&r->bases, key);
  if (r->bases.count != before)
    *base = api_smap_has(&r->in_flight, key) ? (void *)OWN_WRITE : (void *)(uintptr_t)stored_revision(r, key);
  return api_smap_slot(&r->writes, key);
}

/* Moves the revision with its write. */
static void take_base(struct api_report_batch *r, const char *key) {
  uintptr_t base = (uintptr_t)api_smap_take(&r->bases, key);
  *api_smap_slot(&r->flight_bases, key) = base == OWN_WRITE ? (void *)(uintptr_t)stored_revision(r, key) : (void *)base;
}

static uint64_t base_in_flight(const struct api_report_batch *r, const char *key) {
  return (uintptr_t)api_smap_get(&r->flight_bases, key);
}

/* Returns the node's name if the pending write creates a node status, and NULL otherwise. Such a write must also require the node's record,
 * because a removed node has no status either. */
static const char *node_of_new_status(const struct api_report_batch *r, const char *key) {
  if (strncmp(key, KEY_NODE_STATUS, strlen(KEY_NODE_STATUS)) != 0 || base_in_flight(r, key))
    return NULL;

  return key + strlen(KEY_NODE_STATUS);
}

void api_report_batch_add_conditions(const struct api_report_batch *r, struct storec_txn *txn) {
  for (size_t i = 0; i < r->in_flight.count; i++) {
    const char *key = r->in_flight.list[i].key, *node = node_of_new_status(r, key);
    storec_if_mod_revision(txn, key, base_in_flight(r, key));
    if (!node)
      continue;

    char node_key[KEY_MAX];
    key_named(node_key, KEY_NODES, node);
    storec_if_exists(txn, node_key);
  }
}

static bool has_conflict(const struct api_report_batch *r, const char *key) {
  const char *node = node_of_new_status(r, key);
  return base_in_flight(r, key) != stored_revision(r, key) || (node && !api_cache_node(r->cache, node, NULL));
}

size_t api_report_batch_drop_conflicts(struct api_report_batch *r, bool *ret_reported) {
  size_t dropped = 0;
  *ret_reported = false;
  for (size_t i = 0; i < r->in_flight.count;) {
    const char *key = r->in_flight.list[i].key;
    if (!has_conflict(r, key)) {
      i++;
      continue;
    }
    /* The first resolved image is kept, and its revision's instances all run that one. */
    *ret_reported |= strncmp(key, KEY_REVISION_STATUS, strlen(KEY_REVISION_STATUS)) != 0;
    api_smap_take(&r->flight_bases, key);
    pb_free(api_smap_take(&r->in_flight, key));
    dropped++;
  }
  return dropped;
}

void api_report_batch_take(struct api_report_batch *r, struct api_batch_event events[API_TAKE_EVENTS], size_t *ret_count) {
  size_t bytes = 0;
  while (r->writes.count && r->in_flight.count < TAKE_WRITES && bytes < TAKE_BYTES) {
    const struct api_smap_entry *last = &r->writes.list[r->writes.count - 1]; /* the last entry: removal moves no other */
    *api_smap_slot(&r->in_flight, last->key) = last->value;
    take_base(r, last->key);
    bytes += KEY_MAX + (last->value ? protobuf_c_message_get_packed_size(last->value) : 0);
    api_smap_take(&r->writes, last->key);
  }
  *ret_count = r->event_count < API_TAKE_EVENTS ? r->event_count : API_TAKE_EVENTS;
  if (*ret_count) {
    memcpy(events, r->events, *ret_count * sizeof *r->events);
    drop_events(r, *ret_count);
  }
}

void api_report_batch_committed(struct api_report_batch *r) {
  api_smap_clear(&r->in_flight, pb_free);
  api_smap_clear(&r->flight_bases, NULL);
}

void api_report_batch_failed(struct api_report_batch *r) {
  api_report_batch_committed(r);
  api_smap_clear(&r->writes, pb_free);
  api_smap_clear(&r->bases, NULL);
  for (size_t i = 0; i < r->event_count; i++)
    model__event__free_unpacked(r->events[i].event, NULL);
  r->event_count = 0;
}

/* ---- the state after this batch: its own writes, those in flight, then the cache ---- */

static const ProtobufCMessage *seen(const struct api_report_batch *r, enum api_kind kind, const char *key) {
  size_t at = api_smap_lower(&r->writes, key);
  if (at < r->writes.count && strcmp(r->writes.list[at].key, key) == 0)
    return r->writes.list[at].value;
  at = api_smap_lower(&r->in_flight, key);
  if (at < r->in_flight.count && strcmp(r->in_flight.list[at].key, key) == 0)
    return r->in_flight.list[at].value;
  const struct api_object *object = api_cache_object(r->cache, kind, key);
  return object ? object->msg : NULL;
}

static void write_message(struct api_report_batch *r, enum api_kind kind, const char *key, const ProtobufCMessage *msg) {
  if (pb_equal(seen(r, kind, key), msg))
    return;
  ProtobufCMessage *copy = pb_clone(msg); /* msg may borrow from the write that it replaces */
  void **slot = write_slot(r, key);
  pb_free(*slot);
  *slot = copy;
}

/* Cuts a peer's text and replaces control characters, in place: people read it in their terminals. */
static void sanitize_text(char *text, size_t max) {
  if (!text)
    return;
  size_t len = strnlen(text, max);
  if (text[len]) {
    while (len && ((unsigned char)text[len] & 0xc0) == 0x80)
      len--;
    text[len] = 0;
  }
  for (unsigned char *p = (unsigned char *)text; *p; p++) {
    if (*p < 0x20 || *p == 0x7f)
      *p = ' ';
    else if (p[0] == 0xc2 && p[1] >= 0x80 && p[1] < 0xa0) /* C1: controls too */
      p[0] = p[1] = ' ';
  }
}

static void delete_key(struct api_report_batch *r, enum api_kind kind, const char *key) {
  if (!seen(r, kind, key))
    return;
  void **slot = write_slot(r, key);
  pb_free(*slot);
  *slot = NULL;
}

/* ---- instances ---- */

static bool is_address(const char *text) {
  uint8_t parsed[16];
  return inet_pton(AF_INET, text, parsed) == 1 || inet_pton(AF_INET6, text, parsed) == 1;
}

static bool is_tail_of_log(const ProtobufCBinaryData *lines) {
  return !lines->len || (lines->len <= LAST_BYTES && !memchr(lines->data, 0, lines->len) && pb_utf8_valid((const char *)lines->data, lines->len));
}

/* A restarted agent doesn't know how the previous run of an instance ended: the earlier report is kept. */
static void keep_last_lines(Model__InstanceStatus *status, const Model__InstanceStatus *before) {
  if (!before || status->has_ended_ms || before->epoch != status->epoch || !before->has_ended_ms ||
      strcmp(PB_STR(before->container_id), PB_STR(status->container_id)) != 0)
    return;
  PB_SET(status, ended_ms, before->ended_ms);
  status->has_last_lines = before->has_last_lines;
  status->last_lines = before->last_lines;
  status->ended_by = before->ended_by;
}

/* The instance gets no requests, and its status says why. */
static void refuse_address(struct api_report_batch *r, Model__InstanceStatus *status, char refusal[256]) {
  snprintf(refusal, 256, "its node reported the address %s, which is not a valid container address for that node", status->address);
  status->address = NULL;
  status->reason = refusal;
  PB_SET(status, ready, 0);
  r->refused++;
}

static void take_status(struct api_report_batch *r, const char *node, Model__InstanceStatus *status) {
  char key[KEY_MAX], refusal[256];
  const char *project = PB_STR(status->project), *service = PB_STR(status->service);
  const Model__Instance *instance =
      spec_name_valid(project) && spec_name_valid(service) ? api_cache_instance(r->cache, project, service, status->number) : NULL;
  if (!instance || instance->epoch != status->epoch || strcmp(PB_STR(instance->node), node) != 0 ||
      (*PB_STR(status->address) && !is_address(status->address))) {
    r->refused++;
    return;
  }
  sanitize_text(status->reason, 512);
  sanitize_text(status->progress, 256);
  sanitize_text(status->container_id, 64);
  sanitize_text(status->ended_by, 256);
  for (size_t i = 0; i < status->n_containers; i++) {
    sanitize_text(status->containers[i]->name, 64);
    sanitize_text(status->containers[i]->reason, 256);
    sanitize_text(status->containers[i]->ended_by, 160);
  }
  for (size_t i = 0; i < status->n_roles; i++)
    sanitize_text(status->roles[i], 63);
  for (size_t i = 0; i < status->n_failed_checks; i++) {
    sanitize_text(status->failed_checks[i]->name, 63);
    sanitize_text(status->failed_checks[i]->reason, 200);
  }
  if (!is_tail_of_log(&status->last_lines)) {
    r->refused++;
    return;
  }
  if (protobuf_c_message_get_packed_size(&status->base) > STATUS_MAX) {
    r->refused++;
    return;
  }
  key_numbered(key, KEY_INSTANCE_STATUS, project, service, status->number);
  const Model__InstanceStatus *before = (const Model__InstanceStatus *)(const void *)seen(r, API_INSTANCE_STATUS, key);
  /* The gateway sets `drained`; agents don't know it. */
  bool drained = before && before->epoch == status->epoch && before->drained;
  status->has_drained = drained;
  status->drained = drained;
  char *named = status->node, own[64];
  snprintf(own, sizeof own, "%s", node);
  status->node = own;
  Model__InstanceStatus whole = *status;
  keep_last_lines(&whole, before);
  if (*PB_STR(whole.address) && !node_may_have_address(r->cache, node, whole.address))
    refuse_address(r, &whole, refusal);
  if (*PB_STR(whole.address6) && !node_may_have_address6(r->cache, node, whole.address6))
    whole.address6 = NULL;
  write_message(r, API_INSTANCE_STATUS, key, &whole.base);
  status->node = named;
}

/* Keeps the output of a failed revision after its instances are removed, for `deploy` and `explain`. */
static void keep_output(struct api_report_batch *r, const Model__InstanceStatus *status) {
  const char *project = PB_STR(status->project), *service = PB_STR(status->service);
  const Model__Instance *instance = api_cache_instance(r->cache, project, service, status->number);
  if (!instance || !status->has_last_lines || !status->last_lines.len || !api_revision_failed(r->cache, project, service, instance->revision))
    return;
  char key[KEY_MAX];
  key_numbered(key, KEY_REVISION_STATUS, project, service, instance->revision);
  const Model__RevisionStatus *before = (const Model__RevisionStatus *)(const void *)seen(r, API_REVISION_STATUS, key);
  if (!before)
    return; /* without an image, nothing has run */
  Model__RevisionStatus after = *before;
  after.has_last_lines = 1;
  after.last_lines = status->last_lines;
  write_message(r, API_REVISION_STATUS, key, &after.base);
}

static void take_gone(struct api_report_batch *r, const char *node, const char *id) {
  char project[64], service[64], key[KEY_MAX];
  uint64_t number;
  if (!instance_id_parse(id, project, service, &number)) {
    r->refused++;
    return;
  }
  key_numbered(key, KEY_INSTANCE_STATUS, project, service, number);
  const Model__InstanceStatus *status = (const Model__InstanceStatus *)(const void *)seen(r, API_INSTANCE_STATUS, key);
  if (!status || strcmp(PB_STR(status->node), node) != 0)
    return;
  keep_output(r, status);
  delete_key(r, API_INSTANCE_STATUS, key);
}

static bool is_reported(const Node__StatusReport *report, const Model__InstanceStatus *status) {
  for (size_t i = 0; i < report->n_instances; i++) {
    const Model__InstanceStatus *s = report->instances[i];
    if (s->number == status->number && strcmp(PB_STR(s->service), PB_STR(status->service)) == 0 &&
        strcmp(PB_STR(s->project), PB_STR(status->project)) == 0)
      return true;
  }
  return false;
}

/* Removes the status of instances that a full report no longer contains, except those that should run on the node: its agent will create them. */
static void sweep(struct api_report_batch *r, const char *node, const Node__StatusReport *report) {
  const struct api_smap *found = api_cache_with(r->cache, API_INSTANCE_STATUS, node);
  for (size_t i = 0; i < found->count; i++) {
    const Model__InstanceStatus *status = API_MSG(&found->list[i], Model__InstanceStatus);
    if (is_reported(report, status))
      continue;
    const Model__Instance *instance = api_cache_instance(r->cache, PB_STR(status->project), PB_STR(status->service), status->number);
    bool wanted = instance && instance->desired != MODEL__DESIRED__DESIRED_STOP && instance->epoch == status->epoch &&
                  strcmp(PB_STR(instance->node), node) == 0;
    if (!wanted)
      delete_key(r, API_INSTANCE_STATUS, found->list[i].key);
  }
}

/* ---- images, nodes, events ---- */

static bool is_resolved(const Model__RevisionStatus *status, const char *container) {
  for (size_t i = 0; *container && i < status->n_containers; i++)
    if (strcmp(PB_STR(status->containers[i]->key), container) == 0)
      return true;
  return !*container && *PB_STR(status->image);
}

static void take_image(struct api_report_batch *r, const char *node, const Node__ImageResolved *image, int64_t now_ms) {
  char key[KEY_MAX], own[64];
  const char *project = PB_STR(image->project), *service = PB_STR(image->service);
  const Model__Revision *revision =
      spec_name_valid(project) && spec_name_valid(service) ? api_cache_revision(r->cache, project, service, image->revision) : NULL;
  if (!revision || (image->has_created_ms && image->created_ms != PB_GET(revision, created_ms, 0)) || !*PB_STR(image->image) ||
      strlen(image->image) > IMAGE_MAX || !node_may_resolve(r->cache, node, revision, PB_STR(image->container), image->image)) {
    r->refused++;
    return;
  }
  key_numbered(key, KEY_REVISION_STATUS, project, service, image->revision);
  const Model__RevisionStatus *before = (const Model__RevisionStatus *)(const void *)seen(r, API_REVISION_STATUS, key);
  Model__RevisionStatus status = MODEL__REVISION_STATUS__INIT;
  if (before)
    status = *before;
  if (is_resolved(&status, PB_STR(image->container)))
    return; /* the first report is kept */
  snprintf(own, sizeof own, "%s", node);
  status.node = own;
  PB_SET(&status, resolved_ms, now_ms);

  char pull_error[200];
  api_message_copy(pull_error, sizeof pull_error, PB_STR(image->pull_error));
  if (*pull_error)
    status.pull_error = pull_error;

  Model__Pair pair = MODEL__PAIR__INIT;
  if (!*PB_STR(image->container)) {
    status.image = image->image;
    write_message(r, API_REVISION_STATUS, key, &status.base);
    return;
  }
  Model__Pair **containers = xcalloc(status.n_containers + 1, sizeof(Model__Pair *));
  if (status.n_containers)
    memcpy(containers, status.containers, status.n_containers * sizeof(Model__Pair *));
  pair.key = image->container;
  pair.value = image->image;
  containers[status.n_containers++] = &pair;
  status.containers = containers;
  write_message(r, API_REVISION_STATUS, key, &status.base);
  free(containers);
}

static const Model__NodeStatus *node_status(const struct api_report_batch *r, const char *node, char key[KEY_MAX]) {
  key_named(key, KEY_NODE_STATUS, node);
  return (const Model__NodeStatus *)(const void *)seen(r, API_NODE_STATUS, key);
}

static void node_event(struct api_report_batch *r, const char *node, const char *kind, const char *message, const char *severity, int64_t now_ms) {
  char copies[4][256];
  api_text_copy(copies[0], sizeof copies[0], kind);
  api_text_copy(copies[1], sizeof copies[1], node);
  api_message_copy(copies[2], sizeof copies[2], message);
  api_text_copy(copies[3], sizeof copies[3], severity);
  char actor[] = "apiserver";
  Model__Event event = MODEL__EVENT__INIT;
  PB_SET(&event, ms, now_ms);
  event.kind = copies[0];
  event.node = copies[1];
  event.message = copies[2];
  event.severity = copies[3];
  event.actor = actor;
  api_report_batch_add_event(r, &event);
}

static bool is_absent(const Model__NodeStatus *status) {
  return PB_GET(status, suspected, false) || node_machine_is_lost(status);
}

/* Roles that were probed before an absence no longer count. before may be NULL. */
static void note_absence(Model__NodeStatus *status, const Model__NodeStatus *before, int64_t now_ms) {
  status->last_absence_ms = before ? before->last_absence_ms : 0;
  if (before && !is_absent(before) && is_absent(status))
    status->last_absence_ms = now_ms > before->last_absence_ms ? now_ms : before->last_absence_ms + 1;
  status->has_last_absence_ms = status->last_absence_ms != 0;
}

/* Stores the agent's report of its node with the state that the gateway determined. */
static void put_node(struct api_report_batch *r, const char *node, const Model__NodeStatus *said, Model__NodeState state, const char *reason,
                     int64_t now_ms) {
  char key[KEY_MAX], own[64], why[256];
  const Model__NodeStatus *before = node_status(r, node, key);
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  if (said)
    status = *said;
  else if (before)
    status = *before;
  if (state == MODEL__NODE_STATE__NODE_READY)
    status.has_machine_answers = status.has_suspected = 0;
  bool same_state = before && before->state == state;
  snprintf(own, sizeof own, "%s", node);
  api_message_copy(why, sizeof why, reason);
  status.name = own;
  status.reason = why;
  PB_SET(&status, state, state);
  PB_SET(&status, since_ms, same_state && before->since_ms ? before->since_ms : now_ms);
  note_absence(&status, before, now_ms);
  write_message(r, API_NODE_STATUS, key, &status.base);
  if (same_state)
    return;
  bool ready = state == MODEL__NODE_STATE__NODE_READY;
  node_event(r, node, ready ? "node.ready" : "node.unreachable", ready ? "its agent is connected and has reported" : reason, ready ? "info" : "warn",
             now_ms);
}

void api_report_batch_set_unreachable(struct api_report_batch *r, const char *node, bool machine_answers, int64_t now_ms) {
  char key[KEY_MAX];
  const Model__NodeStatus *before = node_status(r, node, key);
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  if (before)
    status = *before;

  /* A lost node may have rebooted, so its last reports prove nothing. If they counted again, its instances would displace their replacements. */
  PB_SET(&status, machine_answers, machine_answers && !node_machine_is_lost(before));
  put_node(r, node, &status, MODEL__NODE_STATE__NODE_UNREACHABLE,
           machine_answers ? "its agent is disconnected, but its other daemons are connected" : "none of its daemons is connected", now_ms);
}

void api_report_batch_set_suspected(struct api_report_batch *r, const char *node, bool suspected, int64_t now_ms) {
  char key[KEY_MAX];
  const Model__NodeStatus *before = node_status(r, node, key);
  if (!before || PB_GET(before, suspected, false) == suspected)
    return;
  Model__NodeStatus status = *before;
  status.has_suspected = status.suspected = suspected;
  note_absence(&status, before, now_ms);
  write_message(r, API_NODE_STATUS, key, &status.base);
  if (suspected)
    node_event(r, node, "node.suspected", "not responding to other nodes or masters: requests are routed to other instances", "warn", now_ms);
}

bool api_report_batch_is_outdated(const struct api_report_batch *r, const Model__Event *event) {
  char key[KEY_MAX];
  const char *kind = PB_STR(event->kind);
  if (strcmp(kind, "node.ready") != 0 && strcmp(kind, "node.unreachable") != 0 && strcmp(kind, "node.suspected") != 0)
    return false;
  key_named(key, KEY_NODE_STATUS, PB_STR(event->node));
  return !api_smap_has(&r->in_flight, key) && !api_smap_has(&r->writes, key);
}

static void add_event(struct api_report_batch *r, const Model__Event *event, uint32_t id) {
  ARRAY_PUSH(r->events, r->event_count, r->event_size) = (struct api_batch_event){(Model__Event *)(void *)pb_clone(&event->base), id};
}

void api_report_batch_add_event(struct api_report_batch *r, const Model__Event *event) {
  add_event(r, event, 0);
}

static bool is_kind(const char *text) {
  size_t len = strspn(text, "abcdefghijklmnopqrstuvwxyz._0123456789");
  return len && len <= 64 && !text[len];
}

/* An agent repeats an unacknowledged event at the same position of its next report. The position also orders the events of one millisecond. */
static uint32_t repeatable_id(const Model__Event *event, size_t position) {
  static_assert(API_REPORT_EVENTS_MAX <= 64, "the position has 6 bits");
  AUTO_BUF struct buf packed = BUF_INIT(4096);
  uint8_t hash[32];
  if (pb_pack(&event->base, &packed) < 0)
    return 0;

  crypto_sha256(packed.data, packed.len, hash);
  return UINT32_C(1) << 31 | (uint32_t)position << 24 | (uint32_t)hash[0] << 16 | (uint32_t)hash[1] << 8 | hash[2];
}

/* Stores an agent's event with limited length and its own node's name. */
static void take_event(struct api_report_batch *r, const char *node, const Model__Event *said, size_t position, int64_t now_ms) {
  const char *project = PB_STR(said->project), *service = PB_STR(said->service), *severity = PB_STR(said->severity);
  if (!is_kind(PB_STR(said->kind)) || (*project && !spec_name_valid(project)) || (*service && !spec_name_valid(service)) ||
      ((*project || *service) && !node_runs_service(r->cache, node, project, service))) {
    r->refused++;
    return;
  }
  bool known = strcmp(severity, "info") == 0 || strcmp(severity, "warn") == 0 || strcmp(severity, "error") == 0;
  char own[64], message[512], info[] = "info", actor[80];
  snprintf(own, sizeof own, "%s", node);
  snprintf(actor, sizeof actor, "agent@%s", own);
  api_message_copy(message, sizeof message, PB_STR(said->message));
  sanitize_text(message, sizeof message);
  Model__Event event = *said;
  event.node = own;
  event.message = message;
  event.actor = actor;
  if (!known)
    event.severity = info;
  event.base.n_unknown_fields = 0;
  /* An event with a wrong time would be deleted at once, or never. */
  if (said->ms < now_ms - 3600000 || said->ms > now_ms + 60000)
    PB_SET(&event, ms, now_ms);
  add_event(r, &event, event.ms == said->ms ? repeatable_id(&event, position) : 0);
}

static const Model__NodeStatus *sanitize_node(struct api_report_batch *r, const char *node, Model__NodeStatus *said) {
  char key[KEY_MAX];
  if (!said)
    return NULL;
  char *const texts[] = {said->version, said->docker_version, said->docker_error, said->overlay_error,
                         said->kernel,  said->arch,           said->packages,     said->package_work ? said->package_work->error : NULL};
  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
    sanitize_text(texts[i], 512);
  for (size_t i = 0; i < said->n_faults; i++) {
    sanitize_text(said->faults[i]->peer, 63);
    sanitize_text(said->faults[i]->text, 300);
    sanitize_text(said->faults[i]->remedy, 400);
  }
  for (size_t i = 0; i < said->n_rejected_logins; i++)
    sanitize_text(said->rejected_logins[i]->host, 255);
  for (size_t i = 0; i < said->n_volumes; i++)
    sanitize_text(said->volumes[i], INSTANCE_ID_MAX);
  for (size_t i = 0; said->storage && i < said->storage->n_results; i++)
    sanitize_text(said->storage->results[i]->error, 400);
  for (size_t i = 0; said->storage && i < said->storage->n_copies; i++) {
    const Model__FoundCopy *copy = said->storage->copies[i];
    sanitize_text(copy->seed_conflict, 300);
    sanitize_text(copy->seed_kept, 300);
    if (copy->image) {
      sanitize_text(copy->image->path, 4096);
      sanitize_text(copy->image->sidecar, 63);
    }
  }
  node_check_volumes(said->storage);
  node_limit_capacity(said, node_status(r, node, key));
  if (protobuf_c_message_get_packed_size(&said->base) <= NODE_STATUS_MAX)
    return said;
  r->refused++;
  return NULL; /* the earlier report is kept */
}

void api_report_batch_add(struct api_report_batch *r, const char *node, const Node__StatusReport *report, int64_t now_ms) {
  for (size_t i = 0; i < report->n_instances; i++)
    take_status(r, node, report->instances[i]);
  for (size_t i = 0; i < report->n_gone; i++)
    take_gone(r, node, report->gone[i]);
  for (size_t i = 0; i < report->n_images; i++)
    take_image(r, node, report->images[i], now_ms);
  for (size_t i = 0; i < report->n_events; i++) {
    if (i >= API_REPORT_EVENTS_MAX)
      r->refused++;
    else
      take_event(r, node, report->events[i], i, now_ms);
  }
  if (report->full)
    sweep(r, node, report);
  /* An agent that reports is connected. */
  put_node(r, node, sanitize_node(r, node, report->node), MODEL__NODE_STATE__NODE_READY, "", now_ms);
}

void api_report_batch_add_drained(struct api_report_batch *r, const Model__Instance *instance) {
  char key[KEY_MAX];
  key_numbered(key, KEY_INSTANCE_STATUS, PB_STR(instance->project), PB_STR(instance->service), instance->number);
  const Model__InstanceStatus *before = (const Model__InstanceStatus *)(const void *)seen(r, API_INSTANCE_STATUS, key);
  if (!before || before->drained || before->epoch != instance->epoch)
    return;
  Model__InstanceStatus status = *before;
  PB_SET(&status, drained, 1);
  write_message(r, API_INSTANCE_STATUS, key, &status.base);
}

/* Returns whether an instance on the node has roles that are not unsure yet. With `now` they become so. */
static bool doubt_roles_on(struct api_report_batch *r, const char *node, bool now) {
  const struct api_smap *found = api_cache_with(r->cache, API_INSTANCE_STATUS, node);
  bool any = false;
  for (size_t i = 0; i < found->count; i++) {
    const Model__InstanceStatus *before = (const Model__InstanceStatus *)(const void *)seen(r, API_INSTANCE_STATUS, found->list[i].key);
    if (!before || !before->n_roles || before->roles_unsure)
      continue;
    Model__InstanceStatus status = *before;
    PB_SET(&status, roles_unsure, true);
    if (now)
      write_message(r, API_INSTANCE_STATUS, found->list[i].key, &status.base);
    any = true;
  }
  return any;
}

int64_t api_report_batch_doubt_roles(struct api_report_batch *r, int64_t now_ms) {
  size_t count;
  const struct api_smap_entry *nodes = api_cache_all(r->cache, API_NODE_STATUS, &count);
  int64_t next = 0;
  for (size_t i = 0; i < count; i++) {
    const Model__NodeStatus *node = (const Model__NodeStatus *)(const void *)seen(r, API_NODE_STATUS, nodes[i].key);
    if (!node || node->state == MODEL__NODE_STATE__NODE_READY)
      continue;
    int64_t left = node->since_ms + API_ROLES_UNSURE_MS - now_ms;
    if (left > 2 * API_ROLES_UNSURE_MS) /* the clock was set back */
      left = 0;
    if (doubt_roles_on(r, PB_STR(node->name), left <= 0) && left > 0 && (!next || left < next))
      next = left;
  }
  return next < API_ROLES_UNSURE_MS ? next : API_ROLES_UNSURE_MS;
}
