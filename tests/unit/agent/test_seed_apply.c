/* The changes of a seed reach a volume as a whole or not at all. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cmocka.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/spec/rules/spec_files.h"
#include "orca-agent/volumes/seed_apply.h"
#include "tests/lib/folder.h"

static char volume[FOLDER_MAX], contents[FOLDER_MAX];
static struct err err;

static int begin(void **state) {
  (void)state;
  folder_make(volume);
  folder_make(contents);
  return 0;
}

static int end(void **state) {
  (void)state;
  folder_remove(volume);
  folder_remove(contents);
  return 0;
}

static const char *at(const char *path) {
  static char whole[256];
  snprintf(whole, sizeof whole, "%s/%s", volume, path);
  return whole;
}

/* "-": there is no such file. */
static const char *text_of(const char *path) {
  static char text[64];
  return file_read_start(at(path), text, sizeof text) < 0 ? "-" : text;
}

/* word: "FOLDER/", "FILE=TEXT" or "LINK>TARGET"; "FILE=?" lacks its content, as on a failing disk. */
static void add_entry(Model__SeedOrder *order, const char *word) {
  size_t len = strcspn(word, "=>");
  Model__MountFile *file = pb_new(&model__mount_file__descriptor);
  char name[24], hex[65];
  uint8_t digest[32];
  PB_SET(file, folder, !word[len]);
  PB_SET(file, uid, geteuid());
  PB_SET(file, gid, getegid());
  PB_SET(file, mode, file->folder ? 0750 : 0640);
  file->path = xstrndup(word, len - (size_t)file->folder);
  file->link = word[len] == '>' ? xstrdup(word + len + 1) : NULL;
  if (word[len] == '=') {
    snprintf(name, sizeof name, "%zu", word[len + 1] == '?' ? 999 : order->n_files);
    folder_put_text(contents, name, word + len + 1);
    crypto_sha256(word + len + 1, strlen(word + len + 1), digest);
    crypto_hex(digest, sizeof digest, hex);
    file->sha256 = xstrdup(hex);
  }
  spec_repeated_add(&order->base, "files", file);
}

static enum seed_result apply_as(const char *service, int64_t revision_ms, const char *seed) {
  Model__SeedOrder *order = pb_new(&model__seed_order__descriptor);
  char *words = xasprintf("/ %s", seed), *rest;
  order->user = pb_new(&model__seed_user__descriptor);
  order->user->name = xstrdup(service);
  order->user->digest = xstrdup(words);
  PB_SET(order->user, revision_ms, revision_ms);
  folder_remove(contents);
  folder_make(contents);
  for (char *word = strtok_r(words, " ", &rest); word; word = strtok_r(NULL, " ", &rest))
    add_entry(order, word);
  int top = open(volume, O_RDONLY | O_DIRECTORY), from = open(contents, O_RDONLY | O_DIRECTORY);
  enum seed_result result = seed_apply(top, from, order, &err);
  close(top);
  close(from);
  free(words);
  pb_free(order);
  assert_int_equal(access(at(SPEC_SEED_STATE ".new"), F_OK), -1);
  return result;
}

static enum seed_result apply(const char *seed) {
  static int64_t clock_ms;
  return apply_as("app", ++clock_ms, seed);
}

static void expect_conflict(const char *seed, const char *why) {
  assert_int_equal(apply(seed), SEED_CONFLICT);
  assert_string_equal(err.msg, why);
}

static unsigned mode_of(const char *path) {
  struct stat st;
  assert_int_equal(lstat(at(path), &st), 0);
  return st.st_mode & 07777;
}

static void test_an_empty_seed_leaves_the_volume_empty(void **state) {
  (void)state;
  assert_int_equal(apply(""), SEED_APPLIED);
  assert_int_equal(mode_of(""), 0750);
  assert_string_equal(text_of(SPEC_SEED_STATE), "-");
  folder_put_text(volume, "PG_VERSION", "15");
  assert_int_equal(chmod(volume, 0700), 0);
  assert_int_equal(apply(""), SEED_APPLIED);
  assert_int_equal(mode_of(""), 0700);
}

static void test_changes_leave_what_containers_have_added(void **state) {
  (void)state;
  assert_int_equal(apply("a=1 b=1 d/ d/c=1 e/ e/f=1 g=1 l>a"), SEED_APPLIED);
  folder_put_text(volume, "d/own", "mine");
  assert_int_equal(chmod(at("a"), 0600), 0);
  assert_int_equal(apply("a=2 e=2 g/ g/h=2 l>g/h"), SEED_APPLIED);
  static const char *const expected[][2] = {{"a", "2"}, {"b", "-"}, {"d/c", "-"}, {"d/own", "mine"}, {"e", "2"}, {"l", "2"}};
  for (size_t i = 0; i < sizeof expected / sizeof *expected; i++)
    assert_string_equal(text_of(expected[i][0]), expected[i][1]);
  assert_int_equal(mode_of("a"), 0600);
  assert_int_equal(mode_of("e"), 0640);
  assert_int_equal(mode_of(SPEC_SEED_STATE), 0600);
}

static void test_a_conflict_changes_nothing(void **state) {
  (void)state;
  assert_int_equal(apply("a=1 d/ db=1"), SEED_APPLIED);
  folder_put_text(volume, "db", "written");
  assert_int_equal(apply("a=1 d/ db=1"), SEED_APPLIED); /* the same seed */
  expect_conflict("a=2 d/ db=1", "a container has changed db");
  expect_conflict("a=2 d/", "a container has changed db");
  assert_int_equal(unlink(at("db")), 0);
  expect_conflict("a=2 d/ db=1", "a container has removed db");
  folder_put_text(volume, "db", "1");
  folder_put_text(volume, "db-wal", "rows");
  expect_conflict("a=2 d/ db=2", "a container has changed db");
  folder_put_text(volume, "d/own", "mine");
  expect_conflict("a=2 d/ d/own=2 db=1", "a container has made its own d/own");
  expect_conflict("a=2 d=2 db=1", "a container has made its own d");
  assert_string_equal(text_of("a"), "1");
  assert_int_equal(apply("a=2 d/ d/own=mine db=1"), SEED_APPLIED);
  assert_string_equal(text_of("a"), "2");
}

static void test_content_without_a_state_is_never_overwritten(void **state) {
  (void)state;
  folder_put_text(volume, "a", "mine");
  folder_put_text(volume, SPEC_SEED_STATE, "\xff not a state");
  expect_conflict("a=1 b=1", "a container has made its own a");
  assert_string_equal(text_of("b"), "-");
}

static void test_no_link_is_followed(void **state) {
  (void)state;
  char outside[FOLDER_MAX];
  folder_make(outside);
  folder_put_text(outside, "a", "1");
  assert_int_equal(apply("d/ d/a=1"), SEED_APPLIED);
  folder_remove(at("d"));
  assert_int_equal(symlink(outside, at("d")), 0);
  expect_conflict("d/ d/a=2", "a container has removed d/a");
  assert_int_equal(apply("b=1"), SEED_APPLIED);
  assert_int_equal(apply("b=1 d/a=2"), SEED_FAILED);
  assert_string_equal(text_of("d/a"), "1");
  folder_remove(outside);
}

static void test_an_interrupted_update_is_completed_or_undone(void **state) {
  (void)state;
  assert_int_equal(apply("a=1 b=1 z=1"), SEED_APPLIED);
  assert_int_equal(apply("a=2 z=?"), SEED_FAILED);
  assert_string_equal(text_of("a"), "1");
  folder_put_text(volume, "own", "a file where the seed has a folder that it does not list");
  assert_int_equal(apply("a=2 c=2 own/x=2 z=2"), SEED_FAILED);
  assert_string_equal(text_of("a"), "2");
  assert_string_equal(text_of("z"), "1");
  assert_int_equal(apply("a=1 b=1 z=1"), SEED_APPLIED);
  assert_string_equal(text_of("a"), "1");
  assert_string_equal(text_of("b"), "1");
  assert_string_equal(text_of("c"), "-");
}

static void test_only_a_rollback_brings_older_files_back(void **state) {
  (void)state;
  static const struct {
    const char *service;
    int64_t revision_ms;
    const char *seed, *text;
  } starts[] = {{"a", 1, "f=1", "1"}, {"b", 1, "f=1", "1"}, {"a", 2, "f=2", "2"}, {"b", 1, "f=1", "2"}, {"job", 1, "f=1", "2"},
                {"b", 2, "f=2", "2"}, {"a", 1, "f=1", "1"}, {"b", 2, "f=2", "1"}, {"a", 3, "f=2", "2"}};
  for (size_t i = 0; i < sizeof starts / sizeof *starts; i++) {
    bool applied = strcmp(starts[i].seed + 2, starts[i].text) == 0;
    assert_int_equal(apply_as(starts[i].service, starts[i].revision_ms, starts[i].seed), applied ? SEED_APPLIED : SEED_SKIPPED);
    assert_string_equal(text_of("f"), starts[i].text);
  }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void) {
  const struct CMUnitTest tests[] = {TEST(test_an_empty_seed_leaves_the_volume_empty),
                                     TEST(test_changes_leave_what_containers_have_added),
                                     TEST(test_a_conflict_changes_nothing),
                                     TEST(test_content_without_a_state_is_never_overwritten),
                                     TEST(test_no_link_is_followed),
                                     TEST(test_an_interrupted_update_is_completed_or_undone),
                                     TEST(test_only_a_rollback_brings_older_files_back)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
