/* Which images the target of a volume move needs, and that it may have them and their credentials only during the move.
 * The same holds for the nodes of a rollout that waits for its images. */
#include "common/cleanup.h"
#include "common/spec/feature_level.h"
#include "common/spec/rollout/image_wait.h"
#include "orca-apiserver/controllers/volumes/move_images.h"
#include "orca-apiserver/deploy/needed_images.h"
#include "orca-apiserver/gateway/gateway_images.h"
#include "orca-apiserver/gateway/gateway_secrets.h"
#include "orca-apiserver/state/volumes/move_revisions.h"
#include "tests/unit/apiserver/world.h"

#define BUILT "sha256:00000000000000000000000000000000000000000000000000000000000000a1"
#define DIGEST "sha256:00000000000000000000000000000000000000000000000000000000000000b2"
#define OTHER "sha256:00000000000000000000000000000000000000000000000000000000000000c3"
#define ROLLOUT(name) MODEL__ROLLOUT_STATE__ROLLOUT_##name

static void put_user(struct world *w, const char *name, uint64_t revision, const char *volume, const char *image) {
  Model__Volume data = MODEL__VOLUME__INIT, *volumes[] = {&data};
  Model__Sidecar sidecar = MODEL__SIDECAR__INIT, *sidecars[] = {&sidecar};
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  data.source = TEXT(volume);
  sidecar.name = TEXT("side");
  sidecar.image = TEXT("r.example/side:1");
  spec.project = TEXT("shop");
  spec.name = TEXT(name);
  spec.image = TEXT(image);
  spec.volumes = volumes;
  spec.n_volumes = 1;
  spec.containers = sidecars;
  spec.n_containers = 1;
  put_spec(w, revision, &spec);
  put_service(w, "shop", name, revision, 1);
}

/* target: NULL for no operation. */
static void put_volume(struct world *w, Model__VolumeWork work, const char *target) {
  Model__VolumeOperation op = MODEL__VOLUME_OPERATION__INIT;
  Model__VolumeRecord record = MODEL__VOLUME_RECORD__INIT;
  op.id = TEXT("move-1");
  op.node = TEXT(target);
  PB_SET(&op, work, work);
  record.project = TEXT("shop");
  record.name = TEXT("data");
  record.operation = target ? &op : NULL;
  put(w, KEY_VOLUMES "shop/data", &record.base);
}

static void put_resolved(struct world *w) {
  char key[KEY_MAX];
  Model__Pair side = MODEL__PAIR__INIT, *containers[] = {&side};
  Model__RevisionStatus status = MODEL__REVISION_STATUS__INIT;
  side.key = TEXT("side");
  side.value = TEXT("r.example/side@" DIGEST);
  status.image = TEXT(BUILT);
  status.containers = containers;
  status.n_containers = 1;
  key_numbered(key, KEY_REVISION_STATUS, "shop", "db", 1);
  put(w, key, &status.base);
}

static void put_login(struct world *w) {
  Model__Registry login = MODEL__REGISTRY__INIT;
  login.project = TEXT("shop");
  login.host = TEXT("r.example");
  put(w, KEY_REGISTRIES "shop/r.example", &login.base);
}

/* shop/db moves to n2. shop/web has another volume. */
static int setup(void **state) {
  struct world *w = *state = world_new();
  put_user(w, "db", 1, "data", "db:1");
  put_user(w, "web", 1, "uploads", "orca.internal/shop/web:1@" OTHER);
  put_resolved(w);
  put_login(w);
  put_volume(w, MODEL__VOLUME_WORK__VOLUME_WORK_MOVE, "n2");
  return 0;
}

/* ---- which revisions ---- */

static void assert_moving(struct world *w, const char *expected) {
  AUTO(move_revisions_fini) struct move_revisions moving = move_revisions_to(&w->api.cache, "n2");
  AUTO_BUF struct buf text = BUF_INIT(200);
  for (size_t i = 0; i < moving.count; i++) {
    char one[100];
    snprintf(one, sizeof one, "%s%s.%u", i ? " " : "", moving.list[i]->name, (unsigned)moving.list[i]->number);
    buf_add_str(&text, one);
  }
  assert_string_equal(buf_str(&text), expected);
}

static void a_rollout_needs_both_revisions_until_it_ends(void **state) {
  struct world *w = *state;
  put_rollout(w, "shop", "db", ROLLOUT(COMPLETE), 1, 1);
  assert_moving(w, "db.1");

  put_user(w, "db", 2, "data", "db:2");
  put_rollout(w, "shop", "db", ROLLOUT(PROGRESSING), 2, 1);
  assert_moving(w, "db.2 db.1");

  put_rollout(w, "shop", "db", ROLLOUT(ROLLED_BACK), 2, 1);
  assert_moving(w, "db.1");

  put_user(w, "db", 3, "data", "db:3");
  assert_moving(w, "db.3 db.1");

  put_rollout(w, "shop", "db", ROLLOUT(COMPLETE), 3, 3);
  assert_moving(w, "db.3");
}

static void a_failed_rollout_needs_only_the_revision_that_runs(void **state) {
  struct world *w = *state;
  put_user(w, "db", 2, "data", "db:2");
  put_rollout(w, "shop", "db", ROLLOUT(FAILED), 2, 1);
  put_instance(w, "shop", "db", 1, 1, "n1", MODEL__DESIRED__DESIRED_RUN); /* as after a failed release command */
  assert_moving(w, "db.1");

  put_instance(w, "shop", "db", 2, 2, "n1", MODEL__DESIRED__DESIRED_RUN);
  assert_moving(w, "db.2 db.1");

  put_instance(w, "shop", "db", 1, 1, "n1", MODEL__DESIRED__DESIRED_STOP);
  assert_moving(w, "db.2");
}

static void a_service_that_will_not_start_needs_no_image(void **state) {
  struct world *w = *state;
  put_service(w, "shop", "db", 1, 0);
  assert_moving(w, "");

  AUTO_PB Model__Service *service = api_copy_or_new(api_cache_service(&w->api.cache, "shop", "db", NULL), &model__service__descriptor);
  service->scale = pb_new(&model__scale_rules__descriptor);
  put(w, KEY_SERVICES "shop/db", &service->base);
  assert_moving(w, "db.1");

  PB_SET(service, stopped, true);
  put(w, KEY_SERVICES "shop/db", &service->base);
  assert_moving(w, "");
}

static void a_completed_service_needs_no_image(void **state) {
  struct world *w = *state;
  char key[KEY_MAX];
  put_instance(w, "shop", "db", 1, 1, "n1", MODEL__DESIRED__DESIRED_RUN);
  assert_moving(w, "db.1");

  AUTO_PB Model__Instance *instance = api_copy_or_new(api_cache_instance(&w->api.cache, "shop", "db", 1), &model__instance__descriptor);
  PB_SET(instance, completed, true);
  key_numbered(key, KEY_INSTANCES, "shop", "db", 1);
  put(w, key, &instance->base);
  assert_moving(w, "");
}

/* ---- access ---- */

static void assert_access(struct world *w, const char *node, bool granted) {
  const struct api_cache *cache = &w->api.cache;
  assert_int_equal(gw_image_is_permitted(cache, node, BUILT), granted);
  assert_int_equal(gw_image_is_permitted(cache, node, DIGEST), granted);
  assert_int_equal(gw_login_of(cache, node, "r.example/side@" DIGEST) != NULL, granted);
  assert_int_equal(gw_login_of(cache, node, "r.example/side:1") != NULL, granted);
}

static void only_the_target_has_access_and_only_during_the_move(void **state) {
  struct world *w = *state;
  assert_access(w, "n2", true);
  assert_access(w, "n3", false);

  put_volume(w, MODEL__VOLUME_WORK__VOLUME_WORK_BACKUP, "n2");
  assert_access(w, "n2", false);

  put_volume(w, MODEL__VOLUME_WORK__VOLUME_WORK_MOVE, NULL);
  assert_access(w, "n2", false);
}

static void the_node_of_an_old_instance_has_access_while_the_rollout_waits(void **state) {
  struct world *w = *state;
  put_instance(w, "shop", "db", 1, 7, "n1", MODEL__DESIRED__DESIRED_RUN);
  put_rollout(w, "shop", "db", ROLLOUT(PROGRESSING), 1, 7);
  assert_access(w, "n1", false);

  Model__Rollout rollout = *api_cache_rollout(&w->api.cache, "shop", "db");
  rollout.phase = TEXT(IMAGE_WAIT_PHASE);
  put(w, KEY_ROLLOUTS "shop/db", &rollout.base);
  assert_access(w, "n1", true);
  assert_access(w, "n3", false);
}

static void the_target_has_no_access_to_other_images(void **state) {
  const struct api_cache *cache = &((struct world *)*state)->api.cache;
  assert_false(gw_image_is_permitted(cache, "n2", OTHER));
  assert_null(gw_login_of(cache, "n2", "r.example/side:2"));
  assert_null(gw_login_of(cache, "n2", "r.example/other:1"));
}

static void the_cleaner_keeps_the_images_without_an_instance(void **state) {
  struct world *w = *state;
  char *names[] = {TEXT("r.example/side@" DIGEST)};
  Node__StoredImage built = NODE__STORED_IMAGE__INIT, pulled = NODE__STORED_IMAGE__INIT, *images[] = {&built, &pulled};
  Node__FindNeeded question = NODE__FIND_NEEDED__INIT;
  built.id = TEXT(BUILT);
  pulled.id = TEXT("sha256:00000000000000000000000000000000000000000000000000000000000000d4");
  pulled.names = names;
  pulled.n_names = 1;
  question.images = images;
  question.n_images = 2;

  AUTO_PB Node__Needed *needed = pb_new(&node__needed__descriptor);
  needed_images(&w->api.cache, &question, T0, needed);
  assert_int_equal(needed->n_images, 2);
}

/* ---- earlier releases ---- */

static void put_level(struct world *w, const char *node, enum feature_level level) {
  char key[KEY_MAX];
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  status.name = TEXT(node);
  PB_SET(&status, state, MODEL__NODE_STATE__NODE_READY);
  PB_SET(&status, feature_level, level);
  key_named(key, KEY_NODE_STATUS, node);
  put(w, key, &status.base);
}

static struct bus_conn *no_agent(void *host, const char *node) {
  (void)host;
  (void)node;
  return NULL;
}

static void an_earlier_target_or_master_gets_no_request(void **state) {
  static const struct controller_nodes nodes = {.agent = no_agent};
  struct world *w = *state;
  struct volume_group move;
  AUTO(prefetches_fini) struct prefetches images = {.ctx = &w->context};
  Model__Master master = MODEL__MASTER__INIT;
  master.name = TEXT("n1");
  put(w, KEY_MASTERS "n1", &master.base);
  w->context.nodes = &nodes;
  assert_true(volume_group_find(&w->api.cache, "shop", "move-1", &move));

  put_level(w, "n1", FEATURE_LEVEL_CURRENT);
  put_level(w, "n2", FEATURE_LEVEL_NONE);
  assert_int_equal(move_images_step(&images, &move), PREFETCH_READY);

  put_level(w, "n1", FEATURE_LEVEL_NONE);
  put_level(w, "n2", FEATURE_LEVEL_CURRENT);
  assert_int_equal(move_images_step(&images, &move), PREFETCH_READY);

  put_level(w, "n1", FEATURE_LEVEL_CURRENT);
  assert_int_equal(move_images_step(&images, &move), PREFETCH_FAILED);
  assert_non_null(strstr(images.error, "node n2 cannot get image r.example/side:1 for shop/db: its agent is not connected: "));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, world_teardown)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(a_rollout_needs_both_revisions_until_it_ends),
      TEST(a_service_that_will_not_start_needs_no_image),
      TEST(a_completed_service_needs_no_image),
      TEST(only_the_target_has_access_and_only_during_the_move),
      TEST(the_target_has_no_access_to_other_images),
      TEST(the_cleaner_keeps_the_images_without_an_instance),
      TEST(a_failed_rollout_needs_only_the_revision_that_runs),
      TEST(the_node_of_an_old_instance_has_access_while_the_rollout_waits),
      TEST(an_earlier_target_or_master_gets_no_request),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
