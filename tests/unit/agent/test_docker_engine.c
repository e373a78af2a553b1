/* Which engines the agent works with, and the API version that it speaks with each. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "orca-agent/docker/docker_engine.h"
#include "orca-agent/docker/docker_parse.h"

static json_t *json_of(const char *text) {
  json_t *json = docker_parse_json(text, strlen(text));
  assert_non_null(json);
  return json;
}

/* 0: it is refused, and the error has these words. */
static void version_gives(const char *text, unsigned api, const char *log_tail) {
  struct docker_engine engine = {.api = 7};
  struct err err;
  json_t *json = json_of(text);
  int rc = docker_engine_version(json, &engine, &err);
  json_decref(json);
  assert_int_equal(rc, api ? 0 : -1);
  if (api)
    assert_int_equal(engine.api, api);
  else if (!strstr(err.msg, log_tail))
    fail_msg("%s instead of %s", err.msg, log_tail);
}

static void test_api_versions(void **state) {
  (void)state;
  version_gives("{\"Version\":\"20.10.24\",\"ApiVersion\":\"1.41\",\"MinAPIVersion\":\"1.12\"}", 41, NULL);
  version_gives("{\"Version\":\"24.0.7\",\"ApiVersion\":\"1.43\",\"MinAPIVersion\":\"1.12\"}", 43, NULL);
  version_gives("{\"Version\":\"29.0.0\",\"ApiVersion\":\"1.52\",\"MinAPIVersion\":\"1.44\"}", 44, NULL);
  version_gives("{\"Version\":\"29.3.0\",\"ApiVersion\":\"1.54\",\"MinAPIVersion\":\"1.40\"}", 44, NULL);
  version_gives("{\"Version\":\"19.03.1\",\"ApiVersion\":\"1.40\",\"MinAPIVersion\":\"1.12\"}", 0, "install Docker 20.10 or newer");
  version_gives("{\"Version\":\"40.0\",\"ApiVersion\":\"1.70\",\"MinAPIVersion\":\"1.60\"}", 0, "install a newer orca");
  version_gives("{\"Version\":\"4.3.1\",\"ApiVersion\":\"1.41\",\"Components\":[{\"Name\":\"Podman Engine\"}]}", 0, "Podman");
  version_gives("[]", 0, "not a Docker socket");
}

static int info_gives(const char *text, struct docker_engine *engine, struct err *err) {
  json_t *json = json_of(text);
  int rc = docker_engine_info(json, engine, err);
  json_decref(json);
  return rc;
}

static void test_users(void **state) {
  (void)state;
  struct docker_engine engine = {0};
  struct err err;
  assert_int_equal(info_gives("{\"SecurityOptions\":[\"name=seccomp,profile=default\"],\"DockerRootDir\":\"/var/lib/docker\"}", &engine, &err), 0);
  assert_false(engine.remaps_users);
  assert_string_equal(engine.root, "/var/lib/docker");
  assert_int_equal(info_gives("{\"SecurityOptions\":[\"name=userns\"],\"DockerRootDir\":\"/var/lib/docker/165536.165537\"}", &engine, &err), 0);
  assert_true(engine.remaps_users);
  assert_int_equal(engine.root_uid, 165536);
  assert_int_equal(info_gives("{\"SecurityOptions\":[\"name=userns\"],\"DockerRootDir\":\"/var/lib/docker\"}", &engine, &err), -1);
  assert_non_null(strstr(err.msg, "userns-remap"));
  assert_int_equal(info_gives("{\"SecurityOptions\":[\"name=rootless\"]}", &engine, &err), -1);
  assert_non_null(strstr(err.msg, "rootless"));
}

/* A health check's output is in every answer to inspect. */
static void test_json_with_any_bytes(void **state) {
  (void)state;
  static const char text[] = "{\"a\":\"x\\u0000y\",\n\"b\":\"raw \001 and \xff\",\"c\":\"end\"}";
  json_t *json = docker_parse_json(text, sizeof text - 1);
  assert_non_null(json);
  assert_string_equal(json_string_value(json_object_get(json, "a")), "x");
  assert_string_equal(json_string_value(json_object_get(json, "b")), "raw   and ?");
  assert_string_equal(json_string_value(json_object_get(json, "c")), "end");
  json_decref(json);
  assert_null(docker_parse_json("{\"a\":", 5));
}

static void test_containerds_folder_has_the_images_of_its_store(void **state) {
  struct docker_engine engine = {0};
  struct err err;
  (void)state;
  assert_int_equal(info_gives("{\"DriverStatus\":[[\"driver-type\",\"io.containerd.snapshotter.v1\"]]}", &engine, &err), 0);
  docker_engine_containerd("version = 2\nroot = '/srv/images'\n[plugins]\nroot = \"/cut off", &engine);
  assert_string_equal(engine.image_root, "/srv/images");
  docker_engine_containerd("#root = '/srv/images'\n[plugins]\nroot = '/other'\n", &engine);
  assert_string_equal(engine.image_root, "/var/lib/containerd");
  assert_int_equal(info_gives("{}", &engine, &err), 0);
  docker_engine_containerd("root = '/srv/images'\n", &engine);
  assert_string_equal(engine.image_root, "");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_containerds_folder_has_the_images_of_its_store),
      cmocka_unit_test(test_api_versions),
      cmocka_unit_test(test_users),
      cmocka_unit_test(test_json_with_any_bytes),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
