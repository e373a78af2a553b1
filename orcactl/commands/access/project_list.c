#include "orcactl/commands/access/project_list.h"

#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/infra/current_project.h"

json_t *project_list_read(const struct ctl *ctl) {
  json_t *list = json_array();
  const char *p;
  for (size_t i = 0, len; (p = ctl_value_at(ctl, "project", i)); i++)
    for (; *(p += strspn(p, ",")); p += len) {
      len = strcspn(p, ",");
      json_array_append_new(list, json_stringn(p, len));
    }
  return list;
}

void project_list_warn_if_unknown(struct ctl *ctl) {
  AUTO_JSON json_t *names = project_list_read(ctl);
  json_each(project, names) current_project_warn_if_unknown(ctl, json_as_text(project));
}
