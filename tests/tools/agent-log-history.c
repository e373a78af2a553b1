/* agent-log-history ROOT PROJECT.SERVICE START_SECONDS BYTES: writes a log history for benchmarks, with the agent's own store. The lines resemble a
 * request log at 1,000 lines per second, from 20 consecutive instances. Every 100,000th line contains "connection refused". */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "common/loop.h"
#include "orca-agent/history/log_store.h"

#define INSTANCES 20u

struct generator {
  int64_t start_ns, lines;
  unsigned seed;
};

static size_t add_line(struct generator *g, struct log_append *append) {
  static const char *const paths[] = {"cart", "api/products", "api/orders", "account", "search"};
  unsigned a = (unsigned)rand_r(&g->seed), b = (unsigned)rand_r(&g->seed), c = (unsigned)rand_r(&g->seed);
  int64_t ns = g->start_ns + g->lines++ * NS_PER_MS + c % NS_PER_MS;
  char text[256];
  int len = snprintf(text, sizeof text, "time=%lld level=info request=%08x%08x client=10.0.%u.%u method=GET path=/%s/%u status=200 ms=%u msg=\"%s\"",
                     (long long)(ns / NS_PER_MS), a, b, a % 13, b % 251, paths[c % 5], a % 9973, b % 300,
                     g->lines % 100000 ? "request completed" : "connection refused");

  log_batch_add(&append->lines, &(struct log_line){.ns = ns, .text = (const uint8_t *)text, .len = (size_t)len});
  log_mark_seen(&append->mark, false, ns);
  return (size_t)len + 1;
}

static int write_series(struct log_store *store, struct log_series *series, struct generator *g, uint64_t bytes, struct err *err) {
  struct log_append append = {0};
  int rc = log_store_open_series(store, series, err);
  for (uint64_t written = 0; rc == 0 && !append.end;) {
    while (log_batch_size(&append.lines) < LOG_BLOCK_TARGET)
      written += add_line(g, &append);

    append.end = written >= bytes;
    rc = log_store_append(store, series, &append, err);
    log_batch_free(&append.lines);
  }
  return rc;
}

int main(int argc, char **argv) {
  if (argc != 5) {
    fprintf(stderr, "usage: agent-log-history ROOT PROJECT.SERVICE START_SECONDS BYTES\n");
    return 2;
  }

  struct log_store store = {.root = argv[1], .settings = log_settings_of(NULL), .now_ns = (time(NULL) + 1) * NS_PER_SEC};
  struct generator g = {.start_ns = strtoll(argv[3], NULL, 10) * NS_PER_SEC, .seed = 1};
  for (unsigned n = 1; n <= INSTANCES; n++) {
    struct log_series series = {.last.name = {.number = 100 + n, .revision = n, .created_ms = store.now_ns / NS_PER_MS}};
    struct err err;
    snprintf(series.service, sizeof series.service, "%s", argv[2]);
    snprintf(series.last.name.container, sizeof series.last.name.container, "%012x", n);
    if (write_series(&store, &series, &g, strtoull(argv[4], NULL, 10) / INSTANCES, &err) < 0) {
      fprintf(stderr, "agent-log-history: %s\n", err.msg);
      return 1;
    }
  }
  return 0;
}
