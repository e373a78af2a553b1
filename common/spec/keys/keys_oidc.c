/* Keys of cluster.toml: [oidc]. */
#include <string.h>

#include "common/spec/keys/spec_keys.h"

static const char *check_issuer(const char *s) {
  bool ok = strncmp(s, "https://", 8) == 0 || strncmp(s, "http://127.0.0.1:", 17) == 0 || strncmp(s, "http://localhost:", 17) == 0;
  for (size_t i = 0; s[i]; i++)
    ok = ok && s[i] > ' ' && s[i] < 0x7f && !strchr("?#\"", s[i]) && i < 1000;
  return ok ? NULL : "must be an issuer URL, like \"https://login.example.com\"";
}

static const char *check_role(const char *s) {
  return strcmp(s, "admin") == 0 || strcmp(s, "deployer") == 0 || strcmp(s, "viewer") == 0 ? NULL : "must be admin, deployer or viewer";
}

/* RFC 6749, section 3.3. */
static const char *check_scope(const char *s) {
  bool ok = *s;
  for (size_t i = 0; s[i]; i++)
    ok = ok && s[i] > ' ' && s[i] < 0x7f && !strchr("\"\\", s[i]) && i < 200;
  return ok ? NULL : "must be one scope, like \"profile\"";
}

static const struct spec_key oidc_keys[] = {
    {.name = "issuer",
     .kind = SPEC_STRING,
     .flags = SPEC_REQUIRED,
     .check = check_issuer,
     .help = "Issuer URL, exactly as the identity provider reports it."},
    {.name = "client_id", .kind = SPEC_STRING, .flags = SPEC_REQUIRED, .help = "OAuth client ID for this cluster."},
    {.name = "client_secret",
     .kind = SPEC_STRING,
     .flags = SPEC_REQUIRED | SPEC_SECRETS,
     .check = spec_check_is_secret,
     .help = "OAuth client secret, as a cluster secret: `${secrets.NAME}`."},
    {.name = "groups",
     .kind = SPEC_MAP,
     .flags = SPEC_REQUIRED,
     .check = check_role,
     .help = "Maps groups to roles: `{ ops = \"admin\", dev = \"deployer\" }`. `\"*\"` matches every authenticated user. Users who match no group "
             "are denied access."},
    {.name = "claim", .kind = SPEC_STRING, .otherwise = "\"groups\"", .help = "Claim that contains the user's groups."},
    {.name = "scopes",
     .kind = SPEC_STRINGS,
     .check = check_scope,
     .otherwise = "(profile, email, and groups if the provider lists it)",
     .help = "Scopes to request in addition to `openid`."},
};
const struct spec_table spec_oidc_table = {"[oidc]", "Single sign-on (SSO) for the web UI with OpenID Connect.", &model__oidc_settings__descriptor,
                                           KEYS(oidc_keys)};
