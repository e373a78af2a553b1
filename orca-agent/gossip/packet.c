#include "orca-agent/gossip/packet.h"

#include <endian.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <zmq.h>

#include "common/bus/pb.h"
#include "common/crypto/crypto.h"

#define VERSION 1
#define NONCE_AT (1 + sizeof(uint64_t))
#define HEAD (NONCE_AT + crypto_aead_xchacha20poly1305_ietf_NPUBBYTES)
#define TAG crypto_aead_xchacha20poly1305_ietf_ABYTES

static uint64_t read_id(const uint8_t *bytes) {
  uint64_t id;
  memcpy(&id, bytes, sizeof id);
  return le64toh(id);
}

uint64_t packet_id(const char *public_key) {
  uint8_t hash[32];
  crypto_sha256(public_key, strlen(public_key), hash);
  return read_id(hash);
}

static void derive(const uint8_t shared[crypto_box_BEFORENMBYTES], const char *from, const char *to, uint8_t out[32]) {
  char purpose[128];
  snprintf(purpose, sizeof purpose, "orca gossip %.40s %.40s", from, to);
  crypto_hmac_sha256(shared, crypto_box_BEFORENMBYTES, purpose, strlen(purpose), out);
}

bool packet_keys_derive(const struct bus_key_pair *own, const char *peer_key, struct packet_keys *ret) {
  uint8_t peer[32], secret[32], shared[crypto_box_BEFORENMBYTES];
  bool ok = sodium_init() >= 0 && strlen(peer_key) == BUS_KEY_LEN && zmq_z85_decode(peer, peer_key) && zmq_z85_decode(secret, own->secret_key) &&
            crypto_box_beforenm(shared, peer, secret) == 0;
  if (ok) {
    derive(shared, own->public_key, peer_key, ret->send);
    derive(shared, peer_key, own->public_key, ret->receive);
  }
  crypto_wipe(secret, sizeof secret);
  crypto_wipe(shared, sizeof shared);
  return ok;
}

static size_t encode(const struct swim_message *message, uint8_t *out) {
  Gossip__Message m = GOSSIP__MESSAGE__INIT;
  Gossip__Update updates[SWIM_UPDATES], *list[SWIM_UPDATES];
  PB_SET(&m, kind, message->kind);
  PB_SET(&m, incarnation, message->incarnation);
  PB_SET(&m, seq, message->seq);
  if (message->target)
    PB_SET(&m, target, message->target);
  for (size_t i = 0; i < message->update_count; i++) {
    gossip__update__init(&updates[i]);
    PB_SET(&updates[i], member, message->updates[i].member);
    PB_SET(&updates[i], incarnation, message->updates[i].incarnation);
    if (message->updates[i].suspected_by)
      PB_SET(&updates[i], suspected_by, message->updates[i].suspected_by);
    list[m.n_updates++] = &updates[i];
  }
  m.updates = list;
  return gossip__message__pack(&m, out);
}

size_t packet_seal(const struct packet_keys *keys, uint64_t self, const struct swim_message *message, uint8_t out[PACKET_MAX]) {
  uint64_t id = htole64(self);
  size_t len = encode(message, out + HEAD);
  out[0] = VERSION;
  memcpy(out + 1, &id, sizeof id);
  randombytes_buf(out + NONCE_AT, HEAD - NONCE_AT);
  crypto_aead_xchacha20poly1305_ietf_encrypt(out + HEAD, NULL, out + HEAD, len, out, NONCE_AT, NULL, out + NONCE_AT, keys->send);
  return HEAD + len + TAG;
}

uint64_t packet_sender(const uint8_t *data, size_t len) {
  return len >= HEAD + TAG && len <= PACKET_MAX && data[0] == VERSION ? read_id(data + 1) : 0;
}

bool packet_decode(const uint8_t *plain, size_t len, struct swim_message *ret) {
  Gossip__Message *m = (Gossip__Message *)(void *)pb_unpack(&gossip__message__descriptor, plain, len, NULL);
  if (!m)
    return false;
  *ret = (struct swim_message){.kind = m->kind, .incarnation = m->incarnation, .seq = m->seq, .target = m->target};
  for (size_t i = 0; i < m->n_updates && i < SWIM_UPDATES; i++)
    ret->updates[ret->update_count++] = (struct swim_update){m->updates[i]->member, m->updates[i]->suspected_by, m->updates[i]->incarnation};
  pb_free(m);
  return true;
}

bool packet_open(const struct packet_keys *keys, const uint8_t *data, size_t len, struct swim_message *ret) {
  uint8_t plain[PACKET_MAX];
  return packet_sender(data, len) &&
         crypto_aead_xchacha20poly1305_ietf_decrypt(plain, NULL, NULL, data + HEAD, len - HEAD, data, NONCE_AT, data + NONCE_AT, keys->receive) ==
             0 &&
         packet_decode(plain, len - HEAD - TAG, ret);
}
