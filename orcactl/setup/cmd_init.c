#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/json.h"
#include "orcactl/core/ctl.h"
#include "orcactl/setup/init.h"

static int read_port(struct ctl *ctl, const char *option, uint16_t *ret) {
  const char *text = ctl_value(ctl, option);
  char *end;
  if (!text)
    return CTL_OK;
  long n = strtol(text, &end, 10);
  if (text[0] < '0' || text[0] > '9' || *end || n < 1 || n > 65535)
    return ctl_usage(ctl, "--%s %s: expected a port from 1 to 65535", option, text);
  *ret = (uint16_t)n;
  return CTL_OK;
}

int cmd_init(struct ctl *ctl) {
  struct init_options options = {
      .node = {.name = ctl_value(ctl, "name"),
               .address = ctl_value(ctl, "address"),
               .behind_nat = ctl_flag(ctl, "behind-nat"),
               .public_address = ctl_value(ctl, "public-address"),
               .root = ctl_value(ctl, "root"),
               .docker = ctl_value(ctl, "docker"),
               .free_ports = ctl_flag(ctl, "free-ports")},
      .context = ctl->context_name,
      .cluster_id = ctl_value(ctl, "cluster-id"),
      .founds = true,
      .use = ctl_flag(ctl, "use"),
  };
  if (read_port(ctl, "http-port", &options.node.http_port) != CTL_OK || read_port(ctl, "https-port", &options.node.https_port) != CTL_OK)
    return CTL_USAGE;
  struct init_result made;
  struct err err;
  int installed = init_find_installed(&options, &made, &err);
  if (installed < 0 || (!installed && init_run(&options, &made, &err) < 0))
    return ctl_fail(ctl, &err);
  if (ctl->output == CTL_JSON) {
    json_t *out = json_pack("{s:s,s:s,s:s}", "node_toml", made.node_toml, "ca_sha256", made.ca_hash, "context", made.context);
    int rc = ctl_print_json(ctl, out);
    json_decref(out);
    return rc;
  }
  if (installed) {
    printf("The installer has already initialized this server. Run `orcactl web` to get a login link for the web UI.\n");
    return CTL_OK;
  }
  printf("Initialized this server as a master: %s\n", made.node_toml);
  printf("CA hash, for `orcactl login` on other machines: sha256:%s\n", made.ca_hash);
  if (!options.node.root)
    printf("Start it: systemctl enable --now orca-master.target\nThen run `orcactl web` to get a login link for the web UI.\n");
  json_t *contexts = context_all(&err);
  const char *current = contexts ? json_text(contexts, "current") : made.context;
  if (strcmp(current, made.context) != 0)
    printf("The current context is still %s. To switch, run `orcactl context use %s`\n", current, made.context);
  json_decref(contexts);
  return CTL_OK;
}
