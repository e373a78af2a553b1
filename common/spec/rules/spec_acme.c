/* [acme] */
#include <string.h>

#include "common/spec/keys/spec_keys.h"

const char *spec_check_dns_provider(const char *s) {
  size_t len = strlen(s);
  if (strcmp(s, "manual") == 0)
    return "the lego provider \"manual\" is interactive: use another provider or a `dns_hook`";
  return len && len <= 63 && *s != '-' && strspn(s, "abcdefghijklmnopqrstuvwxyz0123456789-") == len
             ? NULL
             : "must be a name that `lego dnshelp` lists, like \"hetzner\" or \"rfc2136\"";
}

const char *spec_check_dns_variable(const char *s) {
  size_t len = strlen(s);
  return len <= 100 && strchr(s, '_') && strncmp(s, "LD_", 3) != 0 && strspn(s, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_") == len
             ? NULL
             : "must be a variable that `lego dnshelp -c PROVIDER` lists, like HETZNER_API_KEY";
}

static bool names_credential(const char *variable) {
  static const char *const ends[] = {"_TOKEN", "_TOKENS", "_SECRET", "_PASSWORD", "_API_KEY", "_SECRET_KEY", "_SECRET_ACCESS_KEY", "_PRIVATE_KEY"};
  size_t len = strlen(variable);
  for (size_t i = 0; i < COUNT(ends); i++)
    if (len >= strlen(ends[i]) && strcmp(variable + len - strlen(ends[i]), ends[i]) == 0)
      return true;
  return false;
}

void spec_finish_acme(struct spec_reader *r, const struct toml_value *table, void *target) {
  const Model__Acme *acme = target;
  static const char *const of_lego[] = {"dns_env", "dns_propagation_check"};
  if (toml_get(table, "dns_provider") && toml_get(table, "dns_hook"))
    KEY_FAULT(r, table, "dns_hook", "cannot be combined with `dns_provider`: set only one of them");
  for (size_t i = 0; i < COUNT(of_lego); i++)
    if (toml_get(table, of_lego[i]) && !toml_get(table, "dns_provider"))
      KEY_FAULT(r, table, of_lego[i], "requires `dns_provider`");
  for (size_t i = 0; i < acme->n_dns_env; i++)
    if (names_credential(acme->dns_env[i]->key) && !spec_has_refs(acme->dns_env[i]->value))
      KEY_FAULT(r, table, "dns_env",
                "%s must be a secret reference like \"${secrets.NAME}\": create the secret with `orcactl secrets set NAME --cluster`",
                acme->dns_env[i]->key);
}
