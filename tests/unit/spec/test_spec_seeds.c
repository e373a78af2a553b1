/* Which files the specs get for seeds and mounts. */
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

#include "common/bus/pb.h"
#include "common/file_source.h"
#include "common/spec/rules/spec_files.h"
#include "tests/lib/folder.h"
#include "tests/unit/spec/faults.h"

#define SERVICE(name) "[[service]]\nname = \"" name "\"\nimage = \"i:1\"\n"
#define SEED(folder) "[[service.volumes]]\nsource = \"v\"\ntarget = \"/v\"\nseed = \"" folder "\"\n"

static char root[FOLDER_MAX];
static struct spec_set set;

static int begin(void **state) {
  (void)state;
  folder_make(root);
  return 0;
}

static int end(void **state) {
  (void)state;
  spec_set_free(&set);
  folder_remove(root);
  return 0;
}

static const char *in_root(const char *path) {
  static char whole[256];
  snprintf(whole, sizeof whole, "%s/%s", root, path);
  return whole;
}

/* fault: a part of the faults; "": there are none. */
static void read_text(const char *text, const char *fault) {
  struct spec_faults faults = {0};
  struct buf said = BUF_INIT(65536);
  struct err err;
  spec_set_free(&set);
  folder_put_text(root, "services/shop/service.toml", text);
  spec_read_infra(root, &set, &faults, &err);
  print_faults(&faults, &said);
  if (!*fault || !strstr(buf_str(&said), fault))
    assert_string_equal(buf_str(&said), fault);
  for (size_t i = 0; i < set.service_count; i++)
    assert_int_equal(spec_check_stored(set.services[i], &err), 0);
  buf_free(&said);
  spec_faults_free(&faults);
}

static const Model__Volume *first_volume(void) {
  return set.services[0]->volumes[0];
}

static void test_settings_are_listed_with_owners_and_links(void **state) {
  (void)state;
  folder_put_text(root, "config/a.conf", "A");
  folder_put_text(root, "config/" SPEC_SEED_STATE, "of a volume");
  assert_int_equal(chmod(in_root("config/a.conf"), 0640), 0);
  assert_int_equal(mkdir(in_root("config/empty"), 0700), 0);
  assert_int_equal(symlink("/etc", in_root("config/link")), 0);
  read_text(SERVICE("a") SEED("./config"), "");
  Model__MountFile *const *files = first_volume()->seed_files;
  assert_int_equal(first_volume()->n_seed_files, 4);
  assert_true(files[0]->folder && !files[0]->path && files[0]->has_uid);
  assert_int_equal(files[1]->mode, 0640);
  assert_int_equal(files[1]->uid, geteuid());
  assert_true(files[2]->folder);
  assert_string_equal(files[3]->link, "/etc");
  assert_true(spec_mounts_file(set.services[0], files[1]->sha256));
}

static void test_data_stays_on_the_disk(void **state) {
  (void)state;
  static const struct {
    const char *folder, *file, *content;
    size_t len;
    const char *why; /* NULL: it is stored */
  } cases[] = {{"a", "notes", "SQLite format 3\0", 16, "notes is not text"},
               {"b", "app.db", "text", 4, "it has app.db"},
               {"c", "acme.json", "{}", 2, "it has acme.json"},
               {"certs", "a.pem", "-----BEGIN PRIVATE KEY-----", 27, "a.pem has a private key"},
               {"app", ".env", "A=1", 3, "it has .env"},
               {"site", ".env.production", "A=1", 3, "it has .env.production"},
               {"my-data", "old.txt", "x", 1, "its name says so"},
               {"metadata", "old.txt", "x", 1, NULL},
               {"uploads", ".gitkeep", "", 0, NULL},
               {"d", "photo.JPG", "\0", 1, "it has pictures or programs, and no text"},
               {"d", "index.html", "<p>", 3, NULL}};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    char path[64], text[200];
    snprintf(path, sizeof path, "%s/%s", cases[i].folder, cases[i].file);
    snprintf(text, sizeof text, SERVICE("a") SEED("%s"), cases[i].folder);
    folder_put(root, path, cases[i].content, cases[i].len);
    read_text(text, "");
    assert_int_equal(spec_seed_is_streamed(first_volume()), cases[i].why != NULL);
    assert_int_equal(set.seed_count, 1);
    assert_int_equal(set.file_count == 0, cases[i].why != NULL);
  }
}

static void test_data_that_changes_or_goes_makes_no_revision(void **state) {
  (void)state;
  char first[65], later[65];
  folder_put_text(root, "data/a", "1");
  read_text(SERVICE("a") SEED("data"), "");
  spec_hash(set.services[0], first);
  folder_put_text(root, "data/b", "2");
  read_text(SERVICE("a") SEED("data"), "");
  spec_hash(set.services[0], later);
  assert_string_equal(first, later);
  folder_remove(in_root("data"));
  read_text(SERVICE("a") SEED("data"), "");
  spec_hash(set.services[0], later);
  assert_true(spec_seed_is_absent(first_volume()));
  assert_string_equal(first, later);
}

static void test_a_volume_has_one_seed(void **state) {
  (void)state;
  folder_put_text(root, "one/a", "1");
  read_text(SERVICE("a") "volumes = [\"v:/v\", \"v:/w\"]\n" SERVICE("b") SEED("one") SERVICE("c") SEED("./one/"), "");
  assert_int_equal(first_volume()->n_seed_files, 2);
  assert_string_equal(set.services[0]->volumes[1]->seed, "one");
  read_text(SERVICE("a") SEED("one") SERVICE("b") SEED("two"), "volume v has a different seed in a");
  read_text(SERVICE("a") SEED("one") SERVICE("b") "project = \"other\"\n" SEED("two"), "");
  read_text(SERVICE("a") SEED("one") "shared = true\n", "cannot be combined with `driver`");
  read_text(SERVICE("a") SEED("one/a"), "is not a directory");
  read_text(SERVICE("a") SEED("../one"), "must not point outside");
  read_text(SERVICE("a") SEED("one") "subpath = \"a/../..\"\n", "empty, . or .. path segments");
  assert_int_equal(symlink("/etc", in_root("link")), 0);
  read_text(SERVICE("a") SEED("link"), "is a symbolic link");
  read_text(SERVICE("a") SEED("link/ssl"), "contains a symbolic link");
}

static void test_mounts_have_parts_links_and_empty_folders(void **state) {
  (void)state;
  folder_put_text(root, "site/d/big", "x");
  assert_int_equal(truncate(in_root("site/d/big"), 2 * SPEC_FILE_MAX + 1), 0);
  assert_int_equal(mkdir(in_root("site/empty"), 0755), 0);
  assert_int_equal(symlink("../d/big", in_root("site/d/link")), 0);
  read_text(SERVICE("a") "mounts = [\"site:/site\", \"site/empty:/empty\"]\n", "");
  const Model__Mount *site = set.services[0]->mounts[0], *empty = set.services[0]->mounts[1];
  assert_int_equal(site->n_files, 4); /* without the folders, as in earlier releases */
  assert_int_equal(site->files[2]->part, 2);
  assert_true(spec_has_part(set.services[0], site->files[0]->sha256));
  assert_string_equal(site->files[3]->link, "../d/big");
  assert_true(empty->n_files == 1 && empty->files[0]->folder);
  assert_string_equal(spec_needs_seeds(set.services[0]), "mounts");
  read_text(SERVICE("a") "mounts = [{ source = \"site/d/big\", target = \"/b\", template = true }]\n", "at most 1 MiB");
}

static void test_a_checkout_ships_everything_without_owners(void **state) {
  (void)state;
  struct err err;
  folder_put(root, "data/app.db", "\0", 1);
  folder_put_text(root, "data/link", "app.db");
  assert_int_equal(folder_source_declare_checkout(root, "data/link", sizeof "data/link", &err), 0);
  read_text(SERVICE("a") SEED("data"), "");
  assert_int_equal(first_volume()->n_seed_files, 3);
  assert_false(first_volume()->seed_files[1]->has_uid);
  assert_string_equal(first_volume()->seed_files[2]->link, "app.db");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void) {
  const struct CMUnitTest tests[] = {TEST(test_settings_are_listed_with_owners_and_links),   TEST(test_data_stays_on_the_disk),
                                     TEST(test_data_that_changes_or_goes_makes_no_revision), TEST(test_a_volume_has_one_seed),
                                     TEST(test_mounts_have_parts_links_and_empty_folders),   TEST(test_a_checkout_ships_everything_without_owners)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
