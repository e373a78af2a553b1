#include "orca-apiserver/views/expiry.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/state/records.h"

#define DAY_MS (INT64_C(24) * 3600 * 1000)
#define NOTICE_MS (14 * DAY_MS)
#define TOKEN_IN_USE_MS (35 * DAY_MS) /* includes monthly jobs */
#define TOKEN_EXPIRED_MS (7 * DAY_MS) /* an expired token is reported for so long */
#define TIME_TEXT 32

enum weight { EXPIRING = 28, CRITICAL = 67 };

struct search {
  const struct api_cache *cache;
  int64_t now_ms;
  expiry_fn *each;
  void *arg;
};

/* An alert keeps its first text, so the time is absolute. */
static void describe(const struct search *s, const char *subject, const char *verb, int64_t expires_ms, struct expiry *ret) {
  char when[TIME_TEXT] = "an unknown date";
  struct tm tm;
  if (gmtime_r(&(time_t){expires_ms / 1000}, &tm))
    (void)strftime(when, sizeof when, "%Y-%m-%d %H:%M UTC", &tm);

  snprintf(ret->text, sizeof ret->text, "%.230s %.10s on %s", subject, expires_ms > s->now_ms ? verb : "expired", when);
}

/* Credentials that are renewed on a schedule never reach the last quarter of their lifetime. */
static bool renewal_is_due(const struct search *s, int64_t issued_ms, int64_t expires_ms) {
  return expires_ms - s->now_ms < MIN(NOTICE_MS, (expires_ms - issued_ms) / 4);
}

static void check_ca(const struct search *s, int64_t expires_ms) {
  if (!expires_ms || expires_ms - s->now_ms >= EXPIRY_CA_DAYS * DAY_MS)
    return;

  struct expiry expiry = {EXPIRY_OF_CA, "ca-expires", "", "cluster", .critical = expires_ms - s->now_ms < NOTICE_MS};
  describe(s, "the cluster's CA", "expires", expires_ms, &expiry);
  snprintf(expiry.remedy, sizeof expiry.remedy, "run `orcactl keys rotate-ca`");
  s->each(s->arg, &expiry);
}

/* Join tokens and single sign-on sessions are meant to expire. */
static void check_token(const struct search *s, const Model__Token *token) {
  int64_t left_ms = token->expires_ms - s->now_ms;
  if (!token->expires_ms || token->account || token->owner || strcmp(PB_STR(token->role), "node") == 0)
    return;
  if (!token->last_used_ms || s->now_ms - token->last_used_ms > TOKEN_IN_USE_MS || left_ms >= NOTICE_MS || -left_ms > TOKEN_EXPIRED_MS)
    return;

  struct expiry expiry = {EXPIRY_OF_TOKEN, .project = "", .name = PB_STR(token->name)};
  expiry.temporary = token->expires_ms - token->created_ms <= DAY_MS;
  if (expiry.temporary && left_ms <= 0)
    return;
  if (!expiry.temporary && renewal_is_due(s, token->created_ms, token->expires_ms))
    expiry.kind = "token-expires";

  AUTO_FREE char *subject = xasprintf("API token %.63s", expiry.name);
  describe(s, subject, "expires", token->expires_ms, &expiry);
  snprintf(expiry.remedy, sizeof expiry.remedy, "give its clients a new one from `orcactl token create`, then run `orcactl token rm %.63s`",
           expiry.name);
  s->each(s->arg, &expiry);
}

/* Returns a node whose last pull with exactly these credentials was rejected; NULL: none. */
static const char *rejected_on(const struct api_cache *cache, const Model__Registry *registry) {
  struct api_records all = api_records(cache, API_NODE_STATUS);
  for (const Model__NodeStatus *status; (status = api_next(&all));) {
    for (size_t i = 0; i < status->n_rejected_logins; i++) {
      const Model__RejectedLogin *login = status->rejected_logins[i];
      if (login->updated_ms == registry->updated_ms && strcmp(PB_STR(login->host), PB_STR(registry->host)) == 0)
        return PB_STR(status->name);
    }
  }
  return NULL;
}

static void check_registry(const struct search *s, const Model__Registry *registry) {
  struct expiry expiry = {EXPIRY_OF_REGISTRY, "registry-credentials", PB_STR(registry->project), .name = PB_STR(registry->host)};
  const char *node = rejected_on(s->cache, registry), *option = *expiry.project ? " -p " : "";
  AUTO_FREE char *subject = xasprintf("the credentials for %.100s%s%.63s", expiry.name, *expiry.project ? " in project " : "", expiry.project);

  if (registry->expires_ms && renewal_is_due(s, registry->updated_ms, registry->expires_ms))
    describe(s, subject, "expire", registry->expires_ms, &expiry);
  else if (node)
    snprintf(expiry.text, sizeof expiry.text, "%.200s were rejected in a pull on %.63s", subject, node);
  else
    return;

  snprintf(expiry.remedy, sizeof expiry.remedy, "run `orcactl registry login %.100s -u USER%s%.63s`", expiry.name, option, expiry.project);
  s->each(s->arg, &expiry);
}

void expiry_find(const struct api_cache *cache, int64_t ca_expires_ms, int64_t now_ms, expiry_fn *each, void *arg) {
  const struct search s = {cache, now_ms, each, arg};
  check_ca(&s, ca_expires_ms);

  struct api_records tokens = api_records(cache, API_TOKENS);
  for (const Model__Token *token; (token = api_next(&tokens));)
    check_token(&s, token);

  struct api_records registries = api_records(cache, API_REGISTRIES);
  for (const Model__Registry *registry; (registry = api_next(&registries));)
    check_registry(&s, registry);
}

/* ---- status ---- */

struct status {
  const struct api_cache *cache;
  const struct api_principal *who;
  struct health_summary *summary;
  struct api_json *problems;
};

static bool is_visible(const struct status *status, const struct expiry *expiry) {
  const char *asked = status->summary->project;
  if (*expiry->project)
    return api_auth_sees(status->cache, status->who, expiry->project) && (!asked || strcmp(asked, expiry->project) == 0);
  if (expiry->subject == EXPIRY_OF_CA || !api_auth_is_limited(status->cache, status->who))
    return true;

  return expiry->subject == EXPIRY_OF_TOKEN && strcmp(expiry->name, status->who->name) == 0;
}

static void add_to_status(void *arg, const struct expiry *expiry) {
  struct status *status = arg;
  if (!is_visible(status, expiry))
    return;

  health_summary_add(status->summary, expiry->critical ? CRITICAL : EXPIRING, "%s", expiry->text);
  if (expiry->temporary)
    return;

  AUTO_FREE char *text = xasprintf("%s: %s", expiry->text, expiry->remedy);
  api_json_str(status->problems, NULL, text);
}

void expiry_health(const struct api_cache *cache, int64_t ca_expires_ms, int64_t now_ms, const struct api_principal *who,
                   struct health_summary *summary, struct api_json *problems) {
  expiry_find(cache, ca_expires_ms, now_ms, add_to_status, &(struct status){cache, who, summary, problems});
}

/* ---- doctor ---- */

static void add_to_doctor(void *arg, const struct expiry *expiry) {
  const char *check = expiry->subject == EXPIRY_OF_CA ? "certificates" : "credentials";
  doctor_add(arg, expiry->critical ? DOCTOR_WRONG : DOCTOR_WARNING, check, expiry->remedy, "%s", expiry->text);
}

void expiry_doctor(const struct api_cache *cache, int64_t ca_expires_ms, int64_t now_ms, struct doctor_report *report) {
  int64_t days = (ca_expires_ms - now_ms) / DAY_MS;
  if (days >= EXPIRY_CA_DAYS)
    doctor_add(report, DOCTOR_WELL, "certificates", "", "the cluster's CA expires in %d days", (int)days);

  expiry_find(cache, ca_expires_ms, now_ms, add_to_doctor, report);
}
