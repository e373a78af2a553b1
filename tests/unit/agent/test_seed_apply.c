/* The changes of a seed reach a volume as a whole or not at all. */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cmocka.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/spec/rules/spec_files.h"
#include "orca-agent/volumes/seed_apply.h"
#include "orca-agent/volumes/seed_stage.h"
#include "orca-agent/volumes/seed_volume.h"
#include "tests/lib/folder.h"

static char volume[FOLDER_MAX], contents[FOLDER_MAX];
static struct err err;
static unsigned extra_mode, uid_offset; /* for all entries of a seed */
static bool container_owns;

static int begin(void **state) {
  (void)state;
  extra_mode = uid_offset = 0;
  container_owns = false;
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

static char *hash_of(const char *text) {
  uint8_t digest[32];
  char hex[65];
  crypto_sha256(text, strlen(text), digest);
  crypto_hex(digest, sizeof digest, hex);
  return xstrdup(hex);
}

/* word: "FOLDER/", "FILE=TEXT" or "LINK>TARGET"; "FILE=?" has damaged content, as on a failing disk. */
static void add_entry(Model__SeedOrder *order, const char *word) {
  size_t len = strcspn(word, "=>");
  Model__MountFile *file = pb_new(&model__mount_file__descriptor);
  PB_SET(file, folder, !word[len]);
  PB_SET(file, uid, geteuid() + uid_offset);
  PB_SET(file, gid, getegid());
  PB_SET(file, mode, (file->folder ? 0750u : 0640u) | extra_mode);
  file->path = xstrndup(word, len - (size_t)file->folder);
  file->link = word[len] == '>' ? xstrdup(word + len + 1) : NULL;
  if (word[len] == '=') {
    file->sha256 = hash_of(word + len + 1);
    folder_put_text(contents, file->sha256, word[len + 1] == '?' ? "" : word + len + 1);
  }
  spec_repeated_add(&order->base, "files", file);
}

/* If set, the next apply_as() is preceded by a sync request with these choices. */
static Model__SeedRequest *choices;

static void choose(const char *field, const char *path) {
  if (!choices)
    choices = pb_new(&model__seed_request__descriptor);

  if (path)
    spec_repeated_add(&choices->base, field, xstrdup(path));
  else
    PB_SET(choices, delete_files, true);
}

static void send_choices(int top, const Model__SeedOrder *order) {
  AUTO(seed_document_free) struct seed_document request = {.header = pb_new(&model__seed_state__descriptor)};
  choices->deployed = xstrdup(SPEC_SEED_INITIAL);
  PB_SET(choices, stored, true);
  request.header->request = TAKE(choices);
  request.header->digest = xstrdup(order->user->digest);
  for (size_t i = 0; i < order->n_files; i++) {
    struct seed_entry entry = seed_entry_from_proto(order->files[i]);
    seed_manifest_add(&request.files, &entry);
  }

  AUTO_BUF struct buf encoded = BUF_INIT(SEED_DOCUMENT_MAX);
  AUTO_CLOSE int fd = memfd_create("request", 0);
  assert_int_equal(seed_document_encode(&request, &encoded, &err), 0);
  assert_int_equal(pwrite(fd, encoded.data, encoded.len, 0), encoded.len);

  AUTO_JSON json_t *report = seed_stage(top, fd, &err);
  assert_non_null(report);
}

/* Replaces the C library's function, so that a test can interrupt an update at each rename. 0: never. */
static unsigned renames_until_failure;

int renameat(int oldfd, const char *old, int newfd, const char *new) {
  if (renames_until_failure && !--renames_until_failure) {
    errno = EIO;
    return -1;
  }
  return renameat2(oldfd, old, newfd, new, 0);
}

static enum seed_result apply_as(const char *service, int64_t revision_ms, const char *seed) {
  Model__SeedOrder *order = pb_new(&model__seed_order__descriptor);
  char *words = xasprintf("/ %s", seed), *rest;
  order->user = pb_new(&model__seed_user__descriptor);
  order->user->name = xstrdup(service);
  order->user->digest = hash_of(seed);
  PB_SET(order->user, revision_ms, revision_ms);
  folder_remove(contents);
  folder_make(contents);
  for (char *word = strtok_r(words, " ", &rest); word; word = strtok_r(NULL, " ", &rest))
    add_entry(order, word);
  if (container_owns)
    folder_put_text(contents, SEED_CONTAINER_OWNS, "");
  int top = open(volume, O_RDONLY | O_DIRECTORY), from = open(contents, O_RDONLY | O_DIRECTORY);
  if (choices)
    send_choices(top, order);
  enum seed_result result = seed_apply(top, from, order, &err);
  close(top);
  close(from);
  free(words);
  pb_free(order);
  if (result != SEED_FAILED)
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
  expect_conflict("a=2 e=2", "e is a directory with files");
  choose("delete_files", NULL);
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
  expect_conflict("a=2 d/ db=2", "a container has changed db");
  assert_int_equal(unlink(at("db")), 0);
  expect_conflict("a=2 d/ db=2", "a container has deleted db");
  folder_put_text(volume, "db", "1");
  folder_put_text(volume, "db-wal", "rows");
  expect_conflict("a=2 d/ db=2", "db is a database");
  folder_put_text(volume, "d/own", "mine");
  expect_conflict("a=2 d/ d/own=2 db=1", "a container has created d/own");
  expect_conflict("a=2 d=2 db=1", "d is a directory with files");
  assert_string_equal(text_of("a"), "1");
  assert_int_equal(apply("a=2 d/ d/own=mine db=1"), SEED_APPLIED);
  assert_string_equal(text_of("a"), "2");
}

static void test_content_without_a_state_is_never_overwritten(void **state) {
  (void)state;
  folder_put_text(volume, "a", "mine");
  folder_put_text(volume, SPEC_SEED_STATE, "\xff not a state");
  expect_conflict("a=1 b=1", "a container has created a");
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
  expect_conflict("d/ d/a=2", "a container has changed d");
  assert_int_equal(symlink(outside, at(SPEC_SEED_STATE ".d")), 0);
  choose("use_local", "d");
  assert_int_equal(apply("d/ d/a=2"), SEED_APPLIED);
  assert_string_equal(text_of("d/a"), "2");

  assert_int_equal(symlink(outside, at("outside")), 0);
  assert_string_equal(text_of("outside/a"), "1");
  assert_int_equal(unlink(at("outside/a")), 0);
  assert_int_equal(rmdir(outside), 0);
}

static void test_an_interrupted_update_is_completed_or_undone(void **state) {
  (void)state;
  assert_int_equal(apply("a=1 b=1 z=1"), SEED_APPLIED);
  assert_int_equal(apply("a=2 z=?"), SEED_FAILED);
  assert_string_equal(text_of("a"), "1");

  for (unsigned step = 2;; step++) {
    end(NULL);
    begin(NULL);
    assert_int_equal(apply_as("app", 1, "a=1 b=1 z=1"), SEED_APPLIED);

    renames_until_failure = step / 2;
    if (apply_as("app", 2, "a=2 b/ b/c=2 z=2") == SEED_APPLIED) {
      assert_true(step > 16);
      break;
    }

    bool back = step % 2;
    assert_int_equal(back ? apply_as("app", 1, "a=1 b=1 z=1") : apply_as("app", 2, "a=2 b/ b/c=2 z=2"), SEED_APPLIED);
    assert_string_equal(text_of("a"), back ? "1" : "2");
    assert_string_equal(text_of("b/c"), back ? "-" : "2");
    assert_string_equal(text_of("b"), back ? "1" : "-");
    assert_string_equal(text_of("z"), back ? "1" : "2");
  }
  renames_until_failure = 0;
}

static const char *seed_with(char content, char version, char out[16]) {
  if (content == '-')
    snprintf(out, 16, "v=%c", version);
  else
    snprintf(out, 16, "f=%c v=%c", content, version);
  return out;
}

/* '-' is a missing file. choice: none, delete, local or volume. Returns 0 for a conflict. */
static char expected_content(char base, char local, char container, char choice) {
  if (choice == 'v')
    return container;
  if (local == '-')
    return choice == 'd' && base == container ? '-' : container;
  if (choice == 'l' || container == base || container == local)
    return local;
  return local == base ? container : 0;
}

static void test_every_combination_of_changes_and_its_rollback(void **state) {
  (void)state;
  for (unsigned n = 0; n < 2 * 3 * 4 * 4; n++) {
    char base = "-1"[n % 2], local = "-12"[n / 2 % 3], container = "-123"[n / 6 % 4], choice = "ndlv"[n / 24], seed[16];
    end(NULL);
    begin(NULL);
    assert_int_equal(apply_as("app", 1, seed_with(base, '1', seed)), SEED_APPLIED);
    folder_put_text(volume, "f", (char[]){container, 0});
    if (container == '-')
      assert_int_equal(unlink(at("f")), 0);

    if (choice == 'd')
      choose("delete_files", NULL);
    else if (choice != 'n')
      choose(choice == 'l' ? "use_local" : "use_volume", "f");

    char expected = expected_content(base, local, container, choice);
    assert_int_equal(apply_as("app", 2, seed_with(local, '2', seed)) == SEED_CONFLICT, !expected);
    assert_int_equal(*text_of("f"), expected ? expected : container);
    assert_int_equal(*text_of("v"), expected ? '2' : '1');

    assert_int_equal(apply_as("app", 1, seed_with(base, '1', seed)), SEED_APPLIED);
    assert_int_equal(*text_of("f"), container);
    assert_int_equal(*text_of("v"), '1');
  }
}

static void test_old_contents_expire(void **state) {
  (void)state;
  char seed[16];
  for (int n = 0; n < 26; n++)
    assert_int_equal(apply(seed_with('-', (char)('a' + n), seed)), SEED_APPLIED);

  AUTO_CLOSE int top = open(volume, O_RDONLY);
  AUTO(seed_volume_close) struct seed_volume records = SEED_VOLUME_INIT;
  assert_int_equal(seed_volume_open(&records, top, &err), 0);

  AUTO_FREE char *first = hash_of("a");
  AUTO_FREE char *tenth_last = hash_of("p");
  assert_false(seed_volume_has(records.history, SEED_CONTENT_NAME(&records, "old", first)));
  assert_true(seed_volume_has(records.history, SEED_CONTENT_NAME(&records, "old", tenth_last)));
}

static void test_a_damaged_state_never_costs_a_containers_file(void **state) {
  (void)state;
  assert_int_equal(apply("a=1 d/ d/b=1 l>a"), SEED_APPLIED);
  folder_put_text(volume, "a", "mine");
  AUTO_BUF struct buf intact = BUF_INIT(SEED_DOCUMENT_MAX);
  assert_int_equal(file_read(at(SPEC_SEED_STATE), 0, &intact, &err), 0);

  unsigned seed = 1;
  for (size_t i = 0; i < intact.len; i++) {
    AUTO_FREE char *damaged = xmemdup(intact.data, intact.len);
    damaged[i] = (char)rand_r(&seed);
    folder_put(volume, SPEC_SEED_STATE, damaged, i % 5 ? intact.len : i);

    assert_int_not_equal(apply("a=2"), SEED_FAILED);
    assert_string_equal(text_of("a"), "mine");
  }
}

static void test_only_a_rollback_brings_older_files_back(void **state) {
  (void)state;
  static const struct {
    const char *service;
    int64_t revision_ms;
    const char *seed, *text;
  } starts[] = {{"a", 1, "f=1", "1"}, {"b", 1, "f=1", "1"}, {"a", 2, "f=2", "2"}, {"b", 1, "f=1", "2"}, {"job", 1, "f=1", "2"}, {"b", 2, "f=2", "2"},
                {"a", 1, "f=1", "1"}, {"b", 2, "f=2", "1"}, {"a", 3, "f=2", "2"}, {"a", 4, "f=3", "3"}, {"b", 5, "f=2", "3"}};
  for (size_t i = 0; i < sizeof starts / sizeof *starts; i++) {
    bool applied = strcmp(starts[i].seed + 2, starts[i].text) == 0;
    assert_int_equal(apply_as(starts[i].service, starts[i].revision_ms, starts[i].seed), applied ? SEED_APPLIED : SEED_SKIPPED);
    assert_string_equal(text_of("f"), starts[i].text);
  }
}

static void test_a_rollback_over_several_versions_restores_a_containers_files(void **state) {
  (void)state;
  assert_int_equal(apply_as("app", 1, "a=1 v=1"), SEED_APPLIED);
  assert_int_equal(apply_as("app", 2, "a=1 v=2"), SEED_APPLIED);
  folder_put_text(volume, "a", "mine");
  folder_put_text(volume, "config", "mine");
  choose("use_local", "a");
  assert_int_equal(apply_as("app", 3, "a=3 config=mine new=3 v=3"), SEED_APPLIED);

  assert_int_equal(apply_as("app", 1, "a=1 v=1"), SEED_APPLIED);
  assert_string_equal(text_of("a"), "mine");
  assert_string_equal(text_of("config"), "mine");
  assert_string_equal(text_of("new"), "-");
  assert_string_equal(text_of("v"), "1");
}

static void test_a_rollback_without_history_keeps_an_adopted_file(void **state) {
  (void)state;
  assert_int_equal(apply_as("app", 1, "v=1"), SEED_APPLIED);
  folder_put_text(volume, "config", "mine");
  assert_int_equal(apply_as("app", 2, "config=mine v=2"), SEED_APPLIED);
  assert_int_equal(apply_as("app", 3, "config=mine v=3"), SEED_APPLIED);
  folder_remove(at(SPEC_SEED_STATE ".d"));

  assert_int_equal(apply_as("app", 1, "v=1"), SEED_KEPT);
  assert_string_equal(text_of("config"), "mine");
}

static void test_write_access_is_removed_only_on_request(void **state) {
  (void)state;
  extra_mode = 0007;
  enum seed_result first = apply("d/ v=1");
  extra_mode = 0;
  assert_int_equal(first, SEED_APPLIED);

  assert_int_equal(apply("d/ v=2"), SEED_APPLIED);
  assert_int_equal(mode_of("d"), 0757);
  assert_int_equal(mode_of("v"), 0642);

  choose("use_local", "d");
  assert_int_equal(apply("d/ v=3"), SEED_APPLIED);
  assert_int_equal(mode_of("d"), 0750);
}

static void test_a_common_file_name_is_no_database(void **state) {
  (void)state;
  assert_int_equal(apply("CURRENT=1 node.lock=1 v=1"), SEED_APPLIED);
  assert_int_equal(apply("CURRENT=1 node.lock=1 v=2"), SEED_APPLIED);

  folder_put_text(volume, "CURRENT", "MANIFEST-000004");
  expect_conflict("CURRENT=1 node.lock=1 v=3", ". is a database");
}

static void test_records_disclose_no_name_or_content(void **state) {
  (void)state;
  assert_int_equal(apply_as("app", 1, "dump=secret secret=secret2"), SEED_APPLIED);
  choose("delete_files", NULL);
  assert_int_equal(apply_as("app", 2, "secret=2"), SEED_APPLIED);

  glob_t records;
  AUTO_FREE char *hash = hash_of("secret");
  assert_int_equal(glob(at(SPEC_SEED_STATE "{,.key,.d/*}"), GLOB_BRACE, NULL, &records), 0);
  assert_int_equal(records.gl_pathc, 6);

  for (size_t i = 0; i < records.gl_pathc; i++) {
    char content[4096];
    AUTO_CLOSE int fd = open(records.gl_pathv[i], O_RDONLY);
    ssize_t size = read(fd, content, sizeof content);
    assert_true(size > 0);
    assert_null(memmem(content, (size_t)size, "secret", 6));
    assert_null(strstr(records.gl_pathv[i], hash));
  }
  globfree(&records);
}

static void test_abandoned_uploads_expire(void **state) {
  (void)state;
  assert_int_equal(apply("v=1"), SEED_APPLIED);
  assert_int_equal(apply("v=2"), SEED_APPLIED);
  folder_put_text(volume, SPEC_SEED_STATE ".d/new.old", "1");
  folder_put_text(volume, SPEC_SEED_STATE ".d/new.recent", "1");
  assert_int_equal(utimensat(AT_FDCWD, at(SPEC_SEED_STATE ".d/new.old"), (struct timespec[2]){{0}}, 0), 0);

  assert_int_equal(apply("v=3"), SEED_APPLIED);
  assert_string_equal(text_of(SPEC_SEED_STATE ".d/new.old"), "-");
  assert_string_equal(text_of(SPEC_SEED_STATE ".d/new.recent"), "1");
}

static void test_choices_apply_to_a_retry_but_not_to_a_later_deploy(void **state) {
  (void)state;
  assert_int_equal(apply_as("job", 1, "a=1 b=1"), SEED_APPLIED);
  folder_put_text(volume, "a", "mine");
  choose("use_local", "a");
  choose("delete_files", NULL);

  for (int attempt = 0; attempt < 3; attempt++) {
    assert_int_equal(apply_as("job", 2, "a=2"), SEED_APPLIED);
    assert_string_equal(text_of("a"), "2");
    assert_string_equal(text_of("b"), "-");

    assert_int_equal(apply_as("job", 1, "a=1 b=1"), SEED_APPLIED);
    assert_string_equal(text_of("a"), "mine");
    assert_string_equal(text_of("b"), "1");
  }
  assert_int_equal(apply_as("job", 3, "a=2"), SEED_CONFLICT);
}

static void test_a_rollback_skips_the_files_of_an_intermediate_version(void **state) {
  (void)state;
  assert_int_equal(apply_as("app", 1, "d/ d/f=1"), SEED_APPLIED);
  assert_int_equal(apply_as("app", 2, "d/ d/f=2 d/g=2"), SEED_APPLIED);
  folder_put_text(volume, "d/own", "mine");
  choose("use_local", "d");
  assert_int_equal(apply_as("app", 3, "d=3"), SEED_APPLIED);

  assert_int_equal(apply_as("app", 1, "d/ d/f=1"), SEED_APPLIED);
  assert_string_equal(text_of("d/f"), "1");
  assert_string_equal(text_of("d/g"), "-");
  assert_string_equal(text_of("d/own"), "mine");
}

static void test_another_checkouts_owner_costs_no_read_access(void **state) {
  (void)state;
  extra_mode = 0105;
  assert_int_equal(apply("v=1"), SEED_APPLIED);

  extra_mode = 0100;
  uid_offset = 1000;
  assert_int_equal(apply("v=2"), SEED_APPLIED);
  assert_int_equal(mode_of("v"), 0745);
}

static void test_files_without_owners_follow_the_containers_user(void **state) {
  (void)state;
  if (geteuid() != 0)
    skip(); /* needs chown */
  container_owns = true;
  assert_int_equal(apply("a=1 v=1"), SEED_APPLIED);

  uid_offset = 1000;
  assert_int_equal(apply("a=1 v=2"), SEED_APPLIED);
  for (const char *name = "av"; *name; name++) {
    struct stat st;
    assert_int_equal(stat(at((char[]){*name, 0}), &st), 0);
    assert_int_equal(st.st_uid, 1000);
  }
}

static void test_a_superseded_seed_only_fills_an_empty_volume(void **state) {
  (void)state;
  assert_int_equal(apply_as("b", SEED_SUPERSEDED, "f=0"), SEED_APPLIED);
  assert_int_equal(apply_as("b", 1, "f=1"), SEED_APPLIED);
  assert_int_equal(apply_as("a", 3, "f=3"), SEED_APPLIED);

  assert_int_equal(apply_as("b", SEED_SUPERSEDED, "f=2"), SEED_SKIPPED);
  assert_string_equal(text_of("f"), "3");
}

static void test_a_database_keeps_its_configuration(void **state) {
  (void)state;
  assert_int_equal(apply("pg/ pg/PG_VERSION=15 pg/a.conf=1 pg/b.conf=1 v=1"), SEED_APPLIED);
  choose("delete_files", NULL);
  choose("use_local", "pg");
  choose("use_local", "pg/b.conf");

  assert_int_equal(apply("pg/"), SEED_APPLIED);
  assert_string_equal(text_of("pg/a.conf"), "1");
  assert_string_equal(text_of("pg/b.conf"), "-");
  assert_string_equal(text_of("v"), "-");
}

static void test_local_bytecode_wins_and_other_cache_files_conflict(void **state) {
  (void)state;
  assert_int_equal(apply("__pycache__/ __pycache__/a.pyc=1 __pycache__/b.pyc=1 __pycache__/c=1"), SEED_APPLIED);
  folder_put_text(volume, "__pycache__/a.pyc", "+");
  folder_put_text(volume, "__pycache__/b.pyc", "+");
  folder_put_text(volume, "__pycache__/c", "+");

  assert_int_equal(apply("__pycache__/ __pycache__/a.pyc=2 __pycache__/b.pyc=1 __pycache__/c=2"), SEED_CONFLICT);
  assert_int_equal(apply("__pycache__/ __pycache__/a.pyc=2 __pycache__/b.pyc=1 __pycache__/c=1"), SEED_APPLIED);
  assert_string_equal(text_of("__pycache__/a.pyc"), "2");
  assert_string_equal(text_of("__pycache__/b.pyc"), "+");
}

static void test_a_rollback_that_cannot_write_does_not_block_the_start(void **state) {
  (void)state;
  assert_int_equal(apply_as("app", 1, "a=1"), SEED_APPLIED);
  assert_int_equal(apply_as("app", 2, "a=2"), SEED_APPLIED);

  renames_until_failure = 1;
  assert_int_equal(apply_as("app", 1, "a=1"), SEED_CONFLICT);
  assert_string_equal(text_of("a"), "2");
}

static void test_a_failed_update_releases_its_copies(void **state) {
  (void)state;
  assert_int_equal(apply("a=1 b=2"), SEED_APPLIED);

  renames_until_failure = 5; /* after two staged files, the past version, and the copy of a */
  assert_int_equal(apply("a=3 b=4"), SEED_FAILED);
  glob_t found;
  assert_int_equal(glob(at(SPEC_SEED_STATE ".d/old.*"), 0, NULL, &found), GLOB_NOMATCH);
  assert_string_equal(text_of("a"), "1");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void) {
  const struct CMUnitTest tests[] = {TEST(test_an_empty_seed_leaves_the_volume_empty),
                                     TEST(test_changes_leave_what_containers_have_added),
                                     TEST(test_a_conflict_changes_nothing),
                                     TEST(test_content_without_a_state_is_never_overwritten),
                                     TEST(test_no_link_is_followed),
                                     TEST(test_every_combination_of_changes_and_its_rollback),
                                     TEST(test_a_rollback_over_several_versions_restores_a_containers_files),
                                     TEST(test_a_rollback_without_history_keeps_an_adopted_file),
                                     TEST(test_write_access_is_removed_only_on_request),
                                     TEST(test_a_common_file_name_is_no_database),
                                     TEST(test_records_disclose_no_name_or_content),
                                     TEST(test_abandoned_uploads_expire),
                                     TEST(test_old_contents_expire),
                                     TEST(test_local_bytecode_wins_and_other_cache_files_conflict),
                                     TEST(test_a_rollback_that_cannot_write_does_not_block_the_start),
                                     TEST(test_a_failed_update_releases_its_copies),
                                     TEST(test_a_database_keeps_its_configuration),
                                     TEST(test_choices_apply_to_a_retry_but_not_to_a_later_deploy),
                                     TEST(test_a_rollback_skips_the_files_of_an_intermediate_version),
                                     TEST(test_another_checkouts_owner_costs_no_read_access),
                                     TEST(test_files_without_owners_follow_the_containers_user),
                                     TEST(test_a_superseded_seed_only_fills_an_empty_volume),
                                     TEST(test_a_damaged_state_never_costs_a_containers_file),
                                     TEST(test_an_interrupted_update_is_completed_or_undone),
                                     TEST(test_only_a_rollback_brings_older_files_back)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
