/* No request adds a second database server to a data directory. */
#include <time.h>

#include "common/alloc.h"
#include "orca-apiserver/deploy/plan_checks.h"
#include "tests/unit/apiserver/deploys/checkpoint_world.h"

#define DATA "/var/lib/postgresql/data"
#define SERVER(name, more) "{'project':'shop','name':'" name "','image':'postgres:16'," more "}"
#define ON(volume) "'volumes':['" volume ":" DATA "']"
#define ON_HOST(node) "'placement':{'node':'" node "'},'mounts':['/srv/pg:" DATA ":rw']"
#define DB SERVER("db", ON("data"))
#define PG SERVER("pg", ON("data"))

static void post(struct world *w, const char *route, const char *text, const char *refusal) {
  AUTO_FREE char *path = xasprintf("/api/v1/%s", route);
  AUTO_FREE char *body = xstrdup(text);
  for (char *c = body; (c = strchr(c, '\''));)
    *c = '"';

  json_t *answer = answer_to(w, "POST", path, "secret-admin", body, NULL, NULL, refusal ? 422 : 200);
  AUTO_FREE char *message = json_dumps(answer, 0);
  json_decref(answer);
  if (refusal && !strstr(message, refusal))
    fail_msg("%s", message);
}

#define REFUSED(query, services, why) post(*state, "deploy" query, "{'services':[" services "]}", why)

static void a_rename_requires_prune(void **state) {
  REFUSED("", DB "," PG, "its own volume");
  deploy(*state, "", DB);
  REFUSED("", PG, "--prune");
  REFUSED("?dry_run", PG, "--prune");

  deploy(*state, "?prune", PG);
  post(*state, "services/pg/stop", "{}", NULL);
  REFUSED("?undelete", DB, "shop/pg already uses it");
}

static void other_uses_of_the_volume_are_allowed(void **state) {
  deploy(*state, "", DB);
  deploy(*state, "", SERVER("client", ON("data") ",'command':['pg_dump','-U','postgres']"));
  deploy(*state, "", SERVER("reader", "'volumes':['data:" DATA ":ro']"));
  deploy(*state, "", SERVER("variable", ON("data") ",'env':{'PGDATA':'" DATA "/a'}"));
  deploy(*state, "", SERVER("option", ON("data") ",'command':['postgres','-D','" DATA "/b']"));
  deploy(*state, "", SERVER("sub", "'volumes':[{'source':'data','target':'" DATA "','subpath':'c'}]"));
  REFUSED("", SERVER("same", ON("data") ",'env':{'PGDATA':'" DATA "/c/'}"), "shop/sub already");
}

static void replicas_need_separate_volumes(void **state) {
  put_node(*state, "n1", true, NULL);
  put_node(*state, "n2", true, NULL);
  put_node(*state, "n3", true, NULL);

  deploy(*state, "", DB "," SERVER("members", ON("a") ",'identity':true,'replicas':3") "," SERVER("nodes", ON("b") ",'replicas':'per-node'"));
  REFUSED("", SERVER("db", ON("data") ",'replicas':2"), "one replica");
  post(*state, "deploy", "{'cluster':{'policy':{'allow_volume_drivers':['local','nfs']}},'services':[" DB "]}", NULL);
  REFUSED("", SERVER("nfs", "'volumes':[{'source':'c','target':'" DATA "','shared':true,'driver':'nfs'}],'replicas':'per-node'"), "one replica");
  post(*state, "services/db/scale", "{'replicas':2}", "one replica");
}

static void a_directory_is_free_only_after_the_rollout(void **state) {
  deploy(*state, "", DB);
  end_rollout(*state, "db", COMPLETE);
  REFUSED("", SERVER("db", ON("other")) "," PG, "Deploy that service first");
  deploy(*state, "", SERVER("db", ON("other")));
  REFUSED("", PG, "shop/db");

  end_rollout(*state, "db", COMPLETE);
  deploy(*state, "", PG);
  post(*state, "services/db/rollback", "{}", "shop/pg already uses it");
}

static void a_host_path_is_free_only_after_the_server_has_exited(void **state) {
  post(*state, "deploy", "{'cluster':{'policy':{'allow_host_paths':['/srv']}},'services':[" SERVER("db", ON_HOST("n1")) "]}", NULL);
  end_rollout(*state, "db", COMPLETE);
  struct world *w = *state;
  assert_true(spec_binds_node_resource(api_spec(&w->api.cache, "shop", "db", 1)));
  REFUSED("?prune", SERVER("pg", ON_HOST("n1")), "First remove");

  deploy(*state, "?prune", SERVER("far", ON_HOST("n2")));
  REFUSED("", SERVER("pg", ON_HOST("n1")), "still stopping");
}

static void an_existing_conflict_can_be_repaired(void **state) {
  struct world *w = *state;
  deploy(w, "", DB "," SERVER("pg", ON("other")));

  char key[KEY_MAX];
  AUTO_PB Model__Revision *revision = api_copy_or_new(api_cache_revision(&w->api.cache, "shop", "pg", 1), &model__revision__descriptor);
  api_set_text(&revision->spec->volumes[0]->source, "data");
  key_numbered(key, KEY_REVISIONS, "shop", "pg", 1);
  put(w, key, &revision->base);

  deploy(w, "", DB "," PG "," WEB("1"));

  put_instance(w, "shop", "pg", 1, 1, "n1", MODEL__DESIRED__DESIRED_RUN);
  key_numbered(key, KEY_INSTANCES, "shop", "pg", 1);
  Model__Instance exited = *(const Model__Instance *)api_record_at(&w->api.cache, API_INSTANCES, key, NULL);
  PB_SET(&exited, completed, true);
  put(w, key, &exited.base);
  REFUSED("", PG, "shop/db");

  post(w, "services/pg/stop", "{}", NULL);
  post(w, "services/pg/start", "{}", "shop/db");
  post(w, "services/pg/restart", "{}", "shop/db");
  REFUSED("", PG, "shop/db");
  deploy(w, "", DB "," SERVER("pg", ON("other")));
}

static void the_largest_deploy_is_checked_quickly(void **state) {
  enum { COUNT = 10000 };
  struct world *w = *state;
  deploy(w, "", DB);

  struct api_plan plan = {.items = xcalloc(COUNT, sizeof *plan.items), .count = COUNT};
  for (unsigned i = 0; i < COUNT; i++) {
    struct api_plan_item *item = &plan.items[i];
    *item = (struct api_plan_item){.change = API_CHANGE_CREATE, .project = "shop"};
    snprintf(item->name, sizeof item->name, "db%u", i);
    item->service = api_copy_or_new(api_cache_service(&w->api.cache, "shop", "db", NULL), &model__service__descriptor);
    item->revision = api_copy_or_new(api_cache_revision(&w->api.cache, "shop", "db", 1), &model__revision__descriptor);
    api_set_text(&item->service->name, item->name);
    api_set_text(&item->revision->spec->volumes[0]->source, i ? item->name : "data");
  }

  AUTO(spec_faults_free) struct spec_faults faults = {0};
  clock_t start = clock();
  plan_check_databases(&w->api.cache, &plan, &faults);
  long cpu_ms = (clock() - start) * 1000 / CLOCKS_PER_SEC;
  api_plan_free(&plan);

  print_message("%d databases: %ld ms\n", COUNT, cpu_ms);
  assert_int_equal(faults.count, 1);
  assert_in_range(cpu_ms, 0, 10000);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(a_rename_requires_prune),
      TEST(other_uses_of_the_volume_are_allowed),
      TEST(replicas_need_separate_volumes),
      TEST(a_directory_is_free_only_after_the_rollout),
      TEST(a_host_path_is_free_only_after_the_server_has_exited),
      TEST(an_existing_conflict_can_be_repaired),
      TEST(the_largest_deploy_is_checked_quickly),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
