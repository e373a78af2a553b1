/* The texts that an import writes. */
#include <string.h>

#include "common/spec/formats/spec_spelling.h"
#include "common/spec/spec.h"
#include "orcactl/import/write_project.h"

int import_to_toml(const struct import_project *project, struct buf *to, struct err *err) {
  json_t *root = json_object();
  int rc = root ? 0 : -1;
  if (rc == 0 && json_array_size(project->services))
    rc = json_object_set(root, "service", project->services);
  if (rc == 0 && json_array_size(project->jobs))
    rc = json_object_set(root, "job", project->jobs);
  if (rc == 0)
    rc = spec_file_to_toml(&spec_service_file, root, to);
  json_decref(root);
  return rc < 0 ? err_set(err, ERR_MEMORY, "out of memory") : 0;
}

void import_to_env(const struct import_project *project, struct buf *to) {
  static const char special[] = "\n\r\t\"\\$", letters[] = "nrt\"\\$";
  const char *name;
  json_t *value;
  json_object_foreach(project->secrets, name, value) {
    if (!json_is_string(value))
      continue;
    buf_printf(to, "%s=\"", name);
    for (const char *p = json_string_value(value); *p; p++) {
      const char *found = strchr(special, *p);
      if (found)
        buf_add_byte(to, '\\');
      buf_add_byte(to, (uint8_t)(found ? letters[found - special] : *p));
    }
    buf_add_str(to, "\"\n");
  }
}
