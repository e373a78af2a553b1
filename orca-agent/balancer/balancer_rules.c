#include "orca-agent/balancer/balancer_rules.h"

#include <string.h>

#include "orca-agent/network/firewall.h"

#define CHAIN "to-%s" /* of a service, by its address */

/* The first rule takes one connection of N, the next one of the N - 1 that remain, and so on. */
static void write_rules(const char *table, const struct balanced_service *s, const char *address, struct buf *to) {
  char endpoint[16];
  if (s->by_role) /* what belongs to an ended connection is not translated again, so it is refused */
    buf_printf(to, "add rule ip %s " CHAIN " tcp flags & (syn | ack) != syn return\n", table, address);
  if (s->waits)
    buf_printf(to, "add rule ip %s " CHAIN " drop\n", table, address);
  for (size_t i = 0; i < s->count; i++) {
    overlay_print_address(s->endpoints[i], endpoint);
    buf_printf(to, "add rule ip %s " CHAIN " ", table, address);
    if (i + 1 < s->count)
      buf_printf(to, "numgen inc mod %zu 0 ", s->count - i);
    buf_printf(to, "dnat to %s\n", endpoint);
  }
}

static bool is_same(const struct balanced_service *a, const struct balanced_service *b) {
  return a->waits == b->waits && a->by_role == b->by_role && a->count == b->count &&
         memcmp(a->endpoints, b->endpoints, a->count * sizeof *a->endpoints) == 0;
}

void balancer_write_changes(const struct balancer_table *table, const struct balanced *before, const struct balanced *wanted, struct buf *to) {
  char address[16];
  for (size_t i = 0; i < before->count; i++) {
    if (balanced_find(wanted, before->list[i].address))
      continue;
    overlay_print_address(before->list[i].address, address);
    buf_printf(to, "delete element ip %s " BALANCER_MAP " { %s }\n", table->name, address);
    buf_printf(to, "flush chain ip %s " CHAIN "\ndelete chain ip %s " CHAIN "\n", table->name, address, table->name, address);
  }
  for (size_t i = 0; i < wanted->count; i++) {
    const struct balanced_service *s = &wanted->list[i], *old = balanced_find(before, s->address);
    if (old && is_same(old, s))
      continue;
    overlay_print_address(s->address, address);
    buf_printf(to, "%s chain ip %s " CHAIN "\n", old ? "flush" : "add", table->name, address);
    write_rules(table->name, s, address, to);
    if (!old)
      buf_printf(to, "add element ip %s " BALANCER_MAP " { %s : jump " CHAIN " }\n", table->name, address, address);
  }
}

void balancer_write_all(const struct balancer_table *table, const struct balanced *wanted, struct buf *to) {
  char range[20];
  buf_printf(to, "add table ip %s\ndelete table ip %s\n", table->name, table->name);
  if (!wanted->range.prefix)
    return;
  overlay_print(wanted->range, range);
  buf_printf(to,
             "table ip %s {\n"
             "  map " BALANCER_MAP " {\n    type ipv4_addr : verdict\n  }\n"
             "  chain " BALANCER_CHAIN " {\n"
             "    type nat hook prerouting priority dstnat - 10; policy accept;\n"
             "    iifname \"%s\" ip daddr vmap @" BALANCER_MAP "\n"
             "  }\n"
             "  chain forward {\n"
             "    type filter hook forward priority filter - 30; policy accept;\n"
             "    ip daddr %s iifname \"%s\" jump nobody\n"
             "  }\n"
             "  chain nobody {\n"
             "    ct state invalid drop\n" /* of a translated connection, out of its window: a reset would end it */
             "    meta l4proto tcp reject with tcp reset\n"
             "    reject\n"
             "  }\n",
             table->name, table->bridges, range, table->bridges);
  /* The packets of resets.h would begin connections of their own. Those with an instance's address would be invalid, which firewalls drop. */
  buf_printf(to,
             "  chain untracked {\n"
             "    type filter hook output priority raw; policy accept;\n"
             "    ip saddr %s notrack\n"
             "    tcp ackseq 0 tcp window 0 tcp flags == ack notrack\n"
             "  }\n",
             range);
  if (table->masquerades) /* else the answer would cross the bridge without being translated back */
    buf_printf(to,
               "  chain postrouting {\n"
               "    type nat hook postrouting priority srcnat - 10; policy accept;\n"
               "    oifname \"%s\" ct original ip daddr %s masquerade\n"
               "  }\n",
               table->bridges, range);
  if (table->masquerades) /* there is no private network, whose table has these */
    firewall_write_names_only(table->bridges, NULL, to);
  buf_add_str(to, "}\n");
  balancer_write_changes(table, &(struct balanced){0}, wanted, to);
}
