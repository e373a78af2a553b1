#include "orcactl/commands/access/cmd_web.h"

#include <stdio.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/json.h"
#include "orcactl/commands/access/browser.h"
#include "orcactl/core/api.h"
#include "orcactl/views/view.h"

json_t *web_link(struct ctl *ctl, struct err *err) {
  json_t *reply = NULL;
  if (api_call(ctl, "POST", "/api/v1/session/link", NULL, &reply, err) < 0) {
    if (err->code == ERR_NOT_FOUND && *ctl->context.url) /* a missing context has the same code */
      err_set(err, ERR_UNSUPPORTED, "the master's version does not support login links: open %.200s/ and log in with a token", ctl->context.url);
    return NULL;
  }
  const char *address = browser_base_url(ctl, reply);
  json_t *link = allocated(
      json_pack("{s:o, s:s}", "url", json_sprintf("%s/#login=%s", address, json_text(reply, "code")), "expires", json_text(reply, "expires")));
  json_decref(reply);
  return link;
}

int cmd_web(struct ctl *ctl) {
  struct err err;
  json_t *link = web_link(ctl, &err);
  if (!link)
    return ctl_fail(ctl, &err);
  int code = CTL_OK;
  if (ctl->output == CTL_JSON)
    code = ctl_print_json(ctl, link);
  else
    view_say(stdout, "%s", json_text(link, "url"));
  if (ctl->output != CTL_JSON && isatty(STDOUT_FILENO))
    fputs("This link works once and expires in 10 minutes. It grants the same permissions as your token.\n", stderr);
  json_decref(link);
  return code;
}
