/* The first line of `status`: the cluster's health and the two most important problems. */
#include "tests/unit/apiserver/world.h"

#include "common/cleanup.h"
#include "orca-apiserver/views/health_summary.h"

static const char *line(const struct health_summary *h) {
  static char text[1000];
  health_summary_text(h, text, sizeof text);
  return text;
}

static void add(struct health_summary *h, const char *name, const char *status, const char *error, uint32_t ready, uint32_t wanted, bool newer) {
  Model__Service service = MODEL__SERVICE__INIT;
  char project[] = "shop", copy[64];
  snprintf(copy, sizeof copy, "%s", name);
  service.project = project;
  service.name = copy;
  struct api_view v = {.service = &service, .status = status, .ready = ready, .replicas = wanted, .last_error = error, .secrets_newer = newer};
  health_summary_service(h, &v);
}

static void a_healthy_cluster(void **state) {
  (void)state;
  struct health_summary h = {0};
  assert_string_equal(line(&h), "Healthy: nothing is deployed yet");
  struct health_summary noted = {0}, other = {.project = "shp"};
  health_summary_add(&noted, 10, "a certificate ends soon");
  assert_string_equal(line(&noted), "Healthy: nothing is deployed yet; a certificate ends soon");
  assert_string_equal(line(&other), "Healthy: project shp has no services or jobs");
  add(&h, "web", "running", "", 2, 2, false);
  assert_string_equal(line(&h), "Healthy: 1 service, 2 of 2 instances ready");
  struct health_summary surge = {0};
  add(&surge, "web", "deploying", "", 4, 3, false);
  assert_string_equal(line(&surge), "Healthy: 1 service, 3 of 3 instances ready; shop/web is being deployed");
  add(&h, "db", "stopped", "", 0, 0, false);
  assert_string_equal(line(&h), "Healthy: 2 services, 2 of 2 instances ready");
  add(&h, "api", "deploying", "", 0, 1, false);
  assert_string_equal(line(&h), "Healthy: 3 services, 2 of 3 instances ready; shop/api is being deployed");
  add(&h, "old", "running", "", 1, 1, true);
  assert_string_equal(line(&h), "Healthy: 4 services, 3 of 4 instances ready; shop/api is being deployed; shop/old is running with outdated secrets");
}

static void a_deploy_does_not_hide_a_leader_without_followers(void **state) {
  (void)state;
  static const struct {
    uint32_t ready, replicas, stable_revision;
    bool identity, has_role;
    const char *text;
  } cases[] = {
      {1, 3, 1, true, true, "Not healthy: shop/db is being deployed, and has too few ready members: no WAL"},
      {0, 3, 1, true, true, "Not healthy: shop/db is being deployed, and has too few ready members: no WAL"},
      {2, 3, 1, true, true, "Healthy: 1 service, 2 of 3 instances ready; shop/db is being deployed: no WAL"},
      {1, 2, 1, true, true, "Healthy: 1 service, 1 of 2 instances ready; shop/db is being deployed: no WAL"},
      {1, 3, 0, true, true, "Healthy: 1 service, 1 of 3 instances ready; shop/db is being deployed: no WAL"},
      {1, 3, 1, false, true, "Healthy: 1 service, 1 of 3 instances ready; shop/db is being deployed: no WAL"},
      {1, 3, 1, true, false, "Healthy: 1 service, 1 of 3 instances ready; shop/db is being deployed: no WAL"},
  };
  Model__Service service = MODEL__SERVICE__INIT;
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  Model__Rollout rollout = MODEL__ROLLOUT__INIT;
  Model__Probe role = MODEL__PROBE__INIT, *roles = &role;
  service.project = TEXT("shop");
  service.name = spec.name = role.name = TEXT("db");
  spec.roles = &roles;

  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct api_view v = {.service = &service, .spec = &spec, .rollout = &rollout, .status = "deploying", .last_error = "no WAL"};
    v.ready = cases[i].ready;
    v.replicas = cases[i].replicas;
    spec.n_roles = cases[i].has_role;
    PB_SET(&spec, identity, cases[i].identity);
    PB_SET(&rollout, stable_revision, cases[i].stable_revision);

    struct health_summary h = {0};
    health_summary_service(&h, &v);
    assert_string_equal(line(&h), cases[i].text);
  }
}

static void the_two_most_important_reasons_are_shown(void **state) {
  (void)state;
  struct health_summary h = {0};
  add(&h, "web", "degraded", "", 1, 2, false);
  assert_string_equal(line(&h), "Not healthy: shop/web has too few ready instances");
  add(&h, "db", "crashing", "exit code 1", 0, 1, false);
  assert_string_equal(line(&h), "Not healthy: shop/db is in a crash loop: exit code 1; shop/web has too few ready instances");
  add(&h, "api", "pending", "no node fits: n1: memory: needs 80 MiB, 20 MiB free", 0, 1, false);
  add(&h, "x", "deploying", "", 0, 1, false);
  assert_string_equal(
      line(&h),
      "Not healthy: shop/db is in a crash loop: exit code 1; shop/api is pending: no node fits: n1: memory: needs 80 MiB, 20 MiB free (and 1 more)");
  add(&h, "y", "failed", "no progress for 300 s", 0, 1, false);
  health_summary_add(&h, 98, "the store's disk is full: changes are refused");
  assert_memory_equal(line(&h), "Not healthy: the store's disk is full: changes are refused; shop/y has failed: no progress for 300 s (and 3 more)",
                      100);
  health_summary_add(&h, 100, "the store is away");
  assert_memory_equal(line(&h), "Not healthy: the store is away; the store's disk is full", 50);
}

static void jobs(void **state) {
  (void)state;
  struct health_summary h = {0};
  char project[] = "shop", name[] = "nightly", reason[] = "exit code 3", nowhere[] = "no node fits", zone[] = "time zone X is not known here";
  Model__Job job = MODEL__JOB__INIT;
  Model__JobState told = MODEL__JOB_STATE__INIT;
  Model__JobRun last = MODEL__JOB_RUN__INIT;
  Model__Instance instance = MODEL__INSTANCE__INIT;
  job.project = project;
  job.name = name;
  headline_job(&h, &job, NULL, NULL, NULL);
  assert_string_equal(line(&h), "Healthy: 1 job");
  headline_job(&h, &job, &told, &last, NULL);
  add(&h, "web", "running", "", 2, 2, false);
  assert_string_equal(line(&h), "Healthy: 1 service, 2 jobs, 2 of 2 instances ready");
  last.state = MODEL__RUN_STATE__RUN_SUCCEEDED;
  headline_job(&h, &job, &told, &last, NULL);
  assert_int_equal(h.wrong, 0);
  last.state = MODEL__RUN_STATE__RUN_FAILED;
  last.reason = reason;
  headline_job(&h, &job, &told, &last, NULL);
  assert_string_equal(line(&h), "Not healthy: the last run of job shop/nightly failed: exit code 3");

  Model__Job rolled_back = job;
  Model__DataRestore restore = {.revision = 1, .last_revision = 2};
  rolled_back.restored = &restore;
  h = (struct health_summary){0};
  last.revision = 2;
  headline_job(&h, &rolled_back, &told, &last, NULL);
  assert_int_equal(h.wrong, 0);
  last.revision = 3;
  headline_job(&h, &rolled_back, &told, &last, NULL);
  assert_int_equal(h.wrong, 1);

  last.state = MODEL__RUN_STATE__RUN_TIMED_OUT;
  h = (struct health_summary){0};
  headline_job(&h, &job, &told, &last, NULL);
  assert_memory_equal(line(&h), "Not healthy: the last run of job shop/nightly timed out", 55);
  instance.reason = nowhere;
  h = (struct health_summary){0};
  headline_job(&h, &job, &told, &last, &instance);
  assert_string_equal(line(&h), "Not healthy: job shop/nightly is pending: no node fits");
  told.error = zone;
  h = (struct health_summary){0};
  headline_job(&h, &job, &told, &last, NULL);
  assert_string_equal(line(&h), "Not healthy: job shop/nightly: time zone X is not known here");
}

static void further_reasons_are_counted(void **state) {
  (void)state;
  struct health_summary h = {0};
  for (int i = 0; i < 1000; i++)
    add(&h, "web", i % 2 ? "crashing" : "failed", "a reason", 0, 1, false);
  assert_int_equal(h.count, HEALTH_REASONS);
  assert_int_equal(h.wrong, 1000);
  assert_string_equal(h.reasons[0].text, "shop/web has failed: a reason");
  assert_non_null(strstr(line(&h), "(and 998 more)"));
}

static void nodes_and_scheduler(void **state) {
  (void)state;
  struct api_cache cache = {0};
  struct health_summary h = {0};
  Model__Node node = MODEL__NODE__INIT;
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  Model__Leader leader = MODEL__LEADER__INIT;
  char name[] = "n1", reason[] = "agent is not connected", docker[] = "connection refused";
  node.name = status.name = leader.node = name;
  status.reason = reason;
  assert_int_equal(api_cache_put_message(&cache, "/nodes/n1", &node.base, 1, NULL), 0);
  assert_int_equal(api_cache_put_message(&cache, "/node-status/n1", &status.base, 2, NULL), 0);
  health_summary_cluster(&h, &cache, NULL);
  assert_string_equal(line(&h),
                      "Not healthy: no scheduler is active: new instances cannot be scheduled; node n1 is unreachable: agent is not connected");
  PB_SET(&status, state, MODEL__NODE_STATE__NODE_READY);
  status.docker_error = docker;
  assert_int_equal(api_cache_put_message(&cache, "/node-status/n1", &status.base, 3, NULL), 0);
  assert_int_equal(api_cache_put_message(&cache, KEY_SCHEDULER_LEADER, &leader.base, 4, NULL), 0);
  h = (struct health_summary){0};
  health_summary_cluster(&h, &cache, NULL);
  assert_string_equal(line(&h), "Not healthy: node n1: Docker is not responding: connection refused");
  api_cache_fini(&cache);
}

static size_t count_missing_proxies(const struct api_cache *cache, int64_t started_ms, int64_t now_ms) {
  struct health_summary h = {0};
  health_summary_missing_daemons(&h, cache, &(struct route_table){0}, "m1", started_ms, now_ms);
  return h.wrong;
}

static void a_proxy_that_never_connected(void **state) {
  (void)state;
  struct api_cache cache = {0};
  Model__Node node = MODEL__NODE__INIT;
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  node.name = status.name = TEXT("n1");
  PB_SET(&status, state, MODEL__NODE_STATE__NODE_READY);
  PB_SET(&status, since_ms, T0);
  assert_int_equal(api_cache_put_message(&cache, "/nodes/n1", &node.base, 1, NULL), 0);
  assert_int_equal(api_cache_put_message(&cache, "/node-status/n1", &status.base, 2, NULL), 0);

  assert_int_equal(count_missing_proxies(&cache, 0, T0 + 60000), 1);
  assert_int_equal(count_missing_proxies(&cache, 0, T0 + 1000), 0);
  assert_int_equal(count_missing_proxies(&cache, T0 + 59000, T0 + 60000), 0);

  Model__NodeLink link = MODEL__NODE_LINK__INIT;
  PB_SET(&link, proxy, true);
  assert_int_equal(api_cache_put_message(&cache, KEY_NODE_LINKS "n1/m2", &link.base, 3, NULL), 0);
  assert_int_equal(count_missing_proxies(&cache, 0, T0 + 60000), 0);
  api_cache_fini(&cache);
}

static void expect_lost_node_advice(const char *role, bool machine_answers, const char *command) {
  struct api_cache cache = {0};
  Model__Node node = MODEL__NODE__INIT;
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  node.name = status.name = TEXT("n1");
  node.role = TEXT(role);
  PB_SET(&status, state, MODEL__NODE_STATE__NODE_UNREACHABLE);
  PB_SET(&status, machine_answers, machine_answers);
  assert_int_equal(api_cache_put_message(&cache, "/nodes/n1", &node.base, 1, NULL), 0);
  assert_int_equal(api_cache_put_message(&cache, "/node-status/n1", &status.base, 2, NULL), 0);

  AUTO_BUF struct buf out = BUF_INIT(8192);
  struct api_json json = {.out = &out};
  health_summary_lost_nodes(&cache, &json);
  if (command)
    assert_non_null(strstr(buf_str(&out), command));
  else
    assert_string_equal(buf_str(&out), "");
  api_cache_fini(&cache);
}

static void a_lost_node_has_a_removal_command(void **state) {
  (void)state;
  expect_lost_node_advice("worker", false, "`orcactl node rm n1`");
  expect_lost_node_advice("master", false, "`orcactl master rm n1`");
  expect_lost_node_advice("master", true, NULL);
}

static void certificates(void **state) {
  (void)state;
  const int64_t day = INT64_C(24) * 3600 * 1000;
  struct api_cache cache = {0};
  struct health_summary h = {0};
  Model__ClusterSpec cluster = MODEL__CLUSTER_SPEC__INIT;
  Model__Acme acme = MODEL__ACME__INIT;
  Model__Certificate cert = MODEL__CERTIFICATE__INIT;
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  char email[] = "ops@example.com", domain[] = "shop.example.com", *domains[] = {domain}, why[] = "port 80 is closed";
  uint8_t chain[] = "PEM";
  acme.email = email;
  cluster.acme = &acme;
  spec.domains = domains;
  spec.n_domains = 1;
  assert_int_equal(api_cache_put_message(&cache, "/cluster", &cluster.base, 1, NULL), 0);
  health_summary_certificates(&h, &cache, &spec, 100 * day);
  assert_int_equal(h.wrong + h.notes, 0); /* it is being ordered */
  cert.last_error = why;
  assert_int_equal(api_cache_put_message(&cache, "/certs/shop.example.com", &cert.base, 2, NULL), 0);
  health_summary_certificates(&h, &cache, &spec, 100 * day);
  assert_string_equal(line(&h), "Not healthy: shop.example.com has no certificate: port 80 is closed");
  static const struct {
    int days;
    bool own;
    const char *text;
  } cases[] = {{40, true, "Healthy: nothing is deployed yet"},
               {20, false, "Healthy: nothing is deployed yet"},
               {20, true, "Healthy: nothing is deployed yet; the certificate for shop.example.com expires in 20 days"},
               {3, false, "Not healthy: the certificate for shop.example.com expires in 3 days"},
               {-1, true, "Not healthy: the certificate for shop.example.com has expired"}};
  cert.last_error = NULL;
  cert.has_chain_pem = 1;
  cert.chain_pem = (ProtobufCBinaryData){.len = 3, .data = chain};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    h = (struct health_summary){0};
    PB_SET(&cert, own, cases[i].own);
    PB_SET(&cert, not_after_ms, (100 + cases[i].days) * day);
    assert_int_equal(api_cache_put_message(&cache, "/certs/shop.example.com", &cert.base, 3 + i, NULL), 0);
    health_summary_certificates(&h, &cache, &spec, 100 * day);
    assert_string_equal(line(&h), cases[i].text);
  }
  api_cache_fini(&cache);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_healthy_cluster),
                                     cmocka_unit_test(a_deploy_does_not_hide_a_leader_without_followers),
                                     cmocka_unit_test(the_two_most_important_reasons_are_shown),
                                     cmocka_unit_test(further_reasons_are_counted),
                                     cmocka_unit_test(jobs),
                                     cmocka_unit_test(nodes_and_scheduler),
                                     cmocka_unit_test(a_proxy_that_never_connected),
                                     cmocka_unit_test(a_lost_node_has_a_removal_command),
                                     cmocka_unit_test(certificates)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
