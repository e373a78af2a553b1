/* Logins of registries: from Docker's config.json, and from the credential helpers that it names. */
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

#include "orca-agent/docker/docker_auth.h"
#include "orca-agent/docker/docker_helper.h"
#include "tests/lib/folder.h"
#include "tests/unit/agent/bare_agent.h"

/* What the file says of this registry: has_login, and words of `why`. */
static void login_is(const char *config, const char *registry, bool has_login, const char *helper, const char *why) {
  struct docker_auth auth;
  json_t *json = json_loads(config, 0, NULL);
  docker_auth_read_json(json, registry, &auth);
  assert_true((auth.header != NULL) == has_login);
  assert_string_equal(auth.helper, helper);
  if (!strstr(auth.why, why) || !*why != !*auth.why)
    fail_msg("%s instead of %s", auth.why, why);
  if (auth.header) {
    assert_int_equal(strncmp(auth.header, "X-Registry-Auth: ", 17), 0);
    assert_null(strpbrk(auth.header + 17, "+/ \n"));
  }
  docker_auth_fini(&auth);
  json_decref(json);
}

static void test_config(void **state) {
  (void)state;
  /* user:pa>>s? → its base64 in the header has both - and _ where the standard alphabet would have + and /. */
  static const char config[] =
      "{\"auths\":{\"https://index.docker.io/v1/\":{\"auth\":\"dXNlcjpwYT4+cz8=\"},\"r.example:5000\":{\"identitytoken\":\"t\"},"
      "\"bad.example\":{\"auth\":\"!!!\"},\"worse.example\":7,\"https://old.example/v2/\":{\"auth\":\"dXNlcjpwYT4+cz8=\"},"
      "\"empty.example\":{}},\"credHelpers\":{\"cloud.example\":\"cloud\"}}";
  login_is(config, "docker.io", true, "", "");
  login_is(config, "r.example:5000", true, "", "");
  login_is(config, "old.example", true, "", ""); /* as Docker of old wrote it */
  login_is(config, "bad.example", false, "", "`auth` of bad.example is not USER:PASSWORD");
  login_is(config, "worse.example", false, "", "");
  login_is(config, "empty.example", false, "", "");
  login_is(config, "unknown.example", false, "", "");
  login_is(config, "cloud.example", false, "cloud", "");
  login_is("{\"credsStore\":\"pass\",\"credHelpers\":{\"cloud.example\":\"cloud\"}}", "r.example", false, "pass", "");
  login_is("{\"credsStore\":\"pass\",\"credHelpers\":{\"cloud.example\":\"cloud\"}}", "cloud.example", false, "cloud", "");
  login_is("[]", "a.example", false, "", "");
}

static void file_is(bool has_login, const char *why) {
  struct docker_auth auth;
  docker_auth_read("r.example", &auth);
  assert_true((auth.header != NULL) == has_login);
  if (!strstr(auth.why, why) || !*why != !*auth.why)
    fail_msg("%s instead of %s", auth.why, why);
  docker_auth_fini(&auth);
}

static void test_file(void **state) {
  (void)state;
  static const char login[] = "{\"auths\":{\"r.example\":{\"auth\":\"dXNlcjpwYT4+cz8=\"}}}";
  char dir[FOLDER_MAX];
  folder_make(dir);
  setenv("DOCKER_CONFIG", dir, 1);
  file_is(false, "");
  folder_put_text(dir, "config.json", "{\n\"half");
  file_is(false, "config.json:2: invalid JSON");
  folder_put_text(dir, "config.json", "{\"auths\":{\"r.example\":{\"auth\":\"?\"}}}");
  file_is(false, "config.json: `auth` of r.example");
  folder_put_text(dir, "config.json", login);
  file_is(true, "");
  unsetenv("DOCKER_CONFIG");
  folder_put_text(dir, ".docker/config.json", login);
  setenv("HOME", dir, 1);
  file_is(true, "");
  folder_remove(dir);
}

struct heard {
  struct loop *loop;
  char text[400];
};

static void on_login(void *arg, const char *user, const char *secret, const char *why) {
  struct heard *h = arg;
  snprintf(h->text, sizeof h->text, "%s|%s|%s", user ? user : "", secret ? secret : "", why);
  loop_stop(h->loop);
}

static void helper_says(const char *name, const char *text) {
  struct agent *a = bare_agent_new(NULL); /* a loop runs once */
  struct docker_helpers helpers = {.loop = a->context.loop};
  struct heard heard = {.loop = a->context.loop};
  struct err err;
  assert_int_equal(docker_helper_get(&helpers, name, "r.example", on_login, &heard, &err), 0);
  bare_agent_run(a, 5 * NS_PER_SEC);
  assert_string_equal(heard.text, text);
  assert_null(helpers.running);
  bare_agent_free(a);
}

static void put_helper(const char *dir, const char *name, const char *text) {
  char path[FOLDER_MAX + 64];
  folder_put_text(dir, name, text);
  snprintf(path, sizeof path, "%s/%s", dir, name);
  assert_int_equal(chmod(path, 0755), 0);
}

static void test_helpers(void **state) {
  (void)state;
  char dir[FOLDER_MAX], path[FOLDER_MAX + 64], before[1024];
  folder_make(dir);
  snprintf(before, sizeof before, "%s", getenv("PATH"));
  snprintf(path, sizeof path, "%s:/bin:/usr/bin", dir);
  setenv("PATH", path, 1);
  put_helper(dir, "docker-credential-good",
             "#!/bin/sh\n[ \"$*\" = get ] && printf '{\"ServerURL\":\"%s\",\"Username\":\"me\",\"Secret\":\"s?\"}' \"$(cat)\"\n");
  put_helper(dir, "docker-credential-none", "#!/bin/sh\necho credentials not found in native keychain; exit 1\n");
  put_helper(dir, "docker-credential-locked", "#!/bin/sh\necho the store is locked; exit 3\n");
  put_helper(dir, "docker-credential-silly", "#!/bin/sh\necho hello\n");
  put_helper(dir, "docker-credential-hangs", "#!/bin/sh\nsleep 1000\n");
  helper_says("good", "me|s?|");
  helper_says("none", "||");
  helper_says("locked", "||docker-credential-locked failed (exit code 3): the store is locked");
  helper_says("silly", "||docker-credential-silly returned no credentials");
  struct agent *a = bare_agent_new(NULL);
  struct docker_helpers helpers = {.loop = a->context.loop};
  struct heard heard = {.loop = a->context.loop};
  struct err err;
  assert_int_equal(docker_helper_get(&helpers, "missing", "r.example", on_login, &heard, &err), -1);
  assert_string_equal(err.msg, "docker-credential-missing: No such file or directory");
  assert_int_equal(docker_helper_get(&helpers, "../x", "r.example", on_login, &heard, &err), -1);
  assert_int_equal(docker_helper_get(&helpers, "hangs", "r.example", on_login, &heard, &err), 0);
  docker_helpers_close(&helpers);
  assert_string_equal(heard.text, "||closed locally");
  bare_agent_free(a);
  setenv("PATH", before, 1);
  folder_remove(dir);
}

static void test_headers(void **state) {
  (void)state;
  char *password = docker_auth_header("r.example", "me", "t"), *token = docker_auth_header("r.example", "<token>", "t");
  assert_string_equal(password, "X-Registry-Auth: eyJ1c2VybmFtZSI6Im1lIiwicGFzc3dvcmQiOiJ0Iiwic2VydmVyYWRkcmVzcyI6InIuZXhhbXBsZSJ9");
  assert_string_equal(token, "X-Registry-Auth: eyJpZGVudGl0eXRva2VuIjoidCIsInNlcnZlcmFkZHJlc3MiOiJyLmV4YW1wbGUifQ==");
  docker_auth_free(password);
  docker_auth_free(token);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_config), cmocka_unit_test(test_file), cmocka_unit_test(test_helpers),
                                     cmocka_unit_test(test_headers)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
