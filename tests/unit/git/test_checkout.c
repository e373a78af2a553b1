/* Addresses and keys of submodules, pointers of Git LFS, and watched files. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <cmocka.h>

#include "orca-apiserver/helpers/git/lfs.h"
#include "orca-apiserver/helpers/git/submodule.h"
#include "orca-apiserver/helpers/git/watched_files.h"

#define SHOP "git@git.test:acme/shop.git"
#define OWN "{\"submodules\": {\"key\": \"k\"}}"
#define GIVEN "{\"submodules\": {\"key\": \"k\", \"only\": [\"git@git.test:acme/theme.git\", \"git@other.test:acme/bank.git\"]}}"
#define FORK "{\"submodules\": {\"key\": \"k\"}, \"fork\": true}"
#define OID "4d7a214614ab2935c943f9e0ff69d22eadbb8f32b1258daaa5e2ca24d17e2393"

static void submodules_get_the_key_only_where_it_belongs(void **state) {
  (void)state;
  static const struct {
    const char *request, *repo, *url, *address; /* address NULL: it is refused */
    bool with_key;
  } cases[] = {
      {OWN, SHOP, "../theme.git", "git@git.test:acme/theme.git", true},
      {OWN, SHOP, "./../../else/theme", "git@git.test:else/theme", true},
      {OWN, "git@git.test:/shop", "../theme", "git@git.test:/theme", true},
      {OWN, SHOP, "ssh://git@GIT.test/a/b", "ssh://git@GIT.test/a/b", true},
      {OWN, "ssh://git@git.test:2222/shop/", "../theme", "ssh://git@git.test:2222/theme", true},
      {OWN, "https://git.test/acme/shop", "git@git.test:acme/theme", "git@git.test:acme/theme", true},
      {OWN, "https://git.test/acme/shop", "../theme", "https://git.test/acme/theme", false},
      {OWN, SHOP, "git@other.test:acme/theme.git", "https://other.test/acme/theme.git", false},
      {OWN, SHOP, "ssh://git@git.test:2222/a/b", "https://git.test/a/b.git", false},
      {OWN, SHOP, "ssh://git@git.test:22@other.test/a", "https://git.test/a.git", false},
      {OWN, SHOP, "git@git.test:a@[other.test]:b", "https://git.test/a@[other.test]:b.git", false},
      {OWN, SHOP, "ssh://git.test%2eother.test/a", "https://git.test%2eother.test/a.git", false},
      {"{}", SHOP, "../theme.git", "https://git.test/acme/theme.git", false},
      {GIVEN, SHOP, "../theme", "git@git.test:acme/theme", true},
      {GIVEN, SHOP, "../bank.git", "https://git.test/acme/bank.git", false},
      {GIVEN, SHOP, "git@git.test:acme/theme/../bank", "https://git.test/acme/theme/../bank.git", false},
      {FORK, SHOP, "../theme.git", "https://git.test/acme/theme.git", false},
      {FORK, "http://git.test/shop", "../theme", "http://git.test/theme", false},
      {FORK, SHOP, "http://other.test/a", NULL, false},
      {OWN, SHOP, "../../../theme", NULL, false},
      {OWN, "https://git.test/shop", "../../other.test/theme", NULL, false},
      {OWN, SHOP, "file:///srv/git/a", NULL, false},
      {OWN, SHOP, "/srv/git/a", NULL, false},
      {OWN, SHOP, "-oOption=x@git.test:a", NULL, false},
      {OWN, SHOP, "https://ada:s3cret@git.test/a", NULL, false},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct submodule_source source;
    struct err err;
    json_t *request = json_loads(cases[i].request, 0, NULL);
    json_object_set_new(request, "repo", json_string(cases[i].repo));
    int rc = submodule_source(request, cases[i].repo, cases[i].url, &source, &err);
    json_decref(request);
    assert_string_equal(rc < 0 ? cases[i].url : source.address, cases[i].address ? cases[i].address : cases[i].url);
    assert_int_equal(rc, cases[i].address ? 0 : -1);
    assert_true(rc < 0 ? !strstr(err.msg, "s3cret") : source.with_key == cases[i].with_key);
  }
}

static void settings_are_found_by_the_path(void **state) {
  (void)state;
  static const char config[] =
      "submodule.a.b.url\nfirst\0submodule.a.path\nweb/theme\0submodule.a.b.path\nlib\0submodule.a.url\nsecond\0submodule.a.flag";
  assert_string_equal(submodule_setting(config, sizeof config - 1, "lib", "url"), "first");
  assert_string_equal(submodule_setting(config, sizeof config - 1, "web/theme", "url"), "second");
  assert_null(submodule_setting(config, sizeof config - 1, "web/theme", "flag"));
  assert_null(submodule_setting(config, sizeof config - 1, "web", "url"));
}

static void pointers_are_told_from_files(void **state) {
  (void)state;
  struct lfs_pointer p;
  assert_true(lfs_pointer_read("version https://git-lfs.github.com/spec/v1\r\noid sha256:" OID "\r\nsize 12345\r\n", &p));
  assert_string_equal(p.oid, OID);
  assert_int_equal(p.size, 12345);
  assert_false(lfs_pointer_read("version https://git-lfs.github.com/spec/v1\noid sha256:../../key\nsize 1\n", &p));
  assert_false(lfs_pointer_read("version https://git-lfs.github.com/spec/v1\noid sha256:" OID "\nsize -1\n", &p));
  assert_false(lfs_pointer_read("about\noid sha256:" OID "\nsize 1\n", &p));
}

/* Whether a commit with this entry differs from one without it. */
static bool is_watched(const char *entry) {
  char with[WATCHED_DIGEST_MAX], without[WATCHED_DIGEST_MAX];
  json_t *request = json_pack("{s:s, s:s, s:[s, s, s]}", "context", ".", "dockerfile", "docker/web", "watch", "web", "vendor/ui/src", "!**/*.md");
  watched_files_digest(request, entry, strlen(entry) + 1, with);
  watched_files_digest(request, "", 0, without);
  json_decref(request);
  return strcmp(with, without) != 0;
}

static void only_watched_files_count(void **state) {
  (void)state;
  assert_true(is_watched("100644 blob 1\tweb/src/main.c"));
  assert_true(is_watched("100644 blob 1\tdocker/web"));
  assert_true(is_watched("100644 blob 1\t.dockerignore"));
  assert_true(is_watched("160000 commit 1\tvendor/ui"));
  assert_false(is_watched("160000 commit 1\tvendor/db"));
  assert_false(is_watched("100644 blob 1\tweb/README.md"));
  assert_false(is_watched("100644 blob 1\twebsite/index.html"));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(submodules_get_the_key_only_where_it_belongs),
      cmocka_unit_test(settings_are_found_by_the_path),
      cmocka_unit_test(pointers_are_told_from_files),
      cmocka_unit_test(only_watched_files_count),
  };
  return cmocka_run_group_tests_name("checkout", tests, NULL, NULL);
}
