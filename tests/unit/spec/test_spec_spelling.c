/* Keys with two spellings mean the same in files, JSON, overlays, x-orca and edits. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/edits/spec_patch.h"
#include "common/spec/formats/spec_spelling.h"
#include "common/spec/spec.h"
#include "tests/lib/folder.h"

#define TEXT_MAX 8192
#define SERVICE "services/shop/service.toml"
#define HEAD "[[service]]\nname = \"web\"\nimage = \"x\"\nport = 80\n"
#define ALIASES(n) HEAD "extra_ports = [\"222" #n ":22\"]\n\n[service.readiness]\ntcp = true\ninterval_secs = " #n "\n"
#define PREFERRED(n) HEAD "host_ports = [\"222" #n ":22\"]\n\n[service.readiness]\ntcp = true\ninterval = \"" #n "s\"\n"
#define COMPOSE "services:\n  web:\n    image: x\n    healthcheck: {test: [CMD, ok], interval: 9s}\n"

/* Returns the body of a deploy, or the first error as a string. overlay may be NULL. */
static json_t *read_file(const char *path, const char *text, const char *overlay) {
  char root[FOLDER_MAX];
  folder_make(root);
  folder_put_text(root, "cluster.toml", "");
  folder_put_text(root, path, text);
  if (overlay)
    folder_put_text(root, "services/shop/service.staging.toml", overlay);

  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  AUTO_JSON json_t *variables = json_object();
  struct err err;
  int rc = spec_read_environment(root, overlay ? "staging" : "", variables, &set, &faults, &err);
  folder_remove(root);
  return rc < 0 ? json_string(err.msg) : spec_set_to_json(&set);
}

/* Takes both results. */
static void check_same(json_t *a, json_t *b) {
  if (!json_is_object(a) || !json_equal(a, b))
    fail_msg("%s\ndiffers from\n%s", json_dumps(a, JSON_ENCODE_ANY), json_dumps(b, JSON_ENCODE_ANY));
  json_decref(a);
  json_decref(b);
}

/* Takes the result. */
static void check_contains(json_t *result, const char *wanted) {
  AUTO_FREE char *text = json_dumps(result, JSON_ENCODE_ANY);
  json_decref(result);
  if (!strstr(text, wanted))
    fail_msg("%s\nlacks %s", text, wanted);
}

static void test_json_output_has_the_aliases(void **state) {
  (void)state;
  static const char *const probes[] = {"[service.readiness]", "[service.liveness]", "[service.startup]", "[[service.roles]]\nname = 'a'",
                                       "[[service.checks]]\nname = 'a'"};
  for (size_t i = 0; i < sizeof probes / sizeof *probes; i++) {
    AUTO_FREE char *text = xasprintf(HEAD "%s\ntcp = true\ninterval = '1m30s'\ntimeout = '2000ms'\ninitial_delay = '0s'", probes[i]);
    check_contains(read_file(SERVICE, text, NULL), "\"interval_secs\": 90, \"timeout_secs\": 2, \"initial_delay_secs\": 0}");
  }

  check_contains(read_file(SERVICE, HEAD "domain = 'a.test'\nreplicas = 'auto'\nscale = {max = 2, latency = '1s500ms'}", NULL),
                 "\"latency_ms\": 1500}");
  check_contains(read_file(SERVICE, HEAD "domain = 'a.test'\ndeploy = {strategy = 'canary', analysis.p95 = '2s'}", NULL), "{\"p95_ms\": 2000}");
  check_contains(read_file(SERVICE, PREFERRED(1), NULL), "\"extra_ports\": [\"2221:22\"]");
  check_contains(read_file("cluster.toml", "backup.retention = '36500d'", NULL), "{\"retention_days\": 36500}");
  check_contains(read_file("cluster.toml", "backup.retention = '48h'", NULL), "{\"retention_days\": 2}");
  check_contains(read_file("cluster.toml", "ai.alerts.analysis_interval = '2m'", NULL), "{\"analysis_interval_secs\": 120}");
}

static void test_json_input_gives_the_same_revision(void **state) {
  (void)state;
  AUTO_JSON json_t *body = json_pack("{s:[{s:s, s:s, s:s, s:i, s:[s], s:{s:b, s:s}}]}", "services", "name", "web", "project", "shop", "image", "x",
                                     "port", 80, "host_ports", "2221:22", "readiness", "tcp", true, "interval", "1s");
  AUTO(spec_set_free) struct spec_set preferred = {0};
  AUTO(spec_set_free) struct spec_set aliases = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  assert_int_equal(spec_set_from_json(body, &preferred, &faults), 0);
  assert_int_equal(spec_parse_services("f", ALIASES(1), strlen(ALIASES(1)), "shop", &aliases, &faults), 0);

  AUTO_BUF struct buf diff = BUF_INIT(TEXT_MAX);
  assert_true(spec_same_revision(aliases.services[0], preferred.services[0]));
  assert_int_equal(spec_diff(aliases.services[0], preferred.services[0], &diff), 0);
  assert_int_equal(diff.len, 0);
}

static void test_errors(void **state) {
  (void)state;
  static const char *const cases[][3] = {
      {"cluster.toml", "backup.retention = '36h'", "retention: must be a whole number of days"},
      {"cluster.toml", "backup.retention = '6m'", "retention: must be between 1d and 36500d"},
      {"cluster.toml", "backup.retention = 14", "retention: expected a duration"},
      {"cluster.toml", "backup.retension = '1d'", "did you mean `retention`?"},
      {"cluster.toml", "backup = {retention = '1d', retention_days = 1}", "retention_days: is an alias of `retention`"},
      {SERVICE, PREFERRED(1) "timeout = '1500ms'", "timeout: must be a whole number of seconds"},
      {SERVICE, PREFERRED(1) "initial_delay = '1ms'", "initial_delay: must be a whole number of seconds"},
      {SERVICE, ALIASES(1) "interval = '1s'", "interval_secs: is an alias of `interval`"},
      {SERVICE, HEAD "host_ports = []\nextra_ports = []", "extra_ports: is an alias of `host_ports`"},
      {SERVICE, HEAD "host_ports = ['22:22', '22:23']", ":5:14: service[0].host_ports: "},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
    check_contains(read_file(cases[i][0], cases[i][1], NULL), cases[i][2]);
}

static void test_overlay_replaces_either_spelling(void **state) {
  (void)state;
  check_same(read_file(SERVICE, ALIASES(1), PREFERRED(2)), read_file(SERVICE, ALIASES(2), NULL));
  check_same(read_file(SERVICE, PREFERRED(1), ALIASES(2)), read_file(SERVICE, ALIASES(2), NULL));
  check_contains(read_file(SERVICE, ALIASES(1), PREFERRED(2) "interval_secs = 3"), "is an alias of `interval`");
  check_contains(read_file(SERVICE, HEAD "env.extra_ports = 'a'", HEAD "env.host_ports = 'b'"), "{\"extra_ports\": \"a\", \"host_ports\": \"b\"}");
}

static json_t *read_compose(const char *own_keys) {
  AUTO_FREE char *text = xasprintf(COMPOSE "    ports: ['127.0.0.1:81:81']\n    x-orca: {%s}\n", own_keys);
  return read_file("services/shop/compose.yaml", text, NULL);
}

static void test_x_orca_replaces_mapped_keys(void **state) {
  (void)state;
  check_same(read_compose("host_ports: ['2222:22'], readiness: {interval: 1m}"),
             read_compose("extra_ports: ['2222:22'], readiness: {interval_secs: 60}"));
  check_same(read_compose("host_ports: null, readiness: {interval: null}"), read_compose("extra_ports: null, readiness: {interval_secs: null}"));
  check_contains(read_compose("host_ports: [], extra_ports: []"), "is an alias of `host_ports`");
  check_contains(read_compose("readiness: {interval: 1s, interval_secs: 1}"), "is an alias of `interval`");
}

static void check_edit(const char *from, const char *to, bool adds_preferred) {
  AUTO_JSON json_t *before = read_file(SERVICE, from, NULL);
  AUTO_JSON json_t *after = read_file(SERVICE, to, NULL);
  const struct spec_patch patch = {.before = json_array_get(json_object_get(before, "services"), 0),
                                   .after = json_array_get(json_object_get(after, "services"), 0),
                                   .adds_preferred = adds_preferred};

  AUTO_BUF struct buf text = BUF_INIT(TEXT_MAX);
  struct err err;
  buf_add_str(&text, from);
  assert_int_equal(spec_patch_apply(&text, &patch, &err), 0);
  assert_string_equal(buf_str(&text), to);
}

static void test_edits_keep_the_spelling(void **state) {
  (void)state;
  check_edit(ALIASES(1), ALIASES(2), true);
  check_edit(PREFERRED(1), PREFERRED(2), false);
  check_edit(PREFERRED(1) "timeout = '60s'\n", PREFERRED(2) "timeout = '60s'\n", false);
  check_edit(PREFERRED(1) "timeout = '60s'\n", PREFERRED(1), false);

  check_edit(HEAD, HEAD "host_ports = [\"1:1\"]\nreadiness = { tcp = true, interval = \"1s\" }\n", true);
  check_edit(HEAD, HEAD "extra_ports = [\"1:1\"]\nreadiness = { tcp = true, interval_secs = 1 }\n", false);
}

static void test_generated_files_have_the_preferred_spelling(void **state) {
  (void)state;
  AUTO_JSON json_t *cluster = json_pack("{s:{s:i}}", "backup", "retention_days", 30);
  AUTO_BUF struct buf text = BUF_INIT(TEXT_MAX);
  assert_int_equal(spec_file_to_toml(&spec_cluster_file, cluster, &text), 0);
  assert_string_equal(buf_str(&text), "[backup]\nretention = \"30d\"\n");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_json_output_has_the_aliases),
      cmocka_unit_test(test_json_input_gives_the_same_revision),
      cmocka_unit_test(test_errors),
      cmocka_unit_test(test_overlay_replaces_either_spelling),
      cmocka_unit_test(test_x_orca_replaces_mapped_keys),
      cmocka_unit_test(test_edits_keep_the_spelling),
      cmocka_unit_test(test_generated_files_have_the_preferred_spelling),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
