/* The metrics history: tiers, gaps, clock steps, merges, files, and what the sampler counts as known. */
#include <math.h>
#include <signal.h>
#include <sys/resource.h>

#include "common/cleanup.h"
#include "orca-apiserver/controllers/history/history_codec.h"
#include "orca-apiserver/controllers/history/history_files.h"
#include "orca-apiserver/controllers/history/otlp_format.h"
#include "orca-apiserver/controllers/history/sampler.h"
#include "tests/lib/folder.h"
#include "tests/unit/apiserver/world.h"

#define MINUTE INT64_C(60000)
#define HOUR (60 * MINUTE)
#define DAY (24 * HOUR)
#define START (20000 * DAY)
#define WEB "service/shop/web"
#define CLUSTER "testcluster"
#define AUTO_HISTORY AUTO(history_fini)

enum { CPU = 0, MEMORY = 1, REQUESTS = 4 };

static void observe(struct history *h, int64_t now, double cpu) {
  history_set_time(h, now);
  history_put(h, WEB, 0, (const double[]){cpu, NAN, NAN, NAN, NAN, NAN, 2e12});
}

static void observe_until(struct history *h, int64_t from, int64_t to, double cpu) {
  for (int64_t now = from; now < to; now += HISTORY_SAMPLE_MS)
    observe(h, now, cpu);
}

/* Reads the finest tier that has this time. */
static struct history_point point_at(const struct history *h, unsigned metric, int64_t ms) {
  const struct history_range range = history_range(h, ms);
  return history_point(h, api_smap_get(&h->subjects, WEB), metric, &range, 0);
}

/* Each tier rounds once. */
#define assert_near(value, expected) assert_true(fabs((value) - (expected)) <= (expected)*0.012)

static bool keep_all(const void *arg, const char *key, int64_t created_ms) {
  (void)arg;
  (void)key;
  (void)created_ms;
  return true;
}

static void copy_history(struct history *to, const struct history *from) {
  for (int slot = 0; slot < HISTORY_SLOTS; slot++) {
    AUTO_PB Node__MetricsSegment *segment = from->slots[slot].used ? history_export(from, slot, CLUSTER) : NULL;
    if (segment)
      assert_int_equal(history_import(to, segment, CLUSTER, keep_all, NULL, NULL), 0);
  }
}

static void assert_same(struct history *expected, struct history *actual) {
  for (int slot = 0; slot < HISTORY_SLOTS; slot++) {
    if (!expected->slots[slot].used || !history_retains(expected, history_slot_tier(slot), expected->slots[slot].number))
      continue;

    int other = history_find_slot(actual, history_slot_tier(slot), expected->slots[slot].number);
    assert_true(other >= 0);
    AUTO_PB Node__MetricsSegment *a = history_export(expected, slot, CLUSTER);
    AUTO_PB Node__MetricsSegment *b = history_export(actual, other, CLUSTER);
    assert_true(pb_equal(&a->base, &b->base));
    assert_int_equal(history_checksum(expected, slot), history_checksum(actual, other));
  }
}

static void thirty_days_keep_their_spikes_and_gaps(void **state) {
  (void)state;
  AUTO_HISTORY struct history h = {0};
  const int64_t spike = START + 5 * DAY + HOUR, gap = START + 20 * DAY, end = START + 35 * DAY;
  observe_until(&h, START, spike, 1);
  observe(&h, spike, 241);
  observe(&h, spike + 5000, 900);
  observe_until(&h, spike + HISTORY_SAMPLE_MS, gap, 1);
  observe_until(&h, gap + 90 * MINUTE, end + 1, 3);

  const int64_t ranges[][3] = {
      {HOUR, 15000, 240}, {2 * HOUR, 5 * MINUTE, 25}, {DAY, 5 * MINUTE, 288}, {7 * DAY, HOUR, 169}, {99999 * DAY, HOUR, 720}};
  for (size_t i = 0; i < sizeof ranges / sizeof *ranges; i++) {
    const struct history_range range = history_range(&h, end - ranges[i][0]);
    assert_int_equal(history_interval_ms(&range), ranges[i][1]);
    assert_int_equal(range.count, ranges[i][2]);
    assert_near(point_at(&h, 6, end - ranges[i][0]).mean, 2e12);
  }
  assert_int_equal(history_range(&h, end + MINUTE).count, 0);

  assert_near(point_at(&h, CPU, spike).mean, 2);
  assert_near(point_at(&h, CPU, spike).peak, 900);
  assert_near(point_at(&h, CPU, spike + HOUR).peak, 1);
  assert_true(isnan(point_at(&h, CPU, gap).mean));
  assert_near(point_at(&h, CPU, gap + HOUR).mean, 3);
  assert_true(isnan(point_at(&h, MEMORY, end).mean));
}

static void a_wrong_clock_erases_nothing(void **state) {
  (void)state;
  for (int sign = -1; sign <= 1; sign += 2) {
    AUTO_HISTORY struct history h = {0};
    const int64_t end = START + 33 * DAY, wrong = end + DAY * 400 * sign;
    for (int64_t now = START; now <= end; now += 5 * MINUTE)
      observe(&h, now, 1);

    observe_until(&h, wrong, wrong + 5 * MINUTE, 7);
    assert_near(point_at(&h, CPU, wrong).mean, 7);
    history_prune(&h, keep_all, NULL);

    observe(&h, end + 5 * MINUTE, 2);
    assert_near(point_at(&h, CPU, end + 5 * MINUTE).mean, 2);
    for (int64_t at = end; at > end - 30 * DAY; at -= 10 * MINUTE)
      assert_near(point_at(&h, CPU, at).peak, 1);
  }
}

static void a_new_owner_of_a_name_starts_empty(void **state) {
  (void)state;
  AUTO_HISTORY struct history h = {0};
  AUTO_HISTORY struct history outdated = {0};
  observe(&h, START, 9);
  observe(&outdated, START, 9);
  assert_null(history_find(&h, WEB, 77));

  history_set_time(&h, START + MINUTE);
  history_put(&h, WEB, 77, (const double[HISTORY_METRICS]){1});
  copy_history(&h, &outdated);
  assert_true(isnan(point_at(&h, CPU, START).mean));

  history_set_time(&h, START + 2 * DAY);
  assert_near(point_at(&h, CPU, START).peak, 1);
}

static void memory_and_files_are_bounded(void **state) {
  (void)state;
  AUTO_HISTORY struct history h = {.now_ms = START};
  for (unsigned i = 0; i < HISTORY_SUBJECTS_MAX + 10; i++) {
    char key[HISTORY_KEY_MAX];
    snprintf(key, sizeof key, "service/%063u/%063u", i, i);
    history_put(&h, key, START, (const double[HISTORY_METRICS]){1});
  }
  assert_int_equal(h.subjects.count, HISTORY_SUBJECTS_MAX);
  assert_true(sizeof(struct history_subject) + HISTORY_SLOTS * sizeof(struct history_block) <= (size_t)50 << 10);

  AUTO_BUF struct buf file = BUF_INIT(HISTORY_FILE_MAX);
  AUTO_HISTORY struct history loaded = {.now_ms = START};
  assert_int_equal(history_encode_file(&h, 0, CLUSTER, &file, NULL), 0);
  assert_int_equal(history_decode_file(&loaded, 0, CLUSTER, file.data, file.len, NULL), 0);
  assert_same(&h, &loaded);
}

/* One master at a time is down, sees only part of the total, or is replaced. */
static void masters_converge_on_the_complete_history(void **state) {
  (void)state;
  for (unsigned run = 1; run <= 20; run++) {
    unsigned seed = run;
    AUTO_HISTORY struct history complete = {0};
    struct history masters[3] = {0};
    int64_t now = START;

    for (int incident = 0; incident < 20; incident++) {
      const int victim = rand_r(&seed) % 3;
      const double share = rand_r(&seed) % 2 ? NAN : 0.5;
      if (rand_r(&seed) % 4 == 0)
        history_fini(&masters[victim]);

      for (int samples = 1 + rand_r(&seed) % 800; samples > 0; samples--, now += HISTORY_SAMPLE_MS) {
        const double value = rand_r(&seed) % 1000;
        observe(&complete, now, value);
        for (int i = 0; i < 3; i++)
          observe(&masters[i], now, i == victim ? value * share : value);
      }

      const int other = (victim + 1 + rand_r(&seed) % 2) % 3;
      copy_history(&masters[other], &masters[victim]);
      copy_history(&masters[victim], &masters[other]);
      for (int i = 0; i < 3; i++)
        assert_same(&complete, &masters[i]);
    }

    for (int i = 0; i < 3; i++)
      history_fini(&masters[i]);
  }
}

static void complementary_samples_form_one_average(void **state) {
  (void)state;
  AUTO_HISTORY struct history a = {0};
  AUTO_HISTORY struct history b = {0};
  observe_until(&a, START, START + MINUTE, 10);
  observe_until(&b, START + MINUTE, START + 5 * MINUTE, 20);
  copy_history(&b, &a);

  history_set_time(&b, START + 2 * DAY);
  assert_near(point_at(&b, CPU, START).mean, 18);
}

static void damaged_files_change_nothing(void **state) {
  (void)state;
  AUTO_HISTORY struct history h = {0};
  AUTO_HISTORY struct history loaded = {.now_ms = START};
  AUTO_BUF struct buf file = BUF_INIT(HISTORY_FILE_MAX);
  unsigned seed = 1;
  observe_until(&h, START, START + MINUTE, 1);
  assert_int_equal(history_encode_file(&h, 0, CLUSTER, &file, NULL), 0);

  for (size_t i = 0; i < file.len; i++) {
    const uint8_t flipped = (uint8_t)(1 + rand_r(&seed) % 255);
    assert_int_equal(history_decode_file(&loaded, 0, CLUSTER, file.data, i, NULL), -1);
    file.data[i] ^= flipped;
    assert_int_equal(history_decode_file(&loaded, 0, CLUSTER, file.data, file.len, NULL), -1);
    file.data[i] ^= flipped;
  }
  assert_int_equal(history_decode_file(&loaded, 0, "another", file.data, file.len, NULL), -1);
  assert_int_equal(history_decode_file(&loaded, HISTORY_SLOTS - 1, CLUSTER, file.data, file.len, NULL), -1);

  AUTO_PB Node__MetricsSegment *segment = history_export(&h, 0, CLUSTER);
  segment->blocks[0]->cells.data[3] = 0x7f; /* the first peak becomes infinite */
  assert_int_equal(history_import(&loaded, segment, CLUSTER, keep_all, NULL, NULL), -1);
  assert_int_equal(loaded.subjects.count, 0);
}

static void save_urgent(struct world *w, struct history_files *files) {
  const int64_t deadline = loop_now(w->loop) + 60 * NS_PER_SEC;

  history_files_save(files, HISTORY_SAVE_NOW);
  while (history_files_busy(files)) {
    assert_int_equal(loop_once(w->loop, NS_PER_SEC, NULL), 0);
    assert_true(loop_now(w->loop) < deadline);
  }
}

static void assert_on_disk(struct world *w, const char *directory, struct history *expected) {
  AUTO_HISTORY struct history loaded = {.now_ms = expected->now_ms + 3 * DAY};
  history_files_close(history_files_open(w->loop, directory, CLUSTER, &loaded));
  assert_same(expected, &loaded);
}

static void files_survive_a_crash_and_failed_writes(void **state) {
  struct world *w = *state;
  AUTO_HISTORY struct history h = {.now_ms = START};
  AUTO_HISTORY struct history before = {0};
  char directory[FOLDER_MAX];
  folder_make(directory);
  struct history_files *files = history_files_open(w->loop, directory, CLUSTER, &h);

  /* The second save writes only the finest tier. */
  observe_until(&h, START, START + MINUTE, 1);
  save_urgent(w, files);
  observe_until(&h, START + MINUTE, START + 4 * MINUTE, 5);
  save_urgent(w, files);
  assert_on_disk(w, directory, &h);

  struct rlimit original;
  history_set_time(&before, h.now_ms);
  copy_history(&before, &h);
  observe(&h, START + 4 * MINUTE, 9);
  signal(SIGXFSZ, SIG_IGN);
  assert_int_equal(getrlimit(RLIMIT_FSIZE, &original), 0);
  assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){100, original.rlim_max}), 0);
  save_urgent(w, files);
  assert_int_equal(setrlimit(RLIMIT_FSIZE, &original), 0);
  assert_non_null(history_files_error(files));
  assert_on_disk(w, directory, &before);

  save_urgent(w, files);
  assert_null(history_files_error(files));
  assert_on_disk(w, directory, &h);

  folder_remove(directory);
  observe(&h, START + 7 * MINUTE, 2);
  save_urgent(w, files);
  history_files_close(files);
  assert_on_disk(w, directory, &h);
  folder_remove(directory);
}

static double sample(struct world *w, struct history *h, unsigned metric, int64_t now) {
  AUTO(traffic_meter_fini) struct traffic_meter meter = {0};
  history_set_time(h, now);
  sampler_observe(h, &meter, &w->api.cache, &w->api.stats, START);
  return point_at(h, metric, now).mean;
}

static void report_memory(struct world *w, const char *node, uint64_t instance, int64_t now) {
  Node__Usage usage = NODE__USAGE__INIT;
  PB_SET(&usage, memory, 100);
  api_stats_set_instance(&w->api.stats, "shop", "web", instance, &usage, now);
  api_stats_set_node(&w->api.stats, node, 1, 1000, now);
}

static void missing_reports_are_not_a_drop_in_usage(void **state) {
  struct world *w = *state;
  AUTO_HISTORY struct history h = {0};
  put_service(w, "shop", "web", 1, 2);
  assert_true(sample(w, &h, MEMORY, START) == 0);

  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  PB_SET(&status, state, MODEL__NODE_STATE__NODE_READY);
  put(w, KEY_NODE_STATUS "n2", &status.base);
  for (uint64_t i = 1; i <= 2; i++) {
    put_instance(w, "shop", "web", i, 1, i == 1 ? "n1" : "n2", MODEL__DESIRED__DESIRED_RUN);
    put_status(w, "shop", "web", i, i == 1 ? "n1" : "n2", MODEL__PHASE__PHASE_RUNNING, true);
  }

  report_memory(w, "n1", 1, START + MINUTE);
  assert_true(isnan(sample(w, &h, MEMORY, START + MINUTE)));
  report_memory(w, "n2", 2, START + MINUTE);
  assert_near(sample(w, &h, MEMORY, START + MINUTE + 5000), 200);

  /* The cluster knows that n2 is gone. */
  api_cache_del(&w->api.cache, KEY_NODE_STATUS "n2");
  report_memory(w, "n1", 1, START + 5 * MINUTE);
  assert_near(sample(w, &h, MEMORY, START + 5 * MINUTE), 100);
  assert_true(isnan(sample(w, &h, MEMORY, START + 9 * MINUTE)));

  history_prune(&h, sampler_keeps_subject, &w->api.cache);
  assert_non_null(history_find(&h, WEB, 0));
  api_cache_del(&w->api.cache, KEY_SERVICES "shop/web");
  Model__Service service = MODEL__SERVICE__INIT;
  Model__Removed removed = MODEL__REMOVED__INIT;
  removed.service = &service;
  put(w, KEY_REMOVED "shop/web", &removed.base);
  history_prune(&h, sampler_keeps_subject, &w->api.cache);
  assert_non_null(history_find(&h, WEB, 0));

  api_cache_del(&w->api.cache, KEY_REMOVED "shop/web");
  history_prune(&h, sampler_keeps_subject, &w->api.cache);
  assert_null(history_find(&h, WEB, 0));
}

static void report_requests(struct world *w, uint64_t total, int64_t now) {
  Node__ServiceStats service = NODE__SERVICE_STATS__INIT, *list = &service;
  Node__ProxyStats stats = NODE__PROXY_STATS__INIT;
  service.project = TEXT("shop");
  service.service = TEXT("web");
  PB_SET(&service, requests, total);
  stats.services = &list;
  stats.n_services = total > 0;

  api_stats_set_proxy(&w->api.stats, "n1", &stats, now);
}

static double sample_requests(struct world *w, struct history *h, uint64_t total, int64_t now) {
  report_requests(w, total, now);
  return sample(w, h, REQUESTS, now);
}

/* The proxy reports every second while it is watched, and every ten seconds otherwise. */
static void averages_include_bursts_and_have_no_dips(void **state) {
  struct world *w = *state;
  AUTO_HISTORY struct history h = {0};
  AUTO(traffic_meter_fini) struct traffic_meter meter = {0};
  put_service(w, "shop", "web", 1, 1);

  for (unsigned second = 0; second <= 180; second++) {
    const int64_t now = START + second * INT64_C(1000);
    if (second <= 68 || second % 10 == 8)
      report_requests(w, 1 + 2 * second + (second >= 32 ? 1500 : 0), now);
    if (second % 5)
      continue;

    history_set_time(&h, now);
    sampler_observe(&h, &meter, &w->api.cache, &w->api.stats, START);
    if (second >= 15)
      assert_near(point_at(&h, REQUESTS, now).mean, second / 15 == 3 ? 102 : 2);
  }
}

static void requests_during_an_outage_are_not_a_spike(void **state) {
  struct world *w = *state;
  AUTO_HISTORY struct history h = {0};
  put_service(w, "shop", "web", 1, 1);

  assert_true(isnan(sample_requests(w, &h, 0, START)));
  assert_true(isnan(sample_requests(w, &h, 1000000, START + MINUTE)));
  assert_near(sample_requests(w, &h, 1000050, START + 2 * MINUTE), 5);

  api_stats_proxy_disconnected(&w->api.stats, "n1");
  assert_true(isnan(sample_requests(w, &h, 2000000, START + 30 * MINUTE)));
  assert_near(sample_requests(w, &h, 2000070, START + 31 * MINUTE), 7);
}

static void the_newest_values_are_exported(void **state) {
  (void)state;
  struct history h = {0};
  struct buf body = BUF_INIT(1 << 20);
  const double values[HISTORY_METRICS] = {0.5, NAN, NAN, NAN, NAN, NAN, NAN};
  history_set_time(&h, START);
  history_put(&h, "node/n1", 0, values);
  history_put(&h, "service/shop/web", 0, values);
  otlp_format_metrics(&h, "prod", START, &body);
  json_t *json = json_loads(buf_str(&body), JSON_REJECT_DUPLICATES, NULL), *metric;
  size_t i, points = 0;
  assert_non_null(json);
  const json_t *resource = json_array_get(json_object_get(json, "resourceMetrics"), 0);
  json_array_foreach(json_object_get(json_array_get(json_object_get(resource, "scopeMetrics"), 0), "metrics"), i, metric) {
    const json_t *list = json_object_get(json_object_get(metric, "gauge"), "dataPoints");
    points += json_array_size(list);
    if (json_array_size(list))
      assert_true(json_number_value(json_object_get(json_array_get(list, 0), "asDouble")) == 0.5);
  }
  assert_int_equal(points, 2);
  assert_non_null(strstr(buf_str(&body), "{\"key\":\"service.name\",\"value\":{\"stringValue\":\"web\"}}"));
  json_decref(json);
  buf_free(&body);
  history_fini(&h);
}

int main(void) {
#define T(f) cmocka_unit_test_setup_teardown(f, world_setup, world_teardown)
  const struct CMUnitTest tests[] = {
      T(thirty_days_keep_their_spikes_and_gaps),
      T(averages_include_bursts_and_have_no_dips),
      T(a_wrong_clock_erases_nothing),
      T(a_new_owner_of_a_name_starts_empty),
      T(memory_and_files_are_bounded),
      T(masters_converge_on_the_complete_history),
      T(complementary_samples_form_one_average),
      T(damaged_files_change_nothing),
      T(files_survive_a_crash_and_failed_writes),
      T(missing_reports_are_not_a_drop_in_usage),
      T(requests_during_an_outage_are_not_a_spike),
      T(the_newest_values_are_exported),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
