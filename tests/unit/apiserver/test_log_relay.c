/* Following logs, with the test in the role of the agent. */
#include "tests/unit/apiserver/world.h"

#include "common/alloc.h"
#include "orca-apiserver/gateway/gateway_internal.h"
#include "orca-apiserver/state/job_runs.h"
#include "tests/unit/bus_pair.h"

struct rig {
  struct world *world;
  struct bus_pair pair;
  struct gateway gateway;
  struct gw_peer agent;
  struct bus_call *reads[2];
  unsigned read_count;
  struct api_request *request;
  struct buf out;
};

static unsigned wakes;

static void on_wake(struct api_request *request) {
  (void)request;
  wakes++;
}

static void on_call(void *arg, struct bus_conn *conn, struct bus_call *call, const uint8_t *body, size_t len) {
  (void)conn;
  (void)body;
  (void)len;
  struct rig *rig = arg;
  assert_true(rig->read_count < 2);
  rig->reads[rig->read_count++] = call;
}

static void fill(struct rig *rig) {
  rig->request->stream->fill(rig->request->stream_arg, &rig->out);
  wakes = 0;
}

static struct rig *rig_new(void) {
  static const struct bus_conn_ops ops = {.call = on_call};
  struct rig *rig = xcalloc(1, sizeof *rig);
  struct world *w = rig->world = world_new();
  rig->out = (struct buf)BUF_INIT(1 << 20);
  rig->pair = bus_pair_open(w->loop, &ops, rig);
  rig->agent = (struct gw_peer){.role = GW_AGENT, .conn = rig->pair.caller, .stream = (struct bus_call *)rig /* only compared with NULL */};
  *api_smap_slot(&rig->gateway.peers.nodes, "n1") = &rig->agent;

  put_token(w, "a", "a", "admin", NULL, 0);
  return rig;
}

static void request_logs(struct rig *rig, const char *url, unsigned instances) {
  struct world *w = rig->world;
  w->api.gateway = &rig->gateway;
  rig->request = ask(w, "GET", url, "a", NULL, NULL, NULL);
  assert_non_null(rig->request->stream);
  rig->request->wake = on_wake;
  fill(rig);
  RUN_LOOP_UNTIL(w->loop, rig->read_count == instances);
}

static struct rig *follow(unsigned instances) {
  struct rig *rig = rig_new();
  put_service(rig->world, "shop", "web", 1, instances);
  for (unsigned n = 1; n <= instances; n++)
    put_instance(rig->world, "shop", "web", n, 1, "n1", MODEL__DESIRED__DESIRED_RUN);

  request_logs(rig, "/api/v1/services/web/logs?follow=true", instances);
  return rig;
}

static void rig_free(struct rig *rig) {
  api_request_unref(rig->request);
  bus_free(rig->pair.bus);
  rig->world->api.gateway = NULL;
  world_free(rig->world);
  api_smap_clear(&rig->gateway.peers.nodes, NULL);
  buf_free(&rig->out);
  free(rig);
}

/* text NULL: a chunk without lines. */
static void push_line(struct bus_call *call, int64_t ns, const char *text, bool lost) {
  Node__LogLine line = NODE__LOG_LINE__INIT, *lines[] = {&line};
  PB_SET(&line, ns, ns);
  line.has_text = true;
  line.text = (ProtobufCBinaryData){text ? strlen(text) : 0, (uint8_t *)TEXT(text)};

  Node__LogChunk chunk = NODE__LOG_CHUNK__INIT;
  chunk.lines = lines;
  chunk.n_lines = text != NULL;
  PB_SET(&chunk, lost, lost);

  Node__Item item = NODE__ITEM__INIT;
  item.body_case = NODE__ITEM__BODY_LOG;
  item.log = &chunk;
  assert_int_equal(bus_push(call, &item.base), 0);
}

static void a_gap_is_reported_where_it_is(void **state) {
  (void)state;
  struct rig *rig = follow(1);
  push_line(rig->reads[0], 1, "line-1", false);
  push_line(rig->reads[0], 5, "line-5", true);
  push_line(rig->reads[0], 6, "line-6", false);
  push_line(rig->reads[0], 9, "line-9", true);
  RUN_LOOP_UNTIL(rig->world->loop, wakes == 4);
  fill(rig);

  const char *const expected[] = {"line-1", "lines_missing", "line-5", "line-6", "lines_missing", "line-9"};
  const char *at = buf_str(&rig->out);
  for (size_t i = 0; i < sizeof expected / sizeof *expected; i++)
    assert_non_null(at = strstr(at, expected[i]));
  rig_free(rig);
}

/* The line waits for the history of the other instance, and the failed read is retried only after it. */
static void a_failed_read_with_buffered_lines_does_not_spin(void **state) {
  (void)state;
  struct rig *rig = follow(2);
  struct loop *loop = rig->world->loop;
  struct err why;
  err_set(&why, ERR_UNAVAILABLE, "Docker is not running");
  push_line(rig->reads[0], 1, "line-1", false);
  bus_fail(rig->reads[0], &why);
  RUN_LOOP_UNTIL(loop, wakes == 2);

  int64_t retry_is_overdue = loop_now(loop) + 600 * NS_PER_MS;
  RUN_LOOP_UNTIL(loop, loop_now(loop) > retry_is_overdue);
  fill(rig);
  assert_int_equal(loop_once(loop, 10 * NS_PER_MS, &why), 0);
  assert_int_equal(wakes, 0);

  bus_reply(rig->reads[1], NULL);
  rig->read_count = 0;
  RUN_LOOP_UNTIL(loop, wakes);
  fill(rig);
  assert_non_null(strstr(buf_str(&rig->out), "line-1"));

  RUN_LOOP_UNTIL(loop, wakes);
  fill(rig);
  RUN_LOOP_UNTIL(loop, rig->read_count == 1);
  rig_free(rig);
}

static void put_attempt(struct world *w, uint64_t instance, Model__RunState state) {
  Model__JobRun run = MODEL__JOB_RUN__INIT;
  run.project = TEXT("shop");
  run.name = TEXT("report");
  PB_SET(&run, number, 1);
  PB_SET(&run, instance, instance);
  PB_SET(&run, attempts, (uint32_t)instance);
  PB_SET(&run, state, state);
  PB_SET(&run, last_lines, ((ProtobufCBinaryData){5, (uint8_t *)TEXT("saved")}));

  put(w, KEY_JOB_RUNS "shop/report/0000000001", &run.base);
  put_instance(w, "shop", "report", instance, 1, "n1", MODEL__DESIRED__DESIRED_RUN);
}

static struct rig *follow_job(const char *url, uint64_t attempt) {
  struct rig *rig = rig_new();
  put_job(rig->world, "shop", "report", 1, "shop:1");
  put_attempt(rig->world, attempt, MODEL__RUN_STATE__RUN_RUNNING);
  request_logs(rig, url, 1);
  return rig;
}

/* Follows a run whose first container is removed before any of its lines were read. */
static struct rig *lose_first_attempt(void) {
  struct rig *rig = follow_job("/api/v1/services/report/logs?follow=true&run=1", 1);
  push_line(rig->reads[0], 0, NULL, true);
  bus_reply(rig->reads[0], NULL);
  RUN_LOOP_UNTIL(rig->world->loop, wakes >= 2);
  fill(rig);
  return rig;
}

static void the_saved_tail_replaces_a_lost_last_attempt(void **state) {
  (void)state;
  struct rig *rig = lose_first_attempt();
  put_attempt(rig->world, 1, MODEL__RUN_STATE__RUN_SUCCEEDED);
  fill(rig);

  assert_non_null(strstr(buf_str(&rig->out), "\"saved\""));
  assert_null(strstr(buf_str(&rig->out), "lines_missing"));
  rig_free(rig);
}

static void a_lost_earlier_attempt_is_reported(void **state) {
  (void)state;
  struct rig *rig = lose_first_attempt();
  put_attempt(rig->world, 2, MODEL__RUN_STATE__RUN_RUNNING);
  fill(rig);
  RUN_LOOP_UNTIL(rig->world->loop, rig->read_count == 2);

  push_line(rig->reads[1], 1, "second-attempt", false);
  bus_reply(rig->reads[1], NULL);
  RUN_LOOP_UNTIL(rig->world->loop, wakes >= 2);
  put_attempt(rig->world, 2, MODEL__RUN_STATE__RUN_SUCCEEDED);
  fill(rig);

  const char *note = strstr(buf_str(&rig->out), "\"shop/report.1\",\"text\":\"the last lines may be missing");
  assert_non_null(note);
  const char *line = strstr(note, "second-attempt");
  assert_non_null(line);
  assert_null(strstr(line, "lines_missing"));
  rig_free(rig);
}

static void finish_second_attempt(struct rig *rig, struct bus_call *read) {
  push_line(read, 1, "second-attempt", false);
  bus_reply(read, NULL);
  RUN_LOOP_UNTIL(rig->world->loop, wakes >= 2);
  put_attempt(rig->world, 2, MODEL__RUN_STATE__RUN_SUCCEEDED);
  fill(rig);
}

/* error ERR_NONE: the agent sends the whole log of the first attempt. */
static struct rig *follow_two_attempts(const char *url, enum err_code error) {
  struct rig *rig = follow_job(url, 1);
  if (error == ERR_NONE)
    bus_reply(rig->reads[0], NULL);
  else
    bus_fail(rig->reads[0], &(struct err){.code = error, .msg = "no such instance on this node"});
  RUN_LOOP_UNTIL(rig->world->loop, wakes);

  char key[KEY_MAX];
  key_numbered(key, KEY_INSTANCES, "shop", "report", 1);
  api_cache_del(&rig->world->api.cache, key);
  put_attempt(rig->world, 2, MODEL__RUN_STATE__RUN_RUNNING);
  fill(rig);
  RUN_LOOP_UNTIL(rig->world->loop, rig->read_count == 2);
  finish_second_attempt(rig, rig->reads[1]);
  return rig;
}

static void an_attempt_deleted_before_its_read_is_reported(void **state) {
  (void)state;
  static const char *const urls[] = {"/api/v1/services/report/logs?follow=true&run=1", "/api/v1/services/report/logs?follow=true"};
  for (size_t i = 0; i < sizeof urls / sizeof *urls; i++) {
    struct rig *rig = follow_two_attempts(urls[i], ERR_NOT_FOUND);
    assert_non_null(strstr(buf_str(&rig->out), "lines_missing"));
    rig_free(rig);

    rig = follow_two_attempts(urls[i], ERR_NONE);
    assert_null(strstr(buf_str(&rig->out), "missing"));
    rig_free(rig);
  }
}

static void an_attempt_before_the_request_is_reported(void **state) {
  (void)state;
  struct rig *rig = follow_job("/api/v1/services/report/logs?follow=true&run=1", 2);
  finish_second_attempt(rig, rig->reads[0]);

  assert_non_null(strstr(buf_str(&rig->out), "an earlier attempt may be missing"));
  assert_non_null(strstr(buf_str(&rig->out), "lines_missing"));
  rig_free(rig);
}

static void a_rescheduled_run_gets_a_note_that_does_not_fail_it(void **state) {
  (void)state;
  struct rig *rig = follow_job("/api/v1/services/report/logs?follow=true&run=1", 2);
  bus_reply(rig->reads[0], NULL);
  RUN_LOOP_UNTIL(rig->world->loop, wakes);

  Model__JobRun run = *api_last_run(&rig->world->api.cache, "shop", "report", false);
  PB_SET(&run, state, MODEL__RUN_STATE__RUN_SUCCEEDED);
  PB_SET(&run, rescheduled, 1);
  put(rig->world, KEY_JOB_RUNS "shop/report/0000000001", &run.base);
  fill(rig);

  assert_non_null(strstr(buf_str(&rig->out), "an earlier attempt may be missing"));
  assert_null(strstr(buf_str(&rig->out), "lines_missing"));
  rig_free(rig);
}

static struct rig *rig_with_old_node(void) {
  struct rig *rig = rig_new();
  char key[KEY_MAX];
  Model__Node node = MODEL__NODE__INIT;
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  node.name = status.name = TEXT("n1");
  key_named(key, KEY_NODES, "n1");
  put(rig->world, key, &node.base);
  key_named(key, KEY_NODE_STATUS, "n1");
  put(rig->world, key, &status.base);

  put_service(rig->world, "shop", "web", 1, 1);
  put_instance(rig->world, "shop", "web", 1, 1, "n1", MODEL__DESIRED__DESIRED_RUN);
  return rig;
}

static void a_search_reads_the_containers_of_a_node_without_history(void **state) {
  (void)state;
  struct rig *rig = rig_with_old_node();
  request_logs(rig, "/api/v1/services/web/logs?events=true&grep=line&unfiltered=true&until=1970-01-01T00:00:00.000000005Z", 1);
  push_line(rig->reads[0], 4, "line-4", false);
  push_line(rig->reads[0], 5, "line-5", false);
  bus_reply(rig->reads[0], NULL);
  RUN_LOOP_UNTIL(rig->world->loop, wakes == 3);
  fill(rig);

  assert_non_null(strstr(buf_str(&rig->out), "line-4"));
  assert_null(strstr(buf_str(&rig->out), "line-5"));
  assert_non_null(strstr(buf_str(&rig->out), "\"kind\":\"unsupported\""));
  rig_free(rig);
}

static void grep_skips_a_node_without_history_and_reports_it(void **state) {
  (void)state;
  struct rig *rig = rig_with_old_node();
  request_logs(rig, "/api/v1/services/web/logs?events=true&grep=line", 0);
  assert_non_null(strstr(buf_str(&rig->out), "\"kind\":\"unsupported\""));
  assert_non_null(strstr(buf_str(&rig->out), "event: end"));
  rig_free(rig);
}

static void a_search_of_a_run_reports_earlier_attempts(void **state) {
  (void)state;
  for (uint64_t attempts = 1; attempts <= 2; attempts++) {
    struct rig *rig = rig_with_old_node();
    put_job(rig->world, "shop", "report", 1, "shop:1");
    put_attempt(rig->world, attempts, MODEL__RUN_STATE__RUN_SUCCEEDED);
    request_logs(rig, "/api/v1/services/report/logs?events=true&grep=line&run=1", 0);
    assert_int_equal(strstr(buf_str(&rig->out), "\"kind\":\"attempts\"") != NULL, attempts == 2);
    rig_free(rig);
  }
}

static void a_search_reports_a_removed_node(void **state) {
  (void)state;
  struct rig *rig = rig_with_old_node();
  Model__Event event = MODEL__EVENT__INIT;
  event.kind = TEXT("node.removed");
  PB_SET(&event, ms, loop_wall(rig->world->loop) / NS_PER_MS);
  put(rig->world, KEY_HISTORY_APISERVER "1", &event.base);

  request_logs(rig, "/api/v1/services/web/logs?events=true&grep=line", 0);
  assert_non_null(strstr(buf_str(&rig->out), "a node was removed"));
  rig_free(rig);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_gap_is_reported_where_it_is),
                                     cmocka_unit_test(a_search_reports_a_removed_node),
                                     cmocka_unit_test(a_search_of_a_run_reports_earlier_attempts),
                                     cmocka_unit_test(a_search_reads_the_containers_of_a_node_without_history),
                                     cmocka_unit_test(grep_skips_a_node_without_history_and_reports_it),
                                     cmocka_unit_test(a_failed_read_with_buffered_lines_does_not_spin),
                                     cmocka_unit_test(the_saved_tail_replaces_a_lost_last_attempt),
                                     cmocka_unit_test(a_lost_earlier_attempt_is_reported),
                                     cmocka_unit_test(an_attempt_deleted_before_its_read_is_reported),
                                     cmocka_unit_test(an_attempt_before_the_request_is_reported),
                                     cmocka_unit_test(a_rescheduled_run_gets_a_note_that_does_not_fail_it)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
