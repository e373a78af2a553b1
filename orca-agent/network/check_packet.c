#include "orca-agent/network/check_packet.h"

#include <netinet/in.h>
#include <netinet/ip.h>
#include <netinet/ip_icmp.h>
#include <stdbool.h>
#include <string.h>

/* Offsets in a packet without IP options. */
enum { IP_LENGTH = 2, IP_ID = 4, IP_FRAGMENT = 6, IP_HOPS = 8, IP_PROTOCOL = 9, IP_SUM = 10, IP_FROM = 12, IP_TO = 16, IP_END = 20 };
enum { ECHO_TYPE = IP_END, ECHO_SUM = IP_END + 2, ECHO_ID = IP_END + 4, ECHO_IS_FULL = IP_END + 6, ECHO_END = IP_END + 8 };
enum { UDP_FROM = IP_END, UDP_TO = IP_END + 2, UDP_LENGTH = IP_END + 4, UDP_END = IP_END + 8 };
enum { DNS_FLAGS = UDP_END + 2, DNS_QUESTIONS = UDP_END + 4, DNS_END = UDP_END + 12 };

#define IP_VERSION_AND_LENGTH 0x45
#define DNS_PORT 53
#define DNS_IS_ANSWER 0x8000
#define DNS_CODE 0x000f
#define DNS_REFUSED 5

static void put16(uint8_t *at, size_t value) {
  at[0] = (uint8_t)(value >> 8);
  at[1] = (uint8_t)value;
}

static void put32(uint8_t *at, uint32_t value) {
  put16(at, value >> 16);
  put16(at + 2, value);
}

static uint32_t get16(const uint8_t *at) {
  return (uint32_t)at[0] << 8 | at[1];
}

static uint32_t get32(const uint8_t *at) {
  return get16(at) << 16 | get16(at + 2);
}

/* RFC 1071. `sum` lies within the data. */
static void put_checksum(uint8_t *sum, const uint8_t *data, size_t len) {
  uint32_t total = 0;
  put16(sum, 0);
  for (size_t n = 0; n < len; n++)
    total += n % 2 ? data[n] : (uint32_t)data[n] << 8;
  while (total >> 16)
    total = (total & 0xffff) + (total >> 16);
  put16(sum, ~total);
}

/* Fragments are allowed: a path that reports its smaller MTU works for containers too. Only one that drops large packets silently fails. */
static void put_header(uint8_t *packet, size_t len, uint8_t protocol, uint32_t from, uint32_t to, uint32_t id) {
  memset(packet, 0, IP_END);
  packet[0] = IP_VERSION_AND_LENGTH;
  put16(packet + IP_LENGTH, len);
  put16(packet + IP_ID, id);
  packet[IP_HOPS] = IPDEFTTL;
  packet[IP_PROTOCOL] = protocol;
  put32(packet + IP_FROM, from);
  put32(packet + IP_TO, to);
  put_checksum(packet + IP_SUM, packet, IP_END);
}

size_t check_packet_echo(uint32_t from, uint32_t to, uint16_t serial, size_t size, uint8_t out[CHECK_PACKET_MAX]) {
  memset(out, 0, size);
  put_header(out, size, IPPROTO_ICMP, from, to, serial);
  out[ECHO_TYPE] = ICMP_ECHO;
  put16(out + ECHO_ID, serial);
  put16(out + ECHO_IS_FULL, size > CHECK_PACKET_SMALL);
  put_checksum(out + ECHO_SUM, out + IP_END, size - IP_END);
  return size;
}

size_t check_packet_query(uint32_t from, uint32_t to, uint16_t serial, uint8_t out[CHECK_PACKET_MAX]) {
  static const char question[] = "\4orca\7invalid\0\0\1\0\1"; /* type A, class IN */
  size_t len = DNS_END + sizeof question - 1;
  memset(out, 0, len); /* UDP needs no checksum */
  put_header(out, len, IPPROTO_UDP, from, to, serial);
  put16(out + UDP_FROM, serial | 0x8000);
  put16(out + UDP_TO, DNS_PORT);
  put16(out + UDP_LENGTH, len - IP_END);
  put16(out + UDP_END, serial);
  put16(out + DNS_QUESTIONS, 1);
  memcpy(out + DNS_END, question, sizeof question - 1);
  return len;
}

/* The first fragment stands for a reply: connection tracking had the whole packet before it was split again. */
enum check_packet check_packet_read(const uint8_t *packet, size_t len, uint32_t *ret_from) {
  if (len < ECHO_END || packet[0] != IP_VERSION_AND_LENGTH || get16(packet + IP_FRAGMENT) & IP_OFFMASK)
    return CHECK_PACKET_OTHER;
  bool is_whole = get16(packet + IP_LENGTH) == len && !(get16(packet + IP_FRAGMENT) & IP_MF);
  *ret_from = get32(packet + IP_FROM);
  if (packet[IP_PROTOCOL] == IPPROTO_ICMP && packet[ECHO_TYPE] == ICMP_ECHO && is_whole)
    return CHECK_PACKET_REQUEST;
  if (packet[IP_PROTOCOL] == IPPROTO_ICMP && packet[ECHO_TYPE] == ICMP_ECHOREPLY)
    return get16(packet + ECHO_IS_FULL) ? CHECK_PACKET_FULL_ECHO : CHECK_PACKET_SMALL_ECHO;
  /* The proxy refuses its own node's queries, without asking anybody: the check does not depend on resolvers outside. */
  if (packet[IP_PROTOCOL] == IPPROTO_UDP && len >= DNS_END && get16(packet + UDP_FROM) == DNS_PORT &&
      (get16(packet + DNS_FLAGS) & (DNS_IS_ANSWER | DNS_CODE)) == (DNS_IS_ANSWER | DNS_REFUSED))
    return CHECK_PACKET_DNS_ANSWER;
  return CHECK_PACKET_OTHER;
}

void check_packet_reply(uint8_t *packet, size_t len) {
  put_header(packet, len, IPPROTO_ICMP, get32(packet + IP_TO), get32(packet + IP_FROM), get16(packet + IP_ID));
  packet[ECHO_TYPE] = ICMP_ECHOREPLY;
  put_checksum(packet + ECHO_SUM, packet + IP_END, len - IP_END);
}
