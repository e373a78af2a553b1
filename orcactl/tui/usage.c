#include "orcactl/tui/usage.h"

#include <string.h>

#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/text.h"

static const struct {
  const char *name, *limit;
  double least; /* lower maxima don't fill the graph: an idle service has a flat one */
} figures[] = {{"cpu", "cpu_limit", 0.1}, {"memory", "memory_limit", 1}, {"requests_rate", "", 1}, {"errors_rate", "", 1}};

/* Appends the figures of one object to its samples. */
static void add_one(json_t *old, const char *name, const json_t *one, json_t *to) {
  json_t *its = json_incref(json_object_get(old, name));
  if (!its)
    its = json_object();
  for (size_t i = 0; i < sizeof figures / sizeof *figures; i++) {
    json_t *list = json_object_get(its, figures[i].name);
    if (!list && json_object_set_new(its, figures[i].name, json_array()) == 0)
      list = json_object_get(its, figures[i].name);
    json_array_append_new(list, json_real(api_num(one, figures[i].name)));
    if (json_array_size(list) > USAGE_SAMPLES)
      json_array_remove(list, 0);
    if (*figures[i].limit)
      json_object_set_new(its, figures[i].limit, json_real(api_num(one, figures[i].limit)));
  }
  json_object_set_new(to, name, its);
}

json_t *usage_add(json_t *samples, const json_t *top) {
  json_t *now = json_object();
  json_each(one, json_object_get(top, "services")) {
    add_one(samples, json_text(one, "service"), one, now);
    json_each(instance, json_object_get(one, "instances")) add_one(samples, json_text(instance, "id"), instance, now);
  }
  json_each(one, json_object_get(top, "nodes")) add_one(samples, json_text(one, "name"), one, now);
  json_decref(samples);
  return now;
}

static double full_height(const json_t *its, size_t figure) {
  double highest = figures[figure].least, limit = api_num(its, figures[figure].limit);
  if (limit > 0)
    return limit;
  json_each(sample, json_object_get(its, figures[figure].name)) if (json_real_value(sample) > highest) highest = json_real_value(sample);
  return highest;
}

double usage_graph(const json_t *samples, const char *name, const char *figure, struct buf *to) {
  static const char *const marks[] = {"▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"}, *const ascii[] = {"_", ".", "-", ":", "=", "+", "*", "#"};
  const json_t *its = json_object_get(samples, name), *list = json_object_get(its, figure);
  size_t f = 0;
  while (f + 1 < sizeof figures / sizeof *figures && strcmp(figures[f].name, figure) != 0)
    f++;
  double full = full_height(its, f), last = 0;
  buf_printf(to, "%*s", (int)(USAGE_SAMPLES - json_array_size(list)), "");
  json_each(sample, list) {
    last = json_real_value(sample);
    int height = (int)(last / full * 7 + 0.5);
    height = height < 0 ? 0 : height > 7 ? 7 : height;
    buf_add_str(to, text_mark(marks[height], ascii[height]));
  }
  return last;
}
