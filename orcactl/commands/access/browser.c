#include "orcactl/commands/access/browser.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"
#include "orcactl/terminal/text.h"

static bool is_set(const char *variable) {
  const char *value = getenv(variable);
  return value && *value;
}

const char *browser_find(void) {
  if (is_set("BROWSER"))
    return getenv("BROWSER");
  return is_set("DISPLAY") || is_set("WAYLAND_DISPLAY") ? "xdg-open" : NULL;
}

bool browser_url_is_http(const char *url) {
  return strncmp(url, "http://", 7) == 0 || strncmp(url, "https://", 8) == 0;
}

int browser_check_url(const char *url, struct err *err) {
  if (!browser_url_is_http(url) || strcmp(url, CLEAN(url)) != 0)
    return err_set(err, ERR_INVALID, "the server returned an invalid URL: %s", url);
  return 0;
}

const char *browser_base_url(const struct ctl *ctl, const json_t *response) {
  return *json_text(response, "url") ? json_text(response, "url") : ctl->context.url;
}

char *browser_invitation_link(const struct ctl *ctl, const json_t *response) {
  return xasprintf("%s/#invite=%s", browser_base_url(ctl, response), json_text(response, "invitation"));
}
