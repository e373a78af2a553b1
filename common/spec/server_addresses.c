#include "common/spec/server_addresses.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#include "common/alloc.h"
#include "common/cidr.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/spec/spec.h"
#include "common/string_match.h"

struct search {
  server_address_fn *found;
  void *arg;
  bool is_secret;
};

static bool is_host_key(const char *key) {
  static const char *const suffixes[] = {"host", "hosts", "hostname", "server", "servers", "addr", "address", "endpoint", "endpoints", "brokers"};

  for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++)
    if (ends_with_no_case(key, suffixes[i]))
      return true;
  return false;
}

static bool is_password_key(const char *key, size_t len) {
  static const char *const suffixes[] = {"password", "passwd", "passphrase", "pwd"};

  for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++) {
    size_t suffix_len = strlen(suffixes[i]);
    if (len >= suffix_len && strncasecmp(key + len - suffix_len, suffixes[i], suffix_len) == 0)
      return true;
  }
  return false;
}

/* separator precedes the password's key, and identifies the syntax of the connection string. */
static size_t password_length(const char *text, char separator) {
  if (*text && strchr("'\"{", *text)) {
    int closing = *text == '{' ? '}' : *text;
    size_t len = 1;
    while (text[len] && text[len] != closing)
      len += text[len] == '\\' && text[len + 1] ? 2 : 1;
    return len;
  }

  if (separator == ';')
    return strcspn(text, ";\"\n");
  if (separator == ',')
    return strcspn(text, ", \"\n");
  if (separator == '&' || separator == '?')
    return strcspn(text, "& \"\n");
  return strcspn(text, separator == ' ' ? " \t\n" : "; \t\n");
}

/* Overwrites the value in password=VALUE, password: VALUE and "password":"VALUE". */
static void mask_passwords(char *text) {
  char separator = 0;

  for (char *c = text; *c; c++) {
    if (is_password_key(text, (size_t)(c - text))) {
      char *sign = c + strspn(c, "\"' ");
      if (*sign == '=' || (*sign == ':' && (sign > c || sign[1] == ' '))) {
        char *value = sign + 1 + strspn(sign + 1, " ");
        memset(value, '*', password_length(value, separator));
      }
    }

    if (strchr(";,&?\n\"", *c) || (*c == ' ' && separator != ';'))
      separator = *c;
  }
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

/* Distinguishes a host that is followed by an @ in the path or parameters from credentials with unescaped delimiters. */
static bool starts_with_host(const char *text, const char *at, bool is_first, bool is_http) {
  size_t len = strcspn(text, is_first ? "/?#;" : "/?#");
  if (text + len > at)
    return false;
  if (is_first && !memchr(text, ':', len))
    return true;

  AUTO_FREE char *first = xstrndup(text, strcspn(text, "/?#;,"));
  char host[SPEC_EGRESS_HOST];
  uint32_t port;
  struct cidr range;
  if (!spec_egress_parse(first, host, &port, &range))
    return false;

  /* A bare word may be part of a password, unless nothing like a host follows. */
  if (!strchr(host, '.') && strpbrk(at, ".:/"))
    return false;

  const char *parameters = text + strcspn(text, "?;");
  return (is_http && strchr(host, '.')) || parameters + strcspn(parameters, "=") < at;
}

/* Returns the text after the URL's hosts. */
static char *scan_url(const struct search *search, const char *scheme, char *rest) {
  uint32_t port = 0;
  if (ends_with_no_case(scheme, "https"))
    port = 443;
  else if (ends_with_no_case(scheme, "http"))
    port = 80;

  const char *next_url = strstr(rest, "://");
  char *start = rest;
  for (char *at; (at = strchr(start, '@')); start = at + 1)
    if ((next_url && at > next_url) || starts_with_host(start, at, start == rest, port != 0))
      break;

  size_t len = strcspn(start, "/?#;')");
  AUTO_FREE char *list = xstrndup(start, len);
  for (char *hosts = list, *host; (host = strsep(&hosts, ","));)
    report(search, host, true, port);
  return start + len;
}

/* following is the rest of the comma-separated list, or NULL. SQL Server writes tcp:HOST\INSTANCE,PORT. */
static void scan_item(const struct search *search, char *item, const char *following, bool is_host) {
  char *at = strrchr(item, '@');
  if (at)
    item = at + 1;
  if (strncasecmp(item, "tcp:", 4) == 0)
    item += 4;

  /* HOST:PORT/DATABASE, as opposed to an address range. */
  item[strcspn(item, strchr(item, ':') ? "/\\" : "\\")] = 0;

  bool port_follows = following && *following && !following[strspn(following, "0123456789")] && !strchr(item, ':');
  AUTO_FREE char *address = port_follows ? xasprintf("%s:%s", item, following) : xstrdup(item);
  bool may_be_token = search->is_secret && !strpbrk(address, ".:");
  report(search, address, is_host && !at && !may_be_token, 0);
}

/* Scans lists and connection strings. Returns whether the word ends with a key whose value, the next word, is a host. */
static bool scan_fields(const struct search *search, char *word, bool is_host) {
  bool host_follows = false;

  /* Skips the credentials of a Go MySQL DSN: USER:PASSWORD@tcp(HOST:PORT)/DATABASE. */
  char *after_credentials = strstr(word, "@tcp(");
  if (after_credentials)
    word = after_credentials;

  for (char *field; (field = strsep(&word, ";&?()'"));) {
    if (!*field)
      continue;

    bool expects_host = is_host || host_follows;
    for (char *item; (item = strsep(&field, ","));) {
      char *sign = strchr(item, '=');
      if (!sign && ends_with_no_case(item, ":"))
        sign = strrchr(item, ':');

      if (sign) {
        *sign = 0;
        expects_host = is_host_key(item);
        item = sign + 1;
      }
      host_follows = sign && expects_host && !*item;
      scan_item(search, item, field, expects_host);
    }
  }
  return host_follows;
}

void server_addresses_find(const char *name, const char *value, bool is_secret, server_address_fn *found, void *arg) {
  const struct search search = {found, arg, is_secret};
  if (is_password_key(name, strlen(name)))
    return;

  AUTO_FREE char *copy = xstrdup(value);
  mask_passwords(copy);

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
      fields = scan_url(&search, word, mark + 3);
      is_host = false;
    }
    host_follows = scan_fields(&search, fields, is_host);
  }

  crypto_wipe(copy, strlen(value));
}
