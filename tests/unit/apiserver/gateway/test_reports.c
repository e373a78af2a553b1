/* Reports of nodes: only assigned instances are accepted, unchanged values aren't written, refusals are counted. And the status of services that
 * results. */
#include "orca-apiserver/gateway/report_batch.h"

#include "common/spec/node_faults.h"
#include "orca-apiserver/gateway/gateway_reports.h"
#include "orca-apiserver/views/status_view.h"
#include "tests/unit/apiserver/world.h"

#define RUN MODEL__DESIRED__DESIRED_RUN
#define STOP MODEL__DESIRED__DESIRED_STOP
#define RUNNING MODEL__PHASE__PHASE_RUNNING

struct said {
  Node__StatusReport report;
  Model__InstanceStatus status, *statuses[1];
  char *gone[1];
};

static Node__StatusReport *has_status(struct said *s, const char *project, const char *service, uint64_t number, uint64_t epoch,
                                      const char *address) {
  node__status_report__init(&s->report);
  model__instance_status__init(&s->status);
  s->status.project = TEXT(project);
  s->status.service = TEXT(service);
  s->status.address = TEXT(address);
  s->status.node = TEXT("a lie");
  PB_SET(&s->status, number, number);
  PB_SET(&s->status, epoch, epoch);
  PB_SET(&s->status, phase, RUNNING);
  PB_SET(&s->status, ready, 1);
  PB_SET(&s->status, drained, 1); /* not an agent's to say */
  s->statuses[0] = &s->status;
  s->report.instances = s->statuses;
  s->report.n_instances = 1;
  return &s->report;
}

/* Reports, and puts into the cache what would be stored. */
static size_t take(struct world *w, const char *node, const Node__StatusReport *report) {
  struct api_report_batch r;
  api_report_batch_init(&r, &w->api.cache);
  api_report_batch_add(&r, node, report, T0);
  size_t writes = r.writes.count;
  for (size_t i = 0; i < writes; i++) {
    if (r.writes.list[i].value)
      put(w, r.writes.list[i].key, r.writes.list[i].value);
    else
      api_cache_del(&w->api.cache, r.writes.list[i].key);
  }
  api_report_batch_fini(&r);
  return writes;
}

static const Model__InstanceStatus *status(struct world *w, uint64_t number) {
  const Model__Instance *i = api_cache_instance(&w->api.cache, "shop", "api", number);
  return i ? api_cache_instance_status(&w->api.cache, i) : NULL;
}

static void only_assigned_instances_are_accepted(void **state) {
  struct world *w = *state;
  struct said s;
  put_instance(w, "shop", "api", 1, 1, "n1", RUN);
  assert_int_equal(take(w, "n2", has_status(&s, "shop", "api", 1, 1, "10.0.0.1")), 1); /* its node's state, no more */
  assert_null(status(w, 1));
  take(w, "n1", has_status(&s, "shop", "api", 1, 7, "10.0.0.1")); /* of another epoch */
  take(w, "n1", has_status(&s, "shop", "api", 2, 1, "10.0.0.1")); /* of no instance */
  take(w, "n1", has_status(&s, "..", "a/b", 1, 1, "10.0.0.1"));
  take(w, "n1", has_status(&s, "shop", "api", 1, 1, "evil.example.com"));
  assert_null(status(w, 1));
  take(w, "n1", has_status(&s, "shop", "api", 1, 1, "10.0.0.1"));
  assert_true(status(w, 1)->ready);
  assert_false(status(w, 1)->drained);
  assert_string_equal(status(w, 1)->node, "n1");
  assert_int_equal(take(w, "n1", has_status(&s, "shop", "api", 1, 1, "10.0.0.1")), 0); /* again: nothing to write */
}

static void reports_do_not_change_drained(void **state) {
  struct world *w = *state;
  struct said s;
  put_instance(w, "shop", "api", 1, 1, "n1", MODEL__DESIRED__DESIRED_DRAIN);
  take(w, "n1", has_status(&s, "shop", "api", 1, 1, "10.0.0.1"));
  struct api_report_batch r;
  api_report_batch_init(&r, &w->api.cache);
  api_report_batch_add_drained(&r, api_cache_instance(&w->api.cache, "shop", "api", 1));
  assert_int_equal(r.writes.count, 1);
  put(w, r.writes.list[0].key, r.writes.list[0].value);
  api_report_batch_add_drained(&r, api_cache_instance(&w->api.cache, "shop", "api", 1));
  api_report_batch_fini(&r);
  assert_true(status(w, 1)->drained);
  has_status(&s, "shop", "api", 1, 1, "10.0.0.1");
  PB_SET(&s.status, drained, 0);
  PB_SET(&s.status, restarts, 3);
  take(w, "n1", &s.report);
  assert_int_equal(status(w, 1)->restarts, 3);
  assert_true(status(w, 1)->drained);
}

static void removed_instances_are_deleted(void **state) {
  struct world *w = *state;
  struct said s;
  put_instance(w, "shop", "api", 1, 1, "n1", STOP);
  take(w, "n1", has_status(&s, "shop", "api", 1, 1, "10.0.0.1"));
  Node__StatusReport report = NODE__STATUS_REPORT__INIT;
  char id[] = "shop/api.1", *gone[] = {id};
  report.gone = gone;
  report.n_gone = 1;
  take(w, "n2", &report); /* not that node's to say */
  assert_non_null(status(w, 1));
  take(w, "n1", &report);
  assert_null(status(w, 1));
}

/* An agent that lost its memory between removing a container and saying so. */
static void a_full_report_deletes_missing_instances(void **state) {
  struct world *w = *state;
  struct said s;
  for (uint64_t i = 1; i <= 3; i++) {
    put_instance(w, "shop", "api", i, 1, i == 3 ? "n2" : "n1", RUN);
    take(w, i == 3 ? "n2" : "n1", has_status(&s, "shop", "api", i, 1, "10.0.0.1"));
  }
  put_instance(w, "shop", "api", 1, 1, "n1", STOP);
  Node__StatusReport report = NODE__STATUS_REPORT__INIT;
  PB_SET(&report, full, 1);
  take(w, "n1", &report);
  assert_null(status(w, 1));     /* stopped and not there: gone */
  assert_non_null(status(w, 2)); /* wanted: its agent is about to make it */
  assert_non_null(status(w, 3)); /* another node's */
}

#define DIGEST(c) "@sha256:" c c c c c c c c
#define ONES "11111111"
#define TWOS "22222222"

/* created_ms: of the revision that the agent means. */
static const char *resolved_of(struct world *w, const char *node, uint64_t revision, int64_t created_ms, const char *text) {
  Node__StatusReport report = NODE__STATUS_REPORT__INIT;
  Node__ImageResolved image = NODE__IMAGE_RESOLVED__INIT, *images[] = {&image};
  report.images = images;
  report.n_images = 1;
  image.project = TEXT("shop");
  image.service = TEXT("api");
  image.image = TEXT(text);
  PB_SET(&image, revision, revision);
  PB_SET(&image, created_ms, created_ms);
  take(w, node, &report);
  const Model__RevisionStatus *status = api_cache_revision_status(&w->api.cache, "shop", "api", revision);
  return status ? status->image : "";
}

static const char *resolved(struct world *w, const char *node, uint64_t revision, const char *text) {
  return resolved_of(w, node, revision, 0, text);
}

/* A new service has the revision numbers of a deleted one of its name. */
static void the_image_of_a_deleted_service_is_refused(void **state) {
  struct world *w = *state;
  put_revision(w, "shop", "api", 1, "x:1", NULL);
  put_instance(w, "shop", "api", 1, 1, "n1", RUN);
  assert_string_equal(resolved_of(w, "n1", 1, T0, "x" DIGEST(ONES)), "");
  assert_string_equal(resolved(w, "n1", 1, "x" DIGEST(TWOS)), "x" DIGEST(TWOS));
}

static void the_first_resolved_image_is_kept(void **state) {
  struct world *w = *state;
  for (uint64_t n = 1; n <= 3; n++)
    put_revision(w, "shop", "api", n, "x:1", NULL);
  put_instance(w, "shop", "api", 1, 1, "n1", RUN);
  put_instance(w, "shop", "api", 2, 1, "n2", RUN);
  put_instance(w, "shop", "api", 3, 2, "n1", RUN);
  assert_string_equal(resolved(w, "n1", 1, "x" DIGEST(ONES)), "x" DIGEST(ONES));
  assert_string_equal(resolved(w, "n2", 1, "x" DIGEST(TWOS)), "x" DIGEST(ONES));
  assert_string_equal(resolved(w, "n1", 9, "x" DIGEST(ONES)), ""); /* there is no such revision */
  assert_string_equal(resolved(w, "n2", 2, "x" DIGEST(ONES)), ""); /* it runs elsewhere */
  assert_string_equal(resolved(w, "n1", 2, "evil" DIGEST(ONES)), "");
  assert_string_equal(resolved(w, "n1", 2, "docker.io/library/x" DIGEST(TWOS)), "docker.io/library/x" DIGEST(TWOS));
}

static void put_networked_node(struct world *w, const char *name, const char *address, uint32_t index) {
  char key[KEY_MAX];
  Model__Node node = MODEL__NODE__INIT;
  node.name = TEXT(name);
  node.address = TEXT(address);
  PB_SET(&node, index, index);
  key_named(key, KEY_NODES, name);
  put(w, key, &node.base);
}

static void addresses_are_the_reporting_nodes(void **state) {
  struct world *w = *state;
  struct said s;
  static const struct {
    const char *address;
    bool taken;
  } cases[] = {{"10.65.3.2", true},  {"10.66.3.2", false}, {"192.0.2.1", true},  {"192.0.2.2", false},
               {"172.17.0.2", true}, {"8.8.8.8", false},   {"127.0.0.1", false}, {"169.254.169.254", false}};
  put_networked_node(w, "n1", "192.0.2.1", 1);
  put_networked_node(w, "n2", "192.0.2.2", 2);
  put_instance(w, "shop", "api", 1, 1, "n1", RUN);
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    take(w, "n1", has_status(&s, "shop", "api", 1, 1, cases[i].address));
    assert_string_equal(PB_STR(status(w, 1)->address), cases[i].taken ? cases[i].address : "");
    assert_int_equal(status(w, 1)->ready, cases[i].taken);
    if (!cases[i].taken)
      assert_non_null(strstr(status(w, 1)->reason, cases[i].address));
  }
}

static void events_are_of_the_nodes_own_instances(void **state) {
  struct world *w = *state;
  struct api_report_batch r;
  Node__StatusReport report = NODE__STATUS_REPORT__INIT;
  Model__Event event = MODEL__EVENT__INIT, *events[] = {&event};
  report.events = events;
  report.n_events = 1;
  event.kind = TEXT("instance.exited");
  event.project = TEXT("shop");
  event.service = TEXT("api");
  put_instance(w, "shop", "api", 1, 1, "n1", RUN);
  api_report_batch_init(&r, &w->api.cache);
  api_report_batch_add(&r, "n2", &report, T0);
  assert_int_equal(r.refused, 1);
  api_report_batch_add(&r, "n1", &report, T0);
  assert_int_equal(r.refused, 1);
  api_report_batch_fini(&r);
}

static const Model__NodeStatus *shows(struct world *w, uint32_t cpu_milli, uint64_t memory) {
  Node__StatusReport report = NODE__STATUS_REPORT__INIT;
  Model__NodeStatus node = MODEL__NODE_STATUS__INIT;
  PB_SET(&node, cpu_milli, cpu_milli);
  PB_SET(&node, memory, memory);
  PB_SET(&node, shown_memory, memory); /* not its to say */
  report.node = &node;
  take(w, "n1", &report);
  return api_cache_node_status(&w->api.cache, "n1");
}

static void more_capacity_than_at_first_needs_an_operator(void **state) {
  struct world *w = *state;
  assert_int_equal(shows(w, 2000, 1 << 30)->memory, 1 << 30);
  assert_int_equal(shows(w, 2000, (1 << 30) + (1 << 20))->memory, (1 << 30) + (1 << 20)); /* another kernel */
  const Model__NodeStatus *s = shows(w, 64000, 2000000000);
  assert_int_equal(s->cpu_milli, 2000);
  assert_int_equal(s->memory, 1 << 30);
  assert_int_equal(s->offered_cpu_milli, 64000);
  assert_int_equal(s->offered_memory, 2000000000);
  assert_int_equal(shows(w, 1000, 1 << 29)->cpu_milli, 1000); /* less is believed at once */
  s = shows(w, 2000, 1 << 30);
  assert_int_equal(s->cpu_milli, 2000);
  assert_int_equal(s->offered_memory, 0);
}

static void events_get_the_reporting_nodes_name(void **state) {
  struct world *w = *state;
  struct api_report_batch r;
  Node__StatusReport report = NODE__STATUS_REPORT__INIT;
  Model__Event event = MODEL__EVENT__INIT, *events[API_REPORT_EVENTS_MAX + 5];
  for (size_t i = 0; i < API_REPORT_EVENTS_MAX + 5; i++)
    events[i] = &event;
  report.events = events;
  report.n_events = API_REPORT_EVENTS_MAX + 5;
  event.kind = TEXT("instance.exited");
  event.node = TEXT("another");
  event.actor = TEXT("admin");
  event.severity = TEXT("loud");
  PB_SET(&event, ms, T0 * 2);
  api_report_batch_init(&r, &w->api.cache);
  api_report_batch_add(&r, "n1", &report, T0);
  assert_int_equal(r.event_count, API_REPORT_EVENTS_MAX + 1); /* and that the node is ready */
  assert_int_equal(r.refused, 5);
  assert_string_equal(r.events[0].event->node, "n1");
  assert_string_equal(r.events[0].event->actor, "agent@n1");
  assert_string_equal(r.events[0].event->severity, "info");
  assert_true(r.events[0].event->ms == T0);
  report.n_events = 1;
  event.kind = TEXT("bad kind\n");
  api_report_batch_add(&r, "n1", &report, T0);
  assert_int_equal(r.refused, 6);
  api_report_batch_fini(&r);
}

static void a_node_is_ready_while_it_reports(void **state) {
  struct world *w = *state;
  Node__StatusReport report = NODE__STATUS_REPORT__INIT;
  Model__NodeStatus node = MODEL__NODE_STATUS__INIT;
  node.name = TEXT("another");
  PB_SET(&node, memory, 1000);
  PB_SET(&node, state, MODEL__NODE_STATE__NODE_UNREACHABLE);
  report.node = &node;
  take(w, "n1", &report);
  const Model__NodeStatus *s = api_cache_node_status(&w->api.cache, "n1");
  assert_int_equal(s->state, MODEL__NODE_STATE__NODE_READY);
  assert_string_equal(s->name, "n1");
  struct api_report_batch r;
  api_report_batch_init(&r, &w->api.cache);
  api_report_batch_set_unreachable(&r, "n1", false, T0);
  assert_int_equal(r.event_count, 1);
  put(w, r.writes.list[0].key, r.writes.list[0].value);
  api_report_batch_fini(&r);
  s = api_cache_node_status(&w->api.cache, "n1");
  assert_int_equal(s->memory, 1000); /* what is known of it stays */
  assert_string_equal(s->reason, "none of its daemons is connected");

  /* After a reboot, its proxy connects long before its agent. */
  api_report_batch_init(&r, &w->api.cache);
  api_report_batch_set_unreachable(&r, "n1", true, T0);
  put(w, r.writes.list[0].key, r.writes.list[0].value);
  api_report_batch_fini(&r);
  s = api_cache_node_status(&w->api.cache, "n1");
  assert_true(node_machine_is_lost(s));
  assert_non_null(strstr(s->reason, "its other daemons are connected"));
}

/* ---- the word for a service ---- */

static const char *word(struct world *w) {
  struct api_view v;
  api_view(&w->api.cache, &w->api.stats, api_cache_service(&w->api.cache, "shop", "api", NULL), &v);
  return v.status;
}

static void put_pending_instance(struct world *w, uint64_t revision, bool release, const char *reason) {
  char key[KEY_MAX];
  Model__Instance instance = MODEL__INSTANCE__INIT;
  instance.project = TEXT("shop");
  instance.service = TEXT("api");
  instance.reason = TEXT(reason);
  PB_SET(&instance, number, revision);
  PB_SET(&instance, revision, revision);
  PB_SET(&instance, desired, RUN);
  PB_SET(&instance, release, release);
  key_numbered(key, KEY_INSTANCES, "shop", "api", revision);
  put(w, key, &instance.base);
}

static void a_built_service_reports_what_its_release_command_waits_for(void **state) {
  struct world *w = *state;
  put_service(w, "shop", "api", 2, 1);
  put_revision(w, "shop", "api", 2, "x:1", NULL);
  put_rollout(w, "shop", "api", MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING, 2, 0);
  put_pending_instance(w, 1, false, "waiting for its image");
  put_pending_instance(w, 2, true, "waiting for db");

  struct api_view v;
  api_view(&w->api.cache, &w->api.stats, api_cache_service(&w->api.cache, "shop", "api", NULL), &v);
  assert_string_equal(v.status, "pending");
  assert_string_equal(v.last_error, "waiting for db");
}

static void reports_are_compared_with_writes_in_flight(void **state) {
  struct world *w = *state;
  struct said s;
  struct api_report_batch r;
  struct api_batch_event events[API_TAKE_EVENTS];
  size_t count;
  put_instance(w, "shop", "api", 1, 1, "n1", RUN);
  put_status(w, "shop", "api", 1, "n1", RUNNING, false);
  api_report_batch_init(&r, &w->api.cache);
  has_status(&s, "shop", "api", 1, 1, "10.0.0.1");
  api_report_batch_add(&r, "n1", &s.report, T0);
  api_report_batch_take(&r, events, &count);
  for (size_t i = 0; i < count; i++)
    model__event__free_unpacked(events[i].event, NULL);
  assert_true(api_report_batch_is_empty(&r));
  assert_int_equal(r.in_flight.count, 2); /* the instance, the node */
  /* The same again says nothing new; the opposite does, though the cache still has it. */
  api_report_batch_add(&r, "n1", &s.report, T0);
  assert_int_equal(r.writes.count, 0);
  PB_SET(&s.status, ready, 0);
  api_report_batch_add(&r, "n1", &s.report, T0);
  assert_int_equal(r.writes.count, 1);
  assert_false(((const Model__InstanceStatus *)r.writes.list[0].value)->ready);
  /* What was judged by a lost part goes with it. */
  api_report_batch_failed(&r);
  assert_true(api_report_batch_is_empty(&r));
  assert_int_equal(r.in_flight.count, 0);
  api_report_batch_fini(&r);
}

static void take_for_commit(struct api_report_batch *r) {
  struct api_batch_event events[API_TAKE_EVENTS];
  size_t count;
  api_report_batch_take(r, events, &count);
  for (size_t i = 0; i < count; i++)
    model__event__free_unpacked(events[i].event, NULL);
}

/* Whether the store would take the writes in flight. */
static bool conditions_hold(struct world *w, const struct api_report_batch *r) {
  struct storec_txn *txn = storec_txn_new();
  api_report_batch_add_conditions(r, txn);
  bool hold = compares_hold(w, storec_txn_request(txn));
  storec_txn_free(txn);
  return hold;
}

static void what_another_master_stored_is_not_overwritten(void **state) {
  struct world *w = *state;
  struct said s;
  struct api_report_batch r;
  bool reported;
  put_networked_node(w, "n1", "10.0.0.1", 0);
  put_instance(w, "shop", "api", 1, 1, "n1", RUN);
  put_status(w, "shop", "api", 1, "n1", RUNNING, false);
  api_report_batch_init(&r, &w->api.cache);
  api_report_batch_add(&r, "n1", has_status(&s, "shop", "api", 1, 1, "10.0.0.1"), T0);
  put_status(w, "shop", "api", 1, "n1", RUNNING, true); /* by another master, to which the agent has turned */
  take_for_commit(&r);
  assert_false(conditions_hold(w, &r));
  assert_int_equal(api_report_batch_drop_conflicts(&r, &reported), 1);
  assert_true(reported);
  assert_int_equal(r.in_flight.count, 1); /* the node's status */
  assert_true(conditions_hold(w, &r));
  assert_int_equal(api_report_batch_drop_conflicts(&r, &reported), 0);

  /* A write that follows one in flight is bound to what that one has stored. */
  PB_SET(&s.status, ready, 0);
  api_report_batch_add(&r, "n1", &s.report, T0);
  for (size_t i = 0; i < r.in_flight.count; i++)
    put(w, r.in_flight.list[i].key, r.in_flight.list[i].value);
  api_report_batch_committed(&r);
  take_for_commit(&r);
  assert_true(conditions_hold(w, &r));
  api_report_batch_fini(&r);
}

/* Such a status would stay ready forever, and a node that joins under the same name would inherit it. */
static void a_late_report_does_not_restore_a_removed_nodes_status(void **state) {
  struct world *w = *state;
  Node__StatusReport report = NODE__STATUS_REPORT__INIT;
  struct api_report_batch r;
  bool reported;
  put_networked_node(w, "n1", "10.0.0.1", 0);
  api_report_batch_init(&r, &w->api.cache);
  api_report_batch_add(&r, "n1", &report, T0);
  take_for_commit(&r);
  assert_true(conditions_hold(w, &r));

  api_cache_del(&w->api.cache, KEY_NODES "n1");
  assert_false(conditions_hold(w, &r));
  assert_int_equal(api_report_batch_drop_conflicts(&r, &reported), 1);
  assert_int_equal(r.in_flight.count, 0);
  api_report_batch_fini(&r);
}

static void ignore(void *arg) {
  (void)arg;
}

/* The store applies the transaction, but its response is lost. */
static void commit_with_unknown_outcome(void *arg, struct storec_txn *txn, storec_txn_fn *done, void *done_arg) {
  struct err err;
  world_commit(arg, txn, api_ignore_commit, NULL);
  err_set(&err, ERR_UNAVAILABLE, "no response");
  done(done_arg, false, 0, &err);
}

static void a_repeated_report_stores_its_events_once(void **state) {
  static const struct gw_reports_ops ops = {.stored = ignore, .failed = ignore};
  static const char *const kinds[] = {"node.c", "node.a", "node.a", "node.b"};
  struct world *w = *state;
  Model__Event events[4], *list[4];
  Node__StatusReport report = NODE__STATUS_REPORT__INIT;
  report.events = list;
  for (size_t i = 0; i < 4; i++) {
    model__event__init(list[i] = &events[i]);
    events[i].kind = TEXT(kinds[i]);
    PB_SET(&events[i], ms, T0 + 1);
  }

  struct api_report_batch round;
  struct gw_reports reports;
  put_networked_node(w, "n1", "10.0.0.1", 0);
  api_report_batch_init(&round, &w->api.cache);
  gw_reports_init(&reports, &w->api, &round, &ops, NULL);
  w->api.commit = commit_with_unknown_outcome;
  for (report.n_events = 3; report.n_events <= 4; report.n_events++) {
    api_report_batch_add(&round, "n1", &report, T0);
    gw_reports_end_round(&reports);
  }
  api_report_batch_fini(&round);

  size_t count;
  const struct api_smap_entry *stored = api_cache_all(&w->api.cache, API_HISTORY_APISERVER, &count);
  assert_int_equal(count, 5); /* the first one is node.ready */
  for (size_t i = 0; i < 4; i++) {
    const struct api_object *object = stored[i + 1].value;
    Model__Event *event = model__event__unpack(NULL, object->len, object->bytes);
    assert_string_equal(event->kind, kinds[i]);
    assert_int_equal(object->mod == w->revision, i == 3); /* followers do not see the others again */
    pb_free(event);
  }
}

static void large_batches_are_split(void **state) {
  struct world *w = *state;
  struct said s;
  struct api_report_batch r;
  struct api_batch_event events[API_TAKE_EVENTS];
  api_report_batch_init(&r, &w->api.cache);
  for (uint64_t n = 1; n <= 1500; n++) {
    put_instance(w, "shop", "api", n, 1, "n1", RUN);
    api_report_batch_add(&r, "n1", has_status(&s, "shop", "api", n, 1, "10.0.0.1"), T0);
  }
  size_t all = 0, parts = 0, count;
  for (; !api_report_batch_is_empty(&r); parts++) {
    api_report_batch_take(&r, events, &count);
    assert_true(r.in_flight.count <= 900); /* the store takes 10,000 operations per transaction, events included */
    for (size_t i = 0; i < count; i++)
      model__event__free_unpacked(events[i].event, NULL);
    all += r.in_flight.count;
    api_report_batch_committed(&r);
  }
  assert_int_equal(all, 1501);
  assert_true(parts >= 2 && parts <= 5);
  api_report_batch_fini(&r);
}

static void texts_are_cut_and_sanitized(void **state) {
  struct world *w = *state;
  struct said s;
  static char huge[100000], rude[] = "\x1b[2J\r\nlevel=error \xc2\x9b"
                                     "31m";
  put_instance(w, "shop", "api", 1, 1, "n1", RUN);
  memset(huge, 'x', sizeof huge - 1);
  has_status(&s, "shop", "api", 1, 1, "10.0.0.1");
  s.status.reason = rude;
  s.status.progress = huge;
  take(w, "n1", &s.report);
  assert_string_equal(status(w, 1)->reason, " [2J  level=error   31m");
  assert_true(strlen(status(w, 1)->progress) <= 256);
  /* Fields of a later version are kept, a hundred kilobytes of them are not. */
  ProtobufCMessageUnknownField more = {.tag = 4711, .wire_type = PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED, .len = sizeof huge, .data = (uint8_t *)huge};
  has_status(&s, "shop", "api", 1, 1, "10.0.0.2");
  s.status.base.unknown_fields = &more;
  s.status.base.n_unknown_fields = 1;
  take(w, "n1", &s.report);
  assert_string_equal(status(w, 1)->address, "10.0.0.1");
}

static void status_words(void **state) {
  struct world *w = *state;
  put_service(w, "shop", "api", 1, 2);
  put_revision(w, "shop", "api", 1, "x:1", NULL);
  assert_string_equal(word(w), "deploying");
  put_rollout(w, "shop", "api", MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING, 1, 0);
  put_instance(w, "shop", "api", 1, 1, "n1", RUN);
  put_instance(w, "shop", "api", 2, 1, "", RUN);
  assert_string_equal(word(w), "pending");
  put_instance(w, "shop", "api", 2, 1, "n1", RUN);
  put_status(w, "shop", "api", 1, "n1", RUNNING, true);
  assert_string_equal(word(w), "deploying");
  put_status(w, "shop", "api", 2, "n1", RUNNING, true);
  put_rollout(w, "shop", "api", MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE, 1, 1);
  assert_string_equal(word(w), "running");
  put_status(w, "shop", "api", 2, "n1", RUNNING, false);
  assert_string_equal(word(w), "degraded");
  put_status(w, "shop", "api", 2, "n1", RUNNING, true);
  put_service(w, "shop", "api", 1, 3); /* scale */
  put_instance(w, "shop", "api", 3, 1, "n1", RUN);
  assert_string_equal(word(w), "deploying");
  put_status(w, "shop", "api", 3, "n1", RUNNING, false);
  assert_string_equal(word(w), "degraded");
  api_cache_del(&w->api.cache, "/instances/shop/api/0000000003");
  put_service(w, "shop", "api", 2, 2);
  put_rollout(w, "shop", "api", MODEL__ROLLOUT_STATE__ROLLOUT_ROLLING_BACK, 2, 1);
  assert_string_equal(word(w), "rolling_back");
  put_rollout(w, "shop", "api", MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK, 2, 1);
  assert_string_equal(word(w), "rolled_back");
  put_rollout(w, "shop", "api", MODEL__ROLLOUT_STATE__ROLLOUT_FAILED, 2, 0);
  assert_string_equal(word(w), "failed");
  struct api_view v;
  bool ok;
  api_view(&w->api.cache, &w->api.stats, api_cache_service(&w->api.cache, "shop", "api", NULL), &v);
  assert_string_equal(v.last_error, "it was not ready in time");
  assert_true(api_view_settled(&v, &ok));
  assert_false(ok);
  put_service(w, "shop", "api", 2, 0);
  assert_string_equal(word(w), "failed"); /* with any number of instances */
  put_rollout(w, "shop", "api", MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE, 2, 2);
  assert_string_equal(word(w), "stopping");
  api_cache_del(&w->api.cache, "/instances/shop/api/0000000001");
  api_cache_del(&w->api.cache, "/instances/shop/api/0000000002");
  assert_string_equal(word(w), "stopped");
}

static bool is_settled(struct world *w) {
  struct api_view v;
  bool ok;
  api_view(&w->api.cache, &w->api.stats, api_cache_service(&w->api.cache, "shop", "api", NULL), &v);
  return api_view_settled(&v, &ok) && ok;
}

static void a_service_without_replicas_does_not_wait_for_a_lost_node(void **state) {
  struct world *w = *state;
  put_service(w, "shop", "api", 2, 0);
  put_revision(w, "shop", "api", 2, "x:2", NULL);
  put_rollout(w, "shop", "api", MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE, 2, 2);
  put_instance(w, "shop", "api", 1, 1, "n1", STOP);
  assert_false(is_settled(w));

  Model__NodeStatus lost = MODEL__NODE_STATUS__INIT;
  PB_SET(&lost, state, MODEL__NODE_STATE__NODE_UNREACHABLE);
  put(w, KEY_NODE_STATUS "n1", &lost.base);
  assert_true(is_settled(w));
  assert_string_equal(word(w), "stopping"); /* the container may still be running */

  put_instance(w, "shop", "api", 2, 1, "n2", STOP);
  assert_false(is_settled(w));
}

static void times_and_text(void **state) {
  (void)state;
  static const char *const good[] = {"2026-01-02T03:04:05Z", "2026-01-02T03:04:05.678Z", "2026-01-02 03:04:05+01:00", "2024-02-29T23:59:59-11:30"};
  static const char *const bad[] = {"", "2026", "2026-13-01T00:00:00Z", "2026-01-02T03:04:05", "2026-01-02T25:04:05Z", "2026-01-02T03:04:05Zx", "x"};
  int64_t ms;
  char text[32];
  for (size_t i = 0; i < sizeof good / sizeof good[0]; i++)
    assert_int_equal(api_time_parse(good[i], &ms), 0);
  for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
    assert_int_equal(api_time_parse(bad[i], &ms), -1);
  assert_int_equal(api_time_parse("2026-01-02T04:04:05.678+01:00", &ms), 0);
  api_time_text(ms, text);
  assert_string_equal(text, "2026-01-02T03:04:05.678Z");
  api_time_text(INT64_MAX, text);
  api_time_text(INT64_MIN, text);
  struct buf out = BUF_INIT(1000);
  struct api_json json = {.out = &out};
  api_json_str(&json, NULL, "a\"\\\x1b[31m\n\x7f\xc3\xa9");
  assert_string_equal(buf_str(&out), "\"a\\\"\\\\\\u001b[31m\\n\\u007f\xc3\xa9\"");
  buf_free(&out);
  char cut[4];
  api_text_copy(cut, sizeof cut, "ab\xc3\xa9");
  assert_string_equal(cut, "ab");
}

static void the_wanted_state_comes_before_the_reported_phase(void **state) {
  (void)state;
  Model__Instance instance = MODEL__INSTANCE__INIT;
  Model__InstanceStatus status = MODEL__INSTANCE_STATUS__INIT;
  PB_SET(&status, phase, MODEL__PHASE__PHASE_PULLING);
  assert_string_equal(api_phase_text(&instance, NULL), "pending");
  instance.node = PB_BORROW("n1");
  assert_string_equal(api_phase_text(&instance, NULL), "assigned");
  assert_string_equal(api_phase_text(&instance, &status), "pulling");
  PB_SET(&instance, desired, MODEL__DESIRED__DESIRED_DRAIN);
  assert_string_equal(api_phase_text(&instance, &status), "draining");
  PB_SET(&instance, desired, MODEL__DESIRED__DESIRED_STOP);
  assert_string_equal(api_phase_text(&instance, &status), "stopping");
}

int main(void) {
  const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)
      T(only_assigned_instances_are_accepted),
      T(reports_do_not_change_drained),
      T(removed_instances_are_deleted),
      T(a_full_report_deletes_missing_instances),
      T(the_first_resolved_image_is_kept),
      T(the_image_of_a_deleted_service_is_refused),
      T(addresses_are_the_reporting_nodes),
      T(events_are_of_the_nodes_own_instances),
      T(more_capacity_than_at_first_needs_an_operator),
      T(events_get_the_reporting_nodes_name),
      T(a_node_is_ready_while_it_reports),
      T(reports_are_compared_with_writes_in_flight),
      T(a_built_service_reports_what_its_release_command_waits_for),
      T(what_another_master_stored_is_not_overwritten),
      T(a_late_report_does_not_restore_a_removed_nodes_status),
      T(a_repeated_report_stores_its_events_once),
      T(large_batches_are_split),
      T(texts_are_cut_and_sanitized),
      T(status_words),
      T(a_service_without_replicas_does_not_wait_for_a_lost_node),
      cmocka_unit_test(times_and_text),
      cmocka_unit_test(the_wanted_state_comes_before_the_reported_phase),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
