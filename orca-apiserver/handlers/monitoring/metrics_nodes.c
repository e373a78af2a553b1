/* GET /metrics/nodes: figures of nodes and instances, under the names of node_exporter and cAdvisor. The label `instance` is the node, so Prometheus
 * needs honor_labels. */
#include <stdio.h>

#include "common/bus/pb.h"
#include "orca-apiserver/handlers/monitoring/metrics_text.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"

struct line {
  struct buf *out;
  const char *name, *node;
};

static void begin(const struct line *l) {
  buf_add_str(l->out, l->name);
  metrics_label(l->out, "instance", l->node, true);
}

static void end(const struct line *l, double value) {
  buf_printf(l->out, "} %.15g\n", value);
}

typedef void series_fn(const struct line *l, const Node__NodeFigures *f, unsigned which);

static void cpu(const struct line *l, const Node__NodeFigures *f, unsigned which) {
  static const char *const modes[] = {"user", "nice", "system", "idle", "iowait", "irq", "softirq", "steal"};
  (void)which;
  for (size_t i = 0; i < f->n_cpu_ms; i++) {
    char number[24];
    snprintf(number, sizeof number, "%zu", i / 8);
    begin(l);
    metrics_label(l->out, "cpu", number, false);
    metrics_label(l->out, "mode", modes[i % 8], false);
    end(l, (double)f->cpu_ms[i] / 1000);
  }
}

static void load(const struct line *l, const Node__NodeFigures *f, unsigned which) {
  if (which >= f->n_load_milli)
    return;
  begin(l);
  end(l, f->load_milli[which] / 1000.0);
}

static void memory(const struct line *l, const Node__NodeFigures *f, unsigned which) {
  const uint64_t values[] = {f->memory_total,  f->memory_free, f->memory_available, f->memory_buffers,
                             f->memory_cached, f->swap_total,  f->swap_free,        (uint64_t)(f->boot_ms / 1000)};
  begin(l);
  end(l, (double)values[which]);
}

static void filesystems(const struct line *l, const Node__NodeFigures *f, unsigned which) {
  for (size_t i = 0; i < f->n_filesystems; i++) {
    const Node__Filesystem *one = f->filesystems[i];
    const uint64_t values[] = {one->size, one->free, one->available};
    begin(l);
    metrics_label(l->out, "device", PB_STR(one->device), false);
    metrics_label(l->out, "fstype", PB_STR(one->type), false);
    metrics_label(l->out, "mountpoint", PB_STR(one->mount), false);
    end(l, (double)values[which]);
  }
}

static void disks(const struct line *l, const Node__NodeFigures *f, unsigned which) {
  for (size_t i = 0; i < f->n_disks; i++) {
    const Node__Disk *one = f->disks[i];
    const double values[] = {(double)one->reads, (double)one->read_bytes, (double)one->writes, (double)one->written_bytes,
                             (double)one->busy_ms / 1000};
    begin(l);
    metrics_label(l->out, "device", PB_STR(one->device), false);
    end(l, values[which]);
  }
}

static void networks(const struct line *l, const Node__NodeFigures *f, unsigned which) {
  for (size_t i = 0; i < f->n_networks; i++) {
    const Node__NetworkDevice *one = f->networks[i];
    const uint64_t values[] = {one->rx_bytes, one->rx_packets, one->rx_errors, one->tx_bytes, one->tx_packets, one->tx_errors};
    begin(l);
    metrics_label(l->out, "device", PB_STR(one->device), false);
    end(l, (double)values[which]);
  }
}

static void temperatures(const struct line *l, const Node__NodeFigures *f, unsigned which) {
  (void)which;
  for (size_t i = 0; i < f->n_temperatures; i++) {
    begin(l);
    metrics_label(l->out, "chip", PB_STR(f->temperatures[i]->chip), false);
    metrics_label(l->out, "sensor", PB_STR(f->temperatures[i]->sensor), false);
    end(l, f->temperatures[i]->milli / 1000.0);
  }
}

static void loops(const struct line *l, const Node__NodeFigures *f, unsigned which) {
  for (size_t i = 0; i < f->n_loops; i++) {
    begin(l);
    metrics_label(l->out, "daemon", PB_STR(f->loops[i]->daemon), false);
    end(l, (double)(which ? f->loops[i]->max_us : f->loops[i]->total_us) / 1e6);
  }
}

static void nodes(const struct api *api, struct buf *out) {
  static const struct {
    const char *name, *type, *help;
    series_fn *write;
    unsigned which;
  } all[] = {{"node_cpu_seconds_total", "counter", "Time that the CPUs spent in each mode.", cpu, 0},
             {"node_load1", "gauge", "1m load average.", load, 0},
             {"node_load5", "gauge", "5m load average.", load, 1},
             {"node_load15", "gauge", "15m load average.", load, 2},
             {"node_memory_MemTotal_bytes", "gauge", "Total memory.", memory, 0},
             {"node_memory_MemFree_bytes", "gauge", "Unused memory.", memory, 1},
             {"node_memory_MemAvailable_bytes", "gauge", "Memory available without swapping.", memory, 2},
             {"node_memory_Buffers_bytes", "gauge", "Block device buffers.", memory, 3},
             {"node_memory_Cached_bytes", "gauge", "Page cache.", memory, 4},
             {"node_memory_SwapTotal_bytes", "gauge", "Swap space.", memory, 5},
             {"node_memory_SwapFree_bytes", "gauge", "Unused swap space.", memory, 6},
             {"node_boot_time_seconds", "gauge", "Boot time.", memory, 7},
             {"node_filesystem_size_bytes", "gauge", "Size of the filesystem.", filesystems, 0},
             {"node_filesystem_free_bytes", "gauge", "Free space.", filesystems, 1},
             {"node_filesystem_avail_bytes", "gauge", "Free space for users other than root.", filesystems, 2},
             {"node_disk_reads_completed_total", "counter", "Reads.", disks, 0},
             {"node_disk_read_bytes_total", "counter", "Bytes read.", disks, 1},
             {"node_disk_writes_completed_total", "counter", "Writes.", disks, 2},
             {"node_disk_written_bytes_total", "counter", "Bytes written.", disks, 3},
             {"node_disk_io_time_seconds_total", "counter", "Time spent on reads and writes.", disks, 4},
             {"node_network_receive_bytes_total", "counter", "Bytes received.", networks, 0},
             {"node_network_receive_packets_total", "counter", "Packets received.", networks, 1},
             {"node_network_receive_errs_total", "counter", "Errors while receiving.", networks, 2},
             {"node_network_transmit_bytes_total", "counter", "Bytes sent.", networks, 3},
             {"node_network_transmit_packets_total", "counter", "Packets sent.", networks, 4},
             {"node_network_transmit_errs_total", "counter", "Errors while sending.", networks, 5},
             {"node_hwmon_temp_celsius", "gauge", "Temperature.", temperatures, 0},
             {"orca_loop_lag_seconds_total", "counter", "Time for which a daemon had work due and did not run it.", loops, 0},
             {"orca_loop_lag_max_seconds", "gauge", "Longest such delay within the last one to two minutes.", loops, 1}};
  for (size_t m = 0; m < sizeof all / sizeof *all; m++) {
    metrics_head(out, all[m].name, all[m].type, all[m].help);
    for (size_t i = 0; i < api->stats.figures.count; i++) {
      const struct line l = {out, all[m].name, api->stats.figures.list[i].key};
      if (api->stats.figures.list[i].value && api_cache_node(&api->cache, l.node, NULL))
        all[m].write(&l, api->stats.figures.list[i].value, all[m].which);
    }
  }
}

static bool value_of(const struct api *api, const Model__Instance *i, const struct api_usage *u, unsigned which, double *ret) {
  const Model__Revision *revision = api_cache_revision(&api->cache, i->project, i->service, i->revision);
  const Model__Resources *r = revision && revision->spec ? revision->spec->resources : NULL;
  const double values[] = {(double)u->cpu_ns / 1e9,
                           (double)u->memory,
                           r ? (double)PB_GET(r, memory, 0) : 0,
                           u->pids,
                           (double)u->net_rx,
                           (double)u->net_tx,
                           (double)u->read_bytes,
                           (double)u->written_bytes,
                           (double)u->at_ms / 1000};
  *ret = values[which];
  return which == 4 || which == 5 ? u->has_net : which == 6 || which == 7 ? u->has_io : true;
}

static void containers(struct api_request *r, struct buf *out) {
  static const struct {
    const char *name, *type, *help;
  } all[] = {{"container_cpu_usage_seconds_total", "counter", "CPU time."},
             {"container_memory_working_set_bytes", "gauge", "Memory in use, without page cache that can be freed."},
             {"container_spec_memory_limit_bytes", "gauge", "Memory limit; 0 if unlimited."},
             {"container_processes", "gauge", "Processes and threads."},
             {"container_network_receive_bytes_total", "counter", "Bytes received."},
             {"container_network_transmit_bytes_total", "counter", "Bytes sent."},
             {"container_fs_reads_bytes_total", "counter", "Bytes read from disks."},
             {"container_fs_writes_bytes_total", "counter", "Bytes written to disks."},
             {"container_last_seen", "gauge", "Time of the last sample."}};
  const struct api *api = r->api;
  for (size_t m = 0; m < sizeof all / sizeof *all; m++) {
    metrics_head(out, all[m].name, all[m].type, all[m].help);
    struct api_records instances = api_records(&api->cache, API_INSTANCES);
    for (const Model__Instance *one; (one = api_next(&instances));) {
      const struct api_usage *u = api_stats_instance(&api->stats, PB_STR(one->project), PB_STR(one->service), one->number);
      const struct line l = {out, all[m].name, PB_STR(one->node)};
      char id[INSTANCE_ID_MAX];
      double value;
      if (!u || !api_auth_sees(&api->cache, &r->who, PB_STR(one->project)) || !value_of(api, one, u, (unsigned)m, &value))
        continue;
      instance_id(id, PB_STR(one->project), PB_STR(one->service), one->number);
      begin(&l);
      metrics_label(out, "name", id, false);
      metrics_label(out, "project", PB_STR(one->project), false);
      metrics_label(out, "service", PB_STR(one->service), false);
      end(&l, value);
    }
  }
}

void api_get_metrics_nodes(struct api_request *r) {
  nodes(r->api, &r->out);
  containers(r, &r->out);
  if (buf_failed(&r->out))
    api_fail_with(r, ERR_MEMORY, "not enough memory for the metrics");
  else
    api_reply_text(r, 200, "text/plain; version=0.0.4; charset=utf-8");
}
