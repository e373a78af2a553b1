/* GET /changes: revisions with their differences, images, events by category, errors that repeat. */
#include "tests/unit/apiserver/world.h"

static void put_event(struct world *w, uint32_t seq, const char *kind, const char *message, const char *severity) {
  char key[KEY_MAX];
  struct err err;
  Model__Event e = MODEL__EVENT__INIT;
  PB_SET(&e, ms, T0 + seq);
  PB_SET(&e, instance, 3);
  e.kind = TEXT(kind);
  e.project = TEXT("shop");
  e.service = TEXT("web");
  e.node = TEXT("n1");
  e.message = TEXT(message);
  e.severity = TEXT(severity);
  key_event(key, KEY_HISTORY_APISERVER, e.ms, seq);
  assert_int_equal(api_cache_put_message(&w->api.cache, key, &e.base, ++w->revision, &err), 0);
  w->api.cache.revision = w->revision;
}

static void put_revision_at(struct world *w, uint64_t number, const char *image, int64_t ms) {
  char key[KEY_MAX];
  put_revision(w, "shop", "web", number, image, NULL);
  Model__Revision copy = *api_cache_revision(&w->api.cache, "shop", "web", number);
  Model__Revision *dated = (Model__Revision *)(void *)pb_clone(&copy.base);
  PB_SET(dated, created_ms, ms);
  key_numbered(key, KEY_REVISIONS, "shop", "web", number);
  put(w, key, &dated->base);
  model__revision__free_unpacked(dated, NULL);
}

static void changes_are_listed_by_category(void **state) {
  struct world *w = *state;
  char all[4000] = "";
  size_t i;
  json_t *change;
  put_token(w, "a", "a", "admin", NULL, 0);
  put_service(w, "shop", "web", 2, 1);
  put_revision_at(w, 1, "web:1", T0 - 2);
  put_revision_at(w, 2, "web:2", T0 - 1);
  put_event(w, 1, "instance.started", "0123", "info");
  put_event(w, 2, "instance.ready", "ready", "info");
  for (uint32_t n = 3; n < 8; n++)
    put_event(w, n, "instance.exited", "exit code 1", "warn");
  put_event(w, 9, "service.scaled", "from 1 to 3 replicas", "info");
  json_t *reply = answer_to(w, "GET", "/api/v1/changes", "a", NULL, "since", "2000-01-01T00:00:00Z", 200);
  json_array_foreach(json_object_get(reply, "changes"), i, change) {
    size_t used = strlen(all);
    const char *diff = json_string_value(json_object_get(change, "diff"));
    snprintf(all + used, sizeof all - used, "%s: %s x%d%s\n", json_string_value(json_object_get(change, "what")),
             json_string_value(json_object_get(change, "text")), (int)json_integer_value(json_object_get(change, "count")),
             strstr(diff, "+image = \"web:2\"") ? " web:2" : "");
  }
  json_decref(reply);
  assert_string_equal(all, "spec: first revision, 1 x1\nspec: revision 2 x1 web:2\nplacement: instance 3 started on n1 x1\nerror: exit code 1 x5\n"
                           "spec: from 1 to 3 replicas x1\n");
  json_decref(answer_to(w, "GET", "/api/v1/changes", "a", NULL, "since", "12", 400));
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test_setup_teardown(changes_are_listed_by_category, world_setup, world_teardown)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
