/* Procfiles, and the container commands of their processes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/procfile/procfile.h"

static void assert_parsed(const char *text, size_t len, const char *expected) {
  AUTO(procfile_free) struct procfile procfile = {0};
  AUTO_BUF struct buf found = BUF_INIT(PROCFILE_MAX);
  struct err err;
  if (procfile_parse(text, len, &procfile, &err) < 0)
    fail_msg("%s: %s", text, err.msg);

  for (size_t i = 0; i < procfile.count; i++)
    buf_printf(&found, "%u %s=[%s]\n", procfile.processes[i].line, procfile.processes[i].name, procfile.processes[i].command);
  assert_string_equal(buf_str(&found), expected);
}

static void assert_refused(const char *text, size_t len, const char *message) {
  struct procfile procfile;
  struct err err;
  assert_int_equal(procfile_parse(text, len, &procfile, &err), -1);
  assert_int_equal(procfile.count, 0);
  if (strncmp(err.msg, message, strlen(message)) != 0)
    fail_msg("%s", err.msg);
}

#define TEXT(literal) literal, sizeof(literal) - 1

static void test_processes(void **state) {
  (void)state;
  assert_parsed(TEXT(""), "");
  assert_parsed(TEXT("\xef\xbb\xbfweb: a b \r\n\r\n  # note\r\nMail_Worker :c:d # e"), "1 web=[a b]\n4 mail-worker=[c:d # e]\n");
  assert_parsed(TEXT("\xff\xfew\0:\0x\0\r\0\n\0"), "1 w=[x]\n");
}

static void test_errors(void **state) {
  (void)state;
  assert_refused(TEXT("web: a\ngunicorn app:app"), "Procfile:2: expected NAME: COMMAND");
  assert_refused(TEXT("\nweb:\n"), "Procfile:2: the process has no command");
  assert_refused(TEXT("a_b: x\nA-b: y"), "Procfile:2: process a-b is already defined on line 1");
  assert_refused(TEXT("_a: x"), "Procfile:1: invalid process name");
  assert_refused(TEXT("a234567890123456789012345678901: x"), "Procfile:1: the process name is longer than 30");
  assert_refused(TEXT("web: a\rRUN b"), "Procfile:1: the command contains a control character");
  assert_refused(TEXT("web: \xff"), "Procfile:1: the command is not valid UTF-8");
  assert_refused(TEXT("web: a\0b"), "Procfile: the file contains a NUL byte");

  AUTO_BUF struct buf many = BUF_INIT(PROCFILE_MAX);
  for (int i = 0; i <= PROCFILE_PROCESSES_MAX; i++)
    buf_printf(&many, "p%d: x\n", i);
  assert_refused(buf_str(&many), many.len, "Procfile:33: there are more than 32 processes");
}

static void test_exec(void **state) {
  (void)state;
  static const char *const changed[][2] = {
      {"node server.js", "exec node server.js"},
      {"gunicorn -b \"0:${PORT:-80}\" -w $(nproc) 2>&1", "exec gunicorn -b \"0:${PORT:-80}\" -w $(nproc) 2>&1"},
      {"A=1 B='x y' run", "A=1 B='x y' exec run"},
      {"cd app && migrate; serve 'a;b' \"c && d\" e\\;f # g; h", "cd app && migrate; exec serve 'a;b' \"c && d\" e\\;f # g; h"},
      {". ./env && serve", ". ./env && exec serve"},
  };
  static const char *const unchanged[] = {"exec a",    "a | b", "a & b", "a || b",      "(a; b)",  "while a; do b; done", "trap a EXIT; b",
                                          "a && cd b", "A=1",   "a;",    "a \"b; c",    "a `b;c`", "a $(b \")\"; c)",     ">log A=1 a",
                                          "{ a; b; }", "! a",   "",      "a && exit 0", "a &>log"};

  for (size_t i = 0; i < sizeof changed / sizeof *changed; i++) {
    char **argv = procfile_argv(changed[i][0]);
    assert_string_equal(argv[0], "/bin/sh");
    assert_string_equal(argv[1], "-c");
    assert_string_equal(argv[2], changed[i][1]);
    free_strings(argv, PROCFILE_ARGC);
  }
  for (size_t i = 0; i < sizeof unchanged / sizeof *unchanged; i++) {
    AUTO_FREE char *script = procfile_script(unchanged[i]);
    assert_string_equal(script, unchanged[i]);
  }
}

/* Layout never changes the processes, and adding `exec` twice changes nothing more. */
static void test_random_files(void **state) {
  (void)state;
  static const char *const layout[] = {"", " ", "\t", "  "}, *const endings[] = {"\n", "\r\n"};
  static const char symbols[] = "ab =;&|'\"\\$(){}#>:";

  for (unsigned seed = 1; seed <= 2000; seed++) {
    AUTO_BUF struct buf text = BUF_INIT(PROCFILE_MAX);
    AUTO_BUF struct buf expected = BUF_INIT(PROCFILE_MAX);
    unsigned random = seed, line = 1;
    for (int process = rand_r(&random) % 5; process > 0; process--, line++) {
      char command[16] = "x";
      for (size_t i = 1; i < sizeof command - 2; i++)
        command[i] = symbols[(size_t)rand_r(&random) % strlen(symbols)];
      command[sizeof command - 2] = 'y';

      const char *blank = layout[rand_r(&random) % 4], *ending = endings[rand_r(&random) % 2];
      for (; rand_r(&random) % 2; line++)
        buf_printf(&text, "%s# a: b%s", blank, ending);
      buf_printf(&text, "%sp%d:%s%s%s%s", blank, process, blank, command, blank, ending);
      buf_printf(&expected, "%u p%d=[%s]\n", line, process, command);

      AUTO_FREE char *once = procfile_script(command);
      AUTO_FREE char *twice = procfile_script(once);
      assert_string_equal(once, twice);
    }
    assert_parsed(buf_str(&text), text.len, buf_str(&expected));
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_processes), cmocka_unit_test(test_errors), cmocka_unit_test(test_exec),
                                     cmocka_unit_test(test_random_files)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
