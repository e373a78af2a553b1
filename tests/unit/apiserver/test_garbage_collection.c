/* Deletion of unused revisions and files, declared nodes, and parsing of single requests. */
#include "orca-apiserver/deploy/garbage_collection.h"
#include "common/spec/rules/spec_wasm.h"
#include "orca-apiserver/deploy/module_uploads.h"
#include "orca-apiserver/deploy/stored_files.h"
#include "orca-apiserver/state/wanted_replicas.h"
#include "tests/unit/apiserver/world.h"

/* A revision whose service mounts these files. */
static void put_mounting(struct world *w, const char *project, const char *name, uint64_t number, const char *const *hashes, size_t count) {
  Model__MountFile files[4], *list[4];
  for (size_t i = 0; i < count; i++) {
    model__mount_file__init(&files[i]);
    files[i].sha256 = TEXT(hashes[i]);
    list[i] = &files[i];
  }
  Model__Mount mount = MODEL__MOUNT__INIT, *mounts = &mount;
  mount.files = list;
  mount.n_files = count;
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  spec.project = TEXT(project);
  spec.name = TEXT(name);
  spec.mounts = &mounts;
  spec.n_mounts = 1;
  put_spec(w, number, &spec);
}

/* A file in the store, of that many MiB as far as anybody counts them. */
static void put_file(struct world *w, const char *hash, size_t mib) {
  char key[KEY_MAX];
  Model__File file = MODEL__FILE__INIT;
  key_named(key, KEY_FILES, hash);
  put(w, key, &file.base);
  ((struct api_object *)(uintptr_t)api_cache_object(&w->api.cache, API_FILES, key))->size = mib << 20;
}

static void deletes(const struct storec_txn *txn, const char *expected) {
  const Store__TxnRequest *t = storec_txn_request(txn);
  struct buf text = BUF_INIT(1024);
  for (size_t i = 0; i < t->n_success; i++) {
    assert_int_equal(t->success[i]->op_case, STORE__OP__OP_DELETE_RANGE);
    const ProtobufCBinaryData *k = &t->success[i]->delete_range->key;
    buf_printf(&text, "%.*s ", (int)k->len, (const char *)k->data);
  }
  assert_string_equal(buf_str(&text), expected);
  buf_free(&text);
}

static void unused_files_are_deleted(void **state) {
  struct world *w = *state;
  static const char *const hashes[] = {"aa", "bb", "cc", "dd", "ee", "ff"};
  for (size_t i = 0; i < 6; i++)
    put_file(w, hashes[i], 1);
  put_mounting(w, "shop", "old", 1, (const char *[]){"aa", "bb", "cc"}, 3);
  put_mounting(w, "shop", "old", 2, (const char *[]){"dd", "ee"}, 2);
  put_mounting(w, "shop", "api", 1, (const char *[]){"bb"}, 1);
  /* The same deploy brings dd, and another service of it names ee, which is there already. Nobody names ff any more. */
  struct spec_file brought = {.sha256 = "dd"};
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT, *services = &spec;
  Model__Mount mount = MODEL__MOUNT__INIT, *mounts = &mount;
  Model__MountFile file = MODEL__MOUNT_FILE__INIT, *files = &file;
  file.sha256 = TEXT("ee");
  mount.files = &files;
  mount.n_files = 1;
  spec.mounts = &mounts;
  spec.n_mounts = 1;
  struct spec_set set = {.files = &brought, .file_count = 1, .services = &services, .service_count = 1};
  struct storec_txn *txn = storec_txn_new();
  api_gc_purge_service(&w->api.cache, "shop", "old", T0, txn);
  api_files_sweep(&w->api.cache, &set, txn);
  deletes(txn, "/services/shop/old /revisions/shop/old/0000000001 /revisions/shop/old/0000000002 /files/aa /files/cc /files/ff ");
  storec_txn_free(txn);
}

static void old_revisions_are_deleted_for_new_files(void **state) {
  struct world *w = *state;
  put_file(w, "aa", 30);
  put_file(w, "bb", 30);
  put_file(w, "cc", 30);
  put_file(w, "dd", 10);
  put_mounting(w, "shop", "api", 1, (const char *[]){"aa"}, 1);
  put_mounting(w, "shop", "api", 2, (const char *[]){"bb"}, 1);
  put_mounting(w, "shop", "api", 3, (const char *[]){"cc"}, 1);
  put_mounting(w, "other", "api", 1, (const char *[]){"aa", "bb"}, 2);
  put_service(w, "shop", "api", 3, 1);
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT, *services = &spec;
  Model__Mount mount = MODEL__MOUNT__INIT, *mounts = &mount;
  Model__MountFile file = MODEL__MOUNT_FILE__INIT, *files = &file;
  spec.project = TEXT("shop");
  spec.name = TEXT("web");
  file.sha256 = TEXT("dd");
  mount.files = &files;
  mount.n_files = 1;
  spec.mounts = &mounts;
  spec.n_mounts = 1;
  struct spec_set set = {.services = &services, .service_count = 1};
  struct spec_faults faults = {0};
  api_files_check(&w->api.cache, &set, &faults);
  assert_int_equal(faults.count, 0);
  struct storec_txn *txn = storec_txn_new();
  api_files_make_room(&w->api.cache, &set, txn);
  deletes(txn,
          "/revisions/shop/api/0000000002 /revision-status/shop/api/0000000002 /revisions/shop/api/0000000001 /revision-status/shop/api/0000000001 ");
  storec_txn_free(txn);
  /* What runs does not give way. */
  put_instance(w, "shop", "api", 1, 2, "n1", MODEL__DESIRED__DESIRED_RUN);
  api_files_check(&w->api.cache, &set, &faults);
  assert_int_equal(faults.count, 1);
  assert_string_equal(faults.list[0].message,
                      "the mounted files of project shop would total 70.0 MiB, which exceeds the limit of 64 MiB: api 60.0 MiB, "
                      "web 10.0 MiB; use a volume with `seed` for more data");
  spec_faults_free(&faults);
}

static void uploaded_parts_wait_for_their_deploy(void **state) {
  struct world *w = *state;
  Model__File empty = MODEL__FILE__INIT;
  put_file(w, "aa", 1);
  put_file(w, "bb", 1);
  put(w, KEY_UPLOADS "shop/aa/1000", &empty.base);
  put(w, KEY_UPLOADS "shop/bb/3000", &empty.base);
  assert_true(api_part_is_known(&w->api.cache, "shop", "bb"));
  assert_false(api_part_is_known(&w->api.cache, "sho", "bb"));
  assert_false(api_upload_exists(&w->api.cache, "shop", "b"));
  struct storec_txn *txn = storec_txn_new();
  api_files_sweep(&w->api.cache, NULL, txn);
  deletes(txn, "");
  assert_int_equal(api_uploads_release(&w->api.cache, NULL, 2000, txn), 1);
  api_files_sweep(&w->api.cache, NULL, txn);
  deletes(txn, "/files/uploads/shop/aa/1000 /files/aa ");
  storec_txn_free(txn);
  for (unsigned i = 2; i < API_UPLOADS_MAX; i++) {
    char key[KEY_MAX];
    snprintf(key, sizeof key, KEY_UPLOADS "shop/%u/3000", i);
    put(w, key, &empty.base);
  }
  struct err err;
  txn = storec_txn_new();
  assert_int_equal(api_upload_put(&w->api.cache, NULL, "shop", &(struct spec_file){.sha256 = "cc"}, 2000, txn, &err), -1);
  assert_int_equal(err.code, ERR_BUSY);
  assert_int_equal(api_upload_put(&w->api.cache, NULL, "blog", &(struct spec_file){.sha256 = "aa"}, 2000, txn, &err), 0);
  storec_txn_free(txn);
}

static void modules_have_a_limit_of_their_own(void **state) {
  struct world *w = *state;
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT, *services = &spec;
  Model__Mount mount = MODEL__MOUNT__INIT, *mounts = &mount;
  Model__MountFile file = MODEL__MOUNT_FILE__INIT, *files = &file;
  static const char *const hashes[] = {"aa", "bb", "cc"};
  spec.project = TEXT("shop");
  spec.name = TEXT("fn");
  PB_SET(&spec, runtime, MODEL__RUNTIME__RUNTIME_WASM);
  mount.target = TEXT(SPEC_WASM_TARGET);
  mount.files = &files;
  mount.n_files = spec.n_mounts = 1;
  spec.mounts = &mounts;
  for (uint64_t i = 0; i < 3; i++) {
    put_file(w, hashes[i], 100);
    file.sha256 = TEXT(hashes[i]);
    if (i < 2)
      put_spec(w, i + 1, &spec);
  }
  put_service(w, "shop", "fn", 2, 1);
  struct spec_set set = {.services = &services, .service_count = 1};
  struct spec_faults faults = {0};
  api_files_check(&w->api.cache, &set, &faults);
  assert_int_equal(faults.count, 0);
  struct storec_txn *txn = storec_txn_new();
  api_files_make_room(&w->api.cache, &set, txn);
  deletes(txn, "/revisions/shop/fn/0000000001 /revision-status/shop/fn/0000000001 ");
  storec_txn_free(txn);
  put_instance(w, "shop", "fn", 1, 1, "n1", MODEL__DESIRED__DESIRED_RUN);
  api_files_check(&w->api.cache, &set, &faults);
  assert_int_equal(faults.count, 1);
  assert_string_equal(faults.list[0].message, "the modules of project shop would total 300.0 MiB, which exceeds the limit of 256 MiB: fn 300.0 MiB");
  spec_faults_free(&faults);
}

static void running_revisions_are_kept(void **state) {
  struct world *w = *state;
  for (uint64_t n = 1; n <= API_KEEP_REVISIONS + 3; n++)
    put_revision(w, "shop", "api", n, "x:1", NULL);
  put_service(w, "shop", "api", API_KEEP_REVISIONS + 3, 1);
  put_instance(w, "shop", "api", 1, 2, "n1", MODEL__DESIRED__DESIRED_RUN);
  put_rollout(w, "shop", "api", MODEL__ROLLOUT_STATE__ROLLOUT_FAILED, API_KEEP_REVISIONS + 3, 3);
  struct storec_txn *txn = storec_txn_new();
  api_gc_revisions(&w->api.cache, "shop", "api", txn);
  deletes(txn,
          "/revisions/shop/api/0000000001 /revision-status/shop/api/0000000001 /revisions/shop/api/0000000004 /revision-status/shop/api/0000000004 ");
  storec_txn_free(txn);
}

static void a_node_without_the_labels_of_a_project_is_not_for_it(void **state) {
  (void)state;
  Model__Node node = MODEL__NODE__INIT;
  Model__Pair region = MODEL__PAIR__INIT, *labels = &region;
  Model__ProjectDecl shop = MODEL__PROJECT_DECL__INIT, *projects = &shop;
  Model__ClusterSpec cluster = MODEL__CLUSTER_SPEC__INIT;
  region.key = TEXT("region");
  region.value = TEXT("eu");
  shop.name = TEXT("shop");
  shop.nodes = &labels;
  shop.n_nodes = cluster.n_projects = 1;
  cluster.projects = &projects;
  Model__Node *without = api_node_with_declaration(&node, &cluster);
  assert_false(node_takes_project(without, "shop"));
  assert_true(node_takes_project(without, "blog"));
  node.own_labels = &labels;
  node.n_own_labels = 1;
  Model__Node *with = api_node_with_declaration(&node, &cluster);
  assert_true(node_takes_project(with, "shop"));
  pb_free(with);
  pb_free(without);
}

static void nodes_get_their_declared_labels(void **state) {
  (void)state;
  Model__Node node = MODEL__NODE__INIT;
  node.name = TEXT("n1");
  node.address = TEXT("10.0.0.1");
  assert_null(api_node_with_declaration(&node, NULL));
  Model__Pair disk = MODEL__PAIR__INIT, *labels = &disk;
  disk.key = TEXT("disk");
  disk.value = TEXT("ssd");
  Model__Gpu gpu = MODEL__GPU__INIT, *gpus = &gpu;
  Model__NodeDecl decls[2] = {MODEL__NODE_DECL__INIT, MODEL__NODE_DECL__INIT}, *list[] = {&decls[0], &decls[1]};
  decls[0].name = TEXT("n2");
  decls[1].address = TEXT("10.0.0.1"); /* one without a name is meant by its address */
  decls[1].labels = &labels;
  decls[1].n_labels = 1;
  decls[1].gpus = &gpus;
  decls[1].n_gpus = 1;
  Model__ClusterSpec cluster = MODEL__CLUSTER_SPEC__INIT;
  cluster.nodes = list;
  cluster.n_nodes = 2;
  Model__Node *changed = api_node_with_declaration(&node, &cluster);
  assert_non_null(changed);
  assert_int_equal(changed->n_labels, 1);
  assert_string_equal(changed->labels[0]->value, "ssd");
  assert_int_equal(changed->n_gpus, 1);
  assert_null(api_node_with_declaration(changed, &cluster)); /* it is so already */
  Model__Node *bare = api_node_with_declaration(changed, NULL);
  assert_non_null(bare);
  assert_int_equal(bare->n_labels + bare->n_gpus, 0);
  model__node__free_unpacked(bare, NULL);
  model__node__free_unpacked(changed, NULL);
}

static void bodies_are_parsed(void **state) {
  struct world *w = *state;
  char deep[200];
  memset(deep, '[', sizeof deep);
  deep[sizeof deep - 1] = 0;
  const struct {
    const char *body, *expected;
  } cases[] = {
      {"{\"a\":\"[[\\\"{{\"}", NULL},
      {"", "a JSON object is required"},
      {"[]", "a JSON object is required"},
      {deep, "nested deeper"},
      {"{\"password\": hunter2}", "line 1, column"},
      {"{\"a\":1,\"a\":2}", "duplicate"},
      {"{\"a\":1} x", "line 1"},
      {"{\"value\":\"\\ud83d\\u0068unter2\"}", "column"},
      {"{\"value\":\"hunter2\xff\"}", "column"},
      {"{\"value\":\"hunter2", "line 1"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
    struct api_request *r = api_request_new(&w->api, "POST", "/");
    struct err err = {0};
    buf_add_str(&r->body, cases[i].body);
    int rc = api_request_parse(r, &err);
    assert_int_equal(rc, cases[i].expected ? -1 : 0);
    if (cases[i].expected && !strstr(err.msg, cases[i].expected))
      fail_msg("%s", err.msg);
    assert_null(strstr(err.msg, "hunter2"));
    assert_null(strstr(err.msg, "0068"));
    assert_null(strstr(err.msg, "0xff"));
    api_request_unref(r);
  }
}

static unsigned woken, dropped;
static void wake(struct api_request *r) {
  (void)r;
  woken++;
}
static void drop(void *arg) {
  (void)arg;
  dropped++;
}

static void responses_are_written(void **state) {
  struct world *w = *state;
  static const struct api_upgrade_ops ops = {.drop = drop};
  struct api_request *r = api_request_new(&w->api, "GET", "/");
  r->transport = r;
  r->wake = wake;
  api_stream_wake(r);
  api_reply_upgrade(r, "accept", "orca", &ops, w);
  assert_int_equal(r->status, 101);
  assert_string_equal(r->accept, "accept");
  assert_int_equal(woken, 2);
  r->upgrade = NULL; /* as the transport took it */
  api_request_unref(r);
  r = api_request_new(&w->api, "GET", "/");
  for (int i = 0; i < API_QUERY_MAX; i++)
    assert_int_equal(api_request_add_query(r, i ? "flag" : "off", i ? NULL : "no"), 0);
  assert_int_equal(api_request_add_query(r, "more", "1"), -1);
  assert_true(api_request_flag(r, "flag") && !api_request_flag(r, "off") && !api_request_flag(r, "none"));
  api_fail_with(r, ERR_NOT_FOUND, "no service %s", "\xc3\xa9t\xc3\xa9 \xff");
  assert_int_equal(r->status, 404);
  json_t *json = json_loadb((const char *)r->out.data, r->out.len, 0, NULL);
  assert_non_null(json);
  assert_string_equal(json_string_value(json_object_get(json, "code")), "not_found");
  json_decref(json);
  api_request_unref(r);
}

/* Twelve megabytes of "{}," would be one gigabyte of tables. */
static void bodies_with_too_many_values_are_refused(void **state) {
  struct world *w = *state;
  static const char *const units[] = {"{},", "[],", "0,", "{\"a\":\"[,{\"},"};
  static const unsigned parts[] = {2, 2, 1, 2};
  for (size_t u = 0; u < sizeof units / sizeof units[0]; u++)
    for (unsigned more = 0; more < 2; more++) {
      struct api_request *r = api_request_new(&w->api, "POST", "/");
      struct err err = {0};
      buf_add_str(&r->body, "{\"services\":[");
      for (unsigned i = 0; i < API_BODY_PARTS / parts[u] - 2 + 2 * more; i++)
        buf_add_str(&r->body, units[u]);
      buf_add_str(&r->body, "1]}");
      assert_int_equal(api_request_parse(r, &err), more ? -1 : 0);
      assert_int_equal(err.code, more ? ERR_TOO_LARGE : ERR_NONE);
      api_request_unref(r);
    }
}

/* The words of a command are parameters, too: half of one must not run. */
static void long_queries_are_refused(void **state) {
  struct world *w = *state;
  put_token(w, "admin", "secret-admin", "admin", NULL, 0);
  put_service(w, "shop", "api", 1, 1);
  put_revision(w, "shop", "api", 1, "x:1", NULL);
  for (int more = 0; more < 2; more++) {
    struct api_request *r = api_request_new(&w->api, "POST", "/api/v1/services/api/scale");
    for (int i = 0; i < API_QUERY_MAX + more; i++)
      api_request_add_query(r, "project", "shop");
    buf_add_str(&r->body, "{\"replicas\":3}");
    assert_true(api_admit(&w->api, r, "Bearer secret-admin"));
    api_dispatch(&w->api, r);
    assert_int_equal(r->status, more ? 400 : 200);
    api_request_unref(r);
  }
}

int main(void) {
#define WORLD(test) cmocka_unit_test_setup_teardown(test, world_setup, world_teardown)
  const struct CMUnitTest tests[] = {WORLD(unused_files_are_deleted),
                                     WORLD(old_revisions_are_deleted_for_new_files),
                                     WORLD(uploaded_parts_wait_for_their_deploy),
                                     WORLD(modules_have_a_limit_of_their_own),
                                     WORLD(running_revisions_are_kept),
                                     WORLD(nodes_get_their_declared_labels),
                                     WORLD(a_node_without_the_labels_of_a_project_is_not_for_it),
                                     WORLD(bodies_are_parsed),
                                     WORLD(responses_are_written),
                                     WORLD(bodies_with_too_many_values_are_refused),
                                     WORLD(long_queries_are_refused)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
