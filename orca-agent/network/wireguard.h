/* The WireGuard device that carries the private network, with [overlay] encrypt = "wireguard": VXLAN packets go from one node's address in it to
 * another's.
 *
 * Each node makes its own key, which stays in STATE_DIR/agent/wireguard.key; the masters pass on the public ones. After 30 days the node makes the
 * next key, and changes to it when the masters' message has it, so that all nodes do so together. Where the kernel has no WireGuard, the unit
 * orca-wireguard.service runs wireguard-go. Threads: the loop's. */
#ifndef ORCA_AGENT_NETWORK_WIREGUARD_H
#define ORCA_AGENT_NETWORK_WIREGUARD_H

#include "orca-agent/context.h"
#include "orca-agent/network/network_plan.h"
#include "orca-agent/network/rtnetlink.h"

struct wireguard;

/* Makes the key when there is none, and puts the public one into the node's status. */
struct wireguard *wireguard_open(struct agent_context *agent, struct err *err);
void wireguard_close(struct wireguard *wireguard); /* takes NULL; the device stays */
/* Makes the device as the plan wants it, or removes it. Returns 1 when something was changed, 0 when all was right, -1 when it can't be had yet.
 * Its configuration is loaded in the background: if wireguard_is_busy(), call this again from `configured`. */
int wireguard_set_up(struct wireguard *wireguard, const Node__Overlay *overlay, const struct network_plan *plan, struct rtnetlink *rtnetlink,
                     const struct kernel_state *has, struct err *err);
bool wireguard_is_busy(const struct wireguard *wireguard);
void wireguard_on_configured(struct wireguard *wireguard, void (*configured)(void *arg), void *arg);
/* While wireguard-go starts, the device is busy. A failure would let containers be created outside the private network. asked_at 0: not asked. */
bool wireguard_fallback_is_starting(int64_t asked_at, int64_t now);

/* Appends what `wg syncconf` reads. private_key: base64. Nodes without a key are left out. */
void wireguard_config(const Node__Overlay *overlay, const struct network_plan *plan, const char *private_key, struct buf *to);
/* Returns how long the node with this index waits before it loads its configuration, in nanoseconds.
 *
 * All nodes receive a change at once, and two handshakes that cross both fail. WireGuard retries after 5 s, but wireguard-go can be left with a
 * one-way session for 15 s. So new devices take turns, and a node with a new key goes after its peers. */
int64_t wireguard_config_delay(const Node__Overlay *overlay, uint32_t node, bool is_new_device, bool has_rotated);

#endif
