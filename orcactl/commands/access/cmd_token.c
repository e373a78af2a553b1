/* orcactl token. `create` prints only the token to stdout. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/crypto/crypto.h"
#include "common/json.h"
#include "orcactl/commands/access/project_list.h"
#include "orcactl/commands/access/token_join.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/table.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

int cmd_token_create(struct ctl *ctl) {
  const char *name = ctl_value(ctl, "name"), *role = ctl_value(ctl, "role"), *expires = ctl_value(ctl, "expires");
  if (ctl_flag(ctl, "join"))
    return token_create_join(ctl);
  if (!name || !role)
    return ctl_usage(ctl, "specify --name NAME and --role admin|deployer|viewer");
  json_t *body = json_pack("{s:s,s:s,s:o}", "name", name, "role", role, "projects", project_list_read(ctl)), *reply;
  if (body && expires)
    json_object_set_new(body, "expires", json_string(expires));
  struct err err;
  if (!body)
    return ctl_error(ctl, ERR_INVALID, "the name, role and projects must be valid UTF-8");
  int rc = api_call(ctl, "POST", "/api/v1/tokens", body, &reply, &err);
  json_decref(body);
  if (rc < 0)
    return ctl_fail(ctl, &err);
  if (ctl->output == CTL_JSON) {
    ctl_print_json(ctl, reply);
  } else {
    fprintf(stderr, "Created token %s. It is shown only once:\n", name);
    fflush(stderr);
    char *text = text_cleaned(json_text(reply, "value"));

    puts(text);
    crypto_wipe(text, strlen(text));

    free(text);
  }
  json_decref(reply);

  project_list_warn_if_unknown(ctl);
  return CTL_OK;
}

/* "in 3d", "expired", "never" */
static void expiry(const json_t *token, char out[32]) {
  const char *at = json_text(token, "expires");
  time_t now = time(NULL);
  int64_t then = text_time(at);
  char left[16];
  if (!*at || then < 0)
    snprintf(out, 32, "never");
  else if (then <= now)
    snprintf(out, 32, "expired");
  else
    snprintf(out, 32, "in %s", (text_age(then - now, left), left));
}

static void row(struct table *t, const json_t *one) {
  char until[32];
  struct buf of = BUF_INIT((size_t)1 << 16);
  expiry(one, until);
  view_join(json_object_get(one, "projects"), &of);
  bool expired = strcmp(until, "expired") == 0;
  table_cellf(t, TABLE_PLAIN, "%s%s", json_text(one, "name"), json_flag(one, "yours") ? " *" : "");
  table_cell(t, TABLE_PLAIN, json_text(one, "role"));
  table_cell(t, TABLE_PLAIN, of.len ? buf_str(&of) : "(all)");
  table_cell(t, TABLE_PLAIN, AGE(json_text(one, "created")));
  table_cell(t, TABLE_PLAIN, AGE(json_text(one, "last_used")));
  table_cell(t, expired ? TABLE_RED : TABLE_PLAIN, until);
  if (*json_text(one, "owner"))
    table_cellf(t, TABLE_PLAIN, "%s (personal)", json_text(one, "owner"));
  else
    table_cell(t, TABLE_PLAIN, json_flag(one, "declared") ? "cluster.toml" : json_text(one, "created_by"));
  buf_free(&of);
}

int cmd_token_list(struct ctl *ctl) {
  static const struct table_form form = {row, {"TOKEN", "ROLE", "PROJECTS", ">AGE", ">LAST USED", "EXPIRES", "BY"}, .minor = "BY,AGE"};
  return view_list(ctl, "/api/v1/tokens", "tokens", &form, NULL);
}

int cmd_token_rm(struct ctl *ctl) {
  return api_for_each(ctl, "DELETE", &(struct api_collection){"/api/v1/tokens", "a valid token name"}, "", "removed", "revoked");
}
