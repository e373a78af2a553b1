/* orcactl node address: makes a master that was made for this machine alone reachable for other nodes. */
#include <arpa/inet.h>
#include <stdio.h>
#include <unistd.h>

#include "common/file.h"
#include "orcactl/core/ctl.h"
#include "orcactl/setup/node_address.h"
#include "orcactl/setup/node_setup.h"
#include "orcactl/setup/run_program.h"
#include "orcactl/setup/systemd_units.h"

#define NODE_TOML "/etc/orca/node.toml"

static bool is_for_others(const char *address) {
  struct in_addr v4;
  struct in6_addr v6;
  if (inet_pton(AF_INET, address, &v4) == 1)
    return v4.s_addr != INADDR_ANY && !IN_MULTICAST(ntohl(v4.s_addr)) && ntohl(v4.s_addr) >> 24 != 127;
  return inet_pton(AF_INET6, address, &v6) == 1 && !IN6_IS_ADDR_UNSPECIFIED(&v6) && !IN6_IS_ADDR_MULTICAST(&v6) && !IN6_IS_ADDR_LOOPBACK(&v6);
}

static int check(const char *address, struct err *err) {
  if (!is_for_others(address))
    return err_set(err, ERR_INVALID, "%.80s is not an IP address at which other machines reach this one", address);
  if (geteuid() != 0)
    return err_set(err, ERR_DENIED, "%s is root's to change: run it with sudo", NODE_TOML);
  if (node_setup_port_taken(address, 0) == 0)
    return 0;
  return err_set(err, ERR_INVALID, "%s is no address of this machine (`ip address` shows them)", address);
}

static int change_file(const char *address, struct err *err) {
  struct buf before = BUF_INIT((size_t)1 << 20), after = BUF_INIT((size_t)1 << 20);
  int rc = file_read(NODE_TOML, 0, &before, err);
  if (rc == 0)
    rc = node_address_change(buf_str(&before), before.len, address, &after, err);
  if (rc > 0 && file_write(NODE_TOML, after.data, after.len, 0644, err) < 0)
    rc = -1;
  buf_free(&before);
  buf_free(&after);
  return rc < 0 ? err_context(err, NODE_TOML) : rc;
}

static int systemctl(const char *verb, const char *unit, struct err *err) {
  const char *const argv[] = {"systemctl", verb, "--quiet", unit, NULL};
  return run_program(argv, err) < 0 ? err_context(err, "%s", unit) : 0;
}

/* One after the other, each ready before the next, masters' first. */
static int restart(struct err *err) {
  static const char *const units[] = {"orca-store", "orca-apiserver", "orca-scheduler", "orca-agent", "orca-keeper", "orca-proxy"};
  int rc = 0;
  for (size_t i = 0; i < sizeof units / sizeof *units && rc == 0; i++)
    rc = systemctl("restart", units[i], err);
  if (rc < 0)
    return err_context(err, "the new address is in " NODE_TOML ", but not every daemon has started with it (`journalctl -u 'orca-*'`)");
  return 0;
}

int cmd_node_address(struct ctl *ctl) {
  const char *address = ctl->argv[0];
  struct err err;
  if (check(address, &err) < 0 || change_file(address, &err) < 0)
    return ctl_fail(ctl, &err);
  bool runs = systemd_units_installed() && systemctl("is-active", "orca-master.target", &err) == 0;
  if (runs && restart(&err) < 0) /* also when an earlier try has changed only the file */
    return ctl_fail(ctl, &err);
  ctl_print_done(ctl, "address", json_string(address));
  if (ctl->output == CTL_JSON)
    return CTL_OK;
  printf("Other nodes reach this master at %s%s.\n", address, runs ? " now" : " once its daemons are started again");
  printf("To add a machine: orcactl token create --join\n");
  return CTL_OK;
}
