/* The texts that an import writes. */
#include <string.h>

#include "orcactl/import/write_project.h"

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
