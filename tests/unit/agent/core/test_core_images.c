/* Which image a revision runs, where an engine's image store gives local images digests too. */
#include <stdio.h>

#include "common/loop.h"
#include "common/spec/spec.h"
#include "tests/unit/agent/core/core_rig.h"

#define HASH "sha256:00000000000000000000000000000000000000000000000000000000000000a1"
#define OTHER "sha256:00000000000000000000000000000000000000000000000000000000000000b2"

static const struct agent_action *asked(enum agent_action_kind kind, const char *name) {
  for (size_t n = 0; n < rig.out.count; n++)
    if (rig.out.list[n].kind == kind && strcmp(rig.out.list[n].name, name) == 0)
      return &rig.out.list[n];
  fail_msg("nothing of %s is asked for", name);
  return NULL;
}

static void answer(struct agent_event ev) {
  rig.out.count = 0;
  agent_core_step(&rig.core, &ev, rig_now(), &rig.out);
}

/* shop/api.1 is wanted with this image; given: what its revision was resolved to. */
static void want(const char *image, const char *given) {
  rig_begin(7, false);
  rig_come_up();
  rig_run_for(1);
  Node__Assignment *a = rig_assignment(API, 0), *list[] = {a};
  free(a->revision->spec->image);
  a->revision->spec->image = strdup(image);
  a->image = given ? strdup(given) : NULL;
  Node__DesiredState d = NODE__DESIRED_STATE__INIT;
  d.assigned = list;
  d.n_assigned = 1;
  PB_SET(&d, full, 1);
  answer((struct agent_event){.kind = AGENT_EV_DESIRED, .desired = &d});
  node__assignment__free_unpacked(a, NULL);
}

static const char *run(void) {
  return rig.core.images[0]->run;
}

static void end(void) {
  rig.out.count = 0;
  rig_finish();
}

static void test_local_latest_stands_in_for_a_failed_pull(void **state) {
  (void)state;
  /* Containerd image store: the digest is the id, and nobody knows whether a registry has it too. */
  want("app:latest", NULL);
  uint64_t op = asked(AGENT_ACT_IMAGE_PULL, "app:latest")->op;
  answer((struct agent_event){.kind = AGENT_EV_IMAGE_PULLED, .op = op, .code = ERR_NOT_FOUND, .text = "pull access denied"});
  op = asked(AGENT_ACT_IMAGE_INSPECT, "app:latest")->op;
  answer((struct agent_event){.kind = AGENT_EV_IMAGE_INSPECTED, .op = op, .image_id = HASH, .image_digest = "app@" HASH});
  assert_string_equal(run(), "app@" HASH);
  assert_non_null(strstr(asked(AGENT_ACT_EVENT, "image.not_pulled")->text, "pull access denied"));
  end();
  /* Docker's older store: it has a digest because it came from a registry. */
  want("app:latest", NULL);
  op = asked(AGENT_ACT_IMAGE_PULL, "app:latest")->op;
  answer((struct agent_event){.kind = AGENT_EV_IMAGE_PULLED, .op = op, .code = ERR_NOT_FOUND, .text = "pull access denied"});
  op = asked(AGENT_ACT_IMAGE_INSPECT, "app:latest")->op;
  answer((struct agent_event){.kind = AGENT_EV_IMAGE_INSPECTED, .op = op, .image_id = OTHER, .image_digest = "app@" HASH});
  assert_int_equal(rig.core.images[0]->state, AGENT_IMAGE_FAILED);
  end();
}

static void test_a_local_image_without_its_tag_is_found_by_its_digest(void **state) {
  (void)state;
  want("app:1", "app@" HASH);
  uint64_t op = asked(AGENT_ACT_IMAGE_INSPECT, "app@" HASH)->op;
  answer((struct agent_event){.kind = AGENT_EV_IMAGE_INSPECTED, .op = op, .code = ERR_NOT_FOUND, .text = "no such image"});
  op = asked(AGENT_ACT_IMAGE_INSPECT, HASH)->op;
  answer((struct agent_event){.kind = AGENT_EV_IMAGE_INSPECTED, .op = op, .image_id = HASH});
  assert_string_equal(run(), HASH);
  end();
  /* Not there at all: it is pulled under its name. */
  want("app:1", "app@" HASH);
  op = asked(AGENT_ACT_IMAGE_INSPECT, "app@" HASH)->op;
  answer((struct agent_event){.kind = AGENT_EV_IMAGE_INSPECTED, .op = op, .code = ERR_NOT_FOUND, .text = "no such image"});
  op = asked(AGENT_ACT_IMAGE_INSPECT, HASH)->op;
  answer((struct agent_event){.kind = AGENT_EV_IMAGE_INSPECTED, .op = op, .code = ERR_NOT_FOUND, .text = "no such image"});
  op = asked(AGENT_ACT_IMAGE_PULL, "app@" HASH)->op;
  answer((struct agent_event){.kind = AGENT_EV_IMAGE_PULLED, .op = op});
  op = asked(AGENT_ACT_IMAGE_INSPECT, "app@" HASH)->op;
  answer((struct agent_event){.kind = AGENT_EV_IMAGE_INSPECTED, .op = op, .image_id = OTHER, .image_digest = "app@" HASH});
  assert_string_equal(run(), "app@" HASH);
  end();
}

static uint64_t not_found(const char *name, enum agent_action_kind next, const char *next_name) {
  answer((struct agent_event){.kind = AGENT_EV_IMAGE_INSPECTED, .op = asked(AGENT_ACT_IMAGE_INSPECT, name)->op, .code = ERR_NOT_FOUND, .text = ""});
  return asked(next, next_name)->op;
}

static void test_a_digest_from_another_node_arrives_without_its_name(void **state) {
  (void)state;
  want("app:1", "app@" HASH);
  not_found("app@" HASH, AGENT_ACT_IMAGE_INSPECT, HASH);
  uint64_t op = not_found(HASH, AGENT_ACT_IMAGE_PULL, "app@" HASH);
  assert_string_equal(agent_core_image_tag(&rig.core, op), "app:1");
  answer((struct agent_event){.kind = AGENT_EV_IMAGE_PULLED, .op = op});
  op = not_found("app@" HASH, AGENT_ACT_IMAGE_INSPECT, HASH);
  answer((struct agent_event){.kind = AGENT_EV_IMAGE_INSPECTED, .op = op, .image_id = OTHER});
  assert_string_equal(run(), OTHER);
  end();
}

static void test_a_digest_in_the_spec_comes_from_its_registry_only(void **state) {
  (void)state;
  want("app@" HASH, "app@" HASH);
  not_found("app@" HASH, AGENT_ACT_IMAGE_INSPECT, HASH);
  uint64_t op = not_found(HASH, AGENT_ACT_IMAGE_PULL, "app@" HASH);
  assert_null(agent_core_image_tag(&rig.core, op));
  answer((struct agent_event){.kind = AGENT_EV_IMAGE_PULLED, .op = op});
  op = not_found("app@" HASH, AGENT_ACT_IMAGE_INSPECT, HASH);
  answer((struct agent_event){.kind = AGENT_EV_IMAGE_INSPECTED, .op = op, .code = ERR_NOT_FOUND, .text = ""});
  assert_int_equal(rig.core.images[0]->state, AGENT_IMAGE_FAILED);
  end();
}

static void test_an_image_runs_by_its_local_id_and_is_reported_by_the_clusters(void **state) {
  (void)state;
  want("orca.internal/shop/api:1@" HASH, NULL);
  answer((struct agent_event){.kind = AGENT_EV_IMAGE_INSPECTED, .op = asked(AGENT_ACT_IMAGE_INSPECT, HASH)->op, .image_id = OTHER});
  assert_string_equal(run(), OTHER);
  asked(AGENT_ACT_RESOLVED, HASH);
  end();
  want("app:1", HASH);
  answer((struct agent_event){.kind = AGENT_EV_IMAGE_INSPECTED, .op = asked(AGENT_ACT_IMAGE_INSPECT, HASH)->op, .image_id = OTHER});
  assert_string_equal(run(), OTHER);
  end();
}

static void test_a_long_pull_error_keeps_its_remedy(void **state) {
  (void)state;
  char error[400];
  snprintf(error, sizeof error, "the cause %0300d: the remedy", 0);

  want("app@" HASH, "app@" HASH);
  not_found("app@" HASH, AGENT_ACT_IMAGE_INSPECT, HASH);
  uint64_t op = not_found(HASH, AGENT_ACT_IMAGE_PULL, "app@" HASH);
  answer((struct agent_event){.kind = AGENT_EV_IMAGE_PULLED, .op = op, .code = ERR_IO, .text = error});

  const char *reason = rig.core.instances[0]->reason;
  assert_non_null(strstr(reason, "image app@" HASH ": the cause"));
  assert_non_null(strstr(reason, ": the remedy"));
  end();
}

/* Returns the seconds until the next attempt. */
static int64_t fail_pull(void) {
  not_found("app@" HASH, AGENT_ACT_IMAGE_INSPECT, HASH);
  uint64_t op = not_found(HASH, AGENT_ACT_IMAGE_PULL, "app@" HASH);
  answer((struct agent_event){.kind = AGENT_EV_IMAGE_PULLED, .op = op, .code = ERR_IO, .text = "toomanyrequests"});
  return (rig.core.images[0]->next_try - rig_now().mono_ns) / NS_PER_SEC;
}

static void test_a_pull_that_keeps_failing_is_retried_every_five_minutes(void **state) {
  (void)state;
  want("app@" HASH, "app@" HASH);

  for (int attempt = 1; attempt <= 12; attempt++) {
    int64_t seconds = fail_pull();
    assert_in_range(seconds, attempt < 10 ? 0 : 300, attempt < 10 ? 60 : 300);

    rig.core.images[0]->next_try = rig_now().mono_ns;
    answer((struct agent_event){.kind = AGENT_EV_TICK});
  }
  end();
}

/* A service with these keys is about to move to an idle node. */
static void prefetch(const char *keys, const char *given) {
  char text[300];
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  snprintf(text, sizeof text, "[[service]]\nname = \"api\"\n%s", keys);
  assert_int_equal(spec_parse_services("f", text, strlen(text), "shop", &set, &faults), 0);

  rig_begin(7, false);
  rig_come_up();
  rig_run_for(1);
  snprintf(rig.core.wasm_image, sizeof rig.core.wasm_image, "%s", "orca-wasm:0123456789abcdef");

  Model__Revision revision = MODEL__REVISION__INIT;
  Node__Assignment a = NODE__ASSIGNMENT__INIT;
  revision.spec = set.services[0];
  a.revision = &revision;
  a.image = PB_BORROW(given);
  answer((struct agent_event){.kind = AGENT_EV_PREFETCH, .op = 77, .assignment = &a});
  spec_set_free(&set);
  spec_faults_free(&faults);
}

static void end_prefetch(const char *error) {
  assert_int_equal(rig.out.count, 1);
  assert_int_equal(asked(AGENT_ACT_PREFETCHED, "")->op, 77);
  assert_string_equal(rig.out.list[0].text, error);
  assert_int_equal(rig.core.image_count, 0);
  end();
}

static void found(const char *name) {
  answer((struct agent_event){.kind = AGENT_EV_IMAGE_INSPECTED, .op = asked(AGENT_ACT_IMAGE_INSPECT, name)->op, .image_id = OTHER});
}

static void test_a_prefetch_pulls_like_an_instance(void **state) {
  (void)state;
  prefetch("image = \"app:1\"\nplatform = \"linux/arm64\"", "app@" HASH);
  not_found("app@" HASH, AGENT_ACT_IMAGE_INSPECT, HASH);
  uint64_t op = not_found(HASH, AGENT_ACT_IMAGE_PULL, "app@" HASH);
  assert_string_equal(agent_core_image_tag(&rig.core, op), "app:1");
  assert_string_equal(agent_core_image_platform(&rig.core, op), "linux/arm64");

  answer((struct agent_event){.kind = AGENT_EV_IMAGE_PULLED, .op = op});
  found("app@" HASH);
  end_prefetch("");
}

static void test_a_prefetch_of_a_present_image_neither_pulls_nor_resolves(void **state) {
  (void)state;
  prefetch("image = \"app:1\"", NULL);
  found("app:1");
  end_prefetch("");
}

static void test_a_prefetch_for_a_module_gets_the_runtime_image(void **state) {
  (void)state;
  prefetch("runtime = \"wasm\"\nmodule = \"f.wasm\"", NULL);
  found(rig.core.wasm_image);
  end_prefetch("");
}

static void test_a_prefetch_ends_at_its_first_failure(void **state) {
  (void)state;
  prefetch("image = \"app:1\"", HASH);
  uint64_t op = not_found(HASH, AGENT_ACT_IMAGE_PULL, HASH);
  answer((struct agent_event){.kind = AGENT_EV_IMAGE_PULLED, .op = op, .code = ERR_NOT_FOUND, .text = "no node has it"});
  end_prefetch("no node has it");

  prefetch("image = \"app:1\"", HASH);
  answer((struct agent_event){.kind = AGENT_EV_DOCKER_DOWN, .text = "connection refused"});
  end_prefetch("Docker is not responding");

  prefetch("image = \"app:1\"", "not an image");
  end_prefetch("image: resolved to an invalid image name");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_local_latest_stands_in_for_a_failed_pull),
      cmocka_unit_test(test_a_local_image_without_its_tag_is_found_by_its_digest),
      cmocka_unit_test(test_a_digest_from_another_node_arrives_without_its_name),
      cmocka_unit_test(test_a_digest_in_the_spec_comes_from_its_registry_only),
      cmocka_unit_test(test_an_image_runs_by_its_local_id_and_is_reported_by_the_clusters),
      cmocka_unit_test(test_a_long_pull_error_keeps_its_remedy),
      cmocka_unit_test(test_a_pull_that_keeps_failing_is_retried_every_five_minutes),
      cmocka_unit_test(test_a_prefetch_pulls_like_an_instance),
      cmocka_unit_test(test_a_prefetch_of_a_present_image_neither_pulls_nor_resolves),
      cmocka_unit_test(test_a_prefetch_for_a_module_gets_the_runtime_image),
      cmocka_unit_test(test_a_prefetch_ends_at_its_first_failure),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
