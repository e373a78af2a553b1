/* commands.toml: an accepted file reads back the same from a deploy request. */
#include "common/cleanup.h"
#include "common/spec/formats/command_file.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  AUTO(spec_set_free) struct spec_set set = {0};
  if (command_file_parse((const char *)data, size, &set.commands, &faults) < 0 || !set.commands->n_commands)
    return 0;

  AUTO(spec_set_free) struct spec_set received = {0};
  AUTO_JSON json_t *body = spec_set_to_json(&set);
  if (spec_set_from_json(body, &received, &faults) < 0 || !pb_equal(&set.commands->base, &received.commands->base))
    abort();
  return 0;
}
