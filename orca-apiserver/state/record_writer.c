#include "orca-apiserver/state/record_writer.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "common/spec/sandbox_name.h"
#include "common/text_elide.h"
#include "orca-apiserver/state/json_out.h"

#define TRIM_AT_ONCE 64

int64_t writer_now_ms(const struct record_writer *writer) {
  return loop_wall(writer->loop) / NS_PER_MS;
}

static bool deletes_key(const struct storec_txn *txn, const char *key) {
  const Store__TxnRequest *request = storec_txn_request(txn);
  size_t len = strlen(key);

  for (size_t i = 0; i < request->n_success; i++) {
    const Store__Op *op = request->success[i];
    if (op->op_case == STORE__OP__OP_DELETE_RANGE && op->delete_range->key.len == len && memcmp(op->delete_range->key.data, key, len) == 0)
      return true;
  }
  return false;
}

/* Trims once per transaction. A repeated delete only replaces the earlier one, but searches the whole transaction for it. */
static void trim_history(const struct api_cache *cache, struct storec_txn *txn) {
  size_t count;
  const struct api_smap_entry *old = api_cache_all(cache, API_HISTORY_APISERVER, &count);
  if (count <= API_HISTORY_MAX || deletes_key(txn, old[0].key))
    return;

  for (size_t i = 0; i < TRIM_AT_ONCE && i + API_HISTORY_MAX < count; i++)
    storec_delete(txn, old[i].key);
}

void writer_event(struct record_writer *writer, struct storec_txn *txn, const Model__Event *event) {
  writer_event_once(writer, txn, event, 0);
}

void writer_event_once(struct record_writer *writer, struct storec_txn *txn, const Model__Event *event, uint32_t id) {
  if (project_is_sandbox(event->project)) /* its owner reports the result */
    return;

  char key[KEY_MAX];
  key_event(key, KEY_HISTORY_APISERVER, event->ms, id ? id : writer->event_seq++);
  if (id && api_cache_object(writer->cache, API_HISTORY_APISERVER, key))
    return;

  storec_put_message(txn, key, &event->base, 0);
  trim_history(writer->cache, txn);
}

void writer_service_event_v(struct record_writer *writer, struct storec_txn *txn, const char *actor, const char *kind, const char *project,
                            const char *service, const char *fmt, va_list args) {
  char whole[1024], text[512];
  text_vformat_elided(whole, sizeof whole, fmt, args);
  api_message_copy(text, sizeof text, whole);
  Model__Event event = MODEL__EVENT__INIT;
  PB_SET(&event, ms, writer_now_ms(writer));
  event.kind = PB_BORROW(kind);
  event.project = PB_BORROW(project);
  event.service = PB_BORROW(service);
  event.message = text;
  event.severity = PB_BORROW("info");
  event.actor = PB_BORROW(actor ? actor : "apiserver");
  writer_event(writer, txn, &event);
}

void writer_service_event(struct record_writer *writer, struct storec_txn *txn, const char *actor, const char *kind, const char *project,
                          const char *service, const char *fmt, ...) {
  va_list args;
  va_start(args, fmt);
  writer_service_event_v(writer, txn, actor, kind, project, service, fmt, args);
  va_end(args);
}

void api_ignore_commit(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  (void)arg;
  (void)revision;
  if (err || !succeeded)
    log_warn("failed to store an event", "error", err ? err->msg : "a conflict");
}

static void serialize_change(const struct record_writer *writer, enum api_kind kind, const char *key, struct storec_txn *txn) {
  const struct api_object *last = api_cache_object(writer->cache, kind, key);
  Model__Wanted wanted = MODEL__WANTED__INIT;
  PB_SET(&wanted, changed_ms, writer_now_ms(writer));
  api_put_at(txn, key, last ? last->mod : 0, &wanted.base);
}

void writer_serialize_spec_change(const struct record_writer *writer, struct storec_txn *txn) {
  serialize_change(writer, API_WANTED, KEY_WANTED, txn);
}

void writer_serialize_user_change(const struct record_writer *writer, struct storec_txn *txn) {
  serialize_change(writer, API_USERS_CHANGED, KEY_USERS_CHANGED, txn);
}
