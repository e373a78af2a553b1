#include <arpa/inet.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-agent/network/wireguard.h"

#define KEY_LENGTH 44u
#define ALL_TURNS (2 * NS_PER_SEC)
#define ROTATION_DELAY NS_PER_SEC

/* What comes from another node must not add lines. */
static bool is_key(const char *text) {
  return strlen(text) == KEY_LENGTH && strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=") == KEY_LENGTH;
}

void wireguard_config(const Node__Overlay *overlay, const struct network_plan *plan, const char *private_key, struct buf *to) {
  buf_printf(to, "[Interface]\nPrivateKey = %s\nListenPort = %u\n", private_key, OVERLAY_WIREGUARD_PORT);
  for (size_t i = 0; i < overlay->n_nodes; i++) {
    const Node__OverlayNode *node = overlay->nodes[i];
    uint32_t index = PB_GET(node, index, 0);
    struct in_addr in;
    char inside[16];
    if (!index || index >= OVERLAY_NODES || index == plan->node || !is_key(PB_STR(node->wireguard_key)) ||
        inet_pton(AF_INET, PB_STR(node->address), &in) != 1)
      continue;
    overlay_print_address(overlay_tunnel_address(plan->subnet, index), inside);
    /* Keepalive, in seconds: the first handshake doesn't wait for traffic. */
    buf_printf(to, "[Peer]\nPublicKey = %s\nAllowedIPs = %s/32\nEndpoint = %s:%u\nPersistentKeepalive = 25\n", node->wireguard_key, inside,
               node->address, OVERLAY_WIREGUARD_PORT);
  }
}

int64_t wireguard_config_delay(const Node__Overlay *overlay, uint32_t node, bool is_new_device, bool has_rotated) {
  if (overlay->n_nodes < 2)
    return 0;
  if (!is_new_device)
    return has_rotated ? ROTATION_DELAY : 0;

  int64_t turn = 0;
  for (size_t i = 0; i < overlay->n_nodes; i++)
    turn += PB_GET(overlay->nodes[i], index, 0) < node;

  return turn * ALL_TURNS / (int64_t)overlay->n_nodes;
}
