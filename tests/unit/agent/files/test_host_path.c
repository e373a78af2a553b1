/* Host paths as the packaged agent sees them: without openat2(2), and as a user who may not search every folder. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "orca-agent/host_path.h"
#include "orca-agent/volumes/volume_docker.h"
#include "tests/lib/folder.h"

#define NOBODY 65534

static char dir[FOLDER_MAX];
static uid_t user;

/* Valid until the fourth call after this one. */
static char *in(const char *name) {
  static char paths[4][PATH_MAX];
  static unsigned next;
  char *path = paths[next++ % 4];
  snprintf(path, PATH_MAX, "%s/%s", dir, name);
  return path;
}

static int refuse_openat2(void) {
  struct sock_filter filter[] = {BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
                                 BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_openat2, 0, 1), BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOSYS),
                                 BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)};
  struct sock_fprog program = {.len = sizeof filter / sizeof *filter, .filter = filter};
  return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program);
}

static int set_up(void **state) {
  (void)state;
  user = geteuid();
  folder_make(dir);
  return chmod(dir, 0755) || mkdir(in("closed"), 0755) || mkdir(in("closed/data"), 0755) || symlink("closed/data", in("inward")) ||
         symlink("/usr", in("outward")) || chmod(in("closed"), 0) || refuse_openat2() || (user == 0 && seteuid(NOBODY));
}

static int tear_down(void **state) {
  (void)state;
  int rc = seteuid(user) || chmod(in("closed"), 0755);
  folder_remove(dir);
  return rc;
}

static void test_links_are_found(void **state) {
  (void)state;
  struct err err;
  assert_int_equal(host_path_find_link(dir, &err), 0);
  assert_int_equal(host_path_find_link(in("missing/x"), &err), 0);
  assert_int_equal(host_path_find_link(in("outward"), &err), -1);
  assert_int_equal(host_path_find_link(in("/outward/bin/"), &err), -1);
  assert_int_equal(host_path_find_link("/dev/null/x", &err), -1);
  assert_int_equal(host_path_find_link("relative", &err), -1);
}

static void test_what_is_hidden_does_not_pass(void **state) {
  (void)state;
  struct err err;
  assert_int_equal(host_path_find_link(in("closed"), &err), 0);
  assert_int_equal(host_path_find_link(in("closed/data"), &err), strlen(in("closed")));
  assert_non_null(strstr(err.msg, "setfacl"));
}

static void test_a_hidden_part_is_taken_as_written(void **state) {
  (void)state;
  struct err err;
  char allowed[PATH_MAX], *list = allowed, out[PATH_MAX];
  Model__Policy policy = MODEL__POLICY__INIT;
  Model__ClusterSpec cluster = MODEL__CLUSTER_SPEC__INIT;
  snprintf(allowed, sizeof allowed, "%s/closed/data/", dir);
  policy.allow_host_paths = &list;
  policy.n_allow_host_paths = 1;
  cluster.policy = &policy;
  assert_int_equal(host_path_resolve(in("inward/.//x/"), &cluster, out, &err), 0);
  assert_string_equal(out, in("closed/data/x"));
  assert_int_equal(host_path_resolve(in("closed/database"), &cluster, out, &err), -1);
  assert_int_equal(host_path_resolve(in("closed/data/x/../y"), &cluster, out, &err), -1);
}

static void test_two_slashes_make_no_share(void **state) {
  (void)state;
  static const struct {
    const char *type, *o;
    bool is_path;
  } cases[] = {{"none", "bind", true}, {"", "", true}, {"cifs", "ro,rbind", true}, {"cifs", "user=bind", false}};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    json_t *options = json_pack("{s:s, s:s, s:s}", "type", cases[i].type, "o", cases[i].o, "device", "//srv/ok");
    assert_int_equal(volume_docker_host_path(options) != NULL, cases[i].is_path);
    json_decref(options);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_links_are_found),
      cmocka_unit_test(test_what_is_hidden_does_not_pass),
      cmocka_unit_test(test_a_hidden_part_is_taken_as_written),
      cmocka_unit_test(test_two_slashes_make_no_share),
  };
  return cmocka_run_group_tests(tests, set_up, tear_down);
}
