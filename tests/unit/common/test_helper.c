/* Helpers behind a socket, whose other end is this test; and their queue. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/child.h"
#include "common/helper/helper.h"

static char folder[] = "/tmp/orca-helper-XXXXXX";
static struct sockaddr_un address = {.sun_family = AF_UNIX};
static int listener;

static int listen_there(void **state) {
  (void)state;
  assert_non_null(mkdtemp(folder));
  snprintf(address.sun_path, sizeof address.sun_path, "%s/echo", folder);
  listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0);
  return bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 8) || setenv(HELPER_SOCKETS, folder, 1);
}

static int stop_listening(void **state) {
  (void)state;
  return close(listener) || unlink(address.sun_path) || rmdir(folder);
}

/* Copies the next task's input to its output. false: no task has come. */
static bool serve(bool answers) {
  struct helper_task task;
  char text[16];
  int connection = accept(listener, NULL, NULL);
  if (connection < 0)
    return false;
  assert_int_equal(helper_receive(connection, &task, NULL), 0);
  ssize_t n = read(task.input, text, sizeof text);
  assert_true(n > 0 && write(task.output, text, (size_t)n) == n && !task.files[0]);
  assert_true(!answers || helper_answer(connection, 0, NULL) == 0);
  close(task.input);
  close(task.output);
  close(connection);
  return true;
}

static void test_no_child_instead(void **state) {
  (void)state;
  struct subprocess process;
  struct err err;
  assert_int_equal(subprocess_start(&process, &(struct subprocess_options){.helper = "test_helper"}, &err), -1); /* this program, which exists */
  assert_int_equal(err.code, ERR_UNAVAILABLE);
  assert_int_equal(subprocess_start(&process, &(struct subprocess_options){.helper = "orca-echo", .input = "a", .output_max = 1}, &err), 0);
  assert_true(serve(false));
  assert_int_equal(subprocess_wait(&process, 1000, NULL), SIGKILL); /* no status is no success */
}

static char ended[16];

static void on_done(void *arg, const struct child_result *result) {
  (void)arg;
  assert_int_equal(result->status, 0);
  strncat(ended, result->output, 1);
}

static void test_queue(void **state) {
  (void)state;
  struct child_queue queue = {.at_once = 1};
  struct child children[5];
  struct loop *loop = loop_new(NULL, NULL);
  struct err err;
  for (int i = 0; i < 5; i++) {
    const struct subprocess_options options = {.helper = "orca-echo", .input = (char[]){(char)('a' + i), 0}, .output_max = 1};
    assert_int_equal(child_enqueue(&queue, 3, &children[i], loop, &options, 0, on_done, NULL, &err), i < 4 ? 0 : -1);
  }
  assert_int_equal(err.code, ERR_BUSY);
  assert_true(serve(true) && !serve(true));
  child_cancel(&children[0]); /* one that runs */
  child_cancel(&children[1]); /* one that has just got the turn */
  for (int rounds = 0; queue.first && rounds < 100; rounds++) {
    assert_int_equal(loop_once(loop, NS_PER_MS, NULL), 0);
    assert_true(!serve(true) || !serve(true));
  }
  assert_string_equal(ended, "cd");
  loop_free(loop);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_no_child_instead), cmocka_unit_test(test_queue)};
  return cmocka_run_group_tests(tests, listen_there, stop_listening);
}
