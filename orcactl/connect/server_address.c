#include "orcactl/connect/server_address.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "orcactl/connect/ca_pin.h"

#define PORT_API 6880
#define PORT_HTTPS 443

static bool is_loopback(const char *host) {
  struct in_addr v4;
  struct in6_addr v6;
  if (inet_pton(AF_INET, host, &v4) == 1)
    return (ntohl(v4.s_addr) >> 24) == 127;
  return strcmp(host, "localhost") == 0 || (inet_pton(AF_INET6, host, &v6) == 1 && IN6_IS_ADDR_LOOPBACK(&v6));
}

static int parse_port(const char *text, uint16_t *ret) {
  unsigned long port = strspn(text, "0123456789") == strlen(text) && strlen(text) < 6 ? strtoul(text, NULL, 10) : 0;
  *ret = (uint16_t)port;
  return port && port <= 65535 ? 0 : -1;
}

int server_address_parse(const char *text, bool pinned, struct server_address *ret, struct err *err) {
  bool http = strncmp(text, "http://", 7) == 0, https = strncmp(text, "https://", 8) == 0;
  const char *p = text + (http ? 7 : https ? 8 : 0);
  bool bracket = *p == '[';
  size_t len = bracket ? strcspn(++p, "]") : strcspn(p, ":/");
  const char *after = p + len + (bracket && p[len] == ']');
  const char *colon = strchr(p, ':');
  if (!bracket && colon && strchr(colon + 1, ':')) { /* an IPv6 address without brackets can't have a port */
    len = strcspn(p, "/");
    after = p + len;
  }
  *ret = (struct server_address){.port = PORT_API};
  if (!len || len >= sizeof ret->host || (bracket && p[len] != ']') ||
      strspn(p, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-:") < len)
    return err_set(err, ERR_INVALID, "invalid host: %.100s (expected HOST or HOST:PORT)", text);
  memcpy(ret->host, p, len);
  size_t rest = strlen(after);
  char tail[16] = "";
  if (rest && after[rest - 1] == '/')
    rest--;
  if (rest >= sizeof tail)
    return err_set(err, ERR_INVALID, "invalid port: %.20s", after);
  memcpy(tail, after, rest);
  if (*tail && (*tail != ':' || parse_port(tail + 1, &ret->port) < 0))
    return err_set(err, ERR_INVALID, "invalid port: %s", tail);
  struct in6_addr any;
  ret->port_given = *tail;
  ret->is_name = inet_pton(AF_INET, ret->host, &any) != 1 && inet_pton(AF_INET6, ret->host, &any) != 1;
  ret->tls = https || (!http && (pinned || !is_loopback(ret->host)));
  if (!ret->tls && !is_loopback(ret->host))
    return err_set(err, ERR_INVALID, "%s is a remote host, so the token would be sent unencrypted: use https://", ret->host);
  return 0;
}

void server_address_find_public(struct server_address *address, struct err *ret_why) {
  bool named_for_api = strncasecmp(address->host, "orca.", 5) == 0;
  uint16_t port = address->port_given ? address->port : PORT_HTTPS;
  *ret_why = (struct err){0};
  if (!address->tls || !address->is_name || (!address->port_given && !named_for_api) || ca_check_public(address->host, port, ret_why) < 0)
    return;
  address->port = port;
  address->is_public = true;
}

void server_address_url(const struct server_address *address, char out[256]) {
  snprintf(out, 256, strchr(address->host, ':') ? "http%s://[%.238s]:%u" : "http%s://%.240s:%u", address->tls ? "s" : "", address->host,
           (unsigned)address->port);
}

/* Accepts the format of `openssl x509 -fingerprint`: 32 bytes separated by colons. False: another format. */
static bool without_colons(const char *text, char out[65]) {
  if (strlen(text) != 95)
    return false;
  for (size_t i = 0, n = 0; i < 95; i++)
    if (i % 3 == 2 && text[i] != ':')
      return false;
    else if (i % 3 != 2)
      out[n++] = text[i];
  out[64] = 0;
  return true;
}

const char *server_ca_hash(const char *text, char buffer[65]) {
  if (text && strncmp(text, "sha256:", 7) == 0)
    text += 7;
  return text && without_colons(text, buffer) ? buffer : text;
}
