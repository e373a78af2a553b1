/* What schedules, events and queues of WebAssembly services make, who takes it, and when it is tried again. */
#include "orca-apiserver/state/trigger_rules.h"

#include "tests/unit/apiserver/world.h"

#define DAY_MS INT64_C(86400000)

static void put_function(struct world *w, const char *project, const char *name, char *trigger) {
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  spec.project = TEXT(project);
  spec.name = TEXT(name);
  PB_SET(&spec, runtime, MODEL__RUNTIME__RUNTIME_WASM);
  spec.triggers = &trigger;
  spec.n_triggers = 1;
  put_service(w, project, name, 1, 1);
  put_spec(w, 1, &spec);
}

static void put_event(struct world *w, const char *kind, const char *project, uint32_t seq) {
  char key[KEY_MAX];
  Model__Event event = MODEL__EVENT__INIT;
  event.kind = TEXT(kind);
  event.project = TEXT(project);
  key_event(key, KEY_HISTORY_SCHEDULER, T0, seq);
  put(w, key, &event.base);
}

/* How many messages there are now; they and the state are stored. */
static size_t make(struct world *w, int64_t now_ms, int64_t *next_ms) {
  static uint32_t seq;
  struct storec_txn *txn = storec_txn_new();
  size_t made = trigger_make_messages(&w->api.cache, now_ms, 0, &seq, txn, next_ms);
  if (made)
    w->api.commit(w->api.commit_arg, txn, api_ignore_commit, NULL);
  else
    storec_txn_free(txn);
  return made;
}

static void schedules_tick_once(void **state) {
  struct world *w = *state;
  int64_t next;
  put_function(w, "shop", "report", TEXT("cron:0 0 9 * * *"));
  const Model__Revision *revision = api_cache_revision(&w->api.cache, "shop", "report", 1);
  int64_t created = revision->created_ms, nine = (created / DAY_MS + (created % DAY_MS >= DAY_MS * 9 / 24)) * DAY_MS + DAY_MS * 9 / 24;
  assert_int_equal(make(w, nine - 1000, &next), 0);
  assert_int_equal(next, nine);
  assert_int_equal(make(w, nine, &next), 1);
  assert_int_equal(next, nine + DAY_MS);
  assert_int_equal(make(w, nine + 1000, &next), 0);
  assert_int_equal(make(w, nine + 3 * DAY_MS, &next), 1); /* of ticks that were missed, one */
}

static void events_are_of_the_project_and_told_once(void **state) {
  struct world *w = *state;
  int64_t next;
  put_event(w, "rollout.failed", "shop", 1); /* before the service was there */
  put_function(w, "shop", "watcher", TEXT("event:rollout"));
  assert_int_equal(make(w, T0, &next), 0);
  put_event(w, "rollout.failed", "shop", 2);
  put_event(w, "rollout.failed", "other", 3);
  put_event(w, "rollouts", "shop", 4);
  assert_int_equal(make(w, T0, &next), 1);
  assert_int_equal(make(w, T0, &next), 0);

  put_event(w, "rollout.failed", "shop", 0); /* reported late: it sorts before the handled events */
  assert_int_equal(make(w, T0, &next), 1);
  assert_int_equal(make(w, T0, &next), 0);
}

static void queues_have_one_consumer_and_an_end(void **state) {
  struct world *w = *state;
  struct err err;
  put_function(w, "shop", "worker", TEXT("queue:orders"));
  assert_string_equal(trigger_consumer(&w->api.cache, "shop", "orders")->name, "worker");
  assert_string_equal(trigger_consumer(&w->api.cache, "shop", ".worker")->name, "worker");
  assert_null(trigger_consumer(&w->api.cache, "other", "orders"));
  Model__QueueMessage m = MODEL__QUEUE_MESSAGE__INIT;
  m.project = TEXT("shop");
  m.queue = TEXT("orders");
  for (unsigned i = 1; i < QUEUE_ATTEMPTS; i++) {
    queue_failed(&m, T0);
    assert_false(m.dead);
    assert_true(m.next_try_ms > T0 && m.next_try_ms <= T0 + 300000);
  }
  queue_failed(&m, T0);
  assert_true(m.dead);
  for (uint32_t i = 0; i < QUEUE_MESSAGES_MAX; i++) {
    char key[KEY_MAX];
    key_event(key, KEY_QUEUES "shop/orders/", T0, i);
    put(w, key, &m.base);
  }
  struct storec_txn *txn = storec_txn_new();
  assert_int_equal(queue_put(&w->api.cache, &m, T0, 0, txn, &err), -1);
  assert_int_equal(err.code, ERR_TOO_LARGE);
  storec_txn_free(txn);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test_setup_teardown(schedules_tick_once, world_setup, world_teardown),
                                     cmocka_unit_test_setup_teardown(events_are_of_the_project_and_told_once, world_setup, world_teardown),
                                     cmocka_unit_test_setup_teardown(queues_have_one_consumer_and_an_end, world_setup, world_teardown)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
