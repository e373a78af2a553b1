/* A program's input, output, limit, status and end. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>

#include "common/child.h"
#include "common/subprocess.h"

#define WAIT_MS 10000

/* Runs `sh -c script` and returns its status. */
static int run(const char *script, const char *input, size_t max, struct buf *output) {
  const char *const argv[] = {"sh", "-c", script, NULL};
  struct subprocess process;
  struct err err;
  assert_int_equal(
      subprocess_start(&process, &(struct subprocess_options){.argv = argv, .input = input, .output_max = max, .errors_too = true}, &err), 0);
  return subprocess_wait(&process, WAIT_MS, output);
}

static void test_output(void **state) {
  (void)state;
  struct buf output = BUF_INIT(1 << 20);
  assert_int_equal(run("cat; echo said >&2", "asked ", 100, &output), 0);
  assert_string_equal(buf_str(&output), "asked said\n");
  buf_reset(&output);
  int status = run("exit 3", "", 100, &output);
  assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 3);
  assert_int_equal(output.len, 0);
  /* A large text in both directions: neither side waits. */
  char large[200001];
  memset(large, 'x', sizeof large - 1);
  large[sizeof large - 1] = 0;
  assert_int_equal(run("cat", large, sizeof large, &output), 0);
  assert_int_equal(output.len, sizeof large - 1);
  buf_reset(&output);
  run("while echo 0123456789; do :; done 2>/dev/null", "", 100, &output);
  assert_true(output.len > 0 && output.len <= 100);
  buf_free(&output);
}

static void test_end(void **state) {
  (void)state;
  const char *const argv[] = {"sh", "-c", "sleep 1000 & echo begun; wait", NULL}, *const none[] = {"orca-no-such-program", NULL};
  struct buf output = BUF_INIT(100);
  struct subprocess process;
  struct err err;
  assert_int_equal(subprocess_start(&process, &(struct subprocess_options){.argv = argv, .input = "", .output_max = 100}, &err), 0);
  int status = subprocess_finish(&process, &output);
  assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
  buf_free(&output);
  assert_int_equal(subprocess_start(&process, &(struct subprocess_options){.argv = none, .input = "", .output_max = 100}, &err), -1);
  assert_int_equal(err.sys_errno, ENOENT);
  assert_string_equal(err.msg, "orca-no-such-program: No such file or directory");
}

struct watched {
  struct child child;
  int calls, status;
  bool late;
  char output[16];
};

static void on_done(void *arg, const struct child_result *result) {
  struct watched *w = arg;
  assert_false(w->child.running);
  w->calls++;
  w->status = result->status;
  w->late = result->late;
  memcpy(w->output, result->output, result->len + 1);
}

static void test_in_the_loop(void **state) {
  (void)state;
  const struct subprocess_options cat = {.argv = (const char *[]){"cat", NULL}, .input = "full", .output_max = 4};
  const struct subprocess_options slow = {.argv = (const char *[]){"sleep", "1000", NULL}}, none = {.argv = (const char *[]){"/none", NULL}};
  struct watched ends = {0}, late = {0}, cancelled = {0}, missing = {0};
  struct loop *loop = loop_new(NULL, NULL);
  assert_int_equal(child_start(&ends.child, loop, &cat, 0, on_done, &ends, NULL), 0);
  assert_int_equal(child_start(&late.child, loop, &slow, 2 * NS_PER_MS, on_done, &late, NULL), 0);
  assert_int_equal(child_start(&cancelled.child, loop, &slow, NS_PER_MS, on_done, &cancelled, NULL), 0);
  assert_int_equal(child_start(&missing.child, loop, &none, NS_PER_MS, on_done, &missing, NULL), -1);
  child_cancel(&missing.child);
  child_cancel(&cancelled.child);
  assert_int_equal(kill(cancelled.child.process.pid, 0), -1);
  while (ends.child.running || late.child.running)
    assert_int_equal(loop_once(loop, -1, NULL), 0);
  assert_true(ends.calls == 1 && ends.status == 0 && !ends.late);
  assert_string_equal(ends.output, "full");
  assert_true(late.calls == 1 && WIFSIGNALED(late.status) && late.late);
  assert_int_equal(cancelled.calls + missing.calls, 0);
  loop_free(loop);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_output), cmocka_unit_test(test_end), cmocka_unit_test(test_in_the_loop)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
