/* Where BuildKit's steps have their control groups, for each driver and version. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "orca-agent/builds/build_cgroup.h"

#define SCOPE "/system.slice/docker-0123abcd.scope\n"
#define SERVICE "/system.slice/docker.service\n"

static void expect(const char *controller, const char *container, const char *dockerd, const char *path, bool v2, bool shared) {
  struct build_cgroup found;
  struct err err;
  assert_int_equal(build_cgroup_find(controller, container, dockerd, &found, &err), 0);
  assert_string_equal(found.path, path);
  assert_int_equal(found.v2, v2);
  assert_int_equal(found.shared, shared);
}

static void with_systemd_and_v2_steps_are_beside_dockerd(void **state) {
  (void)state;
  expect("memory", "0::" SCOPE, "0::" SERVICE, "/system.slice", true, true);
  expect("cpu", "0::" SCOPE, "0::" SERVICE, "/system.slice", true, true);
  expect("memory", "0::/apps.slice/docker-0123abcd.scope\n", "0::" SERVICE, "/system.slice", true, true); /* dockerd --cgroup-parent */
  expect("memory", "0::" SCOPE, "0::/a.slice/a-b.slice/snap.docker.dockerd.service\n", "/a.slice/a-b.slice", true, true);
  expect("memory", "0::" SCOPE, "0::/\n", "", true, true);
  expect("memory", "1:net_cls:/\n0::" SCOPE, "1:net_cls:/\n0::" SERVICE, "/system.slice", true, true);
}

static void with_systemd_and_v1_steps_are_below_dockerd(void **state) {
  (void)state;
  const char *container = "5:cpuset:/x\n4:memory:" SCOPE "3:cpu,cpuacct:" SCOPE "0::" SCOPE;
  const char *dockerd = "5:cpuset:/\n4:memory:" SERVICE "3:cpu,cpuacct:/\n0::" SERVICE;
  expect("memory", container, dockerd, "/memory/system.slice/docker.service", false, true);
  expect("cpu", container, dockerd, "/cpu", false, true);
}

static void with_cgroupfs_steps_have_a_parent_of_their_own(void **state) {
  (void)state;
  expect("memory", "0::/docker/0123abcd\n", "", "/docker/buildkit", true, false);
  expect("memory", "0::/mine/apps/0123abcd\n", "0::" SERVICE, "/mine/apps/buildkit", true, false);
  expect("memory", "0::/\n4:memory:/docker/0123abcd", "", "/memory/docker/buildkit", false, false);
  expect("cpu", "3:cpuset:/a\n2:cpuacct:/b\n1:cpu:/docker/0123abcd\n0::/\n", "", "/cpu/docker/buildkit", false, false);
}

static void an_unknown_place_is_an_error(void **state) {
  (void)state;
  struct build_cgroup found;
  struct err err;
  assert_int_equal(build_cgroup_find("memory", "0::" SCOPE, "", &found, &err), -1);
  assert_non_null(strstr(err.msg, "dockerd"));
  assert_int_equal(build_cgroup_find("memory", "0::" SCOPE, "0::/../docker.service\n", &found, &err), -1);
  assert_int_equal(build_cgroup_find("memory", "1:cpu:/docker/0123abcd\n", "", &found, &err), -1);
  assert_non_null(strstr(err.msg, "memory cgroup controller"));
  assert_int_equal(build_cgroup_find("memory", "0::/\n", "0::" SERVICE, &found, &err), -1); /* a private namespace */
  assert_int_equal(build_cgroup_find("memory", "", "", &found, &err), -1);
}

static void only_steps_are_limited(void **state) {
  (void)state;
  assert_true(build_cgroup_is_step("system.slice:docker:x3k9v0q1"));
  assert_true(build_cgroup_is_step("apps.slice:docker:x3k9v0q1"));
  assert_false(build_cgroup_is_step("docker-0123abcd.scope"));
  assert_false(build_cgroup_is_step("docker.service"));
  assert_false(build_cgroup_is_step("kubepods.slice:cri-containerd:0123"));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(with_systemd_and_v2_steps_are_beside_dockerd),
      cmocka_unit_test(with_systemd_and_v1_steps_are_below_dockerd),
      cmocka_unit_test(with_cgroupfs_steps_have_a_parent_of_their_own),
      cmocka_unit_test(an_unknown_place_is_an_error),
      cmocka_unit_test(only_steps_are_limited),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
