/* Delays requests of an address after wrong tokens, longer each time.
 *
 * This stops guessing cheaply, and must not lock out others with the same address (NAT, one machine's loopback). So a generated token is always
 * accepted: its 256 random bits can't be guessed. A token of cluster.toml, whose text a person chose, is delayed like a wrong one, unless it was used
 * from this address before (token_use.h).
 *
 * The table is bounded: an address's hash selects a set of places, and in a full set the place with the fewest failures is reused. One failure is
 * forgiven every API_THROTTLE_FORGIVE. The hash has a secret seed, so nobody can choose whose set they share. Threads: one owner; time is passed in,
 * from a monotonic clock. */
#ifndef ORCA_APISERVER_THROTTLE_H
#define ORCA_APISERVER_THROTTLE_H

#include <stdint.h>

#define API_THROTTLE_SETS 128
#define API_THROTTLE_WAYS 8
#define API_THROTTLE_FREE 10 /* wrong tokens before the first delay */
#define API_THROTTLE_FORGIVE_MS 60000
#define API_THROTTLE_WAIT_MAX_MS 300000
#define API_THROTTLE_SCORE_MAX 20

struct api_throttle_place {
  uint8_t key[16];
  uint32_t score; /* failures not yet forgiven; 0: free */
  int64_t counted_ms, until_ms;
};
struct api_throttle {
  uint8_t seed[16];
  struct api_throttle_place places[API_THROTTLE_SETS][API_THROTTLE_WAYS];
};

/* The remaining delay of this address; 0: none. */
int64_t api_throttle_wait(const struct api_throttle *throttle, const uint8_t key[16], int64_t now_ms);
/* Records a wrong token and returns the delay of the address. */
int64_t api_throttle_failed(struct api_throttle *throttle, const uint8_t key[16], int64_t now_ms);
/* Reverts one api_throttle_failed(), for an attempt that was counted before its result was known. */
void api_throttle_refund(struct api_throttle *throttle, const uint8_t key[16]);
/* The number of failures that have not been forgiven yet. */
uint32_t api_throttle_failures(const struct api_throttle *throttle, const uint8_t key[16], int64_t now_ms);

#endif
