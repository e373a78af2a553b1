#include "orcactl/setup/join_word.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PORT_API 6880u
#define HEX "0123456789abcdef"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

static int refuse(struct err *err) {
  return err_set(err, ERR_INVALID, "expected TOKEN@HOST, as printed by `orcactl token create --join`");
}

/* HOST, HOST:PORT or [IPv6]:PORT */
static int parse_host(const char *text, struct join_word *ret) {
  bool bracket = *text == '[';
  const char *host = text + bracket, *end = bracket ? strchr(host, ']') : strrchr(host, ':');
  if (bracket && !end)
    return -1;
  size_t len = end ? (size_t)(end - host) : strlen(host);
  const char *port = end ? end + bracket : "";
  if (!len || len >= sizeof ret->host || strspn(host, LETTERS ".-:") < len)
    return -1;
  memcpy(ret->host, host, len);
  ret->port = PORT_API;
  if (!*port)
    return 0;
  size_t digits = strspn(port + 1, "0123456789");
  unsigned long number = *port == ':' && digits && digits < 6 && !port[1 + digits] ? strtoul(port + 1, NULL, 10) : 0;
  ret->port = (uint16_t)number;
  return number && number <= UINT16_MAX ? 0 : -1;
}

int join_word_parse(const char *text, struct join_word *ret, struct err *err) {
  const char *at = strrchr(text, '@'), *dot = strchr(text, '.');
  *ret = (struct join_word){0};
  if (!at || at == text || parse_host(at + 1, ret) < 0)
    return refuse(err);
  size_t len = dot && dot < at ? (size_t)(dot - text) : (size_t)(at - text);
  if (!len || len >= sizeof ret->token || strspn(text, LETTERS "_-") < len)
    return refuse(err);
  memcpy(ret->token, text, len);
  if (dot && dot < at) {
    if (at - dot != 65 || strspn(dot + 1, HEX) < 64)
      return refuse(err);
    memcpy(ret->ca_sha256, dot + 1, 64);
  } else if (strncmp(ret->host, "127.", 4) != 0 && strcmp(ret->host, "::1") != 0) {
    return err_set(err, ERR_INVALID, "the token is missing the CA hash: copy the whole line that `orcactl token create --join` prints");
  }
  return 0;
}

void join_word_print(const struct join_word *word, char out[JOIN_WORD_MAX]) {
  bool v6 = strchr(word->host, ':');
  snprintf(out, JOIN_WORD_MAX, "%s%s%s@%s%s%s:%u", word->token, *word->ca_sha256 ? "." : "", word->ca_sha256, v6 ? "[" : "", word->host,
           v6 ? "]" : "", word->port);
}
