/* The IPv4 packets of a node's checks (check_core.h): an ICMP echo request, a DNS query, and their answers. What is read is untrusted. Addresses are
 * in host byte order. Threads: pure functions. */
#ifndef ORCA_AGENT_NETWORK_CHECK_PACKET_H
#define ORCA_AGENT_NETWORK_CHECK_PACKET_H

#include <stddef.h>
#include <stdint.h>

#define CHECK_PACKET_SMALL 64u
#define CHECK_PACKET_MAX 9216u /* the largest jumbo frame */

/* Both return the packet's length. serial: another one for each round, so that connection tracking takes the packet for a new connection. size:
 * CHECK_PACKET_SMALL to CHECK_PACKET_MAX. */
size_t check_packet_echo(uint32_t from, uint32_t to, uint16_t serial, size_t size, uint8_t out[CHECK_PACKET_MAX]);
size_t check_packet_query(uint32_t from, uint32_t to, uint16_t serial, uint8_t out[CHECK_PACKET_MAX]);

enum check_packet {
  CHECK_PACKET_OTHER,
  CHECK_PACKET_REQUEST, /* an echo request */
  CHECK_PACKET_SMALL_ECHO,
  CHECK_PACKET_FULL_ECHO,
  CHECK_PACKET_DNS_ANSWER, /* as orca's proxy gives it to its node */
};
/* *ret_from is set unless it returns CHECK_PACKET_OTHER. */
enum check_packet check_packet_read(const uint8_t *packet, size_t len, uint32_t *ret_from);
/* Turns a CHECK_PACKET_REQUEST into its reply. */
void check_packet_reply(uint8_t *packet, size_t len);

#endif
