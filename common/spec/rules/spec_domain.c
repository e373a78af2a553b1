/* Domains: how they are written, in which form the proxy knows them, and which of them meet. */
#include "common/spec/keys/spec_keys.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <idn2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/spec/spec.h"

#define API_LABEL "orca."
#define FORM "must be a domain name like \"shop.example.com\", or a wildcard like \"*.example.com\""

static bool is_ascii(const char *s) {
  while (*s && !(*s & 0x80))
    s++;
  return !*s;
}

static bool is_wildcard(const char *domain) {
  return domain[0] == '*' && domain[1] == '.';
}

bool spec_domain_ascii(const char *domain, char out[SPEC_DOMAIN_MAX]) {
  char *name = NULL;
  if (is_ascii(domain))
    return snprintf(out, SPEC_DOMAIN_MAX, "%s", domain) < SPEC_DOMAIN_MAX;
  size_t star = is_wildcard(domain) ? 2 : 0;
  int rc = idn2_to_ascii_8z(domain + star, &name, IDN2_NFC_INPUT | IDN2_NONTRANSITIONAL | IDN2_USE_STD3_ASCII_RULES);
  bool ok = rc == IDN2_OK && snprintf(out, SPEC_DOMAIN_MAX, "%.*s%s", (int)star, domain, name) < SPEC_DOMAIN_MAX;
  idn2_free(name);
  return ok;
}

/* As it is read: "xn--bcher-kva.example" → "bücher.example". */
static bool readable(const char *ascii, char out[SPEC_DOMAIN_MAX]) {
  char *name = NULL;
  size_t star = is_wildcard(ascii) ? 2 : 0;
  int rc = idn2_to_unicode_8z8z(ascii + star, &name, 0);
  bool ok = rc == IDN2_OK && snprintf(out, SPEC_DOMAIN_MAX, "%.*s%s", (int)star, ascii, name) < SPEC_DOMAIN_MAX;
  idn2_free(name);
  return ok;
}

void spec_domain_forms(const char *domain, struct spec_domain *ret) {
  ret->ascii = ret->text = domain;
  if (is_ascii(domain) && !strstr(domain, "xn--"))
    return;
  if (spec_domain_ascii(domain, ret->buffers[0]))
    ret->ascii = ret->buffers[0];
  if (readable(ret->ascii, ret->buffers[1]))
    ret->text = ret->buffers[1];
}

bool spec_domain_is(const struct spec_domain *domain, const char *other) {
  return strcmp(domain->ascii, other) == 0 || (domain->text != domain->ascii && strcmp(domain->text, other) == 0);
}

static bool ends_in(const char *text, const char *end) {
  size_t len = strlen(text), end_len = strlen(end);
  return len > end_len && strcmp(text + len - end_len, end) == 0;
}

bool spec_domain_is_below(const struct spec_domain *domain, const char *wildcard) {
  return is_wildcard(wildcard) && !spec_domain_is(domain, wildcard) && (ends_in(domain->ascii, wildcard + 1) || ends_in(domain->text, wildcard + 1));
}

const char *spec_check_domain(const char *text) {
  char ascii[SPEC_DOMAIN_MAX];
  return spec_domain_ascii(text, ascii) && spec_dns_name(ascii + (is_wildcard(ascii) ? 2 : 0)) ? NULL : FORM;
}

/* The part of an address that is its name. */
static void address_fault(struct spec_reader *r, const struct toml_value *value, const char *text) {
  const char *scheme = strstr(text, "://"), *name = scheme ? scheme + 3 : text;
  size_t len = strcspn(name, ":/?#");
  if (name[len] == '/' && name[len + 1])
    spec_fault(r, value, "must be a bare domain name: use \"%.*s\", and put the path in `routes`", (int)len, name);
  else
    spec_fault(r, value, "must be a bare domain name: use \"%.*s\"%s", (int)len, name, name[len] == ':' ? "; the proxy determines the port" : "");
}

/* As it is stored: in small letters, without the dot that ends a full name. The caller frees; NULL after a fault. */
static char *read_domain(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value) {
  const char *text = spec_read_string(r, key, value);
  if (!text)
    return NULL;
  char *domain = xstrdup(text);
  if (spec_has_refs(text))
    return domain;
  size_t len = strlen(domain);
  if (len > 1 && domain[len - 1] == '.')
    domain[len - 1] = 0;
  for (char *c = domain; *c; c++)
    if (!(*c & 0x80))
      *c = (char)tolower(*c);
  struct in6_addr address;
  char ascii[SPEC_DOMAIN_MAX], name[SPEC_DOMAIN_MAX], *stored = NULL;
  if (inet_pton(AF_INET, domain, &address) == 1 || inet_pton(AF_INET6, domain, &address) == 1)
    spec_fault(r, value, "must be a domain name, not an IP address");
  else if (strpbrk(domain, ":/?#"))
    address_fault(r, value, domain);
  else if (!spec_domain_ascii(domain, ascii) || !spec_dns_name(ascii + (is_wildcard(ascii) ? 2 : 0)))
    spec_fault(r, value, FORM);
  else if (is_ascii(domain) || !readable(ascii, name)) /* the one form in which a name is stored that is not ASCII */
    return domain;
  else
    stored = xstrdup(name);
  free(domain);
  return stored;
}

void spec_read_domain(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value, void *target) {
  char *domain = read_domain(r, key, value);
  if (domain)
    spec_repeated_add(target, "domains", domain);
}

void spec_read_cluster_domain(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value, void *target) {
  Model__ClusterSpec *cluster = target;
  char *domain = read_domain(r, key, value);
  if (domain && is_wildcard(domain))
    spec_fault(r, value, "must not be a wildcard domain");
  else if (domain && strlen(domain) + strlen(API_LABEL) >= SPEC_DOMAIN_MAX)
    spec_fault(r, value, "is too long");
  else if (domain) {
    cluster->domain = domain;
    return;
  }
  free(domain);
}

bool spec_api_domain(const Model__ClusterSpec *cluster, char out[SPEC_DOMAIN_MAX]) {
  char name[SPEC_DOMAIN_MAX];
  return cluster && cluster->domain && *cluster->domain && snprintf(name, sizeof name, API_LABEL "%s", cluster->domain) < (int)sizeof name &&
         spec_domain_ascii(name, out);
}

void spec_read_domains(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value, void *target) {
  if (value->type == TOML_STRING) { /* one alone */
    spec_read_domain(r, key, value, target);
    return;
  }
  if (value->type != TOML_ARRAY) {
    spec_fault(r, value, "expected an array of strings");
    return;
  }
  spec_read_items(r, key, value, target, spec_read_domain);
}
