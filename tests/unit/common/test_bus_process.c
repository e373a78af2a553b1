/* What czmq must not do to the process that has a bus: handle its signals, obey its environment, leave threads behind, or end it. */
#include "tests/unit/common/bus_rig.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>

static void echo(struct world *w) {
  unsigned done = w->done;
  call(w, "echo", 5 * NS_PER_SEC, &plain_ops);
  RUN_UNTIL(w, w->done == done + 1);
}

static void test_signals_stay(void **state) {
  (void)state;
  struct world w;
  struct sigaction action;
  signal(SIGINT, SIG_IGN);
  signal(SIGTERM, SIG_DFL);
  start_world(&w, endpoint_of(0), false);
  assert_true(sigaction(SIGINT, NULL, &action) == 0 && action.sa_handler == SIG_IGN);
  assert_true(sigaction(SIGTERM, NULL, &action) == 0 && action.sa_handler == SIG_DFL);
  signal(SIGINT, SIG_DFL);
  stop_world(&w);
  assert_true(sigaction(SIGINT, NULL, &action) == 0 && action.sa_handler == SIG_DFL);
}

static void test_variables_are_ignored(void **state) {
  (void)state;
  struct world w;
  setenv("ZSYS_IO_THREADS", "0", 1);
  setenv("ZSYS_MAX_SOCKETS", "1", 1);
  setenv("ZSYS_SNDHWM", "-1", 1);
  start_world(&w, endpoint_of(0), false);
  echo(&w);
  stop_world(&w);
}

static unsigned zeromq_threads(void) {
  unsigned count = 0;
  DIR *tasks = opendir("/proc/self/task");
  assert_non_null(tasks);
  for (const struct dirent *e; tasks && (e = readdir(tasks));) {
    char path[300], name[8] = "";
    snprintf(path, sizeof path, "/proc/self/task/%s/comm", e->d_name);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
      continue;
    count += read(fd, name, 5) == 5 && strstr(name, "ZMQ");
    close(fd);
  }
  if (tasks)
    closedir(tasks);
  return count;
}

/* A thread names itself once it runs, and /proc shows a joined one for a moment. */
static void wait_for_threads(unsigned count) {
  for (int64_t until = mono() + 5 * NS_PER_SEC; zeromq_threads() != count && mono() < until;)
    usleep(1000);
  assert_int_equal(zeromq_threads(), count);
}

static void test_last_bus_ends_the_threads(void **state) {
  (void)state;
  struct world w;
  start_world(&w, endpoint_of(0), false);
  wait_for_threads(2);
  stop_world(&w);
  wait_for_threads(0);
}

/* The first world's loop answers ZAP for both, until its bus is freed. */
static void test_two_listening_buses(void **state) {
  (void)state;
  struct world first, second = {.allow = true};
  struct err err;
  start_world(&first, endpoint_of(0), false);
  assert_int_equal(bus_key_new(&second.server.keys, &err) | bus_key_new(&second.client.keys, &err), 0);
  second.loop = first.loop;
  make_side(&second.server, second.loop);
  make_side(&second.client, second.loop);
  listen_at(&second, endpoint_of(0));
  struct bus_address to = {bus_listener_endpoint(second.listener), second.server.keys.public_key};
  assert_non_null(bus_connect(first.client.bus, &to, 1, &client_ops, &first, &err)); /* a key that only the first allows */
  RUN_UNTIL(&first, bus_counters(second.server.bus)->refused_unauthorized);
  assert_int_equal(bus_counters(first.server.bus)->refused_unauthorized + second.server.ups, 0);
  bus_free(first.client.bus);
  bus_free(first.server.bus);
  second.conn = connect_to(&second, to.endpoint, NULL);
  RUN_UNTIL(&second, second.client.ups == 1);
  echo(&second);
  stop_world(&second);
}

enum { FILES = 128 };
struct taken {
  int fds[FILES];
  size_t count;
  struct rlimit limit;
};

static void leave_descriptors(struct taken *t, size_t left) {
  assert_int_equal(getrlimit(RLIMIT_NOFILE, &t->limit), 0);
  assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){FILES, t->limit.rlim_max}), 0);
  for (t->count = 0; (t->fds[t->count] = dup(STDERR_FILENO)) >= 0;)
    t->count++;
  for (; left && t->count; left--)
    close(t->fds[--t->count]);
}

static void return_descriptors(struct taken *t) {
  while (t->count)
    close(t->fds[--t->count]);
  assert_int_equal(setrlimit(RLIMIT_NOFILE, &t->limit), 0);
}

static void test_start_without_descriptors(void **state) {
  (void)state;
  for (size_t left = 0; left < 16; left++) {
    struct world w = {0};
    struct taken taken;
    struct err err;
    w.loop = loop_new(NULL, &err);
    assert_int_equal(bus_key_new(&w.server.keys, &err), 0);
    make_side(&w.server, w.loop);
    leave_descriptors(&taken, left);
    w.listener = bus_listen(w.server.bus, endpoint_of(0), allow, &server_ops, &w, &err);
    return_descriptors(&taken);
    assert_true(w.listener || (left < 15 && strstr(err.msg, "Too many open files")));
    stop_world(&w);
  }
}

static void test_reconnect_without_descriptors(void **state) {
  (void)state;
  for (size_t left = 0; left < 5; left++) {
    struct world w;
    struct taken taken;
    start_world(&w, endpoint_of(0), false);
    leave_descriptors(&taken, left);
    w.conn = connect_to(&w, bus_listener_endpoint(w.listener), NULL);
    run_for(&w, 50 * NS_PER_MS);
    return_descriptors(&taken);
    RUN_UNTIL(&w, bus_conn_is_up(w.conn));
    echo(&w);
    stop_world(&w);
  }
}

/* czmq's atexit handler must not wait for sockets that are open, nor write to stdout. */
static void test_exit_with_open_sockets(void **state) {
  (void)state;
  int out[2], status;
  char byte;
  assert_int_equal(pipe(out), 0);
  fflush(NULL);
  pid_t child = fork();
  if (child == 0) {
    static struct world w;
    alarm(20);
    dup2(out[1], STDOUT_FILENO);
    start_world(&w, endpoint_of(0), false);
    exit(0);
  }
  close(out[1]);
  assert_int_equal(read(out[0], &byte, 1), 0);
  close(out[0]);
  assert_int_equal(waitpid(child, &status, 0), child);
  assert_int_equal(status, 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      /* First, before czmq registers its fork handlers: ThreadSanitizer sees only their unlock, and reports it. */
      cmocka_unit_test(test_exit_with_open_sockets),        cmocka_unit_test(test_signals_stay),
      cmocka_unit_test(test_variables_are_ignored),         cmocka_unit_test(test_last_bus_ends_the_threads),
      cmocka_unit_test(test_two_listening_buses),           cmocka_unit_test(test_start_without_descriptors),
      cmocka_unit_test(test_reconnect_without_descriptors),
  };
  beat = NS_PER_SEC;
  return cmocka_run_group_tests(tests, NULL, NULL);
}
