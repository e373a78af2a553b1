/* A user who follows a log is told if the container was removed before the end of the log was read. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "orca-agent/logs/log_stream.h"
#include "tests/unit/bus_pair.h"
#include "tests/unit/agent/bare_agent.h"
#include "tests/unit/agent/fake_docker.h"

#define INSTANCE "shop/task.1"

struct follower {
  struct log_streams *streams;
  bool live, lost, done;
};

/* The log is empty at the first read, and the container is gone afterwards. */
static void respond(int fd, const char *asked) {
  static unsigned reads;
  (void)asked;
  if (reads++)
    dprintf(fd, "HTTP/1.1 404 Not Found\r\nContent-Length: 2\r\n\r\n{}");
  else
    dprintf(fd, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n");
  close(fd);
}

static void on_call(void *arg, struct bus_conn *conn, struct bus_call *call, const uint8_t *body, size_t len) {
  (void)conn;
  const struct follower *f = arg;
  Node__ReadLogs *what = (Node__ReadLogs *)pb_unpack(&node__read_logs__descriptor, body, len, NULL);
  log_streams_read(f->streams, call, what);
  pb_free(what);
}

static void on_item(void *arg, const uint8_t *body, size_t len) {
  struct follower *f = arg;
  Node__Item *item = (Node__Item *)pb_unpack(&node__item__descriptor, body, len, NULL);
  f->live |= PB_GET(item->log, live, false);
  f->lost |= PB_GET(item->log, lost, false);
  pb_free(item);
}

static void on_done(void *arg, const uint8_t *body, size_t len) {
  (void)body;
  (void)len;
  struct follower *f = arg;
  f->done = true;
}

static void on_failed(void *arg, const struct err *why) {
  (void)arg;
  fail_msg("%s", why->msg);
}

/* The only successful read sees the container in the state `first`. With AGENT_C_NONE, a job has run and nothing is read. */
static bool reports_lost_end(enum agent_cstate first, enum agent_cstate last) {
  static const struct bus_conn_ops agent_ops = {.call = on_call};
  static const struct bus_call_ops ops = {.done = on_done, .failed = on_failed, .item = on_item};
  static char instance[] = INSTANCE;
  struct fake_docker docker;
  fake_docker_open(&docker, respond);
  struct daemon daemon = {.config.docker = docker.path};
  struct agent *a = bare_agent_new(&daemon);
  struct loop *loop = a->context.loop;
  bare_agent_connect(a, docker.path);

  struct agent_instance *i = bare_agent_add(a, INSTANCE);
  i->ran = first == AGENT_C_NONE;
  snprintf(i->c.id, sizeof i->c.id, "%s", i->ran ? "" : "c1");
  i->c.state = first;

  struct follower f = {.streams = log_streams_open(&a->context, NULL, NULL)};
  struct bus_pair pair = bus_pair_open(loop, &agent_ops, &f);
  Node__ReadLogs what = NODE__READ_LOGS__INIT;
  what.instance = instance;
  PB_SET(&what, follow, true);
  bus_call(pair.caller, &what.base, 0, &ops, &f);
  RUN_LOOP_UNTIL(loop, f.live);

  i->c.state = last;
  i->phase = MODEL__PHASE__PHASE_EXITED;
  i->want = AGENT_WANT_STOP;
  log_streams_changed(f.streams);
  RUN_LOOP_UNTIL(loop, f.done);

  log_streams_close(f.streams);
  bus_free(pair.bus);
  bare_agent_free(a);
  fake_docker_close(&docker);
  return f.lost;
}

static void a_read_before_the_start_is_not_the_last_one(void **state) {
  (void)state;
  assert_true(reports_lost_end(AGENT_C_CREATED, AGENT_C_EXITED));
}

static void a_job_removed_before_the_first_read_is_reported(void **state) {
  (void)state;
  assert_true(reports_lost_end(AGENT_C_NONE, AGENT_C_NONE));
}

static void a_log_that_cannot_have_grown_is_complete(void **state) {
  (void)state;
  assert_false(reports_lost_end(AGENT_C_CREATED, AGENT_C_NONE));
  assert_false(reports_lost_end(AGENT_C_EXITED, AGENT_C_EXITED));
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_read_before_the_start_is_not_the_last_one),
                                     cmocka_unit_test(a_job_removed_before_the_first_read_is_reported),
                                     cmocka_unit_test(a_log_that_cannot_have_grown_is_complete)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
