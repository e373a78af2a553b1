#include "orca-apiserver/controllers/alerts/alert_conditions.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/roles.h"
#include "common/text_elide.h"
#include "orca-apiserver/state/backups/backup_state.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/members.h"
#include "orca-apiserver/state/node_health.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/state/volumes/missing_data.h"
#include "orca-apiserver/state/volumes/volume_standby.h"
#include "orca-apiserver/views/expiry.h"
#include "orca-apiserver/views/repository_view.h"
#include "orca-apiserver/views/role_view.h"
#include "orca-apiserver/views/status_view.h"

#define DAY_MS (INT64_C(24) * 3600 * 1000)
#define MINUTE_MS INT64_C(60000)
#define NODE_GONE_MS 20000   /* with the time to notice it: told within 30 s */
#define NODE_PROBLEM_MS 5000 /* the same: agents have waited themselves */
#define DISK_LIMIT 85u
#define CERTIFICATE_MS (14 * DAY_MS)

struct search {
  const struct api_cache *cache;
  int64_t now;
  alert_condition_fn *each;
  void *arg;
};

static void __attribute__((format(printf, 6, 7)))
report(const struct search *s, const char *kind, const char *project, const char *name, int64_t delay_ms, const char *fmt, ...) {
  struct alert_condition c = {.project = project, .delay_ms = delay_ms};
  va_list args;
  snprintf(c.id, sizeof c.id, "%s.%.63s%s%.100s", kind, project, *project ? "." : "", name);
  va_start(args, fmt);
  text_vformat_elided(c.text, sizeof c.text, fmt, args);
  va_end(args);
  pb_make_utf8(c.text);
  s->each(s->arg, &c);
}

static void look_at_backups(const struct search *s, const char *project, const char *name, int64_t created_ms, const char *what) {
  struct backup_summary b;
  backup_summary(s->cache, project, name, &b);
  int64_t limit = backup_overdue_ms(s->cache, project, name, b.complete ? b.complete->ended_ms : created_ms);
  if (b.newest && *PB_STR(b.newest->error))
    report(s, "backup-failed", project, name, 0, "the last backup of %s failed: %s", what, b.newest->error);
  if (b.unproven)
    report(s, "backup-unproven", project, name, 0, "the backup of %s can't be restored: %s", what, PB_STR(b.unproven->verify->error));
  if (limit <= s->now)
    report(s, "backup-old", project, name, 60 * MINUTE_MS,
           /* the first backup after a new schedule needs its time */ "the last complete backup of %s is more than two backup intervals old", what);
}

static void look_at_backups_of_jobs(const struct search *s) {
  struct backup_subjects all = backup_subjects(s->cache);
  char full[130];
  for (struct backup_subject subject; backup_next_subject(&all, &subject);) {
    snprintf(full, sizeof full, "%s/%s", subject.project, subject.name);
    if (!subject.service)
      look_at_backups(s, subject.project, subject.name, subject.created_ms, full);
  }
}

/* A check has waited for its failure_threshold already. */
static void look_at_checks(const struct search *s, const Model__Service *service) {
  struct failed_check failed[NAMED_PROBES_MAX];
  char name[130];
  for (size_t i = 0, count = failed_checks_of(s->cache, service, failed, NAMED_PROBES_MAX); i < count; i++) {
    snprintf(name, sizeof name, "%.63s.%.63s", PB_STR(service->name), failed[i].name);
    report(s, "check-failed", PB_STR(service->project), name, 0, "%s", failed[i].text);
  }
}

/* A service that has never run is not down yet. */
static bool awaits_first_build(const struct api_cache *cache, const struct api_view *view) {
  bool has_run = view->ready || (view->rollout && view->rollout->stable_revision);
  return !has_run && view->spec && build_first_is_under_way(cache, view->spec);
}

static void look_at_services(const struct search *s, const struct api_stats *stats) {
  struct api_records all = api_records(s->cache, API_SERVICES);
  for (const Model__Service *service; (service = api_next(&all));) {
    const char *project = PB_STR(service->project), *name = PB_STR(service->name);
    char full[130];
    struct api_view v;
    api_view(s->cache, stats, service, &v);
    snprintf(full, sizeof full, "%s/%s", project, name);
    if (awaits_first_build(s->cache, &v))
      continue;

    if (v.replicas > v.completed && !v.ready)
      report(s, "service-down", project, name, MINUTE_MS, "%s is down: 0 of %" PRIu32 " instances are ready%s%s", full, v.replicas,
             *v.last_error ? ": " : "", v.last_error);
    else if (role_vacant_since(s->cache, service))
      report(s, "service-down", project, name, MINUTE_MS, "%s is down: no instance has the role %s", full, name);
    look_at_checks(s, service);
    uint32_t down = v.ready && v.replicas > 1 ? member_find_other(s->cache, service, 0, false) : 0;
    if (down)
      report(s, "member-down", project, name, 10 * MINUTE_MS, "%s has %" PRIu32 " of %" PRIu32 " members ready: member %" PRIu32 " is not ready",
             full, v.ready, v.replicas, down);
    look_at_backups(s, project, name, service->created_ms, full);
  }
}

static void look_at_repositories(const struct search *s) {
  struct api_records all = api_records(s->cache, API_REPOSITORIES);
  for (const Model__RepositoryLink *link; (link = api_next(&all));) {
    const Model__RepositoryStatus *status = repository_status(link);
    if (link->preview_of)
      continue;

    if (*PB_STR(status->fetch_error))
      report(s, "repository-unreachable", link->project, "repository", 10 * MINUTE_MS, "the repository of %s cannot be fetched: %s", link->project,
             status->fetch_error);
    if (repository_commit_is_stuck(link)) {
      char name[SHORT_COMMIT + 1];
      snprintf(name, sizeof name, "%s", PB_STR(status->commit));
      report(s, "commit-not-deployed", link->project, name, 0, "commit %s of %s was not deployed: %s", name, link->project, PB_STR(status->message));
    }
  }
}

static void look_at_volumes(const struct search *s) {
  struct api_records all = api_records(s->cache, API_VOLUMES);
  char name[VOLUME_NAME_MAX + MEMBER_SLOT_MAX], id[VOLUME_ID_MAX];
  for (const Model__VolumeRecord *v; (v = api_next(&all));) {
    bool is_lost = v->state == MODEL__VOLUME_STATE__VOLUME_LOST || volume_awaits_choice(v);
    if (!is_lost || (v->slot && !v->member) || !*volume_first_user(s->cache, v))
      continue;
    snprintf(name, sizeof name, "%.64s%s%.8s", v->name, v->slot ? "." : "", PB_STR(v->slot));
    volume_record_id(id, v);
    report(s, "volume-lost", v->project, name, 0, "volume %s is lost: %s; run `orcactl status` for recovery options", id,
           v->reason ? v->reason : "it is empty until you choose its data");
  }
}

static void look_at_standby_copies(const struct search *s) {
  char problem[STANDBY_PROBLEM_MAX];
  struct api_records all = api_records(s->cache, API_VOLUMES);
  for (const Model__VolumeRecord *v; (v = api_next(&all));)
    if (standby_problem(s->cache, v, s->now, problem))
      report(s, "standby-old", v->project, v->name, NODE_GONE_MS, "%.450s", problem);
}

static void look_at_nodes(const struct search *s) {
  struct api_records all = api_records(s->cache, API_NODE_STATUS);
  for (const Model__NodeStatus *status; (status = api_next(&all));) {
    const char *name = PB_STR(status->name);
    if (!api_cache_node(s->cache, name, NULL))
      continue;
    if (status->state != MODEL__NODE_STATE__NODE_READY)
      report(s, "node-gone", "", name, NODE_GONE_MS, "node %s is unreachable: %s", name, PB_STR(status->reason));
    else if (PB_GET(status, disk_percent, 0) > DISK_LIMIT)
      report(s, "disk-full", "", name, MINUTE_MS, "a disk on node %s is %u%% full", name, status->disk_percent);
    struct node_problem problems[NODE_PROBLEMS_MAX];
    for (size_t i = 0, count = node_problems(s->cache, status, problems); i < count; i++) {
      char kind[32];
      snprintf(kind, sizeof kind, "node-%.20s", problems[i].check);
      report(s, kind, "", name, NODE_PROBLEM_MS, "node %s: %s; %s", name, problems[i].text, problems[i].remedy);
    }
  }
}

static void look_at_voters(const struct search *s) {
  struct voter_problem problems[VOTERS_MAX];
  for (size_t i = 0, count = voter_problems(s->cache, problems); i < count; i++)
    report(s, "store-disconnected", "", problems[i].name, NODE_PROBLEM_MS, "%s: %s", problems[i].text, problems[i].remedy);
}

/* Renewals happen a third of the lifetime before the end: one that is closer has failed several times, or is nobody's to renew. */
static void look_at_certificates(const struct search *s) {
  struct api_records all = api_records(s->cache, API_CERTIFICATES);
  for (const Model__Certificate *cert; (cert = api_next(&all));) {
    int64_t left = cert->not_after_ms - s->now, lifetime = cert->not_after_ms - cert->issued_ms;
    const char *name = all.key + strlen(KEY_CERTIFICATES);
    if (!cert->chain_pem.len || cert->unused_ms || left > CERTIFICATE_MS || (cert->issued_ms && left > lifetime / 4))
      continue;
    report(s, "certificate-ends", "", name, 0, "the certificate for %s %s%s%s", name, left > 0 ? "expires in less than 14 days" : "has expired",
           *PB_STR(cert->last_error) ? ": " : "", PB_STR(cert->last_error));
  }
}

static void report_expiry(void *arg, const struct expiry *expiry) {
  if (expiry->kind)
    report(arg, expiry->kind, expiry->project, expiry->name, 0, "%s: %s", expiry->text, expiry->remedy);
  if (expiry->critical) /* the first message is months old by now */
    report(arg, "ca-expires-soon", expiry->project, expiry->name, 0, "%s: %s", expiry->text, expiry->remedy);
}

void alert_expiries(const struct api_cache *cache, int64_t ca_expires_ms, int64_t now_ms, alert_condition_fn *each, void *arg) {
  expiry_find(cache, ca_expires_ms, now_ms, report_expiry, &(struct search){cache, now_ms, each, arg});
}

void alert_conditions(const struct api_cache *cache, const struct api_stats *stats, int64_t now_ms, alert_condition_fn *each, void *arg) {
  const struct search s = {cache, now_ms, each, arg};
  look_at_nodes(&s); /* first: the number of alerts is limited, and these explain the others */
  look_at_voters(&s);
  look_at_services(&s, stats);
  look_at_volumes(&s);
  look_at_repositories(&s);
  look_at_standby_copies(&s);
  look_at_certificates(&s);
  look_at_backups_of_jobs(&s);
  look_at_backups(&s, BACKUP_CLUSTER_PROJECT, BACKUP_CLUSTER_NAME, now_ms, "the cluster's state and keys");
}
