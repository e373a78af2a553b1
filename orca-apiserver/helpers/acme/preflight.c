#include "orca-apiserver/helpers/acme/preflight.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

struct findings {
  struct preflight_finding *list;
  size_t count;
};

static void __attribute__((format(printf, 4, 5))) add(struct findings *f, enum preflight_level level, const char *check, const char *fmt, ...) {
  if (f->count == PREFLIGHT_FINDINGS_MAX)
    return;
  struct preflight_finding *one = &f->list[f->count++];
  va_list ap;
  one->level = level;
  snprintf(one->check, sizeof one->check, "%s", check);
  va_start(ap, fmt);
  vsnprintf(one->text, sizeof one->text, fmt, ap);
  va_end(ap);
}

static void judge_closed(struct findings *f, const struct preflight_facts *facts, const struct preflight_address *a) {
  if (!a->of_node)
    add(f, PREFLIGHT_WARNING, "port",
        "port %u of %s can't be reached from the cluster; from outside it may be: if not, open it in firewalls and routers", facts->port, a->text);
  else if (facts->proxy_port != facts->port)
    add(f, PREFLIGHT_WRONG, "port",
        "port %u of node %s is closed, and the authority asks there: the proxies listen on port %u (see [proxy] in cluster.toml)", facts->port,
        a->text, facts->proxy_port);
  else
    add(f, PREFLIGHT_WRONG, "port", "port %u of node %s does not answer: see whether its proxy runs (orcactl status) and its firewall", facts->port,
        a->text);
}

static void judge_other(struct findings *f, const struct preflight_facts *facts, const struct preflight_address *a) {
  if (a->of_proxy && facts->port == 443)
    add(f, PREFLIGHT_WARNING, "port", "%s, a proxy in front of the cluster, ends TLS itself: set [acme] challenge = \"http-01\"", a->text);
  else if (a->of_proxy)
    add(f, PREFLIGHT_WARNING, "port", "%s, a proxy in front of the cluster, does not pass on requests for /.well-known/acme-challenge/: let it do so",
        a->text);
  else if (a->of_node)
    add(f, PREFLIGHT_WRONG, "port", "another server has port %u of node %s: stop it, so that orca-proxy can have the port", facts->port, a->text);
  else
    add(f, PREFLIGHT_WRONG, "port", "%s leads to %s, where another server answers: change its DNS record to the address of a node", facts->name,
        a->text);
}

static void judge_address(struct findings *f, const struct preflight_facts *facts, const struct preflight_address *a) {
  switch (a->answer) {
  case PREFLIGHT_TOKEN:
    add(f, PREFLIGHT_WELL, "port", "port %u of %s leads to this cluster", facts->port, a->text);
    break;
  case PREFLIGHT_OTHER:
    judge_other(f, facts, a);
    break;
  case PREFLIGHT_REDIRECT:
    add(f, PREFLIGHT_WARNING, "port", "%s redirects the authority's request to another address", a->text);
    break;
  case PREFLIGHT_CLOSED:
    judge_closed(f, facts, a);
    break;
  case PREFLIGHT_UNREACHABLE:
    add(f, PREFLIGHT_WRONG, "dns", "%s leads to %s, which no other machine can reach: change its DNS record to the address of a node", facts->name,
        a->text);
    break;
  }
}

size_t preflight_judge(const struct preflight_facts *facts, struct preflight_finding findings[PREFLIGHT_FINDINGS_MAX]) {
  struct findings f = {.list = findings};
  if (facts->by_dns) {
    /* The authority reads a TXT record and needs no address. */
  } else if (facts->dns_failed) {
    add(&f, PREFLIGHT_WARNING, "dns", "the DNS server of this master does not say where %s leads: see /etc/resolv.conf, or set [acme] resolver",
        facts->name);
  } else if (!facts->address_count) {
    add(&f, PREFLIGHT_WRONG, "dns",
        "%s has no DNS record: create an A or AAAA record with the address of a node. If other DNS servers have one, name one of them in [acme] "
        "resolver",
        facts->name);
  }
  for (size_t i = 0; i < facts->address_count; i++)
    judge_address(&f, facts, &facts->addresses[i]);
  if (facts->caa == PREFLIGHT_CAA_REFUSES)
    add(&f, PREFLIGHT_WRONG, "caa", "the CAA record of %s does not allow this authority: add one with the value 0 issue \"%s\", or remove it",
        facts->caa_name, facts->authority);
  else if (facts->caa == PREFLIGHT_CAA_UNKNOWN)
    add(&f, PREFLIGHT_WARNING, "caa", "the CAA record of %s can't be read: the authority refuses the name if it can't either", facts->caa_name);
  return f.count;
}

/* The value is a domain, and parameters after a semicolon (RFC 8659 section 4.2). */
static bool names_authority(const char *value, const char *const *authorities, size_t count) {
  value += strspn(value, " ");
  size_t len = strcspn(value, "; ");
  for (size_t i = 0; i < count; i++)
    if (strlen(authorities[i]) == len && strncasecmp(authorities[i], value, len) == 0)
      return true;
  return false;
}

bool preflight_caa_allows(const struct dns_caa *records, size_t count, bool wildcard, const char *const *authorities, size_t authority_count) {
  const char *tag = "issue";
  bool restricted = false;
  for (size_t i = 0; wildcard && i < count; i++)
    if (strcmp(records[i].tag, "issuewild") == 0)
      tag = "issuewild"; /* takes precedence for wildcards (section 4.3) */
  for (size_t i = 0; i < count; i++) {
    if (strcmp(records[i].tag, tag) != 0)
      continue;
    if (names_authority(records[i].value, authorities, authority_count))
      return true;
    restricted = true;
  }
  return !restricted;
}
