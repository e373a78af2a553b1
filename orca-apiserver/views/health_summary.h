/* Summarizes the health of services, jobs and nodes in one line, with the most important reasons first. Threads: pure functions. */
#ifndef ORCA_APISERVER_HEALTH_SUMMARY_H
#define ORCA_APISERVER_HEALTH_SUMMARY_H

#include "orca-apiserver/access/auth.h"
#include "orca-apiserver/gateway/route_table.h"
#include "orca-apiserver/views/status_view.h"

#define HEALTH_REASONS 8
#define HEALTH_TEXT_MAX 300
#define HEALTH_WRONG 50 /* reasons of this weight or more make the summary "Not healthy" */

struct health_reason {
  int weight;
  char text[HEALTH_TEXT_MAX];
};
struct health_summary {
  struct health_reason reasons[HEALTH_REASONS]; /* most important first */
  size_t count, wrong, notes;                   /* count: stored reasons; wrong and notes: all reasons */
  size_t services, jobs, instances;             /* totals: services, jobs, ready instances */
  uint64_t wanted;
  const char *project; /* the requested project; NULL: all */
};

void health_summary_add(struct health_summary *h, int weight, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* Adds the problems of one service. */
void health_summary_service(struct health_summary *h, const struct api_view *view);
/* Adds a service's failed checks, and that no instance has the role with its name. */
void health_summary_roles(struct health_summary *h, const struct api_cache *cache, const Model__Service *service, int64_t now_ms);
/* Adds failed orders and expiring certificates of a service's domains. */
void health_summary_certificates(struct health_summary *h, const struct api_cache *cache, const Model__ServiceSpec *spec, int64_t now_ms);
/* Adds the problems of one job. run: its newest run that wasn't skipped; NULL: none. instance: a desired instance of it; NULL: none. */
void headline_job(struct health_summary *h, const Model__Job *job, const Model__JobState *state, const Model__JobRun *last,
                  const Model__Instance *instance);
/* Adds the problems of nodes, the store's voters, the scheduler and proxies. table NULL: proxies are unknown. */
void health_summary_cluster(struct health_summary *h, const struct api_cache *cache, const struct route_table *table);
/* Adds ready nodes whose proxy has not connected since this API server, on node `self`, started. The route table has no entry for them.
 * Also adds ready masters without an API server. */
void health_summary_missing_daemons(struct health_summary *h, const struct api_cache *cache, const struct route_table *table, const char *self,
                                    int64_t started_ms, int64_t now_ms);
/* Adds what is wrong with connected nodes and the store's voters to an array, each with its remedy. */
void health_summary_remedies(const struct api_cache *cache, struct api_json *json);
/* Adds how to remove each node that is not responding to an array. */
void health_summary_lost_nodes(const struct api_cache *cache, struct api_json *json);
/* "Healthy: 3 services, 2 jobs, 5 of 5 instances ready", "Not healthy: A; B (and 2 more)". */
void health_summary_text(const struct health_summary *h, char *out, size_t size);

#endif
