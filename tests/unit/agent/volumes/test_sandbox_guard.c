/* The disk guard's helper containers, and commands in a sandbox that the guard has stopped. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "common/spec/sandbox_name.h"
#include "common/spec/volume_tool_words.h"
#include "orca-agent/exec/exec_session.h"
#include "tests/unit/agent/bare_agent.h"
#include "tests/unit/agent/fake_docker.h"

#define TURN (20 * NS_PER_MS)
#define AWAIT(condition)                                                                                                                             \
  for (int turns = 0; !(condition); run_for(TURN))                                                                                                   \
  assert_true(turns++ < 3000)

static struct fake_docker docker;
static struct agent *agent;
static struct agent_instance *sandbox;
static atomic_int *watchers; /* counted by Docker's process */
static int watcher_exit_code;

static void run_for(int64_t ns) {
  struct err err;
  struct loop *loop = agent->context.loop;
  for (int64_t end = loop_now(loop) + ns; loop_now(loop) < end;)
    assert_true(loop_once(loop, TURN, &err) >= 0);
}

static void respond(int fd, const char *asked) {
  char body[100];
  snprintf(body, sizeof body, "{\"Id\":\"c\",\"StatusCode\":%d,\"ExitCode\":137}", watcher_exit_code);
  *watchers += strstr(asked, "/wait") != NULL;

  dprintf(fd, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: %zu\r\n\r\n%s", strlen(body), body);
  while (read(fd, body, sizeof body) > 0) /* unread input would reset the connection */
    continue;
  close(fd);
}

static void deliver(void *host, const struct agent_event *event) {
  (void)host;
  assert_int_equal(event->kind, AGENT_EV_STOP_SANDBOXES);
  sandbox->sandbox_stop = event->text;
}

/* The agent cannot reach the volumes, and they are not a mount point. */
static void start(int exit_code) {
  watchers = mmap(NULL, sizeof *watchers, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  assert_true(watchers != MAP_FAILED);
  watcher_exit_code = exit_code;
  fake_docker_open(&docker, respond);

  agent = bare_agent_new(NULL);
  bare_agent_connect(agent, docker.path);
  agent->context.deliver = deliver;
  agent->core.docker = AGENT_DOCKER_UP;
  struct docker_engine *engine = PB_BORROW(docker_engine(agent->context.docker));
  snprintf(engine->root, sizeof engine->root, "/orca-test-missing");

  sandbox = bare_agent_add(agent, SANDBOX_PREFIX "1/db.1");
  snprintf(sandbox->project, sizeof sandbox->project, SANDBOX_PREFIX "1");
  snprintf(sandbox->c.id, sizeof sandbox->c.id, "db");
  agent->subsystems.sandbox_guard = sandbox_guard_open(&agent->context);
}

static int tear_down(void **state) {
  (void)state;
  agent->context.closing = true;
  docker_free(agent->context.docker);
  agent->context.docker = NULL;
  sandbox_guard_close(agent->subsystems.sandbox_guard);

  bare_agent_free(agent);
  fake_docker_close(&docker);
  return munmap(watchers, sizeof *watchers);
}

static void a_full_disk_behind_a_symlink_stops_the_sandbox(void **state) {
  (void)state;
  start(SNAPSHOT_TOOL_NO_SPACE);
  sandbox_guard_follow(agent->subsystems.sandbox_guard);
  AWAIT(sandbox->sandbox_stop);
  assert_non_null(strstr(sandbox->sandbox_stop, "almost full"));
}

static void each_sandbox_gets_three_delayed_attempts(void **state) {
  (void)state;
  start(1);
  for (int n = 1; n <= 2; n++) {
    int64_t begun = loop_now(agent->context.loop);
    sandbox->sandbox_stop = NULL;
    sandbox_guard_follow(agent->subsystems.sandbox_guard);
    AWAIT(sandbox->sandbox_stop);

    assert_int_equal(*watchers, 3 * n);
    assert_true(loop_now(agent->context.loop) - begun >= 4 * NS_PER_SEC);
    run_for(NS_PER_SEC); /* the guard's last poll */
  }
}

static bool reports_exit_code(void) {
  struct exec_context ctx = {.agent = &agent->context};
  struct exec_sessions sessions = {.ctx = &ctx};
  struct exec_session *session = exec_session_new(&sessions, "db");
  session->state = EXEC_ENDED;
  loop_timer_in(agent->context.loop, &session->timer, 0);

  AWAIT(!sessions.count || session->have_exit);
  if (!sessions.count)
    return false;

  exec_session_free(session);
  return true;
}

static void a_command_in_a_stopped_sandbox_has_no_exit_code(void **state) {
  (void)state;
  start(SNAPSHOT_TOOL_OK);
  assert_true(reports_exit_code());

  sandbox->sandbox_stop = "the disk is full";
  assert_false(reports_exit_code());
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_teardown(a_full_disk_behind_a_symlink_stops_the_sandbox, tear_down),
      cmocka_unit_test_teardown(each_sandbox_gets_three_delayed_attempts, tear_down),
      cmocka_unit_test_teardown(a_command_in_a_stopped_sandbox_has_no_exit_code, tear_down),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
