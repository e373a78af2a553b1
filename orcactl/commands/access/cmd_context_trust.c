/* orcactl context trust: pins the CA that has replaced a context's. The old CA can't vouch for it, since its key may be stolen: a person gives the
 * hash. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "orcactl/connect/ca_pin.h"
#include "orcactl/connect/environment_context.h"
#include "orcactl/core/key_verbs.h"

/* url: https://HOST:PORT or https://[HOST]:PORT. */
static int fetch_from(const char *url, const char *expected, char **ret_pem, struct err *err) {
  char host[256], digits[6], hash[65];
  bool valid = sscanf(url, "https://[%255[^]]]:%5[0-9]", host, digits) == 2 || sscanf(url, "https://%255[^:/]:%5[0-9]", host, digits) == 2;
  unsigned long port = valid ? strtoul(digits, NULL, 10) : 0;
  if (!port || port > UINT16_MAX)
    return err_set(err, ERR_INVALID, "expected an HTTPS URL with a port: %s", url);
  return ca_pin_fetch(host, (uint16_t)port, expected, ret_pem, hash, err);
}

/* The context's own master may be the one that was lost. */
static int fetch_from_any(struct context *c, const char *expected, char **ret_pem, struct err *err) {
  if (fetch_from(c->url, expected, ret_pem, err) == 0)
    return 0;
  char *rest = c->masters;
  struct err other;
  for (const char *url; (url = strsep(&rest, " "));)
    if (*url && strcmp(url, c->url) != 0 && fetch_from(url, expected, ret_pem, &other) == 0)
      return 0;
  return -1;
}

int cmd_context_trust(struct ctl *ctl) {
  const char *hash = ctl->argv[0] + (strncmp(ctl->argv[0], "sha256:", 7) == 0 ? 7 : 0);
  struct context context;
  struct err err;
  char *pem = NULL;
  if (!ctl->context_name && environment_context_is_set())
    return ctl_usage(ctl, "ORCA_URL is set: update ORCA_CA_HASH, or specify a saved context with --context");
  if (context_load(ctl->context_name, &context, &err) < 0)
    return ctl_fail(ctl, &err);
  int rc = *context.ca ? fetch_from_any(&context, hash, &pem, &err)
                       : err_set(&err, ERR_CONFLICT, "context %s does not pin a CA, so there is no hash to update", context.name);
  if (rc == 0)
    rc = context_replace_ca(context.name, pem, &err);
  if (rc == 0) {
    ctl_say(ctl, "Context %s now trusts only this CA.\n", context.name);
    ctl_print_done(ctl, "context", json_string(context.name));
  }
  free(pem);
  context_free(&context);
  return rc < 0 ? ctl_fail(ctl, &err) : CTL_OK;
}
