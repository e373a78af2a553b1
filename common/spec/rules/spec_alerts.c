/* [observability.alerts] */
#include <string.h>

#include "common/spec/keys/spec_keys.h"

static bool is_http_url(const char *s) {
  bool is_http = strncmp(s, "https://", 8) == 0 || strncmp(s, "http://", 7) == 0;
  size_t len = strlen(s);
  for (size_t i = 0; i < len; i++)
    is_http = is_http && s[i] > ' ' && s[i] < 0x7f;
  return is_http && len > 8 && len <= 1024;
}

const char *spec_check_webhook(const char *s) {
  static const char *const forms[] = {"slack+", "discord+", "ntfy+"};
  for (size_t i = 0; i < sizeof forms / sizeof *forms; i++)
    if (strncmp(s, forms[i], strlen(forms[i])) == 0)
      s += strlen(forms[i]);
  return is_http_url(s) ? NULL : "must be a URL like \"https://hooks.example.com/path\"";
}

const char *spec_check_heartbeat(const char *s) {
  return is_http_url(s) ? NULL : "must be a URL like \"https://monitor.example.com/ping/ID\"";
}

/* Only texts without a reference are checked. */
const char *spec_check_apprise(const char *s) {
  (void)s;
  return "must be a secret reference like \"${secrets.NAME}\", because the URL contains credentials: create the secret with `orcactl secrets set "
         "NAME --cluster`";
}

const char *spec_check_smtp(const char *s) {
  const char *host = strncmp(s, "smtps://", 8) == 0 ? s + 8 : strncmp(s, "smtp://", 7) == 0 ? s + 7 : "";
  size_t len = strlen(host);
  return len && len <= 256 && strspn(host, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-:[]") == len
             ? NULL
             : "must be a URL like \"smtps://mail.example.com\"";
}

void spec_finish_alerts(struct spec_reader *r, const struct toml_value *table, void *target) {
  (void)target;
  if (toml_get(table, "email") && !toml_get(table, "smtp"))
    spec_fault(r, toml_get(table, "email"), "requires `smtp`, the mail server");
  if (!toml_get(table, "smtp_user") != !toml_get(table, "smtp_password"))
    spec_fault(r, table, "`smtp_user` and `smtp_password` must be set together");
  if (toml_get(table, "heartbeat_interval") && !toml_get(table, "heartbeat"))
    KEY_FAULT(r, table, "heartbeat_interval", "requires a `heartbeat` URL");
}
