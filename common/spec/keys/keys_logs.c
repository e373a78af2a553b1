/* Keys of service.toml: [service.logs]. */
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/keys/service_key.h"

static const struct spec_key log_files_keys[] = {
    {KEY("files", REACH_NOTHING), .kind = SPEC_STRINGS, .flags = SPEC_REQUIRED, .check = spec_check_target,
     .help = "Paths of the log files, inside one of the service's volumes. `*` matches any part of a name."},
    {KEY("max_size", REACH_NOTHING), .kind = SPEC_SIZE, .min = 4096, .max = BYTES_MAX, .otherwise = "\"50Mi\"",
     .help = "Size at which a file is rotated: `NAME` becomes `NAME.1`, `NAME.1` becomes `NAME.2`, and so on."},
    {KEY("keep", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 100, .otherwise = "5", .help = "Number of rotated files to keep."},
};
const struct spec_table spec_log_files_table = {"[service.logs]", "Log rotation for files that the service writes to its volumes.",
                                                &model__log_files__descriptor, KEYS(log_files_keys)};

static bool in_volume(const Model__ServiceSpec *spec, const char *file) {
  for (size_t i = 0; i < spec->n_volumes; i++) {
    const char *target = PB_STR(spec->volumes[i]->target);
    size_t len = strlen(target);
    if (len > 1 && strncmp(file, target, len) == 0 && file[len] == '/')
      return true;
  }
  return false;
}

void spec_finish_log_files(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  for (size_t i = 0; spec->log_files && i < spec->log_files->n_files; i++)
    if (!in_volume(spec, spec->log_files->files[i]))
      KEY_FAULT(r, table, "logs", "%s is not in any of the service's `volumes`: log to stdout, or add a volume", spec->log_files->files[i]);
}
