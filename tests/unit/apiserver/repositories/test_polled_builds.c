/* A polled build creates its own record, which may exist already. This file replaces git_task.c, so that no orca-git runs. */
#include "tests/unit/apiserver/world.h"

#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/controllers/builds/build_run.h"
#include "orca-apiserver/git/git_task.h"
#include "orca-apiserver/state/build_records.h"

static struct git_task {
  git_task_fn *done;
  void *arg;
} fetch;

struct git_task *git_task_start(struct loop *loop, json_t *request, git_task_fn *done, void *arg, struct err *err) {
  (void)loop;
  (void)err;
  json_decref(request);
  fetch = (struct git_task){done, arg};
  return &fetch;
}

struct git_task *git_task_start_with_file(struct loop *loop, json_t *request, int file, git_task_fn *done, void *arg, struct err *err) {
  (void)file;
  return git_task_start(loop, request, done, arg, err);
}

void git_task_cancel(struct git_task *t) {
  (void)t;
}

int git_home(const struct node_config *config, char home[PATH_MAX], struct err *err) {
  (void)config;
  (void)err;
  home[0] = 0;
  return 0;
}

static void ignore_change(void *arg) {
  (void)arg;
}

static int64_t fixed_clock(void *arg) {
  (void)arg;
  return NS_PER_SEC;
}

/* Stores build 1 before a poll does. It is the poll's own record if age_ms is 0. */
static void poll_with_existing_record(int64_t age_ms, Model__BuildState state, bool continues) {
  const struct loop_clock clock = {.mono = fixed_clock, .wall = fixed_clock};
  struct world *w = world_new_at(&clock);
  Model__ServiceBuild source = MODEL__SERVICE_BUILD__INIT;
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  source.repo = TEXT("https://git.test/acme/shop.git");
  spec.project = TEXT("shop");
  spec.name = TEXT("web");
  spec.build = &source;
  put_service(w, "shop", "web", 1, 1);
  put_spec(w, 1, &spec);

  struct err err;
  struct build_runs runs = {.ctx = &w->context, .statuses.ctx = &w->context, .changed = ignore_change};
  AUTO_JSON json_t *fetched = json_pack("{s:s, s:b}", "commit", "abc", "packed", true);
  assert_int_equal(build_run_fetch(&runs, &spec, NULL, &err), 0);
  fetch.done(fetch.arg, fetched, NULL);
  assert_false(build_runs_has(&runs, "shop", "web", 1));

  char key[KEY_MAX];
  AUTO_PB Model__Build *existing = build_record_new(&w->api.cache, &spec, "git", api_now_ms(&w->api) - age_ms);
  api_set_text(&existing->master, "n1");
  PB_SET(existing, state, state);
  key_numbered(key, KEY_BUILDS, "shop", "web", 1);
  put(w, key, &existing->base);

  assert_true(loop_once(w->loop, 0, &err) >= 0);
  assert_int_equal(build_runs_has(&runs, "shop", "web", 0), continues);
  assert_string_equal(PB_STR(api_build_get(&w->api.cache, "shop", "web", 1, NULL)->commit), continues ? "abc" : "");

  build_runs_close(&runs);
  world_free(w);
}

static void a_poll_ends_if_its_number_is_taken_or_its_build_is_over(void **state) {
  (void)state;
  poll_with_existing_record(1, MODEL__BUILD_STATE__BUILD_QUEUED, false);
  poll_with_existing_record(0, MODEL__BUILD_STATE__BUILD_FAILED, false);
}

static void a_poll_continues_with_its_own_record(void **state) {
  (void)state;
  poll_with_existing_record(0, MODEL__BUILD_STATE__BUILD_QUEUED, true);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_poll_ends_if_its_number_is_taken_or_its_build_is_over),
      cmocka_unit_test(a_poll_continues_with_its_own_record),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
