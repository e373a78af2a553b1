/* The life of controllers: the order of start and stop, who gets notices, and what happens when none runs. */
#include "tests/unit/apiserver/access.h"

#include <fcntl.h>

#include "orca-apiserver/controllers/builds/builds.h"
#include "orca-apiserver/controllers/git/infra_task.h"
#include "orca-apiserver/controllers/table.h"

static char trace[200];

static const struct controller_ops first, second;

static void note(const void *arg, const char *what) {
  size_t used = strlen(trace);
  snprintf(trace + used, sizeof trace - used, "%s%d ", what, ((const struct controller *)arg)->ops == &first ? 1 : 2);
}

static void on_start(void *arg) {
  note(arg, "start");
}

static void on_run(void *arg) {
  note(arg, "run");
}

static void on_stored(void *arg, bool succeeded, const struct err *err) {
  (void)succeeded;
  (void)err;
  note(arg, "stored");
}

static void on_stop(void *arg) {
  note(arg, "stop");
}

static void on_synced(void *arg) {
  note(arg, "synced");
}

static int refuse(struct err *err) {
  return err_set(err, ERR_NOT_FOUND, "its program is missing");
}

static const struct controller_ops first = {
    .size = sizeof(struct controller), .start = on_start, .run = on_run, .stored = on_stored, .stop = on_stop, .after_commit = 1};
static const struct controller_ops second = {
    .size = sizeof(struct controller), .start = on_start, .run = on_run, .stop = on_stop, .synced = on_synced};
static const struct controller_ops broken = {.size = sizeof(struct controller), .check = refuse, .start = on_start, .run = on_run};

static int setup(void **state) {
  trace[0] = 0;
  return clock_setup(state);
}

static void they_stop_in_reverse_and_then_hear_nothing(void **state) {
  struct world *w = *state;
  struct controller_set *set = &w->api.controllers;
  start_controller(w, &first);
  controller_run_in(start_controller(w, &second), 0);
  controllers_synced(set);
  controllers_stop(set);
  controllers_synced(set);
  run_for(w, 20);
  assert_null(controllers_find(set, &first));
  assert_string_equal(trace, "start1 start2 synced2 stop2 stop1 ");
  controllers_free(set);
}

static void a_failed_check_ends_the_start(void **state) {
  struct world *w = *state;
  struct err err;
  assert_int_equal(controllers_start(&w->api.controllers, &w->context, (const struct controller_ops *const[]){&first, &broken, &second, NULL}, &err),
                   -1);
  assert_string_equal(err.msg, "its program is missing");
  assert_string_equal(trace, "start1 ");
}

struct held_commit {
  storec_txn_fn *done;
  void *arg;
};

static void hold_commit(void *arg, struct storec_txn *txn, storec_txn_fn *done, void *done_arg) {
  *(struct held_commit *)arg = (struct held_commit){done, done_arg};
  storec_txn_free(txn);
}

static void a_transaction_may_end_after_the_stop(void **state) {
  struct world *w = *state;
  struct held_commit held = {0};
  w->api.commit = hold_commit;
  w->api.commit_arg = &held;
  controller_commit_secrets(start_controller(w, &first), storec_txn_new());
  assert_int_equal(w->api.keyring.sealing, 1);
  controllers_stop(&w->api.controllers);
  held.done(held.arg, true, 1, NULL);
  run_for(w, 20);
  assert_int_equal(w->api.keyring.sealing, 0);
  assert_string_equal(trace, "start1 stop1 ");
  controllers_free(&w->api.controllers);
}

static void on_drift(void *arg, const struct infra_drift *drift, const struct err *err) {
  assert_null(drift);
  *(enum err_code *)arg = err->code;
}

static void interfaces_answer_without_their_controller(void **state) {
  struct world *w = *state;
  struct err err;
  enum err_code code;
  int archive = open("/dev/null", O_RDONLY | O_CLOEXEC);
  assert_int_equal(builds_take(&w->api.controllers, NULL, 1, NULL, archive, 0, &err), -1);
  assert_int_equal(fcntl(archive, F_GETFD), -1);
  infra_sync_again(&w->api.controllers, true);
  infra_sync_drift(&w->api.controllers, on_drift, &code);
  assert_int_equal(code, ERR_BUSY);
  start_controller(w, &git_controller);
  infra_sync_drift(&w->api.controllers, on_drift, &code);
  assert_int_equal(code, ERR_UNPROCESSABLE); /* there is no repository */
}

static void a_push_keeps_its_time_until_a_newer_commit_arrives(void **state) {
  struct world *w = *state;
  struct infra_sync *sync = (void *)start_controller(w, &git_controller);
  infra_sync_commit(&w->api.controllers, "bad");
  sync->asked_ms = 1;
  infra_sync_commit(&w->api.controllers, "bad");
  assert_int_equal(sync->asked_ms, 1);

  infra_sync_commit(&w->api.controllers, "fix");
  infra_requeue(sync, 1);
  assert_true(sync->asked_ms > 1);
}

static void queued_pushes_count_from_the_oldest(void **state) {
  struct world *w = *state;
  struct infra_sync *sync = (void *)start_controller(w, &git_controller);
  infra_sync_again(&w->api.controllers, false);
  assert_int_equal(sync->queued_ms, 0);
  infra_sync_commit(&w->api.controllers, "bad");
  assert_int_equal(sync->queued_ms, sync->asked_ms);

  infra_requeue(sync, 1);
  infra_requeue(sync, 0);
  infra_sync_commit(&w->api.controllers, "unrelated");
  assert_int_equal(infra_waiting_since_ms(sync), 1);
}

static void all_of_the_table_run_on_an_empty_cluster(void **state) {
  struct world *w = *state;
  for (const struct controller_ops *const *ops = controller_table; *ops; ops++)
    start_controller(w, *ops);
  controllers_synced(&w->api.controllers);
  controllers_requests_wait(&w->api.controllers);
  run_for(w, 11000);
  assert_int_equal(w->commits, 1); /* the pool of addresses */
}

int main(void) {
#define T(f) cmocka_unit_test_setup_teardown(f, setup, world_teardown)
  const struct CMUnitTest tests[] = {
      T(they_stop_in_reverse_and_then_hear_nothing),
      T(a_failed_check_ends_the_start),
      T(a_transaction_may_end_after_the_stop),
      T(interfaces_answer_without_their_controller),
      T(a_push_keeps_its_time_until_a_newer_commit_arrives),
      T(queued_pushes_count_from_the_oldest),
      T(all_of_the_table_run_on_an_empty_cluster),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
