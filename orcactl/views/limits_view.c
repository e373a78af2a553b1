#include "orcactl/views/limits_view.h"

#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/table.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

static void size_cell(struct table *t, int64_t bytes, bool bold) {
  table_cell(t, bold ? TABLE_GREEN : TABLE_PLAIN, bytes ? BYTES(bytes) : "-");
}

static void cores_cell(struct table *t, double cores, bool bold) {
  if (cores > 0)
    table_cellf(t, bold ? TABLE_GREEN : TABLE_PLAIN, "%g", cores);
  else
    table_cell(t, TABLE_PLAIN, "-");
}

static void row(struct table *t, const json_t *s) {
  const json_t *p = json_object_get(s, "proposal"), *instance = json_array_get(json_object_get(s, "instances"), 0);
  if (!json_is_object(p))
    return;
  table_cell(t, TABLE_PLAIN, json_text(s, "service"));
  size_cell(t, json_int(instance, "memory_limit"), false);
  size_cell(t, json_int(p, "memory_peak"), false);
  size_cell(t, json_int(p, "memory"), true);
  cores_cell(t, api_num(instance, "cpu_limit"), false);
  cores_cell(t, api_num(p, "cpu_peak"), false);
  cores_cell(t, api_num(p, "cpu"), true);
  table_cellf(t, TABLE_PLAIN, "%.19sZ", json_text(p, "since"));
}

void limits_print(struct ctl *ctl, const json_t *services) {
  static const struct table_form form = {
      row, .heads = {"SERVICE", ">MEMORY LIMIT", ">PEAK", ">SUGGESTED", ">CPU LIMIT", ">PEAK", ">SUGGESTED", "MEASURED SINCE"}};
  view_table(ctl, &form, services, NULL);
}
