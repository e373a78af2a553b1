/* Docker's options: what may be written, that it reads back, and what it needs of [policy]. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "common/spec/rules/spec_options.h"
#include "common/spec/spec.h"

#define SIDECAR "[[service.containers]]\nname = \"side\"\nimage = \"i:1\"\n"
#define EACH(item, list) for (const char *const(*item)[2] = list; item < list + sizeof list / sizeof *list; item++)

static struct spec_set parse_kind(const char *kind, const char *keys, struct spec_faults *faults) {
  char text[2048];
  struct spec_set set = {0};
  snprintf(text, sizeof text, "[[%s]]\nname = \"a\"\nimage = \"i:1\"\n%s\n", kind, keys);
  spec_parse_services("f", text, strlen(text), "shop", &set, faults);
  return set;
}

static struct spec_set parse(const char *keys) {
  struct spec_faults faults = {0};
  struct spec_set set = parse_kind("service", keys, &faults);
  if (faults.count)
    fail_msg("%s: %s", keys, faults.list[0].message);
  return set;
}

static Model__ClusterSpec *cluster_with(const json_t *policy) {
  struct buf text = BUF_INIT(4096);
  struct spec_faults faults = {0};
  Model__ClusterSpec *cluster = NULL;
  buf_add_str(&text, "[policy]\n");
  assert_int_equal(spec_json_to_toml(policy, &text), 0);
  assert_int_equal(spec_parse_cluster("c", buf_str(&text), text.len, &cluster, &faults), 0);
  buf_free(&text);
  return cluster;
}

/* Each is stored as written, and allowed by exactly the policy that it asks for. */
static void test_what_is_needed(void **state) {
  (void)state;
  static const char *const cases[][2] = {
      {"ulimits = { nofile = 4096, memlock = -1, rtprio = 0, nproc = { soft = 1, hard = -1 } }\noom_score_adj = 5\nipc = \"shareable\"", "{}"},
      {"security_opt = [\"no-new-privileges\", \"no-new-privileges:true\", \"apparmor=docker-default\"]\ncap_drop = [\"all\", \"cap_chown\"]", "{}"},
      {"sysctls = { \"net.ipv4.tcp_syncookies\" = \"0\", \"net.ipv6.conf.all.disable_ipv6\" = \"1\", \"kernel.shmmax\" = \"1\" }", "{}"},
      {"resources.memory_swap = -1\nresources.cpuset = \"0-3,6\"\ntmpfs = [\"/a:\", \"/dev/shm:size=1G,exec\"]\nplatform = \"linux/arm/v7\"", "{}"},
      {"user = \"1000:\"\nstop_signal = \"sigrtmin+3\"\nlabels = { \"caddy.@a b[0]\" = \"\" }\naliases = [\"My_db.x\"]\nvolumes = [\"v:/dev/shm\"]",
       "{}"},
      {"extra_hosts = [\"a:host-gateway\", \"b=::1\", \"c:::1\", \"d:[::1]\"]\nreadiness.exec = [\"test\", \"\"]\nentrypoint = [\"\"]", "{}"},
      {"caps = [\"net_raw\", \"CAP_NET_RAW\", \"all\"]", "{\"allow_caps\":[\"NET_RAW\",\"ALL\"]}"},
      {"security_opt = [\"seccomp:unconfined\", \"label:type:x\"]", "{\"allow_security_opts\":[\"seccomp=unconfined\",\"label=type:x\"]}"},
      {"sysctls = { \"net.ipv6.conf.all.disable_ipv6\" = \"0\" }", "{\"allow_sysctls\":[\"net.ipv6.conf.all.disable_ipv6\"]}"},
      {"oom_score_adj = -500", "{\"allow_priority\":true}"},
      {"userns_mode = \"host\"\n" SIDECAR "pid = \"host\"\nprivileged = true",
       "{\"allow_host_namespaces\":[\"userns\",\"pid\"],\"allow_privileged\":true}"},
      {"devices = [\"/dev/dri:/dev/dri:rw\"]\nmounts = [\"/proc:/proc\", \"/run/log:/dev/log\"]",
       "{\"allow_devices\":[\"/dev/dri\"],\"allow_host_paths\":[\"/proc\",\"/run/log\"]}"},
      {"volumes = [{ source = \"v\", target = \"/v\", options = { type = \"none\", o = \"bind\", device = \"/srv\" } }]",
       "{\"allow_host_paths\":[\"/srv\"]}"},
  };
  EACH(one, cases) {
    struct spec_set set = parse((*one)[0]);
    struct err err;
    json_t *needed = spec_policy_needed(&set);
    char *text = json_dumps(needed, JSON_COMPACT);
    Model__ClusterSpec *cluster = cluster_with(needed);
    assert_string_equal(text, (*one)[1]);
    if (spec_check_all(set.services[0], cluster, &err) < 0)
      fail_msg("%s: %s", (*one)[0], err.msg);
    assert_int_equal(spec_check_policy(set.services[0], NULL, &err), json_object_size(needed) ? -1 : 0);
    assert_true(!json_object_size(needed) || strstr(err.msg, "; add to [policy] in cluster.toml: allow_"));
    model__cluster_spec__free_unpacked(cluster, NULL);
    free(text);
    json_decref(needed);
    spec_set_free(&set);
  }
}

static void test_a_list_that_exists_is_not_shown(void **state) {
  (void)state;
  struct spec_set set = parse("caps = [\"sys_time\", \"net_raw\"]\ndevices = [\"/dev/dri/card0\"]");
  json_t *policy = json_pack("{s:[s], s:[s]}", "allow_caps", "cap_sys_time", "allow_devices", "/dev/dri");
  Model__ClusterSpec *cluster = cluster_with(policy);
  struct err err;
  assert_int_equal(spec_check_policy(set.services[0], cluster, &err), -1);
  assert_string_equal(err.msg, "caps: net_raw is denied by [policy]: allow_caps does not list it; add \"NET_RAW\" to it in cluster.toml");
  model__cluster_spec__free_unpacked(cluster, NULL);
  json_decref(policy);
  spec_set_free(&set);
}

static void test_faults(void **state) {
  (void)state;
  static const char *const cases[][2] = {
      {"ulimits = { nofiles = 1 }", "did you mean `nofile`?"},
      {"ulimits = { nofile = { soft = -1, hard = 5 } }", "not exceed the hard limit"},
      {"ulimits = { nofile = { soft = 1 } }", "must be a number"},
      {"security_opt = [\"seccomp=./profile.json\"]", "custom seccomp profiles"},
      {"security_opt = [\"apparmor\"]", "must be no-new-privileges"},
      {"sysctls = { \"vm.max_map_count\" = \"1\" }", "host-wide parameter"},
      {"sysctls = { \"net.ipv4.tcp_/../ip_forward\" = \"1\" }", "kernel parameter"},
      {"network = \"host\"\nsysctls = { \"net.core.somaxconn\" = \"1\" }", "is a host-wide parameter"},
      {"tmpfs = [\"/a:bind\"]", "tmpfs options"},
      {"tmpfs = [\"/proc\"]", "must not be in /proc"},
      {"tmpfs = [\"/a/\"]\nvolumes = [\"v:/a\"]", "duplicate mount target"},
      {"mounts = [\"/srv/x:/dev\"]", "only the host's own /dev"},
      {"mounts = [\"/proc/sys:/proc/sys\"]", "does not allow mounts under /proc"},
      {"extra_hosts = [\"a:b\"]", "IP address"},
      {"mac_address = \"01:00:00:00:00:01\"", "multicast"},
      {"mac_address = \"02:00:00:00:00:01\"\nreplicas = 2", "requires a single instance"},
      {"uts = \"host\"\nhostname = \"a\"", "no effect"},
      {"platform = \"windows/amd64\"", "must be a Linux platform"},
      {"resources.memory_swap = \"1Gi\"", "requires `memory`"},
      {"resources.cpuset = \"3-1\"", "a list of CPUs"},
      {"device_cgroup_rules = [\"c 189 rmw\"]", "MAJOR:MINOR"},
      {"readiness.exec = [\"\", \"a\"]", "must specify a command"},
      {SIDECAR "dns = [\"192.0.2.1\"]", "set it in [[service]]"},
      {SIDECAR "secret_files = [\"A\"]\ntmpfs = [\"/run/secrets\"]", "duplicate mount target"},
  };
  EACH(one, cases) {
    struct spec_faults faults = {0};
    struct spec_set set = parse_kind("service", (*one)[0], &faults);
    if (faults.count != 1 || !strstr(faults.list[0].message, (*one)[1]))
      fail_msg("%s: %zu faults: %s", (*one)[0], faults.count, faults.count ? faults.list[0].message : "");
    spec_faults_free(&faults);
    spec_set_free(&set);
  }
}

static void test_what_holds_anyway_is_no_new_revision(void **state) {
  (void)state;
  struct spec_set plain = parse(""), said = parse("read_only = false\ntty = false\ntmpfs = []\nimage_healthcheck = true\nnames_before_ready = false");
  assert_true(spec_same_revision(plain.services[0], said.services[0]));
  assert_null(spec_first_option(said.services[0]));
  spec_set_free(&plain);
  spec_set_free(&said);
}

static void test_keys_that_earlier_agents_lack(void **state) {
  (void)state;
  static const char *const cases[][2] = {{"init = true", "init"},
                                         {"resources.cpuset = \"0\"", "cpuset"},
                                         {SIDECAR "workdir = \"/\"", "workdir"},
                                         {"workdir = \"/\"\nprivileged = true", ""}};
  EACH(one, cases) {
    struct spec_set set = parse((*one)[0]);
    const char *key = spec_first_option(set.services[0]);
    assert_string_equal(key ? key : "", (*one)[1]);
    spec_set_free(&set);
  }
}

static void test_jobs_have_them(void **state) {
  (void)state;
  struct spec_faults faults = {0};
  struct spec_set set = parse_kind("job", "read_only = true\nhostname = \"a\"\ncommand = [\"${secrets.A}\"]", &faults);
  struct err err;
  assert_int_equal(faults.count, 0);
  assert_true(spec_options(set.services[0])->read_only && spec_names_secrets(set.services[0]));
  assert_int_equal(spec_check_stored(set.services[0], &err), 0);
  spec_set_free(&set);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_what_is_needed),
                                     cmocka_unit_test(test_a_list_that_exists_is_not_shown),
                                     cmocka_unit_test(test_faults),
                                     cmocka_unit_test(test_what_holds_anyway_is_no_new_revision),
                                     cmocka_unit_test(test_keys_that_earlier_agents_lack),
                                     cmocka_unit_test(test_jobs_have_them)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
