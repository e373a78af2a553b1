#include "orca-agent/core/roles.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/loop.h"
#include "common/spec/roles.h"
#include "orca-agent/core/core_internal.h"

/* Beyond the time that attempts may take. */
#define ROLE_SLACK_SECS 5
#define CHECK_SLACK_SECS 20
#define STALE_REASON "no recent probe result: check that orca-keeper and Docker are running on the node"

static bool is_role(const struct agent_named *named) {
  return named->key[0] == AGENT_ROLE_MARK;
}

bool agent_instance_runs(const struct agent_instance *i) {
  return i->c.id[0] && (i->c.address[0] || i->c.host_network) && i->c.state != AGENT_C_EXITED &&
         (i->phase == MODEL__PHASE__PHASE_RUNNING || i->phase == MODEL__PHASE__PHASE_STOPPING);
}

/* Checks wait for the startup probe, and end when it is told to stop. */
static bool is_checked(const struct agent_instance *i) {
  return i->phase == MODEL__PHASE__PHASE_RUNNING && i->started;
}

const Model__Probe *agent_named_probe(const struct agent_instance *i, size_t n, char key[65]) {
  const Model__ServiceSpec *spec = *i->sidecar ? NULL : agent_instance_spec(i);
  if (!spec)
    return NULL;

  const Model__Probe *probe = spec_named_probe(spec, n);
  if (!probe || spec->job || i->assigned->instance->loading || !agent_instance_runs(i) || (n >= spec->n_roles && !is_checked(i)))
    return NULL;
  snprintf(key, 65, "%c%.63s", n < spec->n_roles ? AGENT_ROLE_MARK : AGENT_CHECK_MARK, PB_STR(probe->name));
  return probe;
}

static struct agent_named *find(const struct agent_instance *i, char mark, const char *name) {
  for (size_t n = 0; n < i->named_count; n++)
    if (i->named[n].key[0] == mark && strcmp(i->named[n].key + 1, name) == 0)
      return &i->named[n];
  return NULL;
}

/* NULL: there are too many. */
static struct agent_named *find_or_add(const struct agent_step *s, struct agent_instance *i, const char *key) {
  struct agent_named *named = find(i, key[0], key + 1);
  if (named || i->named_count >= (size_t)2 * NAMED_PROBES_MAX)
    return named;
  i->named = xreallocarray(i->named, i->named_count + 1, sizeof *i->named);
  named = &i->named[i->named_count++];
  *named = (struct agent_named){.confirmed_at = s->now.mono_ns};
  agent_copy(named->key, sizeof named->key, key);
  i->named_run = i->c.started_ns;
  return named;
}

/* ---- what is reported ---- */

static const Model__Probe *probe_of(const struct agent_instance *i, const struct agent_named *named) {
  const Model__ServiceSpec *spec = agent_instance_spec(i);
  return !spec ? NULL : is_role(named) ? spec_role(spec, named->key + 1) : probe_named(spec->checks, spec->n_checks, named->key + 1);
}

static int64_t stale_at(const struct agent_instance *i, const struct agent_named *named) {
  static const Model__Probe defaults = MODEL__PROBE__INIT;
  const Model__Probe *probe = probe_of(i, named) ? probe_of(i, named) : &defaults;
  int64_t attempt = (int64_t)PB_GET(probe, interval_secs, is_role(named) ? 1 : 10) + PB_GET(probe, timeout_secs, 3);
  uint32_t failures = PB_GET(probe, failure_threshold, 3), successes = PB_GET(probe, success_threshold, 1);
  int64_t secs = is_role(named) ? attempt + ROLE_SLACK_SECS : attempt * (failures > successes ? failures : successes) + CHECK_SLACK_SECS;
  return named->confirmed_at + (secs + (named->known ? 0 : probe->initial_delay_secs)) * NS_PER_SEC;
}

static bool belongs_in_status(const struct agent_named *named) {
  if (!is_role(named))
    return named->stale || (named->known && !named->passes);
  return named->passes;
}

/* The status says when the role was probed, so the masters can tell that it is outdated. */
static void note_absence(struct agent_step *s, struct agent_instance *i, struct agent_named *named) {
  bool outdated = is_role(named) && named->listed && i->assigned && named->last_absence_ms != i->assigned->last_absence_ms;
  if (outdated && !named->outdated)
    agent_add_event(s, i, "instance.role_unconfirmed", "info", "the node was unreachable, so the role %s is being probed again", named->key + 1);
  named->outdated = outdated;
}

/* The events of checks leave out the cause: it is the container's text, and the masters remove secrets from it in the status only. */
static void record_change(struct agent_step *s, const struct agent_instance *i, const struct agent_named *named, const char *why) {
  const char *name = named->key + 1;
  if (is_role(named) && named->listed)
    agent_add_event(s, i, "instance.role_gained", "info", "has the role %s", name);
  else if (is_role(named))
    agent_add_event(s, i, "instance.role_lost", "info", "no longer has the role %s: %s", name, why);
  else if (named->listed)
    agent_add_event(s, i, "instance.check_failed", "warn", "check %s is failing", name);
  else if (named->passes && !named->stale)
    agent_add_event(s, i, "instance.check_passed", "info", "check %s is passing again", name);
}

/* why: of a loss. NULL: the change is no event. */
static void set_listed(struct agent_step *s, struct agent_instance *i, struct agent_named *named, bool listed, const char *why) {
  if (named->listed == listed)
    return;
  named->listed = listed;
  i->status_seq = ++s->core->status_seq;
  s->core->roles_seq += is_role(named);
  if (is_role(named) && strcmp(named->key + 1, i->service) == 0)
    i->roles_since_ms = s->now.wall_ms;
  if (why)
    record_change(s, i, named, why);
}

/* Forgets what was about an earlier run, and the checks of an instance that stops. */
static void drop_ended(struct agent_step *s, struct agent_instance *i) {
  bool ended = !agent_instance_runs(i) || i->named_run != i->c.started_ns;
  size_t kept = 0;
  for (size_t n = 0; n < i->named_count; n++) {
    struct agent_named *named = &i->named[n];
    if (ended || (!is_role(named) && i->phase != MODEL__PHASE__PHASE_RUNNING))
      set_listed(s, i, named, false, is_role(named) ? "the container exited" : NULL);
    else
      i->named[kept++] = *named;
  }
  i->named_count = kept;
}

static void refresh(struct agent_step *s, struct agent_instance *i) {
  char key[65];
  drop_ended(s, i);
  for (size_t n = 0; agent_named_probe(i, n, key); n++)
    find_or_add(s, i, key);
  for (size_t n = 0; n < i->named_count; n++) {
    struct agent_named *named = &i->named[n];
    int64_t at = stale_at(i, named);
    bool stale = s->now.mono_ns >= at;
    if (stale != named->stale && named->listed)
      i->status_seq = ++s->core->status_seq;
    named->stale = stale;
    if (!stale && (!s->core->stale_at || at < s->core->stale_at))
      s->core->stale_at = at;
    set_listed(s, i, named, belongs_in_status(named), named->reason);
    note_absence(s, i, named);
  }
}

void agent_named_refresh(struct agent_step *s) {
  s->core->stale_at = 0;
  for (size_t n = 0; n < s->core->count; n++)
    refresh(s, s->core->instances[n]);
}

void agent_named_verdict(struct agent_step *s, const struct agent_event *ev) {
  static const char marks[] = {AGENT_ROLE_MARK, AGENT_CHECK_MARK, 0};
  const char *key = ev->instance + strcspn(ev->instance, marks);
  struct agent_instance *i = *key && *ev->container_id ? agent_core_find_container(s->core, ev->container_id) : NULL;
  if (!i || !agent_instance_runs(i) || ev->started_ms != i->c.started_ns / NS_PER_MS || strlen(key) >= sizeof i->named->key)
    return;
  drop_ended(s, i);
  struct agent_named *named = find_or_add(s, i, key);
  if (!named || (ev->restored && named->known))
    return;
  if (!is_role(named) && named->listed && strcmp(named->reason, ev->text) != 0)
    i->status_seq = ++s->core->status_seq;
  if (is_role(named) && named->listed && named->last_absence_ms != ev->named.last_absence_ms)
    i->status_seq = ++s->core->status_seq;
  s->core->roles_seq += is_role(named) && !named->known;
  named->known = true;
  named->passes = ev->named.passes;
  named->last_absence_ms = ev->named.last_absence_ms;
  named->confirmed_at = s->now.mono_ns - ev->named.age_ns;
  agent_copy(named->reason, sizeof named->reason, ev->text);
  if (ev->restored)
    set_listed(s, i, named, belongs_in_status(named), NULL);
}

/* ---- what others ask ---- */

bool agent_has_role(const struct agent_instance *i, const char *role) {
  const struct agent_named *named = find(i, AGENT_ROLE_MARK, role);
  return named && named->passes;
}

bool agent_lacks_role(const struct agent_instance *i, const char *role) {
  const struct agent_named *named = find(i, AGENT_ROLE_MARK, role);
  return named ? named->known && !named->passes : i->c.state == AGENT_C_EXITED;
}

void agent_report_failed_check(Model__InstanceStatus *status, const char *name, const char *reason) {
  Model__FailedCheck *check = pb_new(&model__failed_check__descriptor);
  check->name = xstrdup(name);
  check->reason = xstrdup(reason);
  pb_make_utf8(check->reason);
  status->failed_checks = xreallocarray(status->failed_checks, status->n_failed_checks + 1, sizeof(Model__FailedCheck *));
  status->failed_checks[status->n_failed_checks++] = check;
}

void agent_named_report(const struct agent_instance *i, Model__InstanceStatus *status) {
  if (i->roles_since_ms)
    PB_SET(status, roles_since_ms, i->roles_since_ms);
  for (size_t n = 0; n < i->named_count; n++) {
    const struct agent_named *named = &i->named[n];
    if (named->listed && !is_role(named))
      agent_report_failed_check(status, named->key + 1, named->stale ? STALE_REASON : named->reason);
    if (!named->listed || !is_role(named))
      continue;
    status->roles = xreallocarray(status->roles, status->n_roles + 1, sizeof *status->roles);
    status->roles[status->n_roles++] = xstrdup(named->key + 1);
    if (!status->has_roles_after_ms || named->last_absence_ms < status->roles_after_ms)
      PB_SET(status, roles_after_ms, named->last_absence_ms);
    if (named->stale)
      PB_SET(status, roles_unsure, true);
  }
}
