/* Statistics that nodes report and that are not stored: resource use of instances and nodes, counters of proxies. They are lost on restart and
 * complete again within 15 s.
 *
 * Rates cover the last interval between two reports. A proxy reports only services with new requests, and sends nothing when there are none. Threads:
 * the loop's. */
#ifndef ORCA_APISERVER_STATS_H
#define ORCA_APISERVER_STATS_H

#include <stdbool.h>
#include <stdint.h>

#include "orca-apiserver/state/smap.h"
#include "proto/node.pb-c.h"

#define API_LATENCY_BUCKETS 20 /* of ServiceStats.latency: bucket i counts answers under 2^i × 64 µs */

struct api_sidecar_usage {
  char name[64];
  uint32_t cpu_milli;
  uint64_t memory;
};
struct api_usage {
  uint64_t cpu_ns, memory;
  uint32_t cpu_milli, pids;
  bool has_net, has_rates, has_io;
  bool of_start;                      /* it was not ready during all of the interval that cpu_milli is of */
  uint64_t read_bytes, written_bytes; /* of disks, since the container's start */
  uint64_t net_rx, net_tx;            /* bytes since the container's start */
  uint64_t rx_rate, tx_rate;          /* bytes/s, over the last interval */
  int64_t at_ms;
  struct api_sidecar_usage *sidecars; /* their parts of the totals; owned by the statistics */
  size_t sidecar_count;
};
struct api_node_use {
  uint64_t cpu_ns, memory;
  uint32_t cpu_milli; /* over the last interval */
  bool has_cpu;       /* there has been one */
  int64_t at_ms;
  bool has_rates;
  uint64_t net_rx, net_tx, rx_rate, tx_rate; /* of the interfaces to other machines */
  int64_t net_ms;
};
#define API_REVISIONS_MAX 8u /* of a service whose requests are counted apart */

/* Counts that only grow, also over a restart of the proxy. */
struct api_totals {
  uint64_t requests, errors_5xx, failed; /* failed: no instance answered, or not completely */
  uint64_t latency[API_LATENCY_BUCKETS];
};
struct api_revision_traffic {
  uint64_t revision;
  struct api_totals totals;
};
struct api_traffic { /* of one service at one proxy */
  struct api_totals totals;
  struct api_revision_traffic revisions[API_REVISIONS_MAX]; /* the newest ones */
  size_t revision_count;
  int64_t request_ms;       /* when a report last told of new or open requests or connections */
  Node__ServiceStats *last; /* counters since the proxy's start */
  uint64_t seq;             /* last report that contained the service; the rest is of its interval */
  uint64_t requests, errors_4xx, errors_5xx, bytes_in, bytes_out, latency[API_LATENCY_BUCKETS];

  bool is_first;      /* the interval's counts include everything since the proxy's start */
  bool spans_outage;  /* they include the time for which the proxy was disconnected */
  bool reports_ended; /* the proxy has disconnected since `last` */
};
struct api_proxy_stats {
  uint64_t connections, accepted, seq;
  int64_t at_ms;            /* of the last report */
  int64_t interval_ms;      /* length of the reported interval; 0: first report */
  struct api_smap services; /* PROJECT/NAME → struct api_traffic */
};
struct api_stats {
  struct api_smap usage;   /* PROJECT/NAME/NUMBER, in ten digits as in the store's keys → struct api_usage */
  struct api_smap nodes;   /* name → struct api_node_use */
  struct api_smap peaks;   /* PROJECT/NAME → peaks of a week (usage_peaks.h) */
  struct api_smap figures; /* name of a node → Node__NodeFigures */
  struct api_smap proxies; /* node → struct api_proxy_stats */
};

void api_stats_fini(struct api_stats *f);
void api_stats_set_instance(struct api_stats *f, const char *project, const char *service, uint64_t number, const Node__Usage *usage, int64_t now_ms);
void api_stats_remove_instance(struct api_stats *f, const char *project, const char *service, uint64_t number);
void api_stats_set_node(struct api_stats *f, const char *node, uint64_t cpu_ns, uint64_t memory, int64_t now_ms);
void api_stats_set_figures(struct api_stats *f, const char *node, const Node__NodeFigures *figures, int64_t now_ms);
void api_stats_set_proxy(struct api_stats *f, const char *node, const Node__ProxyStats *stats, int64_t now_ms);
void api_stats_proxy_disconnected(struct api_stats *f, const char *node);
const struct api_usage *api_stats_instance(const struct api_stats *f, const char *project, const char *service, uint64_t number);
const struct api_node_use *api_stats_node(const struct api_stats *f, const char *node);

/* The traffic of a service (PROJECT/NAME) over all proxies, as of their last intervals. */
struct api_rates {
  bool known;                              /* at least one proxy has reported the service */
  double requests, errors_4xx, errors_5xx; /* per second */
  double bytes_in, bytes_out;
  int64_t p50_us, p99_us; /* upper bounds of their buckets; -1: there were no requests */
  bool from_first_report; /* too high if the service had requests before this process started */
  bool unreliable;        /* some counts cover an unknown length of time */
};
void api_stats_traffic(const struct api_stats *f, const char *service, int64_t now_ms, struct api_rates *ret);
/* Adds up what all proxies have counted for the service (PROJECT/NAME); revision 0: for all of its revisions. Returns how many requests wait for an
 * instance now. */
uint32_t api_stats_totals(const struct api_stats *f, const char *service, uint64_t revision, struct api_totals *ret);
int64_t api_stats_last_request(const struct api_stats *f, const char *service); /* 0: none is known */
/* The upper bound, in µs, of the bucket that contains the given quantile; -1: no requests. For the last bucket, its lower bound. */
int64_t api_stats_quantile(const uint64_t buckets[API_LATENCY_BUCKETS], double share);

#endif
