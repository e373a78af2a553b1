/* Whether the node of an old instance is asked for the new image before a rollout stops that instance. */
#include "common/cleanup.h"
#include "common/spec/rollout/image_wait.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/gateway/gateway_images.h"
#include "orca-apiserver/state/deploy_records.h"
#include "tests/unit/apiserver/world.h"

struct node {
  const char *name, *arch; /* arch NULL: amd64 */
  bool drain, faulty, down, lacks_docker;
  int64_t since_ms;
};

struct revision { /* each may be NULL */
  const char *volume, *node, *arch;
};

static bool was_asked;

static struct bus_conn *note_request(void *host, const char *node) {
  (void)host;
  assert_string_equal(node, "n1");
  was_asked = true;
  return NULL;
}

static bool can_connect(void *host) {
  (void)host;
  return true;
}

static void set_node(struct world *w, struct node wanted) {
  char key[KEY_MAX];
  Model__Node node = MODEL__NODE__INIT;
  node.name = TEXT(wanted.name);
  PB_SET(&node, drain, wanted.drain);
  key_named(key, KEY_NODES, wanted.name);
  put(w, key, &node.base);

  Model__NodeFault fault = MODEL__NODE_FAULT__INIT, *faults[] = {&fault};
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  PB_SET(&fault, kind, MODEL__NODE_FAULT_KIND__FAULT_DISK);
  status.name = node.name;
  status.arch = TEXT(wanted.arch ? wanted.arch : "amd64");
  status.faults = faults;
  status.n_faults = wanted.faulty;
  PB_SET(&status, state, wanted.down ? MODEL__NODE_STATE__NODE_UNREACHABLE : MODEL__NODE_STATE__NODE_READY);
  PB_SET(&status, docker_ok, !wanted.lacks_docker);
  PB_SET(&status, since_ms, wanted.since_ms);
  key_named(key, KEY_NODE_STATUS, wanted.name);
  put(w, key, &status.base);
}

static void set_revision(struct world *w, uint64_t number, struct revision wanted) {
  Model__Volume volume = MODEL__VOLUME__INIT, *volumes[] = {&volume};
  Model__Placement placement = MODEL__PLACEMENT__INIT;
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  volume.source = TEXT(wanted.volume);
  placement.node = TEXT(wanted.node);
  spec.image = TEXT("db:1");
  spec.placement = &placement;
  spec.volumes = volumes;
  spec.n_volumes = wanted.volume != NULL;

  char *architectures[] = {TEXT(wanted.arch)};
  Model__ImagePlatforms platforms = MODEL__IMAGE_PLATFORMS__INIT;
  PB_SET(&platforms, known, true);
  platforms.architectures = architectures;
  platforms.n_architectures = 1;

  char key[KEY_MAX];
  Model__Revision revision = MODEL__REVISION__INIT;
  revision.project = spec.project = TEXT("shop");
  revision.name = spec.name = TEXT("db");
  revision.spec = &spec;
  revision.platforms = wanted.arch ? &platforms : NULL;
  PB_SET(&revision, number, number);
  key_numbered(key, KEY_REVISIONS, "shop", "db", number);
  put(w, key, &revision.base);
}

static void set_volume(struct world *w, const char *node) {
  Model__VolumeCopy copy = MODEL__VOLUME_COPY__INIT, *copies[] = {&copy};
  Model__VolumeRecord record = MODEL__VOLUME_RECORD__INIT;
  copy.node = TEXT(node);
  PB_SET(&copy, role, MODEL__COPY_ROLE__COPY_CURRENT);
  record.project = TEXT("shop");
  record.name = TEXT("data");
  record.copies = copies;
  record.n_copies = 1;
  PB_SET(&record, state, MODEL__VOLUME_STATE__VOLUME_READY);
  put(w, KEY_VOLUMES "shop/data", &record.base);
}

/* Revision 1 of shop/db runs on n1, the only node, and revision 2 waits for its image. */
static int setup(void **state) {
  static const struct controller_nodes nodes = {.can_connect = can_connect, .agent = note_request};
  struct world *w = *state = world_new();
  w->context.nodes = &nodes;

  Model__Leader leader = MODEL__LEADER__INIT;
  leader.node = TEXT("n1");
  put(w, KEY_SCHEDULER_LEADER, &leader.base);

  set_node(w, (struct node){.name = "n1"});
  set_revision(w, 1, (struct revision){0});
  set_revision(w, 2, (struct revision){0});
  put_instance(w, "shop", "db", 1, 1, "n1", MODEL__DESIRED__DESIRED_RUN);
  put_rollout(w, "shop", "db", MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING, 2, 1);

  Model__Rollout rollout = *api_cache_rollout(&w->api.cache, "shop", "db");
  rollout.phase = TEXT(IMAGE_WAIT_PHASE);
  put(w, KEY_ROLLOUTS "shop/db", &rollout.base);
  start_controller(w, &pulls_controller);
  return 0;
}

static bool continues(struct world *w) {
  put_service(w, "shop", "db", 2, 1);
  was_asked = false;
  pulls_controller.run(controllers_find(&w->api.controllers, &pulls_controller));

  return api_cache_service(&w->api.cache, "shop", "db", NULL)->stepped_revision == 2;
}

static bool asks_old_node(struct world *w) {
  bool has_continued = continues(w);
  assert_int_equal(has_continued, !was_asked);
  return was_asked;
}

static void another_architecture_is_skipped_only_if_a_node_fits(void **state) {
  struct world *w = *state;
  set_revision(w, 2, (struct revision){.arch = "arm64"});
  set_node(w, (struct node){.name = "n2"});
  assert_true(asks_old_node(w));

  set_node(w, (struct node){.name = "n2", .arch = "arm64", .down = true});
  assert_true(asks_old_node(w));

  set_node(w, (struct node){.name = "n2", .arch = "arm64", .drain = true});
  assert_true(asks_old_node(w));

  set_node(w, (struct node){.name = "n2", .arch = "arm64"});
  assert_false(asks_old_node(w));
}

static void an_added_volume_decides_by_its_node(void **state) {
  struct world *w = *state;
  set_revision(w, 2, (struct revision){.volume = "data"});
  assert_true(asks_old_node(w));

  set_volume(w, "n1");
  assert_true(asks_old_node(w));

  set_volume(w, "n2");
  assert_false(asks_old_node(w));
}

static void a_first_volume_follows_the_placement(void **state) {
  struct world *w = *state;
  set_revision(w, 2, (struct revision){.volume = "data", .node = "n1"});
  assert_true(asks_old_node(w));

  set_revision(w, 2, (struct revision){.volume = "data", .node = "n2"});
  assert_false(asks_old_node(w));
}

static void a_draining_node_is_skipped_unless_the_instance_is_bound(void **state) {
  struct world *w = *state;
  set_node(w, (struct node){.name = "n1", .drain = true});
  set_node(w, (struct node){.name = "n2"});
  assert_false(asks_old_node(w));

  set_revision(w, 1, (struct revision){.volume = "data"});
  set_revision(w, 2, (struct revision){.volume = "data"});
  assert_true(asks_old_node(w));
}

static void a_faulty_node_is_skipped_only_if_a_healthy_one_fits(void **state) {
  struct world *w = *state;
  set_node(w, (struct node){.name = "n1", .faulty = true});
  set_node(w, (struct node){.name = "n2", .faulty = true});
  assert_true(asks_old_node(w));

  set_node(w, (struct node){.name = "n2"});
  assert_false(asks_old_node(w));
}

static void the_only_node_is_awaited_while_it_is_down(void **state) {
  struct world *w = *state;
  set_revision(w, 1, (struct revision){.volume = "data"});
  set_revision(w, 2, (struct revision){.volume = "data"});
  set_node(w, (struct node){.name = "n1", .down = true});
  assert_false(continues(w));

  set_node(w, (struct node){.name = "n1", .lacks_docker = true});
  assert_false(continues(w));
  assert_false(was_asked);

  set_node(w, (struct node){.name = "n1"});
  assert_true(asks_old_node(w));
}

static void a_service_can_be_moved_off_a_node_that_is_down(void **state) {
  struct world *w = *state;
  set_revision(w, 2, (struct revision){.node = "n2"});
  set_node(w, (struct node){.name = "n1", .down = true});
  assert_true(continues(w));
}

/* A node without a feature level gets no request, and counts as having the images. */
static struct bus_conn *connected_agent(void *host, const char *node) {
  (void)node;
  return host;
}

static void connect_agents(struct world *w) {
  static const struct controller_nodes nodes = {.can_connect = can_connect, .agent = connected_agent};
  w->context.nodes = &nodes;
}

static void one_of_several_nodes_is_awaited_only_briefly(void **state) {
  struct world *w = *state;
  connect_agents(w);
  put_instance(w, "shop", "db", 2, 1, "n2", MODEL__DESIRED__DESIRED_RUN);
  set_node(w, (struct node){.name = "n2", .down = true, .since_ms = api_now_ms(&w->api) - 10000});
  assert_false(continues(w));

  set_node(w, (struct node){.name = "n2", .down = true, .since_ms = api_now_ms(&w->api) - 60000});
  assert_true(continues(w));
}

/* ---- atomic deploys ---- */

/* shop/db on n1 and shop/web on n2 are changed together. Agents respond at once, but n2 is down. The scheduler has not seen web's change yet. */
static void start_atomic_deploy(struct world *w, Model__ServiceSpec spec) {
  connect_agents(w);
  set_node(w, (struct node){.name = "n2", .down = true, .since_ms = api_now_ms(&w->api)});
  spec.project = TEXT("shop");
  spec.name = TEXT("web");
  put_spec(w, 1, &spec);
  put_spec(w, 2, &spec);
  put_instance(w, "shop", "web", 1, 1, "n2", MODEL__DESIRED__DESIRED_RUN);
  put_rollout(w, "shop", "web", MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE, 1, 1);
  put_service(w, "shop", "web", 2, 1);
  put_service(w, "shop", "db", 2, 1);

  AUTO_PB Model__Deploy *deploy = deploy_new(&w->api.writer, "deploy", "admin");
  PB_SET(deploy, atomic, true);
  struct api_records services = api_records(&w->api.cache, API_SERVICES);
  for (const Model__Service *service; (service = api_next(&services));) {
    Model__DeployedService *entry = deploy_add_service(deploy, &w->api.cache, "update", service, NULL);
    PB_SET(entry, rolls, true);
  }
  put(w, KEY_DEPLOYS "1", &deploy->base);
}

static Model__ServiceSpec web_spec(bool stops_first) {
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  spec.image = TEXT("web:1");
  PB_SET(&spec, host_port, stops_first ? 8080 : 0);
  return spec;
}

static void an_atomic_deploy_continues_once_all_have_their_images(void **state) {
  struct world *w = *state;
  start_atomic_deploy(w, web_spec(true));
  assert_false(continues(w));
  assert_int_equal(gw_prefetched_revision(&w->api.cache, api_cache_instance(&w->api.cache, "shop", "web", 1)), 2);

  set_node(w, (struct node){.name = "n2"}); /* web still does not wait: its release command may need the new db */
  assert_true(continues(w));
  assert_int_equal(api_cache_service(&w->api.cache, "shop", "web", NULL)->stepped_revision, 2);
}

static void a_failure_holds_the_atomic_deploy_until_its_revert(void **state) {
  struct world *w = *state;
  start_atomic_deploy(w, web_spec(true));
  set_node(w, (struct node){.name = "n2"});

  Model__Service web = *api_cache_service(&w->api.cache, "shop", "web", NULL);
  PB_SET(&web, withdrawn_revision, 2);
  put(w, KEY_SERVICES "shop/web", &web.base);
  assert_false(continues(w));

  put_service(w, "shop", "web", 2, 1);
  put_rollout(w, "shop", "web", MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK, 2, 1);
  assert_false(continues(w));
}

static void an_earlier_rollout_holds_the_atomic_deploy_even_after_its_revert(void **state) {
  struct world *w = *state;
  start_atomic_deploy(w, web_spec(true));
  AUTO_PB Model__Deploy *deploy = api_copy_or_new(api_record(&w->api.cache, API_DEPLOYS, "1", NULL), &model__deploy__descriptor);
  assert_string_equal(deploy->services[1]->name, "web");
  PB_SET(deploy->services[1], rolls, false);
  put(w, KEY_DEPLOYS "1", &deploy->base);
  assert_false(continues(w));

  put_service(w, "shop", "web", 1, 1);
  assert_false(continues(w));
}

static void an_atomic_deploy_does_not_wait_for_a_service_that_starts_first(void **state) {
  start_atomic_deploy(*state, web_spec(false));
  assert_true(continues(*state));
}

static void an_atomic_deploy_does_not_wait_for_a_lost_node_of_a_movable_service(void **state) {
  start_atomic_deploy(*state, web_spec(true));
  set_node(*state, (struct node){.name = "n2", .down = true});
  assert_true(continues(*state));
}

static void an_atomic_deploy_does_not_wait_for_a_first_build(void **state) {
  Model__ServiceBuild build = MODEL__SERVICE_BUILD__INIT;
  Model__ServiceSpec spec = web_spec(true);
  spec.image = NULL;
  spec.build = &build;

  start_atomic_deploy(*state, spec);
  assert_true(continues(*state));
}

/* ---- secrets ---- */

#define MISSING "secret shop/KEY is missing: orcactl secrets set KEY --project shop"

static void require_secret(struct world *w) {
  char *files[] = {TEXT("KEY")};
  Model__ServiceSpec spec = *api_spec(&w->api.cache, "shop", "db", 1);
  spec.secret_files = files;
  spec.n_secret_files = 1;
  put_spec(w, 2, &spec);
}

static const Model__Service *db_of(struct world *w) {
  return api_cache_service(&w->api.cache, "shop", "db", NULL);
}

static void a_missing_secret_is_awaited(void **state) {
  struct world *w = *state;
  connect_agents(w);
  require_secret(w);
  assert_false(continues(w));
  assert_string_equal(image_wait_missing_secret(db_of(w)), MISSING);

  Model__Secret secret = MODEL__SECRET__INIT;
  secret.project = TEXT("shop");
  secret.name = TEXT("KEY");
  PB_SET(&secret, version, 1);
  put(w, KEY_SECRETS "shop/KEY", &secret.base);
  pulls_controller.run(controllers_find(&w->api.controllers, &pulls_controller));
  assert_int_equal(db_of(w)->stepped_revision, 2);
  assert_null(image_wait_missing_secret(db_of(w)));
}

static void a_missing_secret_fails_an_atomic_deploy(void **state) {
  struct world *w = *state;
  start_atomic_deploy(w, web_spec(true));
  set_node(w, (struct node){.name = "n2"});
  require_secret(w);

  assert_false(continues(w));
  assert_int_equal(db_of(w)->withdrawn_revision, 2);
  assert_string_equal(db_of(w)->withdrawn_reason, MISSING);
  assert_int_equal(api_cache_service(&w->api.cache, "shop", "web", NULL)->stepped_revision, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, world_teardown)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(another_architecture_is_skipped_only_if_a_node_fits),
      TEST(an_added_volume_decides_by_its_node),
      TEST(a_first_volume_follows_the_placement),
      TEST(a_draining_node_is_skipped_unless_the_instance_is_bound),
      TEST(a_faulty_node_is_skipped_only_if_a_healthy_one_fits),
      TEST(the_only_node_is_awaited_while_it_is_down),
      TEST(a_service_can_be_moved_off_a_node_that_is_down),
      TEST(one_of_several_nodes_is_awaited_only_briefly),
      TEST(an_atomic_deploy_continues_once_all_have_their_images),
      TEST(a_failure_holds_the_atomic_deploy_until_its_revert),
      TEST(an_earlier_rollout_holds_the_atomic_deploy_even_after_its_revert),
      TEST(an_atomic_deploy_does_not_wait_for_a_service_that_starts_first),
      TEST(an_atomic_deploy_does_not_wait_for_a_lost_node_of_a_movable_service),
      TEST(an_atomic_deploy_does_not_wait_for_a_first_build),
      TEST(a_missing_secret_is_awaited),
      TEST(a_missing_secret_fails_an_atomic_deploy),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
