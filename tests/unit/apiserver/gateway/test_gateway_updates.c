/* Updates for agents and proxies: desired states and route tables, merged for slow peers, and draining. */
#include "common/alloc.h"
#include "orca-apiserver/gateway/desired_state.h"
#include "orca-apiserver/gateway/gateway_files.h"
#include "orca-apiserver/gateway/route_derive.h"
#include "orca-apiserver/gateway/route_table.h"
#include "orca-apiserver/state/records.h"
#include "tests/unit/apiserver/world.h"

#define RUN MODEL__DESIRED__DESIRED_RUN
#define DRAIN MODEL__DESIRED__DESIRED_DRAIN
#define RUNNING MODEL__PHASE__PHASE_RUNNING
#define SEC INT64_C(1000000000)

/* ---- desired state ---- */

static Node__DesiredState *next(struct world *w, struct api_desired *d) {
  Node__DesiredState *s = api_desired_build(d, &w->api.cache);
  assert_non_null(s);
  return s;
}

static void sent(struct api_desired *d, Node__DesiredState *s) {
  api_desired_sent(d, s);
  api_desired_free(s);
}

static void full_state_then_changes(void **state) {
  struct world *w = *state;
  struct api_desired d;
  put_revision(w, "shop", "api", 1, "x:1", NULL);
  put_instance(w, "shop", "api", 1, 1, "n1", RUN);
  put_instance(w, "shop", "api", 2, 1, "n2", RUN);
  api_desired_init(&d, "n1");
  assert_true(api_desired_pending(&d));
  Node__DesiredState *s = next(w, &d);
  assert_true(s->full);
  assert_int_equal(s->n_assigned, 1);
  assert_int_equal(s->assigned[0]->instance->number, 1);
  assert_string_equal(s->assigned[0]->revision->spec->image, "x:1");
  sent(&d, s);
  assert_false(api_desired_pending(&d));

  put_instance(w, "shop", "api", 3, 1, "n1", RUN);
  api_desired_mark(&d, "shop/api.3");
  put_instance(w, "shop", "api", 3, 1, "n1", DRAIN); /* a second change while it is slow: still one entry */
  api_desired_mark(&d, "shop/api.3");
  put_instance(w, "shop", "api", 1, 1, "n2", RUN); /* it has moved */
  api_desired_mark(&d, "shop/api.1");
  s = next(w, &d);
  assert_false(s->full);
  assert_int_equal(s->n_assigned, 1);
  assert_int_equal(s->assigned[0]->instance->desired, DRAIN);
  assert_int_equal(s->n_removed, 1);
  assert_string_equal(s->removed[0], "shop/api.1");
  assert_null(s->cluster);
  sent(&d, s);
  assert_false(api_desired_pending(&d));
  api_desired_fini(&d);
}

/* Its agent, started anew, is not to begin it again when its container has gone meanwhile. */
static void jobs_include_their_past_status(void **state) {
  struct world *w = *state;
  struct api_desired d;
  char key[KEY_MAX];
  Model__Instance i = MODEL__INSTANCE__INIT;
  i.project = TEXT("shop");
  i.service = TEXT("job");
  i.node = TEXT("n1");
  PB_SET(&i, number, 1);
  PB_SET(&i, revision, 1);
  PB_SET(&i, epoch, 1);
  PB_SET(&i, job, true);
  key_numbered(key, KEY_INSTANCES, "shop", "job", 1);
  put(w, key, &i.base);
  put_status(w, "shop", "job", 1, "n1", RUNNING, true);
  put_instance(w, "shop", "web", 1, 1, "n1", RUN);
  put_status(w, "shop", "web", 1, "n1", RUNNING, true);
  api_desired_init(&d, "n1");
  Node__DesiredState *s = next(w, &d);
  assert_int_equal(s->n_assigned, 2);
  assert_non_null(s->assigned[0]->status);
  assert_int_equal(s->assigned[0]->status->phase, RUNNING);
  assert_null(s->assigned[1]->status); /* of a service there is nothing to go on from */
  sent(&d, s);
  api_desired_fini(&d);
}

static void nodes_get_no_token_hashes(void **state) {
  struct world *w = *state;
  struct api_desired d;
  char cluster_name[] = "c", token_name[] = "ci";
  uint8_t hash[32] = {1};
  Model__TokenDecl token = MODEL__TOKEN_DECL__INIT, *tokens[] = {&token};
  Model__ClusterSpec cluster = MODEL__CLUSTER_SPEC__INIT;
  token.name = token_name;
  token.has_hash = 1;
  token.hash = (ProtobufCBinaryData){sizeof hash, hash};
  cluster.name = cluster_name;
  cluster.tokens = tokens;
  cluster.n_tokens = 1;
  put(w, KEY_CLUSTER, &cluster.base);
  api_desired_init(&d, "n1");
  Node__DesiredState *s = next(w, &d);
  assert_string_equal(s->cluster->name, "c");
  assert_int_equal(s->cluster->n_tokens, 0);
  assert_int_equal(api_cache_cluster(&w->api.cache, NULL)->n_tokens, 1);
  sent(&d, s);
  api_desired_fini(&d);
}

static void files_are_sent_only_to_nodes_that_mount_them(void **state) {
  struct world *w = *state;
  char sha[65], other[65];
  snprintf(sha, sizeof sha, "%064d", 1);
  snprintf(other, sizeof other, "%064d", 2);
  Model__MountFile file = MODEL__MOUNT_FILE__INIT, *files[] = {&file};
  Model__Mount mount = MODEL__MOUNT__INIT, *mounts[] = {&mount};
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  file.sha256 = sha;
  mount.files = files;
  mount.n_files = 1;
  spec.project = TEXT("shop");
  spec.name = TEXT("api");
  spec.mounts = mounts;
  spec.n_mounts = 1;
  put_spec(w, 2, &spec);
  put_revision(w, "shop", "api", 1, "x:1", NULL);
  put_instance(w, "shop", "api", 1, 2, "n1", RUN);
  put_instance(w, "shop", "api", 2, 1, "n2", RUN);
  assert_true(gw_file_is_of(&w->api.cache, "n1", sha));
  assert_false(gw_file_is_of(&w->api.cache, "n1", other));
  assert_false(gw_file_is_of(&w->api.cache, "n2", sha));
  put_instance(w, "shop", "api", 2, 2, "n2", DRAIN);
  assert_true(gw_file_is_of(&w->api.cache, "n2", sha));
}

#define LARGE 100000

/* Of service p/s, with a spec of LARGE bytes. */
static void put_large(struct world *w, uint64_t from, uint64_t to, const char *node) {
  static char image[LARGE + 1];
  memset(image, 'x', LARGE);
  put_revision(w, "p", "s", 1, image, NULL);
  for (uint64_t i = from; i <= to; i++)
    put_instance(w, "p", "s", i, 1, node, RUN);
}

static void mark_large(struct api_desired *d, uint64_t number) {
  char id[INSTANCE_ID_MAX];
  instance_id(id, "p", "s", number);
  api_desired_mark(d, id);
}

static void fits(const Node__DesiredState *s) {
  assert_true(node__desired_state__get_packed_size(s) < API_DESIRED_BYTES + LARGE + 10000);
}

static void large_changes_are_split(void **state) {
  struct world *w = *state;
  struct api_desired d;
  api_desired_init(&d, "n1");
  sent(&d, next(w, &d));
  put_large(w, 1, 100, "n1");
  for (uint64_t i = 1; i <= 100; i++)
    mark_large(&d, i);
  size_t told = 0;
  while (api_desired_pending(&d)) {
    Node__DesiredState *s = next(w, &d);
    fits(s);
    told += s->n_assigned;
    sent(&d, s);
  }
  assert_int_equal(told, 100);
  api_desired_fini(&d);
}

static void a_large_full_state_is_split(void **state) {
  struct world *w = *state;
  struct api_desired d;
  size_t told = 0;
  uint32_t parts = 0;
  put_large(w, 11, 40, "n1");
  put_large(w, 41, 50, "n2");
  put_large(w, 51, 80, "n1");
  api_desired_init(&d, "n1");
  for (bool more = true; more; parts++) {
    Node__DesiredState *s = next(w, &d);
    fits(s);
    assert_true(s->full);
    assert_int_equal(s->part, parts);
    told += s->n_assigned;
    more = s->more;
    sent(&d, s);
    assert_int_equal(api_desired_pending(&d), more);
  }
  assert_int_equal(told, 60);
  assert_in_range(parts, 6, 8);
  api_desired_fini(&d);
}

/* An instance that comes to this node behind the part that is next is told before that: what no part had, its agent takes away at the end. */
static void changes_are_sent_between_parts(void **state) {
  struct world *w = *state;
  struct api_desired d;
  put_large(w, 11, 40, "n1");
  api_desired_init(&d, "n1");
  mark_large(&d, 11); /* before the first part: it is in it */
  Node__DesiredState *s = next(w, &d);
  assert_true(s->full && s->more);
  sent(&d, s);

  put_instance(w, "p", "s", 1, 1, "n1", RUN);
  mark_large(&d, 1);
  put_instance(w, "p", "s", 11, 1, "n2", RUN);
  mark_large(&d, 11);
  s = next(w, &d);
  assert_false(s->full);
  assert_int_equal(s->n_assigned, 1);
  assert_int_equal(s->assigned[0]->instance->number, 1);
  assert_int_equal(s->n_removed, 1);
  sent(&d, s);

  s = next(w, &d);
  assert_true(s->full);
  assert_int_equal(s->part, 1);
  uint64_t first = s->assigned[0]->instance->number;
  api_desired_free(s); /* not sent: it comes again */
  s = next(w, &d);
  assert_int_equal(s->assigned[0]->instance->number, first);
  sent(&d, s);
  api_desired_fini(&d);
}

/* ---- routes ---- */

static bool update(struct world *w, struct route_table *t, const char *project, const char *name) {
  route_table_begin(t, w->revision);
  return route_table_update(t, &w->api.cache, project, name);
}

static bool check_drained(struct world *w, struct route_table *t) {
  return update(w, t, "shop", "web");
}

static void web(struct world *w) {
  put_service(w, "shop", "web", 1, 2);
  put_revision(w, "shop", "web", 1, "x:1", "web.test");
  put_instance(w, "shop", "web", 1, 1, "n1", RUN);
  put_instance(w, "shop", "web", 2, 1, "n1", RUN);
  put_status(w, "shop", "web", 1, "n1", RUNNING, true);
}

static void ready_instances_are_endpoints(void **state) {
  struct world *w = *state;
  struct route_table t;
  web(w);
  route_table_init(&t, w->revision - 1, 0);
  assert_true(check_drained(w, &t));
  assert_false(check_drained(w, &t)); /* nothing has changed: no new version */
  uint64_t version = t.version;
  Node__RouteTable *m = route_table_changes_since(&t, &w->api.cache, 0);
  assert_true(m->full);
  assert_int_equal(m->n_routes, 1);
  assert_int_equal(m->routes[0]->n_endpoints, 1);
  assert_string_equal(m->routes[0]->endpoints[0]->instance, "shop/web.1");
  assert_int_equal(m->routes[0]->endpoints[0]->port, 8080);
  assert_string_equal(m->routes[0]->paths[0], "/*");
  route_table_changes_free(m);
  put_status(w, "shop", "web", 2, "n1", RUNNING, true);
  assert_true(check_drained(w, &t));
  put_status(w, "shop", "web", 1, "n1", RUNNING, false);
  assert_true(check_drained(w, &t));
  m = route_table_changes_since(&t, &w->api.cache, version); /* two changes, one message */
  assert_false(m->full);
  assert_int_equal(m->version, t.version);
  assert_int_equal(m->n_routes, 1);
  assert_int_equal(m->routes[0]->n_endpoints, 1);
  assert_string_equal(m->routes[0]->endpoints[0]->instance, "shop/web.2");
  route_table_changes_free(m);
  assert_null(route_table_changes_since(&t, &w->api.cache, t.version));
  api_cache_del(&w->api.cache, "/services/shop/web");
  assert_true(check_drained(w, &t));
  m = route_table_changes_since(&t, &w->api.cache, version);
  assert_int_equal(m->n_removed, 1);
  assert_string_equal(m->removed[0], "shop/web");
  route_table_changes_free(m);
  route_table_fini(&t);
}

static void put_suspected(struct world *w, const char *node, bool suspected) {
  char key[KEY_MAX];
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  status.name = TEXT(node);
  PB_SET(&status, state, MODEL__NODE_STATE__NODE_READY);
  PB_SET(&status, suspected, suspected);
  snprintf(key, sizeof key, KEY_NODE_STATUS "%s", node);
  put(w, key, &status.base);
}

static const Node__Route *route_of_web(struct world *w, struct route_table *t) {
  update(w, t, "shop", "web");
  return route_table_get(t, "shop/web");
}

static void instances_on_suspected_nodes_are_named_unreachable(void **state) {
  struct world *w = *state;
  struct route_table t;
  web(w);
  put_instance(w, "shop", "web", 2, 1, "n2", RUN);
  put_suspected(w, "n1", true);
  route_table_init(&t, w->revision - 1, 0);
  const Node__Route *r = route_of_web(w, &t);
  assert_true(r->n_endpoints == 1 && r->n_unreachable == 0); /* there is no other one */
  assert_true(r->endpoints[0]->unreachable);
  put_status(w, "shop", "web", 2, "n2", RUNNING, true);
  r = route_of_web(w, &t);
  assert_true(r->n_endpoints == 1 && r->n_unreachable == 1);
  assert_false(r->endpoints[0]->unreachable);
  assert_string_equal(r->unreachable[0], "shop/web.1");
  put_instance(w, "shop", "web", 1, 1, "n1", MODEL__DESIRED__DESIRED_DRAIN);
  assert_int_equal(route_of_web(w, &t)->n_unreachable, 1);
  put_suspected(w, "n1", false);
  assert_int_equal(route_of_web(w, &t)->n_unreachable, 0);
  route_table_fini(&t);
}

/* The only instance drains, stops and is deleted; its successor starts. */
static void begin_replacement(struct world *w, struct route_table *t) {
  char key[KEY_MAX];
  put_service(w, "shop", "web", 1, 1);
  put_revision(w, "shop", "web", 1, "x:1", "web.test");
  put_instance(w, "shop", "web", 1, 1, "n1", RUN);
  route_table_init(t, w->revision - 1, 0);
  assert_false(route_of_web(w, t)->replacing); /* it has never served */
  put_status(w, "shop", "web", 1, "n1", RUNNING, true);
  assert_false(route_of_web(w, t)->replacing);
  put_instance(w, "shop", "web", 1, 1, "n1", MODEL__DESIRED__DESIRED_DRAIN);
  const Node__Route *r = route_of_web(w, t);
  assert_true(r->replacing && r->stop_first);
  put_instance(w, "shop", "web", 1, 1, "n1", MODEL__DESIRED__DESIRED_STOP);
  put_status(w, "shop", "web", 1, "n1", MODEL__PHASE__PHASE_STOPPING, false);
  assert_true(route_of_web(w, t)->replacing);
  key_numbered(key, KEY_INSTANCES, "shop", "web", 1);
  api_cache_del(&w->api.cache, key);
  assert_true(route_of_web(w, t)->replacing);
  put_instance(w, "shop", "web", 2, 1, "n1", RUN);
  assert_true(route_of_web(w, t)->replacing);
  put_status(w, "shop", "web", 2, "n1", RUNNING, false);
  r = route_of_web(w, t);
  assert_true(r->replacing && !r->stop_first);
}

static void a_replacement_lasts_until_the_successor_is_ready(void **state) {
  struct world *w = *state;
  struct route_table t;
  begin_replacement(w, &t);
  put_status(w, "shop", "web", 2, "n1", RUNNING, true);
  assert_false(route_of_web(w, &t)->replacing);
  put_status(w, "shop", "web", 2, "n1", RUNNING, false); /* its probe fails: it is simply down */
  assert_false(route_of_web(w, &t)->replacing);
  route_table_fini(&t);
}

static void a_replacement_ends_when_the_successor_crashes(void **state) {
  struct world *w = *state;
  struct route_table t;
  begin_replacement(w, &t);
  put_status(w, "shop", "web", 2, "n1", MODEL__PHASE__PHASE_BACKOFF, false);
  assert_false(route_of_web(w, &t)->replacing);
  put_status(w, "shop", "web", 2, "n1", RUNNING, false);
  assert_false(route_of_web(w, &t)->replacing);
  route_table_fini(&t);
}

static void a_replacement_ends_when_no_instance_is_wanted(void **state) {
  struct world *w = *state;
  struct route_table t;
  begin_replacement(w, &t);
  put_service(w, "shop", "web", 1, 0);
  assert_false(route_of_web(w, &t)->replacing);
  route_table_fini(&t);
}

static void status_of_another_epoch_or_node_does_not_count(void **state) {
  struct world *w = *state;
  struct route_table t;
  web(w);
  put_status(w, "shop", "web", 2, "n9", RUNNING, true);
  route_table_init(&t, w->revision - 1, 0);
  check_drained(w, &t);
  Node__RouteTable *m = route_table_changes_since(&t, &w->api.cache, 0);
  assert_int_equal(m->routes[0]->n_endpoints, 1);
  route_table_changes_free(m);
  route_table_fini(&t);
}

/* What a new revision says of names holds from its first ready instance on; until then the old one's does. */
static void new_domains_apply_with_the_first_ready_instance(void **state) {
  struct world *w = *state;
  struct route_table t;
  web(w);
  put_rollout(w, "shop", "web", MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE, 1, 1);
  route_table_init(&t, w->revision - 1, 0);
  check_drained(w, &t);
  put_service(w, "shop", "web", 2, 2);
  put_revision(w, "shop", "web", 2, "x:2", "new.test");
  put_rollout(w, "shop", "web", MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING, 2, 1);
  put_instance(w, "shop", "web", 3, 2, "n1", RUN);
  assert_true(check_drained(w, &t));
  Node__RouteTable *m = route_table_changes_since(&t, &w->api.cache, 0);
  assert_string_equal(m->routes[0]->domains[0], "web.test");
  assert_true(m->routes[0]->watched); /* the requests during a rollout are counted */
  route_table_changes_free(m);
  put_status(w, "shop", "web", 3, "n1", RUNNING, true);
  assert_true(check_drained(w, &t));
  m = route_table_changes_since(&t, &w->api.cache, 0);
  assert_string_equal(m->routes[0]->domains[0], "new.test");
  assert_int_equal(m->routes[0]->n_endpoints, 2);
  route_table_changes_free(m);
  put_rollout(w, "shop", "web", MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK, 2, 1);
  assert_true(check_drained(w, &t));
  m = route_table_changes_since(&t, &w->api.cache, 0);
  assert_string_equal(m->routes[0]->domains[0], "web.test");
  route_table_changes_free(m);
  route_table_fini(&t);
}

static bool drained(struct world *w, struct route_table *t, uint64_t number, int64_t now, int64_t *again) {
  return route_table_drained(t, &w->api.cache, "m1", api_cache_instance(&w->api.cache, "shop", "web", number), now, again);
}

static void an_instance_drains_when_all_proxies_acknowledged(void **state) {
  struct world *w = *state;
  struct route_table t;
  int64_t again;
  web(w);
  route_table_init(&t, w->revision - 1, 0);
  check_drained(w, &t);
  route_table_proxy_up(&t, "n1");
  route_table_proxy_up(&t, "n2");
  route_table_proxy_ack(&t, "n1", t.version, NULL, 0);
  route_table_proxy_ack(&t, "n2", t.version, NULL, 0);
  assert_false(drained(w, &t, 1, SEC, &again)); /* it is in the table */
  put_instance(w, "shop", "web", 1, 1, "n1", DRAIN);
  check_drained(w, &t);
  assert_false(drained(w, &t, 1, SEC, &again)); /* nobody has heard of it */
  char one[] = "shop/web.1", *draining[] = {one};
  route_table_proxy_ack(&t, "n1", t.version, draining, 1);
  route_table_proxy_ack(&t, "n2", t.version, NULL, 0);
  assert_false(drained(w, &t, 1, SEC, &again)); /* n1 still has requests of it */
  assert_int_equal(again, INT64_MAX);
  route_table_proxy_ack(&t, "n1", t.version, NULL, 0);
  assert_true(drained(w, &t, 1, SEC, &again));
  route_table_fini(&t);
}

static void draining_waits_for_a_lost_proxy(void **state) {
  struct world *w = *state;
  struct route_table t;
  int64_t again;
  web(w);
  route_table_init(&t, w->revision - 1, 0);
  check_drained(w, &t);
  route_table_proxy_up(&t, "n1");
  route_table_proxy_ack(&t, "n1", t.version, NULL, 0);
  put_instance(w, "shop", "web", 1, 1, "n1", DRAIN);
  check_drained(w, &t);
  route_table_proxy_down(&t, "n1", 20 * SEC);
  assert_false(drained(w, &t, 1, 21 * SEC, &again));
  assert_int_equal(again, 30 * SEC);
  assert_true(drained(w, &t, 1, 30 * SEC, &again));
  Model__NodeStatus lost = MODEL__NODE_STATUS__INIT;
  PB_SET(&lost, machine_answers, true);
  PB_SET(&lost, state, MODEL__NODE_STATE__NODE_UNREACHABLE);
  put(w, KEY_NODE_STATUS "n1", &lost.base);
  assert_false(drained(w, &t, 1, 21 * SEC, &again));
  PB_SET(&lost, machine_answers, false); /* the machine is lost, and its proxy with it */
  put(w, KEY_NODE_STATUS "n1", &lost.base);
  assert_true(drained(w, &t, 1, 21 * SEC, &again));
  route_table_proxy_up(&t, "n1"); /* back, from its disk perhaps: until it says so it may serve anything */
  assert_false(drained(w, &t, 1, 31 * SEC, &again));
  route_table_proxy_ack(&t, "n1", t.first - 1, NULL, 0);
  assert_false(drained(w, &t, 1, 31 * SEC, &again));
  route_table_proxy_ack(&t, "n1", t.version, NULL, 0);
  assert_true(drained(w, &t, 1, 31 * SEC, &again));
  route_table_fini(&t);
}

static void after_a_restart_proxies_may_serve_an_old_table(void **state) {
  struct world *w = *state;
  struct route_table t;
  int64_t again;
  web(w);
  put_instance(w, "shop", "web", 1, 1, "n1", DRAIN);
  route_table_init(&t, w->revision - 1, SEC);
  check_drained(w, &t);
  assert_false(drained(w, &t, 1, 2 * SEC, &again)); /* this process never had it in a table, but the one before may have */
  assert_int_equal(again, SEC + API_PROXY_GRACE);
  assert_true(drained(w, &t, 1, SEC + API_PROXY_GRACE, &again));
  put_service(w, "shop", "job", 1, 1);
  put_revision(w, "shop", "job", 1, "x:1", NULL);
  put_instance(w, "shop", "job", 1, 1, "n1", DRAIN);
  update(w, &t, "shop", "job");
  assert_true(
      route_table_drained(&t, &w->api.cache, "m1", api_cache_instance(&w->api.cache, "shop", "job", 1), 2 * SEC, &again)); /* never routed: at once */
  route_table_fini(&t);
}

static void put_link(struct world *w, const char *node, const char *master, uint64_t version, char *draining) {
  char key[KEY_MAX], *list[] = {draining};
  Model__NodeLink link = MODEL__NODE_LINK__INIT;
  PB_SET(&link, proxy, true);
  if (version)
    PB_SET(&link, routes_version, version);
  link.draining = list;
  link.n_draining = draining != NULL;
  snprintf(key, sizeof key, KEY_NODE_LINKS "%s/%s", node, master);
  put(w, key, &link.base);
}

/* The proxy of n2 is out of this master's reach; m2 has a conversation with it. */
static void a_proxy_of_another_master_is_waited_for(void **state) {
  struct world *w = *state;
  struct route_table t;
  int64_t again;
  char one[] = "shop/web.1";
  web(w);
  route_table_init(&t, w->revision - 1, 0);
  check_drained(w, &t);
  route_table_proxy_up(&t, "n1");
  put_link(w, "n2", "m2", 0, NULL);
  put_instance(w, "shop", "web", 1, 1, "n1", DRAIN);
  uint64_t since = w->revision;
  check_drained(w, &t);
  route_table_proxy_ack(&t, "n1", t.version, NULL, 0);
  assert_false(drained(w, &t, 1, 60 * SEC, &again));
  put_link(w, "n2", "m2", since - 1, NULL);
  assert_false(drained(w, &t, 1, 60 * SEC, &again));
  put_link(w, "n2", "m2", since, one);
  assert_false(drained(w, &t, 1, 60 * SEC, &again));
  put_link(w, "n2", "m2", since, NULL);
  assert_true(drained(w, &t, 1, 60 * SEC, &again));
  route_table_fini(&t);
}

/* An instance that was in no route drains when proxies have acknowledged the revision: other masters may have had it in one. */
static void a_revision_is_acknowledged_without_a_changed_route(void **state) {
  struct world *w = *state;
  struct route_table t;
  int64_t again;
  web(w);
  route_table_init(&t, w->revision - 1, 0);
  check_drained(w, &t);
  route_table_proxy_up(&t, "n1");
  route_table_proxy_ack(&t, "n1", t.version, NULL, 0);
  put_instance(w, "shop", "web", 2, 1, "n1", DRAIN); /* it was never ready */
  assert_false(check_drained(w, &t));
  assert_false(drained(w, &t, 2, SEC, &again));
  uint64_t before = t.version;
  route_table_advance(&t);
  Node__RouteTable *m = route_table_changes_since(&t, &w->api.cache, before);
  assert_int_equal(m->version, w->revision);
  assert_int_equal(m->n_routes + m->n_removed, 0);
  route_table_proxy_ack(&t, "n1", m->version, NULL, 0);
  route_table_changes_free(m);
  assert_true(drained(w, &t, 2, SEC, &again));
  route_table_proxy_ack(&t, "n1", UINT64_C(1700000000000), NULL, 0); /* a version of an earlier release, from the proxy's disk */
  assert_false(drained(w, &t, 2, SEC, &again));
  route_table_fini(&t);
}

static void old_removals_are_forgotten(void **state) {
  struct world *w = *state;
  struct route_table t;
  put_service(w, "p", "first", 1, 1);
  put_service(w, "p", "second", 1, 1);
  route_table_init(&t, w->revision, 0);
  uint64_t before = t.version;
  for (unsigned i = 0; i < API_TOMBSTONES_MAX + 10; i++) {
    char name[32], key[KEY_MAX];
    snprintf(name, sizeof name, "s%u", i);
    put_service(w, "p", name, 1, 1);
    put_revision(w, "p", name, 1, "x", "a.test");
    assert_true(update(w, &t, "p", name));
    key_service(key, KEY_SERVICES, "p", name);
    api_cache_del(&w->api.cache, key);
    assert_true(update(w, &t, "p", name));
  }
  assert_true(t.routes.count <= API_TOMBSTONES_MAX + 1);
  Node__RouteTable *m = route_table_changes_since(&t, &w->api.cache, before);
  assert_true(m->full); /* who is that far behind gets everything */
  route_table_changes_free(m);
  route_table_fini(&t);
}

/* ---- routes on a private network ---- */

static Model__ServiceSpec db_spec(void) {
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  spec.project = TEXT("shop");
  spec.name = TEXT("db");
  PB_SET(&spec, port, 5432);
  return spec;
}

/* Stores shop/db with two replicas, its network, and the nodes n1 and n2. */
static void put_db(struct world *w, Model__ServiceSpec *spec) {
  Model__Network network = MODEL__NETWORK__INIT;
  network.name = TEXT("shop");
  PB_SET(&network, index, 3);
  put(w, KEY_NETWORKS "shop", &network.base);

  for (uint32_t index = 1; index <= 2; index++) {
    char key[KEY_MAX];
    Model__Node node = MODEL__NODE__INIT;
    node.name = TEXT(index == 1 ? "n1" : "n2");
    PB_SET(&node, index, index);
    key_named(key, KEY_NODES, node.name);
    put(w, key, &node.base);
    put_suspected(w, node.name, false);
  }

  put_spec(w, 1, spec);
  put_service(w, "shop", "db", 1, 2);
}

static void put_address(struct world *w, const char *id, uint32_t index) {
  char key[KEY_MAX];
  Model__AddressPool pool = MODEL__ADDRESS_POOL__INIT;
  PB_SET(&pool, by_default, true);
  put(w, KEY_ADDRESS_POOL, &pool.base);

  Model__ServiceAddress address = MODEL__SERVICE_ADDRESS__INIT;
  PB_SET(&address, index, index);
  key_named(key, KEY_ADDRESSES, id);
  put(w, key, &address.base);
}

static void put_running(struct world *w, uint64_t number, uint64_t revision, const char *node, bool ready) {
  put_instance(w, "shop", "db", number, revision, node, RUN);
  put_status(w, "shop", "db", number, node, RUNNING, ready);
}

/* Returns a copy of a record of an instance of shop/db, to be passed to put_edited() with the key. */
static void *edit(struct world *w, enum api_kind kind, uint64_t number, char key[KEY_MAX]) {
  key_numbered(key, api_kind_prefix(kind), "shop", "db", number);
  return pb_clone(api_record_at(&w->api.cache, kind, key, NULL));
}

static void put_edited(struct world *w, const char *key, ProtobufCMessage *record) {
  put(w, key, record);
  pb_free(record);
}

static void put_member(struct world *w, uint64_t number, uint32_t member, const char *node) {
  char key[KEY_MAX];
  put_running(w, number, 1, node, false);
  Model__Instance *instance = edit(w, API_INSTANCES, number, key);
  PB_SET(instance, member, member);
  put_edited(w, key, &instance->base);
}

static void report_role(struct world *w, uint64_t number, const char *role) {
  char key[KEY_MAX];
  Model__InstanceStatus *status = edit(w, API_INSTANCE_STATUS, number, key);
  status->roles = xcalloc(1, sizeof *status->roles);
  status->roles[status->n_roles++] = xstrdup(role);
  put_edited(w, key, &status->base);
}

/* Derives the route that follows `before`, which may be NULL, and frees that one. */
static Node__Route *next_route(struct world *w, Node__Route *before) {
  struct route_asked asked = {0};
  Node__Route *route = route_derive(&w->api.cache, "shop", "db", before, false, &asked);
  assert_non_null(route);
  api_smap_clear(&asked.services, NULL);
  if (before)
    pb_free(before);
  return route;
}

/* numbers: of the instances, like "12". */
static void assert_instances(Model__Endpoint *const *endpoints, size_t count, const char *numbers) {
  struct buf text = BUF_INIT(256);
  for (size_t i = 0; i < count; i++)
    buf_add_str(&text, strchr(endpoints[i]->instance, '.') + 1);
  assert_string_equal(buf_str(&text), numbers);
  buf_free(&text);
}

static void assert_further_name(const Node__Route *route, size_t at, const char *name, const char *numbers) {
  assert_true(at < route->n_further_names);
  assert_string_equal(route->further_names[at]->name, name);
  assert_instances(route->further_names[at]->endpoints, route->further_names[at]->n_endpoints, numbers);
}

static void a_member_name_leads_to_its_newest_instance(void **state) {
  struct world *w = *state;
  Model__ServiceSpec spec = db_spec();
  PB_SET(&spec, identity, true);
  put_db(w, &spec);
  put_address(w, "shop/db/db-1", 7);
  put_member(w, 1, 1, "n1");
  put_member(w, 2, 2, "n2");
  put_suspected(w, "n2", true);

  Node__Route *route = next_route(w, NULL);
  assert_int_equal(route->network, 3);
  assert_int_equal(route->n_endpoints, 0); /* members find each other before they are ready */
  assert_int_equal(route->n_further_names, 2);
  assert_further_name(route, 0, "db-1", "1");
  assert_further_name(route, 1, "db-2", "2");
  assert_string_equal(route->further_names[0]->address, "10.64.128.7");
  assert_null(route->further_names[1]->address);
  assert_false(route->further_names[0]->endpoints[0]->unreachable);
  assert_true(route->further_names[1]->endpoints[0]->unreachable);

  put_member(w, 3, 2, "n1");
  route = next_route(w, route);
  assert_further_name(route, 1, "db-2", "3");
  pb_free(route);
}

static void a_role_name_stays_with_a_suspected_holder_until_another_claims_it(void **state) {
  struct world *w = *state;
  Model__Probe role = MODEL__PROBE__INIT, *roles[] = {&role};
  Model__ServiceSpec spec = db_spec();
  role.name = TEXT("primary");
  spec.roles = roles;
  spec.n_roles = 1;
  put_db(w, &spec);
  put_running(w, 1, 1, "n1", true);
  put_running(w, 2, 1, "n2", true);
  report_role(w, 1, "primary");

  Node__Route *route = next_route(w, NULL);
  assert_instances(route->endpoints, route->n_endpoints, "12");
  assert_further_name(route, 0, "primary", "1");
  assert_true(route->further_names[0]->by_role);

  put_suspected(w, "n1", true);
  route = next_route(w, route);
  assert_further_name(route, 0, "primary", "1");

  report_role(w, 2, "primary");
  route = next_route(w, route);
  assert_further_name(route, 0, "primary", "2");
  pb_free(route);
}

static void names_lead_to_starting_instances_only_on_request(void **state) {
  struct world *w = *state;
  Model__ServiceSpec spec = db_spec();
  put_db(w, &spec);
  put_address(w, "shop/db", 1);
  put_running(w, 1, 1, "n1", false);
  put_running(w, 2, 1, "n2", false);
  put_suspected(w, "n2", true);

  Node__Route *route = next_route(w, NULL);
  assert_string_equal(route->address, "10.64.128.1");
  assert_int_equal(route->n_starting, 0);

  PB_SET(&spec, names_before_ready, true);
  put_spec(w, 1, &spec);
  route = next_route(w, route);
  assert_true(route->names_before_ready);
  assert_instances(route->starting, route->n_starting, "1");

  put_running(w, 3, 1, "n1", true);
  route = next_route(w, route);
  assert_instances(route->endpoints, route->n_endpoints, "3");
  assert_int_equal(route->n_starting, 0);
  pb_free(route);
}

static void compose_rules_are_part_of_the_route(void **state) {
  struct world *w = *state;
  Model__ComposeRules compose = MODEL__COMPOSE_RULES__INIT;
  Model__ServiceSpec spec = db_spec();
  compose.name = TEXT("shop-db");
  spec.compose = &compose;
  put_db(w, &spec);
  put_address(w, "shop/db", 1);
  put_running(w, 1, 1, "n1", true);
  put_running(w, 2, 1, "n2", false);

  Node__Route *route = next_route(w, NULL);
  assert_string_equal(route->compose->name, "shop-db");
  assert_int_equal(route->replicas, 2);
  assert_instances(route->endpoints, route->n_endpoints, "1");
  assert_instances(route->starting, route->n_starting, "2");
  pb_free(route);
}

static bool preserves_client_ip(struct world *w, Model__ServiceSpec spec, bool local_dns) {
  struct route_asked asked = {0};
  put_db(w, &spec);
  Node__Route *route = route_derive(&w->api.cache, "shop", "db", NULL, local_dns, &asked);
  assert_non_null(route);
  bool preserves = route->preserve_client_ip;
  api_smap_clear(&asked.services, NULL);
  pb_free(route);
  return preserves;
}

static void compose_services_get_the_client_ip_where_that_works(void **state) {
  struct world *w = *state;
  Model__ComposeRules compose = MODEL__COMPOSE_RULES__INIT;
  Model__ServiceSpec spec = db_spec();
  assert_false(preserves_client_ip(w, spec, false));

  spec.compose = &compose;
  assert_true(preserves_client_ip(w, spec, false));
  assert_false(preserves_client_ip(w, spec, true));

  Model__ProxyRules proxy = MODEL__PROXY_RULES__INIT;
  Model__ServiceSpec proxied = spec;
  PB_SET(&proxy, proxy_protocol, true);
  proxied.proxy = &proxy;
  assert_false(preserves_client_ip(w, proxied, false));

  Model__ContainerOptions options = MODEL__CONTAINER_OPTIONS__INIT;
  Model__ServiceSpec sandboxed = spec;
  options.oci_runtime = TEXT("runsc");
  sandboxed.options = &options;
  assert_false(preserves_client_ip(w, sandboxed, false));

  PB_SET(&compose, preserve_client_ip, false);
  assert_false(preserves_client_ip(w, spec, false));
}

static void a_canary_is_weighted_and_an_idle_revision_is_omitted(void **state) {
  struct world *w = *state;
  Model__ServiceSpec spec = db_spec();
  put_db(w, &spec);
  put_spec(w, 2, &spec);
  put_service(w, "shop", "db", 2, 2);
  put_running(w, 1, 1, "n1", true);
  put_running(w, 2, 2, "n2", true);

  Model__Rollout rollout = MODEL__ROLLOUT__INIT;
  rollout.project = spec.project;
  rollout.service = spec.name;
  PB_SET(&rollout, revision, 2);
  PB_SET(&rollout, stable_revision, 1);
  PB_SET(&rollout, canary_weight, 10);
  put(w, KEY_ROLLOUTS "shop/db", &rollout.base);

  Node__Route *route = next_route(w, NULL);
  assert_int_equal(route->canary_weight, 10);
  assert_instances(route->endpoints, route->n_endpoints, "12");
  assert_false(route->endpoints[0]->canary);
  assert_true(route->endpoints[1]->canary);

  PB_SET(&rollout, canary_weight, 0);
  PB_SET(&rollout, idle_revision, 2);
  put(w, KEY_ROLLOUTS "shop/db", &rollout.base);
  route = next_route(w, route);
  assert_false(route->has_canary_weight);
  assert_instances(route->endpoints, route->n_endpoints, "1");
  pb_free(route);
}

static void endpoints_of_a_service_without_port_use_a_node_ports_target(void **state) {
  struct world *w = *state;
  Model__PortMap map = MODEL__PORT_MAP__INIT, *maps[] = {&map};
  Model__ServiceSpec spec = db_spec();
  PB_SET(&map, host_port, 2222);
  PB_SET(&map, container_port, 22);
  PB_SET(&spec, node_port, 15432);
  spec.node_ports = maps;
  spec.n_node_ports = 1;
  put_db(w, &spec);
  put_running(w, 1, 1, "n1", true);

  Node__Route *route = next_route(w, NULL);
  assert_int_equal(route->node_port, 15432);
  assert_int_equal(route->n_node_ports, 1);
  assert_int_equal(route->node_ports[0]->host_port, 2222);
  assert_instances(route->endpoints, route->n_endpoints, "1");
  assert_int_equal(route->endpoints[0]->port, 5432);

  spec.has_port = false;
  put_spec(w, 1, &spec);
  route = next_route(w, route);
  assert_false(route->has_node_port);
  assert_instances(route->endpoints, route->n_endpoints, "1");
  assert_int_equal(route->endpoints[0]->port, 22);
  pb_free(route);
}

int main(void) {
  const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)
      T(full_state_then_changes),
      T(jobs_include_their_past_status),
      T(nodes_get_no_token_hashes),
      T(files_are_sent_only_to_nodes_that_mount_them),
      T(large_changes_are_split),
      T(a_large_full_state_is_split),
      T(changes_are_sent_between_parts),
      T(ready_instances_are_endpoints),
      T(a_replacement_lasts_until_the_successor_is_ready),
      T(a_replacement_ends_when_the_successor_crashes),
      T(a_replacement_ends_when_no_instance_is_wanted),
      T(instances_on_suspected_nodes_are_named_unreachable),
      T(status_of_another_epoch_or_node_does_not_count),
      T(new_domains_apply_with_the_first_ready_instance),
      T(an_instance_drains_when_all_proxies_acknowledged),
      T(draining_waits_for_a_lost_proxy),
      T(after_a_restart_proxies_may_serve_an_old_table),
      T(a_proxy_of_another_master_is_waited_for),
      T(a_revision_is_acknowledged_without_a_changed_route),
      T(old_removals_are_forgotten),
      T(a_member_name_leads_to_its_newest_instance),
      T(a_role_name_stays_with_a_suspected_holder_until_another_claims_it),
      T(names_lead_to_starting_instances_only_on_request),
      T(compose_rules_are_part_of_the_route),
      T(compose_services_get_the_client_ip_where_that_works),
      T(a_canary_is_weighted_and_an_idle_revision_is_omitted),
      T(endpoints_of_a_service_without_port_use_a_node_ports_target),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
