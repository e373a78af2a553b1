#include "orca-apiserver/views/health_summary.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/node_faults.h"
#include "common/spec/roles.h"
#include "common/spec/rollout/checkpoint_gate.h"
#include "common/spec/spec.h"
#include "common/text_elide.h"
#include "orca-apiserver/access/site_certs.h"
#include "orca-apiserver/gateway/node_links.h"
#include "orca-apiserver/state/node_health.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "orca-apiserver/views/role_view.h"

#define DAY_MS (INT64_C(24) * 3600 * 1000)
#define EXPIRY_WRONG_DAYS 7
#define PROXY_GRACE_MS 10000 /* for a proxy to connect after its node or this API server has started */
#define EXPIRY_NOTE_DAYS 21
#define REPLICATED_MEMBERS_MIN 3 /* with fewer members, a normal rollout also leaves at most one ready */

void health_summary_add(struct health_summary *h, int weight, const char *fmt, ...) {
  char whole[2 * HEALTH_TEXT_MAX];
  va_list ap;
  *(weight >= HEALTH_WRONG ? &h->wrong : &h->notes) += 1;
  size_t at = h->count;
  while (at > 0 && h->reasons[at - 1].weight < weight)
    at--;
  if (at == HEALTH_REASONS)
    return;
  if (h->count < HEALTH_REASONS)
    h->count++;
  memmove(&h->reasons[at + 1], &h->reasons[at], (h->count - at - 1) * sizeof h->reasons[0]);
  va_start(ap, fmt);
  text_vformat_elided(whole, sizeof whole, fmt, ap);
  va_end(ap);
  h->reasons[at].weight = weight;
  api_message_copy(h->reasons[at].text, sizeof h->reasons[at].text, whole);
}

/* Returns whether at most one member is ready, so that synchronous commits may block. A rolling update stops only one member at a time. */
static bool lacks_followers(const struct api_view *v) {
  bool is_established = v->rollout && v->rollout->stable_revision;
  if (!is_established || !spec_own_role(v->spec) || !v->spec->identity)
    return false;

  return v->replicas >= REPLICATED_MEMBERS_MIN && v->ready <= 1;
}

void health_summary_service(struct health_summary *h, const struct api_view *v) {
  static const struct {
    const char *status, *text;
    int weight;
  } words[] = {
      {"failed", "has failed", 80},           {"crashing", "is in a crash loop", 78},
      {"pending", "is pending", 75},          {"rolling_back", "is being rolled back", 72},
      {"rolled_back", "was rolled back", 70}, {"degraded", "has too few ready instances", 60},
  };
  const char *project = PB_STR(v->service->project), *name = PB_STR(v->service->name);
  h->services++;
  uint32_t wanted = v->replicas > v->completed ? v->replicas - v->completed : 0;
  h->instances += v->ready < wanted ? v->ready : wanted; /* a rollout may have additional ready instances */
  h->wanted += wanted;
  for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
    if (strcmp(v->status, words[i].status) == 0) {
      health_summary_add(h, words[i].weight, "%s/%s %s%s%s", project, name, words[i].text, *v->last_error ? ": " : "", v->last_error);
      return;
    }

  bool is_deploying = strcmp(v->status, "deploying") == 0;
  if (is_deploying && lacks_followers(v))
    health_summary_add(h, 60, "%s/%s is being deployed, and has too few ready members%s%s", project, name, *v->last_error ? ": " : "", v->last_error);
  else if (is_deploying)
    health_summary_add(h, 20, "%s/%s is being deployed%s%s", project, name, *v->last_error ? ": " : "", v->last_error);
  else if (v->secrets_newer)
    health_summary_add(h, 10, "%s/%s is running with outdated secrets", project, name);
}

void health_summary_roles(struct health_summary *h, const struct api_cache *cache, const Model__Service *service, int64_t now_ms) {
  struct failed_check failed[NAMED_PROBES_MAX];
  int64_t since = role_vacant_since(cache, service);
  if (since)
    health_summary_add(h, now_ms - since >= ROLE_VACANT_MS ? 71 : 15, "no instance of %s/%s has the role %s", service->project, service->name,
                       service->name);
  for (size_t i = 0, count = failed_checks_of(cache, service, failed, NAMED_PROBES_MAX); i < count; i++)
    health_summary_add(h, 61, "%s", failed[i].text);
}

void health_summary_certificates(struct health_summary *h, const struct api_cache *cache, const Model__ServiceSpec *spec, int64_t now_ms) {
  for (size_t i = 0; spec && i < spec->n_domains; i++) {
    char name[SPEC_DOMAIN_MAX];
    const Model__Certificate *cert = spec_domain_ascii(spec->domains[i], name) ? site_cert_get(cache, name, NULL) : NULL;
    int64_t days = cert && cert->chain_pem.len ? (cert->not_after_ms - now_ms) / DAY_MS : 0;
    if (!cert || (!cert->chain_pem.len && site_cert_not_ordered(cache, name)))
      continue;
    const char *error = PB_STR(cert->last_error), *colon = *error ? ": " : "";
    if (!cert->chain_pem.len)
      health_summary_add(h, 64, "%s has no certificate%s%s", spec->domains[i], colon, error);
    else if (cert->not_after_ms <= now_ms)
      health_summary_add(h, 65, "the certificate for %s has expired%s%s", spec->domains[i], colon, error);
    else if (days < EXPIRY_WRONG_DAYS)
      health_summary_add(h, 62, "the certificate for %s expires in %d days%s%s", spec->domains[i], (int)days, colon, error);
    else if (days < EXPIRY_NOTE_DAYS && (cert->own || *error))
      health_summary_add(h, 30, "the certificate for %s expires in %d days%s%s", spec->domains[i], (int)days, colon, error);
  }
}

void headline_job(struct health_summary *h, const Model__Job *job, const Model__JobState *state, const Model__JobRun *last,
                  const Model__Instance *instance) {
  const char *project = PB_STR(job->project), *name = PB_STR(job->name);
  if (last && last->revision != job->revision && data_restore_discarded(job->restored, last->revision)) /* a data rollback has undone that run */
    last = NULL;

  h->jobs++;
  if (state && *PB_STR(state->error)) {
    health_summary_add(h, 74, "job %s/%s: %s", project, name, state->error);
  } else if (instance && !*PB_STR(instance->node)) {
    health_summary_add(h, 73, "job %s/%s is pending%s%s", project, name, *PB_STR(instance->reason) ? ": " : "", PB_STR(instance->reason));
  } else if (last && (last->state == MODEL__RUN_STATE__RUN_FAILED || last->state == MODEL__RUN_STATE__RUN_TIMED_OUT)) {
    health_summary_add(h, 58, "the last run of job %s/%s %s%s%s", project, name, last->state == MODEL__RUN_STATE__RUN_FAILED ? "failed" : "timed out",
                       *PB_STR(last->reason) ? ": " : "", PB_STR(last->reason));
  }
}

static void of_node(struct health_summary *h, const struct api_cache *cache, const char *name) {
  const Model__NodeStatus *status = api_cache_node_status(cache, name);
  if (!status)
    health_summary_add(h, 90, "node %s has not reported yet", name);
  else if (status->state != MODEL__NODE_STATE__NODE_READY)
    health_summary_add(h, 90, "node %s is unreachable%s%s", name, *PB_STR(status->reason) ? ": " : "", PB_STR(status->reason));
  struct node_problem problems[NODE_PROBLEMS_MAX];
  for (size_t i = 0, count = node_problems(cache, status, problems); i < count; i++)
    health_summary_add(h, 88, "node %s: %s", name, problems[i].text);
}

void health_summary_remedies(const struct api_cache *cache, struct api_json *json) {
  struct api_records nodes = api_records(cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&nodes));) {
    struct node_problem problems[NODE_PROBLEMS_MAX];
    for (size_t i = 0, count = node_problems(cache, api_cache_node_status(cache, PB_STR(node->name)), problems); i < count; i++) {
      char text[1024];
      text_format_elided(text, sizeof text, "node %.63s: %s; %s", PB_STR(node->name), problems[i].text, problems[i].remedy);
      api_json_str(json, NULL, text);
    }
  }

  struct voter_problem voters[VOTERS_MAX];
  for (size_t i = 0, count = voter_problems(cache, voters); i < count; i++) {
    char text[400];
    text_format_elided(text, sizeof text, "%s: %s", voters[i].text, voters[i].remedy);
    api_json_str(json, NULL, text);
  }
}

void health_summary_lost_nodes(const struct api_cache *cache, struct api_json *json) {
  struct api_records nodes = api_records(cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&nodes));) {
    const char *name = PB_STR(node->name), *noun = strcmp(PB_STR(node->role), "master") == 0 ? "master" : "node";
    if (!api_cache_node_status(cache, name) || !node_is_gone(cache, name))
      continue;

    char text[300];
    snprintf(text, sizeof text, "node %.63s is not responding. If it is permanently lost, recover its volumes, then run `orcactl %s rm %.63s`.", name,
             noun, name);
    api_json_str(json, NULL, text);
  }
}

static void add_disconnected_proxy(struct health_summary *h, const char *node) {
  health_summary_add(h, 66, "the proxy on node %s is not connected", node);
}

/* of_leader() reports the leading master. */
static bool lacks_api_server(const struct api_cache *cache, const Model__Node *node) {
  const Model__Leader *leader = api_record_at(cache, API_LEADER, KEY_SCHEDULER_LEADER, NULL);
  if (strcmp(PB_STR(node->role), "master") != 0 || (leader && strcmp(PB_STR(leader->node), node->name) == 0))
    return false;

  return cache->tables[API_NODE_LINKS].count && !node_links_has_master(cache, node->name);
}

void health_summary_missing_daemons(struct health_summary *h, const struct api_cache *cache, const struct route_table *table, const char *self,
                                    int64_t started_ms, int64_t now_ms) {
  if (now_ms - started_ms < PROXY_GRACE_MS)
    return;

  struct api_records nodes = api_records(cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&nodes));) {
    const char *name = PB_STR(node->name);
    if (!api_node_is_ready(cache, name) || now_ms - api_cache_node_status(cache, name)->since_ms < PROXY_GRACE_MS)
      continue;
    if (!api_smap_get(&table->proxies, name) && !node_links_proxy_elsewhere(cache, self, name, false))
      add_disconnected_proxy(h, name);
    if (strcmp(name, self) != 0 && lacks_api_server(cache, node))
      health_summary_add(h, 63, "the API server on master %s is unavailable: run `systemctl status orca-apiserver` there", name);
  }
}

static void of_proxies(struct health_summary *h, const struct api_cache *cache, const struct route_table *table) {
  for (size_t i = 0; i < table->proxies.count; i++) {
    const struct api_proxy *p = table->proxies.list[i].value;
    if (p && !p->connected && api_cache_node(cache, p->name, NULL)) /* else its node was removed */
      add_disconnected_proxy(h, p->name);
    else if (p && p->connected && *p->fault)
      health_summary_add(h, 68, "the proxy on node %s can't %s", p->name, p->fault);
  }
}

/* A node whose agent is unavailable keeps its floating IPs while its proxy serves. */
static bool is_held(const struct api_cache *cache, const char *ip) {
  struct api_records all = api_records(cache, API_NODE_STATUS);
  for (const Model__NodeStatus *status; (status = api_next(&all));)
    if (!node_machine_is_lost(status) && names_contain(status->shared_addresses, status->n_shared_addresses, ip))
      return true;
  return false;
}

static void of_floating_ips(struct health_summary *h, const struct api_cache *cache) {
  const Model__ClusterSpec *cluster = api_cache_cluster(cache, NULL);
  for (size_t i = 0; cluster && i < cluster->n_addresses; i++)
    if (!is_held(cache, PB_STR(cluster->addresses[i]->ip)))
      health_summary_add(h, 91, "no node holds the floating IP %s: see `orcactl events --kind address`", PB_STR(cluster->addresses[i]->ip));
}

static void of_leader(struct health_summary *h, const struct api_cache *cache) {
  const Model__Leader *leader = api_record_at(cache, API_LEADER, KEY_SCHEDULER_LEADER, NULL);
  if (!leader) {
    health_summary_add(h, 92, "no scheduler is active: new instances cannot be scheduled");
    return;
  }

  const char *master = PB_STR(leader->node);
  if (cache->tables[API_NODE_LINKS].count && !node_links_has_master(cache, master))
    health_summary_add(h, 67, "the API server on the leading master %s is unavailable: builds, backups and operations wait for a failover", master);
}

static void of_voters(struct health_summary *h, const struct api_cache *cache) {
  struct voter_problem problems[VOTERS_MAX];
  for (size_t i = 0, count = voter_problems(cache, problems); i < count; i++)
    health_summary_add(h, 69, "%s", problems[i].text);
}

void health_summary_cluster(struct health_summary *h, const struct api_cache *cache, const struct route_table *table) {
  struct api_records nodes = api_records(cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&nodes));)
    of_node(h, cache, PB_STR(node->name));
  of_leader(h, cache);
  of_voters(h, cache);
  of_floating_ips(h, cache);
  if (table)
    of_proxies(h, cache, table);
}

static size_t reasons(const struct health_summary *h, size_t of, char *out, size_t size) {
  size_t used = 0, listed = 0;
  for (size_t i = 0; i < h->count && i < 2 && (of == h->notes || h->reasons[i].weight >= HEALTH_WRONG); i++, listed++) {
    int n = snprintf(out + used, size - used, "%s%s", i ? "; " : "", h->reasons[i].text);
    used = n < 0 || (size_t)n >= size - used ? size - 1 : used + (size_t)n;
  }
  if (of > listed && used < size)
    snprintf(out + used, size - used, " (and %zu more)", of - listed);
  return listed;
}

void health_summary_text(const struct health_summary *h, char *out, size_t size) {
  char list[3 * HEALTH_TEXT_MAX], whole[4 * HEALTH_TEXT_MAX], services[120] = "", jobs[40] = "", counts[200] = "";
  if (h->services)
    snprintf(services, sizeof services, "%zu service%s, ", h->services, h->services == 1 ? "" : "s");
  if (h->jobs)
    snprintf(jobs, sizeof jobs, "%zu job%s", h->jobs, h->jobs == 1 ? "" : "s");
  if (h->services)
    snprintf(counts, sizeof counts, "%s%s%s%zu of %" PRIu64 " instance%s ready", services, jobs, h->jobs ? ", " : "", h->instances, h->wanted,
             h->wanted == 1 ? "" : "s");
  else if (h->jobs)
    snprintf(counts, sizeof counts, "%s", jobs);
  else if (h->project)
    snprintf(counts, sizeof counts, "project %.63s has no services or jobs", h->project);
  else
    snprintf(counts, sizeof counts, "nothing is deployed yet");
  if (h->wrong) {
    reasons(h, h->wrong, list, sizeof list);
    snprintf(whole, sizeof whole, "Not healthy: %s", list);
  } else if (h->notes) {
    reasons(h, h->notes, list, sizeof list);
    snprintf(whole, sizeof whole, "Healthy: %s; %s", counts, list);
  } else {
    snprintf(whole, sizeof whole, "Healthy: %s", counts);
  }
  api_message_copy(out, size, whole);
}
