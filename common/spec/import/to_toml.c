#include "common/spec/import/to_toml.h"

#include "common/spec/formats/spec_spelling.h"
#include "common/spec/spec.h"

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
