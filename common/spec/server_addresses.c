#include "common/spec/server_addresses.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#include "common/alloc.h"
#include "common/cidr.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/spec/spec.h"

struct search {
  server_address_fn *found;
  void *arg;
};

static bool ends_with(const char *text, const char *suffix) {
  size_t len = strlen(text), suffix_len = strlen(suffix);
  return len >= suffix_len && strcasecmp(text + len - suffix_len, suffix) == 0;
}

static bool is_host_key(const char *key) {
  static const char *const suffixes[] = {"host", "hosts", "hostname", "server", "servers", "addr", "address", "endpoint", "endpoints", "brokers"};

  for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++)
    if (ends_with(key, suffixes[i]))
      return true;
  return false;
}

static void report(const struct search *search, const char *text, bool is_host, uint32_t default_port) {
  char host[SPEC_EGRESS_HOST], address[SPEC_EGRESS_HOST + 16];
  uint32_t port;
  struct cidr range;
  if (strchr(text, '/') || !spec_egress_parse(text, host, &port, &range))
    return;
  if (!is_host && !range.bits && !(port && strchr(host, '.')))
    return;

  for (char *c = host; *c; c++)
    *c = (char)tolower((unsigned char)*c);

  if (!port)
    port = default_port;
  snprintf(address, sizeof address, "%s:%u", host, port);
  search->found(search->arg, port ? address : host);
}

static size_t authority_length(const char *text) {
  size_t len = strcspn(text, "/?#");
  const char *colon = memchr(text, ':', len), *at = strchr(text, '@');
  if (!colon || !at || at < text + len || isdigit((unsigned char)colon[1]) || colon[1] == '/')
    return len;

  /* The password has an unescaped delimiter. */
  return (size_t)(at - text) + strcspn(at, "/?#");
}

static void scan_url(const struct search *search, const char *scheme, const char *rest) {
  uint32_t port = 0;
  if (ends_with(scheme, "https"))
    port = 443;
  else if (ends_with(scheme, "http"))
    port = 80;

  AUTO_FREE char *authority = xstrndup(rest, authority_length(rest));
  char *at = strrchr(authority, '@');
  char *hosts = at ? at + 1 : authority;
  hosts[strcspn(hosts, ";')")] = 0;

  for (const char *host; (host = strsep(&hosts, ","));)
    report(search, host, true, port);
}

/* Scans lists and connection strings. Returns whether the word ends with a key whose value, the next word, is a host. */
static bool scan_fields(const struct search *search, char *word, bool is_host) {
  bool host_follows = false;

  for (char *field; (field = strsep(&word, ";&?()'"));) {
    if (!*field)
      continue;

    char *value = strchr(field, '=');
    if (!value && ends_with(field, ":"))
      value = strrchr(field, ':');

    bool expects_host = is_host || host_follows;
    if (value) {
      *value++ = 0;
      expects_host = is_host_key(field);
    } else {
      value = field;
    }
    host_follows = expects_host && !*value;

    for (char *item; (item = strsep(&value, ","));) {
      char *at = strrchr(item, '@');
      if (at)
        item = at + 1;

      /* HOST:PORT/DATABASE, as opposed to an address range. */
      if (strchr(item, ':'))
        item[strcspn(item, "/")] = 0;
      report(search, item, expects_host && !at, 0);
    }
  }
  return host_follows;
}

void server_addresses_find(const char *name, const char *value, server_address_fn *found, void *arg) {
  const struct search search = {found, arg};
  AUTO_FREE char *copy = xstrdup(value);
  bool host_follows = false, after_host_key = false;

  for (char *rest = copy, *word; (word = strsep(&rest, " \t\r\n\""));) {
    if (!*word)
      continue;
    if (strcmp(word, "=") == 0 || strcmp(word, ":") == 0) {
      host_follows = after_host_key;
      continue;
    }

    bool is_host = host_follows || is_host_key(name);
    after_host_key = is_host_key(word);

    char *fields = word;
    for (char *mark; (mark = strstr(word, "://")); word = mark + 3) {
      *mark = 0;
      scan_url(&search, word, mark + 3);
      fields = mark + 3 + authority_length(mark + 3);
      is_host = false;
    }
    host_follows = scan_fields(&search, fields, is_host);
  }

  crypto_wipe(copy, strlen(value));
}
