/* What the agent makes of the program nft: its rules, its errors, its absence. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "orca-agent/network/nftables.h"
#include "orca-agent/network/rules_reader.h"
#include "tests/lib/folder.h"

struct place {
  char dir[FOLDER_MAX], before[1024];
};

static void put_nft(const struct place *place, const char *script) {
  char path[FOLDER_MAX + 8];
  folder_put_text(place->dir, "nft", script);
  snprintf(path, sizeof path, "%s/nft", place->dir);
  assert_int_equal(chmod(path, 0755), 0);
}

/* Only the folder's programs are found, and those of the shell. */
static int begin(void **state) {
  static struct place place;
  folder_make(place.dir);
  snprintf(place.before, sizeof place.before, "%s", getenv("PATH"));
  setenv("PATH", place.dir, 1);
  *state = &place;
  return 0;
}

static int end(void **state) {
  const struct place *place = *state;
  setenv("PATH", place->before, 1);
  folder_remove(place->dir);
  return 0;
}

static void test_run(void **state) {
  struct err err = {0};
  assert_int_equal(nftables_run(NULL, "add table ip x\n", &err), -1);
  assert_string_equal(err.msg, "nft not found on this node: install the package nftables");
  put_nft(*state, "#!/bin/sh\nread -r line && [ \"$*$line\" = '-f -add table ip x' ]\n");
  assert_int_equal(nftables_run(NULL, "add table ip x\n", &err), 0);
  put_nft(*state, "#!/bin/sh\necho '/dev/stdin:1:1-3: Error: syntax error' >&2\necho 'ad table' >&2\nexit 1\n");
  assert_int_equal(nftables_run(NULL, "ad table ip x\n", &err), -1);
  assert_string_equal(err.msg, "nft: /dev/stdin:1:1-3: Error: syntax error");
}

static void test_list(void **state) {
  struct err err = {0};
  struct buf rules = BUF_INIT(1 << 20);
  put_nft(*state, "#!/bin/sh\necho \"$*\"\n");
  assert_int_equal(nftables_list(NULL, "table ip x", &rules, &err), 1);
  assert_string_equal(buf_str(&rules), "--stateless list table ip x\n");
  buf_reset(&rules);
  put_nft(*state, "#!/bin/sh\necho 'Error: No such file or directory' >&2\nexit 1\n");
  assert_int_equal(nftables_list(NULL, "table ip x", &rules, &err), 0);
  put_nft(*state, "#!/bin/sh\necho 'Operation not permitted (you must be root)' >&2\nexit 1\n");
  assert_int_equal(nftables_list(NULL, "table ip x", &rules, &err), -1);
  assert_string_equal(err.msg, "nft: Operation not permitted (you must be root)");
  buf_free(&rules);
}

struct heard {
  struct loop *loop;
  char text[100];
};

static void on_rules(void *arg, const char *rules) {
  struct heard *heard = arg;
  snprintf(heard->text, sizeof heard->text, "%s", rules);
  loop_stop(heard->loop);
}

static void test_reader(void **state) {
  struct err err;
  struct heard heard = {.loop = loop_new(NULL, &err), .text = "nothing"};
  struct rules_reader reader = {.loop = heard.loop, .done = on_rules, .arg = &heard};
  assert_int_equal(rules_reader_start(&reader, "list table ip x\n", &err), -1);
  put_nft(*state, "#!/bin/sh\nwhile :; do :; done\n");
  assert_int_equal(rules_reader_start(&reader, "list table ip x\n", &err), 0);
  assert_true(reader.nft.running);
  rules_reader_cancel(&reader);
  assert_string_equal(heard.text, "nothing");
  put_nft(*state, "#!/bin/sh\nread -r line && echo \"$line\"\n");
  assert_int_equal(rules_reader_start(&reader, "list table ip x\n", &err), 0);
  assert_int_equal(loop_run(heard.loop, &err), 0);
  assert_string_equal(heard.text, "list table ip x\n");
  assert_false(reader.nft.running);
  loop_free(heard.loop);
}

static void test_reader_fails(void **state) {
  struct err err;
  struct heard heard = {.loop = loop_new(NULL, &err), .text = "nothing"};
  struct rules_reader reader = {.loop = heard.loop, .done = on_rules, .arg = &heard};
  put_nft(*state, "#!/bin/sh\necho half\nexit 1\n");
  assert_int_equal(rules_reader_start(&reader, "list table ip x\n", &err), 0);
  assert_int_equal(loop_run(heard.loop, &err), 0);
  assert_string_equal(heard.text, "");
  loop_free(heard.loop);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(test_run, begin, end),
      cmocka_unit_test_setup_teardown(test_list, begin, end),
      cmocka_unit_test_setup_teardown(test_reader, begin, end),
      cmocka_unit_test_setup_teardown(test_reader_fails, begin, end),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
