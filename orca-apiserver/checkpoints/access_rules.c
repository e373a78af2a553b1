#include "orca-apiserver/checkpoints/access_rules.h"

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cidr.h"
#include "common/cleanup.h"
#include "common/spec/team_auth.h"
#include "orca-apiserver/state/route_claims.h"

#define CHANGES_MAX 256u

static bool copy_rules(const Model__ServiceSpec *source, Model__ServiceSpec *target) {
  const Model__ProxyRules *current = source ? source->proxy : NULL;
  if (!current)
    return false;

  AUTO_PB Model__ProxyRules *before = api_copy_or_new(target->proxy, &model__proxy_rules__descriptor);
  Model__ProxyRules rules = *before; /* shares its parts */
  if (current->n_allow) {
    rules.allow = current->allow;
    rules.n_allow = current->n_allow;
  }
  if (current->basic_auth)
    rules.basic_auth = current->basic_auth;
  if (current->client_ca)
    rules.client_ca = current->client_ca;

  /* The team login marks this field, so the copy must not add or remove the mark. */
  if (forward_auth_url(current) && team_auth_is_on(current) == team_auth_is_on(before)) {
    rules.forward_auth = current->forward_auth;
    rules.forward_auth_headers = current->forward_auth_headers;
    rules.n_forward_auth_headers = current->n_forward_auth_headers;
  }
  if (pb_equal(&rules.base, &before->base))
    return false;

  pb_free(target->proxy);
  target->proxy = api_copy_or_new(&rules, &model__proxy_rules__descriptor);
  return true;
}

/* The two revisions differ after an unfinished or failed rollout. */
bool access_rules_keep(const struct api_cache *cache, const Model__Service *service, Model__ServiceSpec *target) {
  bool changed = copy_rules(api_service_spec(cache, service), target);
  changed |= copy_rules(routed_spec(cache, service), target);
  return changed;
}

static bool allows_range(const Model__ProxyRules *rules, const char *text) {
  struct cidr range, allowed;
  if (!cidr_parse(text, &range))
    return names_contain(rules->allow, rules->n_allow, text);

  for (size_t i = 0; i < rules->n_allow; i++)
    if (cidr_parse(rules->allow[i], &allowed) && allowed.bits <= range.bits && cidr_has(&allowed, 1, range.addr))
      return true;
  return false;
}

static bool widens_allowlist(const Model__ProxyRules *from, const Model__ProxyRules *to) {
  if (!from->n_allow)
    return false;

  for (size_t i = 0; i < to->n_allow; i++)
    if (!allows_range(from, to->allow[i]))
      return true;
  return !to->n_allow;
}

static void add_change(struct buf *changes, const char *key, bool is_removed) {
  buf_printf(changes, "%s`proxy.%s` %s", changes->len ? ", " : "", key, is_removed ? "is removed" : "is replaced");
}

static void compare_value(struct buf *changes, const char *key, const char *from, const char *to) {
  if (from && (!to || strcmp(from, to) != 0))
    add_change(changes, key, !to);
}

char *access_rules_warning(const struct api_cache *cache, const Model__Service *service, const Model__ServiceSpec *target) {
  static const Model__ProxyRules none = MODEL__PROXY_RULES__INIT;
  const Model__ServiceSpec *routed = routed_spec(cache, service);
  if (!target || !routed || !routed->proxy)
    return NULL;

  const Model__ProxyRules *from = routed->proxy, *to = target->proxy ? target->proxy : &none;
  AUTO_BUF struct buf changes = BUF_INIT(CHANGES_MAX);
  if (widens_allowlist(from, to))
    add_change(&changes, "allow", !to->n_allow);
  compare_value(&changes, "basic_auth", from->basic_auth, to->basic_auth);
  compare_value(&changes, "client_ca", from->client_ca, to->client_ca);
  compare_value(&changes, "forward_auth", forward_auth_url(from), forward_auth_url(to));
  if (!changes.len)
    return NULL;

  return xasprintf("more clients may now reach %s (%s): to restrict access, deploy those settings again", service->name, buf_str(&changes));
}
