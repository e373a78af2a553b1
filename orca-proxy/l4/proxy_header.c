#include "orca-proxy/l4/proxy_header.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdbool.h>
#include <string.h>

#include "common/cidr.h"

static const uint8_t signature[12] = {0x0d, 0x0a, 0x0d, 0x0a, 0x00, 0x0d, 0x0a, 0x51, 0x55, 0x49, 0x54, 0x0a};

#define TEXT_MAX 107u /* of version 1, with its CR LF */

static void put_v4(uint8_t out[16], const uint8_t v4[4]) {
  memset(out, 0, 10);
  out[10] = out[11] = 0xff;
  memcpy(out + 12, v4, 4);
}

static enum proxy_header parse_binary(const uint8_t *data, size_t len, size_t *ret_len, uint8_t addr[16]) {
  if (len < 16)
    return PROXY_HEADER_PARTIAL;
  size_t body = (size_t)data[14] << 8 | data[15], total = 16 + body;
  if (data[12] >> 4 != 2 || (data[12] & 15) > 1 || total > PROXY_HEADER_MAX)
    return PROXY_HEADER_BAD;
  if (len < total)
    return PROXY_HEADER_PARTIAL;
  *ret_len = total;
  if ((data[12] & 15) == 0 || data[13] >> 4 == 0)
    return PROXY_HEADER_LOCAL;
  if (data[13] == 0x11 && body >= 12) {
    put_v4(addr, data + 16);
    return PROXY_HEADER_OK;
  }
  if (data[13] == 0x21 && body >= 36) {
    memcpy(addr, data + 16, 16);
    return PROXY_HEADER_OK;
  }
  return PROXY_HEADER_BAD;
}

/* "PROXY TCP4 SOURCE DESTINATION PORT PORT CR LF" */
static enum proxy_header parse_text(const uint8_t *data, size_t len, size_t *ret_len, uint8_t addr[16]) {
  const uint8_t *end = memchr(data, '\n', len < TEXT_MAX ? len : TEXT_MAX);
  char line[TEXT_MAX + 1], family[8], from[46], to[46];
  unsigned from_port, to_port;
  int used = 0;
  struct cidr one;
  if (!end)
    return len < TEXT_MAX ? PROXY_HEADER_PARTIAL : PROXY_HEADER_BAD;
  size_t n = (size_t)(end - data);
  if (n < 7 || data[n - 1] != '\r' || memchr(data, 0, n))
    return PROXY_HEADER_BAD;
  memcpy(line, data, n - 1);
  line[n - 1] = 0;
  *ret_len = n + 1;
  if (strncmp(line, "PROXY UNKNOWN", 13) == 0)
    return PROXY_HEADER_LOCAL;
  if (sscanf(line, "PROXY %7s %45s %45s %5u %5u%n", family, from, to, &from_port, &to_port, &used) != 5 || line[used] || strchr(from, '/') ||
      (strcmp(family, "TCP4") != 0 && strcmp(family, "TCP6") != 0) || !cidr_parse(from, &one))
    return PROXY_HEADER_BAD;
  memcpy(addr, one.addr, 16);
  return PROXY_HEADER_OK;
}

enum proxy_header proxy_header_parse(const uint8_t *data, size_t len, size_t *ret_len, uint8_t addr[16]) {
  size_t common = len < sizeof signature ? len : sizeof signature;
  *ret_len = 0;
  if (!len)
    return PROXY_HEADER_PARTIAL;
  if (memcmp(data, signature, common) == 0)
    return len < sizeof signature ? PROXY_HEADER_PARTIAL : parse_binary(data, len, ret_len, addr);
  if (memcmp(data, "PROXY ", len < 6 ? len : 6) == 0)
    return len < 6 ? PROXY_HEADER_PARTIAL : parse_text(data, len, ret_len, addr);
  return PROXY_HEADER_NONE;
}

/* Of a socket that takes both families, IPv4 addresses come as ::ffff:a.b.c.d. */
static size_t put_address(const struct sockaddr_storage *a, uint8_t ip[16], uint16_t *ret_port) {
  const struct sockaddr_in *in = (const void *)a;
  const struct sockaddr_in6 *in6 = (const void *)a;
  if (a->ss_family == AF_INET) {
    *ret_port = in->sin_port;
    memcpy(ip, &in->sin_addr, 4);
    return 4;
  }
  if (a->ss_family != AF_INET6)
    return 0;
  *ret_port = in6->sin6_port;
  bool mapped = IN6_IS_ADDR_V4MAPPED(&in6->sin6_addr);
  memcpy(ip, in6->sin6_addr.s6_addr + (mapped ? 12 : 0), mapped ? 4 : 16);
  return mapped ? 4 : 16;
}

size_t proxy_header_write(const struct sockaddr_storage *from, const struct sockaddr_storage *to, uint8_t out[PROXY_HEADER_WRITTEN_MAX]) {
  uint8_t ip[2][16];
  uint16_t port[2];
  size_t len = put_address(from, ip[0], &port[0]);
  if (!len || put_address(to, ip[1], &port[1]) != len)
    return 0;
  memcpy(out, signature, sizeof signature);
  out[12] = 0x21; /* version 2, PROXY */
  out[13] = len == 4 ? 0x11 : 0x21;
  out[14] = 0;
  out[15] = (uint8_t)(2 * len + 4);
  memcpy(out + 16, ip[0], len);
  memcpy(out + 16 + len, ip[1], len);
  memcpy(out + 16 + 2 * len, port, sizeof port);
  return 16 + 2 * len + sizeof port;
}
