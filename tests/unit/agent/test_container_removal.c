/* A removal with `only_unstarted` spares a container that has started. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "orca-agent/containers/container_removal.h"
#include "tests/unit/agent/bare_agent.h"
#include "tests/unit/agent/fake_docker.h"

#define STARTED_NS (1000000000 * NS_PER_SEC)

struct result {
  struct loop *loop;
  enum err_code code;
};

/* The container "late" starts between its inspection and its removal. */
static void respond(int fd, const char *asked) {
  char body[100];
  snprintf(body, sizeof body, "{\"State\":{\"Status\":\"%s\",\"StartedAt\":\"2001-09-09T01:46:40Z\"}}",
           strstr(asked, "/exited") ? "exited" : "created");

  bool refuses = strstr(asked, "/late?") && !strstr(asked, "force=1");
  dprintf(fd, "HTTP/1.1 %s\r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: %zu\r\n\r\n%s",
          refuses ? "409 Conflict" : "200 OK", strlen(body), body);
  close(fd);
}

static void on_removed(void *arg, const struct docker_reply *reply) {
  struct result *result = arg;
  result->code = reply->code;
  loop_stop(result->loop);
}

static enum err_code try_removal(const char *container, bool only_unstarted, int64_t started_ns) {
  struct fake_docker docker;
  fake_docker_open(&docker, respond);
  struct agent *a = bare_agent_new(NULL);
  bare_agent_connect(a, docker.path);

  struct container_context ctx = {.agent = &a->context};
  struct agent_action act = {.only_unstarted = only_unstarted, .started_ns = started_ns};
  struct result result = {a->context.loop, ERR_TIMEOUT};
  snprintf(act.container, sizeof act.container, "%s", container);
  container_remove(&ctx, &act, on_removed, &result);
  bare_agent_run(a, 30 * NS_PER_SEC);

  bare_agent_free(a);
  fake_docker_close(&docker);
  return result.code;
}

static void a_started_container_is_spared_on_request(void **state) {
  (void)state;
  assert_int_equal(try_removal("created", true, 0), ERR_NONE);
  assert_int_equal(try_removal("exited", true, 0), ERR_CONFLICT);
  assert_int_equal(try_removal("late", true, 0), ERR_CONFLICT);

  assert_int_equal(try_removal("exited", true, STARTED_NS), ERR_NONE);
  assert_int_equal(try_removal("exited", true, STARTED_NS - 1), ERR_CONFLICT);

  assert_int_equal(try_removal("exited", false, 0), ERR_NONE);
  assert_int_equal(try_removal("late", false, 0), ERR_NONE);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_started_container_is_spared_on_request)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
