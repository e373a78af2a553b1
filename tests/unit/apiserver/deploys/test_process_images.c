/* The processes of an application run one digest, whichever of them resolves the tag. */
#include "orca-apiserver/controllers/deploys/process_repair.h"
#include "tests/unit/apiserver/deploys/deploy_world.h"

#define FIRST "x@sha256:1111111111111111111111111111111111111111111111111111111111111111"
#define SECOND "x@sha256:2222222222222222222222222222222222222222222222222222222222222222"
#define PROCESSES(version) WEB(version) ",{'project':'shop','name':'migrate','inherit':'web'},{'project':'shop','name':'worker','inherit':'web'}"

static void resolve(struct world *w, const char *name, uint64_t revision, const char *image) {
  char key[KEY_MAX];
  Model__RevisionStatus status = MODEL__REVISION_STATUS__INIT;
  status.image = TEXT(image);
  key_numbered(key, KEY_REVISION_STATUS, "shop", name, revision);
  put(w, key, &status.base);
}

static void repair(struct world *w) {
  for (int rounds = 0;; rounds++) {
    struct storec_txn *txn = storec_txn_new();
    assert_true(rounds < 10);
    if (process_repair(&w->api.writer, &w->api.keyring, txn) == PROCESS_REPAIR_NONE) {
      storec_txn_free(txn);
      return;
    }
    world_commit(w, txn, api_ignore_commit, NULL);
  }
}

static const char *image_of(struct world *w, const char *name, uint64_t revision) {
  const Model__RevisionStatus *status = api_cache_revision_status(&w->api.cache, "shop", name, revision);
  return status ? PB_STR(status->image) : "";
}

static void a_process_that_starts_first_resolves_the_tag_for_all(void **state) {
  struct world *w = *state;
  deploy(w, "", PROCESSES("1"));
  resolve(w, "migrate", 1, FIRST);
  repair(w);

  assert_string_equal(image_of(w, "web", 1), FIRST);
  assert_string_equal(image_of(w, "worker", 1), FIRST);
}

static void the_next_revision_resolves_the_tag_again(void **state) {
  struct world *w = *state;
  deploy(w, "", PROCESSES("1"));
  resolve(w, "web", 1, FIRST);
  repair(w);
  deploy(w, "", PROCESSES("2"));
  repair(w);
  assert_string_equal(image_of(w, "web", 2), "");

  resolve(w, "web", 2, SECOND);
  repair(w);
  assert_string_equal(image_of(w, "migrate", 1), FIRST);
  assert_string_equal(image_of(w, "migrate", 2), SECOND);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(a_process_that_starts_first_resolves_the_tag_for_all),
      TEST(the_next_revision_resolves_the_tag_again),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
