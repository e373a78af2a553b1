/* Which events are told, each once, and without a flood. */
#include "tests/unit/apiserver/world.h"

#include "orca-apiserver/controllers/notices/notice_events.h"

#define MINUTE INT64_C(60000)

static Model__NoticeQueue *queue;

static void put_settings(struct world *w, bool successful_deploys) {
  Model__ClusterSpec cluster = MODEL__CLUSTER_SPEC__INIT;
  Model__AlertTargets alerts = MODEL__ALERT_TARGETS__INIT;
  PB_SET(&alerts, successful_deploys, successful_deploys);
  cluster.alerts = &alerts;
  put(w, KEY_CLUSTER, &cluster.base);
}

static void put_event(struct world *w, int64_t ms, const char *kind, const char *service) {
  char key[KEY_MAX];
  Model__Event event = MODEL__EVENT__INIT;
  PB_SET(&event, ms, ms);
  event.kind = TEXT(kind);
  event.project = TEXT(*service ? "shop" : "");
  event.service = TEXT(service);
  event.message = TEXT("why");
  key_event(key, strncmp(kind, "git.", 4) == 0 ? KEY_HISTORY_APISERVER : KEY_HISTORY_SCHEDULER, ms, (uint32_t)w->revision);
  put(w, key, &event.base);
}

/* Reads the events and sends the next message, with this result. Returns its text; "": none is due. */
static const char *send_next(struct world *w, int64_t now, const char *error) {
  static char text[NOTICE_TEXT_MAX];
  static const uint64_t delivered[] = {7};
  notice_read_events(&w->api.cache, queue, 0, now);
  const Model__Notice *due = notice_due(queue, now);
  if (!due)
    return "";
  notice_text(due, text);
  notice_begin_try(notice_find(queue, due->number), now);
  notice_end_try(queue, due->number, error, delivered, 1, now);
  return text;
}

static int setup(void **state) {
  queue = pb_new(&model__notice_queue__descriptor);
  world_setup(state);
  put_event(*state, T0 - 1, "job.failed", "earlier"); /* than anybody was named */
  put_settings(*state, false);
  return 0;
}

static int teardown(void **state) {
  pb_free(queue);
  return world_teardown(state);
}

static void failures_are_told_once_in_their_order(void **state) {
  static const char *const told[][3] = {
      {"job.timed_out", "report", "job shop/report failed: why"},        {"git.failed", "", "the deploy from git failed: why"},
      {"build.failed", "api", "a build of shop/api failed: why"},        {"build.failed", "api", "a build of shop/api failed: why"},
      {"rollout.rolling_back", "api", "shop/api failed to deploy: why"}, {"rollout.failed", "new", "the rollout of shop/new failed: why"}};
  for (size_t i = 0; i < sizeof told / sizeof *told; i++)
    put_event(*state, T0 - (int64_t)i, told[i][0], told[i][1]); /* clocks differ */
  put_event(*state, T0, "job.retried", "report");
  put_event(*state, T0, "rollout.rolled_back", "api");
  for (size_t i = 0; i < sizeof told / sizeof *told; i++)
    assert_string_equal(send_next(*state, T0, ""), told[i][2]);
  assert_string_equal(send_next(*state, T0, ""), "");
  assert_false(notice_read_events(&((struct world *)*state)->api.cache, queue, 0, T0));
}

static void successes_are_told_from_the_choice_on(void **state) {
  assert_string_equal(send_next(*state, T0, ""), "");
  put_event(*state, T0, "rollout.completed", "before");
  put_settings(*state, true);
  put_event(*state, T0, "rollout.completed", "after");
  assert_string_equal(send_next(*state, T0, ""), "shop/after was deployed: why");
  assert_string_equal(send_next(*state, T0, ""), "");
}

static void a_job_that_fails_every_minute_is_told_every_hour(void **state) {
  for (int64_t minute = 0; minute <= 180; minute++) {
    put_event(*state, T0 + minute * MINUTE, "job.failed", "report");
    const char *text = send_next(*state, T0 + minute * MINUTE, "");
    assert_int_equal(*text != 0, minute % 60 == 0);
    if (minute == 60)
      assert_string_equal(text, "job shop/report failed: why; 60 times since 2023-11-14 22:14 UTC");
  }
  put_event(*state, T0 + 181 * MINUTE, "job.failed", "other");
  assert_string_equal(send_next(*state, T0 + 181 * MINUTE, ""), "job shop/other failed: why");
}

static void a_failed_message_is_tried_for_a_day(void **state) {
  unsigned tries = 0;
  put_event(*state, T0, "git.failed", "");
  assert_true(*send_next(*state, T0, "webhook 2: HTTP status 500"));
  assert_true(queue->notices[0]->n_delivered == 1 && queue->notices[0]->delivered[0] == 7);
  assert_string_equal(send_next(*state, T0 + 1000, ""), "");
  for (int64_t minute = 1; minute < 26 * 60; minute++)
    tries += *send_next(*state, T0 + minute * MINUTE, "webhook 2: HTTP status 500") != 0;
  assert_in_range(tries, 24, 36);
  assert_int_equal(queue->n_notices, 0);
}

static void a_try_without_a_result_is_repeated_later(void **state) {
  put_event(*state, T0, "git.failed", "");
  assert_true(notice_read_events(&((struct world *)*state)->api.cache, queue, 0, T0));
  notice_begin_try(queue->notices[0], T0);
  assert_string_equal(send_next(*state, T0 + MINUTE, ""), "");
  assert_true(*send_next(*state, T0 + 2 * MINUTE, ""));
}

static void the_queue_has_a_limit(void **state) {
  for (unsigned i = 0; i < NOTICES_MAX + 50; i++)
    put_event(*state, T0, "build.failed", "api");
  assert_true(*send_next(*state, T0, "down"));
  assert_int_equal(queue->n_notices, NOTICES_MAX + 1);
  assert_string_equal(queue->notices[NOTICES_MAX]->id, "too-many");
  assert_int_equal(queue->notices[NOTICES_MAX]->count, 50);
  assert_true(*send_next(*state, T0, "down"));
  put_event(*state, T0, "git.failed", ""); /* those that have failed make room */
  assert_true(notice_read_events(&((struct world *)*state)->api.cache, queue, 0, T0));
  assert_string_equal(queue->notices[queue->n_notices - 1]->id, "git-failed");
}

static void restored_events_are_no_news(void **state) {
  assert_string_equal(send_next(*state, T0 + MINUTE, ""), "");
  PB_SET(queue, event_revision, 1000000); /* of the store that was lost */
  put_event(*state, T0, "git.failed", "");
  assert_string_equal(send_next(*state, T0 + 2 * MINUTE, ""), "");
  put_event(*state, T0 + 3 * MINUTE, "git.failed", "");
  assert_true(*send_next(*state, T0 + 3 * MINUTE, ""));
}

static void a_long_event_keeps_its_remedy(void **state) {
  struct world *w = *state;
  struct storec_txn *txn = storec_txn_new();
  writer_service_event(&w->api.writer, txn, NULL, "build.failed", "shop", "api", "step %02000d failed: add a Dockerfile", 0);
  world_commit(w, txn, api_ignore_commit, NULL);

  const char *text = send_next(w, T0, "");
  assert_non_null(strstr(text, "a build of shop/api failed: step 000"));
  assert_non_null(strstr(text, "000 failed: add a Dockerfile"));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void) {
  const struct CMUnitTest tests[] = {TEST(failures_are_told_once_in_their_order),
                                     TEST(successes_are_told_from_the_choice_on),
                                     TEST(a_job_that_fails_every_minute_is_told_every_hour),
                                     TEST(a_failed_message_is_tried_for_a_day),
                                     TEST(a_try_without_a_result_is_repeated_later),
                                     TEST(the_queue_has_a_limit),
                                     TEST(a_long_event_keeps_its_remedy),
                                     TEST(restored_events_are_no_news)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
