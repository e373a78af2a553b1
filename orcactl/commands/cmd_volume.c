/* orcactl volume list | move. */
#include <stdio.h>
#include <string.h>

#include "common/http/http.h"
#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

static void row(struct table *t, const json_t *v) {
  json_t *service;
  size_t k;
  struct buf services = BUF_INIT(8192);
  bool used = json_flag(v, "in_use");
  json_array_foreach(json_object_get(v, "services"), k, service) buf_printf(&services, "%s%s", k ? ", " : "", json_string_value(service));
  table_cellf(t, TABLE_PLAIN, "%s/%s", json_text(v, "project"), json_text(v, "name"));
  table_cell(t, TABLE_PLAIN, json_text(v, "node"));
  table_cell(t, used ? TABLE_PLAIN : TABLE_DIM, used ? "in use" : "old");
  table_cell(t, TABLE_PLAIN, used ? buf_str(&services) : "");
  buf_free(&services);
}

int cmd_volume_list(struct ctl *ctl) {
  static const struct table_form form = {row, .heads = {"VOLUME", "NODE", "COPY", "SERVICES"}};
  char path[300] = "/api/v1/volumes", escaped[200];
  if (ctl_value(ctl, "project") && http_escape(ctl_value(ctl, "project"), escaped, sizeof escaped) == 0)
    snprintf(path, sizeof path, "/api/v1/volumes?project=%s", escaped);
  return view_list(ctl, path, "volumes", &form, NULL);
}

struct moving {
  struct ctl *ctl;
  bool done;
  char error[700];
};

static bool on_event(void *arg, const char *event, const char *data) {
  struct moving *m = arg;
  json_t *json = json_loads(data, 0, NULL);
  if (strcmp(event, "step") == 0 && m->ctl->output != CTL_JSON) {
    printf("%s\n", CLEAN(json_text(json, "step")));
    fflush(stdout);
  } else if (strcmp(event, "done") == 0) {
    m->done = true;
    if (m->ctl->output == CTL_JSON)
      ctl_print_json(m->ctl, json);
    else
      printf("moved to %s; its services were stopped for %.1f s. The old copy stays on %s\n", json_text(json, "to"),
             (double)json_int(json, "stopped_ms") / 1000, json_text(json, "from"));
  } else if (strcmp(event, "failed") == 0) {
    snprintf(m->error, sizeof m->error, "%s", json_text(json, "error"));
  }
  json_decref(json);
  return !m->done && !m->error[0];
}

int cmd_volume_move(struct ctl *ctl) {
  const char *name = ctl->argv[0], *slash = strchr(name, '/');
  char path[600], volume[200], project[200], last_id[64] = "", scope[64] = "";
  struct err err;
  struct moving m = {.ctl = ctl};
  snprintf(scope, sizeof scope, "%.*s", slash ? (int)(slash - name) : 0, name);
  const char *of = slash ? scope : ctl_value(ctl, "project");
  if (!of || !*of)
    return ctl_usage(ctl, "%s: name its project, too: PROJECT/VOLUME", name);
  if (http_escape(slash ? slash + 1 : name, volume, sizeof volume) < 0 || http_escape(of, project, sizeof project) < 0)
    return ctl_usage(ctl, "%s: the name is too long", name);
  snprintf(path, sizeof path, "/api/v1/volumes/%s/move?project=%s", volume, project);
  json_t *body = json_pack("{s:s}", "node", ctl->argv[1]);
  int rc = api_stream(ctl, "POST", path, body, last_id, on_event, &m, &err);
  json_decref(body);
  if (rc == 0 && m.done)
    return CTL_OK;
  if (rc == 0)
    err_set(&err, ERR_INTERNAL, "%s: %.600s; the copy on its node stays in use", name, m.error[0] ? m.error : "the move was interrupted");
  return ctl_fail(ctl, &err);
}
