#include "orca-apiserver/helpers/acme/preflight.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/text_elide.h"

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
  text_vformat_elided(one->text, sizeof one->text, fmt, ap);
  va_end(ap);
}

static void judge_closed(struct findings *f, const struct preflight_facts *facts, const struct preflight_address *a) {
  if (!a->of_node)
    add(f, PREFLIGHT_WARNING, "port",
        "port %u on %s is unreachable from the cluster: if it is also unreachable from the internet, open it in your firewall and router",
        facts->port, a->text);
  else if (facts->proxy_port != facts->port)
    add(f, PREFLIGHT_WRONG, "port",
        "port %u on node %s is closed, but the CA needs it for validation: the proxies listen on port %u (see [proxy] in cluster.toml)", facts->port,
        a->text, facts->proxy_port);
  else
    add(f, PREFLIGHT_WRONG, "port", "port %u on node %s is not responding: check its proxy (orcactl status) and its firewall", facts->port, a->text);
}

static void judge_other(struct findings *f, const struct preflight_facts *facts, const struct preflight_address *a) {
  if (a->of_proxy && facts->port == 443)
    add(f, PREFLIGHT_WARNING, "port", "%s, a proxy in front of the cluster, terminates TLS: set [acme] challenge = \"http-01\"", a->text);
  else if (a->of_proxy)
    add(f, PREFLIGHT_WARNING, "port",
        "%s, a proxy in front of the cluster, does not forward requests for /.well-known/acme-challenge/: configure it to forward them", a->text);
  else if (a->of_node)
    add(f, PREFLIGHT_WRONG, "port", "another process is listening on port %u on node %s: stop it so that orca-proxy can use the port", facts->port,
        a->text);
  else
    add(f, PREFLIGHT_WRONG, "port", "%s resolves to %s, which is not this cluster: point its DNS record to a node's IP address", facts->name,
        a->text);
}

static void judge_address(struct findings *f, const struct preflight_facts *facts, const struct preflight_address *a) {
  switch (a->answer) {
  case PREFLIGHT_TOKEN:
    add(f, PREFLIGHT_WELL, "port", "port %u on %s reaches this cluster", facts->port, a->text);
    break;
  case PREFLIGHT_OTHER:
    judge_other(f, facts, a);
    break;
  case PREFLIGHT_REDIRECT:
    add(f, PREFLIGHT_WARNING, "port", "%s redirects the CA's validation request to another URL", a->text);
    break;
  case PREFLIGHT_CLOSED:
    judge_closed(f, facts, a);
    break;
  case PREFLIGHT_UNREACHABLE:
    add(f, PREFLIGHT_WRONG, "dns", "%s resolves to %s, which is unreachable from other hosts: point its DNS record to a node's IP address",
        facts->name, a->text);
    break;
  }
}

size_t preflight_judge(const struct preflight_facts *facts, struct preflight_finding findings[PREFLIGHT_FINDINGS_MAX]) {
  struct findings f = {.list = findings};
  if (facts->by_dns) {
    /* The authority reads a TXT record and needs no address. */
  } else if (facts->dns_failed) {
    add(&f, PREFLIGHT_WARNING, "dns", "this master's DNS server failed to resolve %s: check /etc/resolv.conf, or set [acme] resolver", facts->name);
  } else if (!facts->address_count) {
    add(&f, PREFLIGHT_WRONG, "dns",
        "%s has no DNS record: create an A or AAAA record with a node's IP address. If another DNS server has the record, set [acme] resolver to "
        "that server",
        facts->name);
  }
  for (size_t i = 0; i < facts->address_count; i++)
    judge_address(&f, facts, &facts->addresses[i]);
  if (facts->caa == PREFLIGHT_CAA_REFUSES)
    add(&f, PREFLIGHT_WRONG, "caa", "the CAA record for %s does not allow this CA: add one with the value 0 issue \"%s\", or remove it",
        facts->caa_name, facts->authority);
  else if (facts->caa == PREFLIGHT_CAA_UNKNOWN)
    add(&f, PREFLIGHT_WARNING, "caa", "failed to look up the CAA record for %s: the CA will reject the domain if its lookup also fails",
        facts->caa_name);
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
