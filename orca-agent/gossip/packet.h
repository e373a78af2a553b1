/* A gossip packet: the byte 1, the sender's id (8 bytes), a random nonce (24), and a gossip.Message sealed with XChaCha20-Poly1305.
 *
 * Each direction between two agents has a key of its own, derived from their CURVE keys. So no node can speak for another, no key has to be
 * distributed, and a removed node is shut out with its record. No protobuf message starts with the byte 1, so that agents of earlier releases ignore
 * these packets. Threads: any. */
#ifndef ORCA_AGENT_GOSSIP_PACKET_H
#define ORCA_AGENT_GOSSIP_PACKET_H

#include "common/bus/bus.h"
#include "orca-agent/gossip/swim.h"

#define PACKET_MAX 512u /* bytes; a full message takes less than 300 */

struct packet_keys {
  uint8_t send[32], receive[32];
};

uint64_t packet_id(const char *public_key);
/* false: peer_key is no public key. The caller wipes the result. */
bool packet_keys_derive(const struct bus_key_pair *own, const char *peer_key, struct packet_keys *ret);

/* Returns the packet's length. */
size_t packet_seal(const struct packet_keys *keys, uint64_t self, const struct swim_message *message, uint8_t out[PACKET_MAX]);
/* Who claims to have sent it; 0: it is no gossip packet. */
uint64_t packet_sender(const uint8_t *data, size_t len);
/* false: it was not sealed by that peer for this agent, or is malformed. */
bool packet_open(const struct packet_keys *keys, const uint8_t *data, size_t len, struct swim_message *ret);
/* The part of packet_open() that follows the decryption. */
bool packet_decode(const uint8_t *plain, size_t len, struct swim_message *ret);

#endif
