#include <stdio.h>
#include <string.h>

#include "common/packages/version.h"
#include "common/json.h"
#include "orcactl/connect/ca_pin.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/text.h"

/* Works without a cluster: then prints only orcactl's version, and succeeds. */
int cmd_version(struct ctl *ctl) {
  struct err err;
  json_t *health = NULL;
  bool there = api_call(ctl, "GET", "/api/v1/health", NULL, &health, &err) == 0;
  char pin[65] = "";
  bool pinned = strncmp(ctl->context.url, "https:", 6) == 0 && *ctl->context.ca && ca_pin_of_pem(ctl->context.ca, pin) == 0;
  if (ctl->output == CTL_JSON) {
    json_t *out = json_pack("{s:s,s:s?,s:s?}", "orcactl", orca_version, "cluster", there ? json_text(health, "version") : NULL, "ca_sha256",
                            pinned ? pin : NULL);
    ctl_print_json(ctl, out);
    json_decref(out);
  } else {
    printf("orcactl  %s\ncluster  %s%s%s\n", orca_version, CLEAN(there ? json_text(health, "version") : err.msg), there ? " at " : "",
           there ? ctl->context.url : "");
    if (pinned)
      printf("ca       sha256 %s\n", pin);
  }
  json_decref(health);
  return CTL_OK;
}
