/* What the agent makes of the program nft: its rules, its errors, its absence. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "orca-agent/balancer/balancer_rules.h"
#include "orca-agent/network/nftables.h"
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

struct outcome {
  bool has_ended;
  char output[100];
  struct err err;
};

static void on_ended(void *arg, const char *output, const struct err *err) {
  struct outcome *outcome = arg;
  outcome->has_ended = true;
  snprintf(outcome->output, sizeof outcome->output, "%s", output);
  if (err)
    outcome->err = *err;
}

static struct outcome call_nft(typeof(nftables_run) *start, const char *commands) {
  struct loop *loop = loop_new(NULL, NULL);
  struct nftables_call call = {0};
  struct outcome outcome = {0};

  start(&call, loop, commands, on_ended, &outcome);
  assert_true(nftables_is_busy(&call));
  assert_false(outcome.has_ended);

  while (!outcome.has_ended)
    assert_int_equal(loop_once(loop, -1, NULL), 0);
  assert_false(nftables_is_busy(&call));
  loop_free(loop);
  return outcome;
}

static void test_run(void **state) {
  assert_string_equal(call_nft(nftables_run, "add table ip x\n").err.msg, "nft not found on this node: install the package nftables");

  put_nft(*state, "#!/bin/sh\nread -r line && [ \"$*$line\" = '--stateless -f -add table ip x' ]\n");
  assert_int_equal(call_nft(nftables_run, "add table ip x\n").err.code, ERR_NONE);

  put_nft(*state, "#!/bin/sh\necho '/dev/stdin:1:1-3: Error: syntax error' >&2\necho 'ad table' >&2\nexit 1\n");
  assert_string_equal(call_nft(nftables_run, "ad table ip x\n").err.msg, "nft: /dev/stdin:1:1-3: Error: syntax error");
}

static void test_list(void **state) {
  put_nft(*state, "#!/bin/sh\necho '# Warning' >&2\nread -r line && echo \"$line\"\n");
  assert_string_equal(call_nft(nftables_list, "list table ip x\n").output, "list table ip x\n");

  put_nft(*state, "#!/bin/sh\necho half\nexit 1\n");
  struct outcome failed = call_nft(nftables_list, "list table ip x\n");
  assert_string_equal(failed.output, "");
  assert_int_equal(failed.err.code, ERR_INTERNAL);
}

static void test_a_hung_nft_holds_nothing_up(void **state) {
  struct loop *loop = loop_new(NULL, NULL);
  struct nftables_call call = {0};
  struct outcome outcome = {0};
  put_nft(*state, "#!/bin/sh\nwhile :; do :; done\n");

  nftables_run(&call, loop, "add table ip x\n", on_ended, &outcome);
  assert_int_equal(loop_once(loop, 0, NULL), 0);
  assert_true(nftables_is_busy(&call));

  nftables_cancel(&call);
  assert_int_equal(loop_once(loop, 0, NULL), 0);
  assert_false(nftables_is_busy(&call) || outcome.has_ended);
  loop_free(loop);
}

/* Runs the nft commands, and returns whether the test table still matches its expected summary. */
static bool matches_after(const char *commands, const struct table_summary *expected) {
  struct table_summary found;
  assert_string_equal(call_nft(nftables_run, commands).err.msg, "");
  assert_true(nftables_summarize("t", BALANCER_MAP, &found));
  return table_summary_matches(expected, &found);
}

static void test_summary_of_a_real_table(void **state) {
  (void)state;
  if (unshare(CLONE_NEWNET) < 0 || call_nft(nftables_list, "list tables\n").err.code != ERR_NONE) {
    print_message("needs root, nft and network namespaces\n");
    skip();
  }

  static const uint32_t endpoints[] = {0x0a4101fe, 0x0a4201fe};
  struct balanced_service services[100]; /* enough for a dump in several parts */
  struct balanced wanted = {.range = {0x0a408000, 17}, .list = services, .count = sizeof services / sizeof *services};
  for (uint32_t i = 0; i < wanted.count; i++)
    services[i] = (struct balanced_service){.address = 0x0a408001 + i, .endpoints = endpoints, .count = 2, .by_role = i % 2};

  AUTO_BUF struct buf commands = BUF_INIT(1 << 20);
  balancer_write_all(&(struct balancer_table){.name = "t", .bridges = "orca-0a41*", .masquerades = true}, &wanted, &commands);
  struct table_summary expected = table_summary_of(buf_str(&commands));

  static const char *const damage[] = {"flush chain ip t to-10.64.128.1\n", "flush map ip t services\n", "flush table ip t\n", "delete table ip t\n"};
  for (size_t i = 0; i < sizeof damage / sizeof *damage; i++) {
    assert_true(matches_after(buf_str(&commands), &expected));
    assert_false(matches_after(damage[i], &expected));
  }

  assert_true(matches_after(buf_str(&commands), &expected));
  assert_true(nftables_summarize("t", BALANCER_MAP, &expected));
  assert_true(matches_after("add table ip other\nadd chain ip other c\nadd rule ip other c accept\n", &expected));
  assert_false(matches_after("flush chain ip t forward\nadd rule ip t forward accept\n", &expected));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(test_run, begin, end), cmocka_unit_test_setup_teardown(test_list, begin, end),
      cmocka_unit_test_setup_teardown(test_a_hung_nft_holds_nothing_up, begin, end),
      cmocka_unit_test(test_summary_of_a_real_table), /* last: it leaves the process in another network namespace */
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
