/* Sources without a Dockerfile. The input is a list of paths and texts, with a NUL between them. */
#include "common/application/application.h"
#include "common/cleanup.h"
#include "common/alloc.h"
#include "common/memory_source.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  AUTO_FREE char *input = xmemdup(size ? (const void *)data : "", size);
  AUTO_JSON json_t *files = json_object();
  for (const char *path = input, *text; path < input + size && (text = path + strlen(path) + 1) <= input + size; path = text + strlen(text) + 1)
    json_object_set_new(files, path, json_string(text));

  AUTO(memory_source_close) struct memory_source memory = {0};
  AUTO(application_free) struct application application = {0};
  struct err err;
  if (memory_source_open(&memory, files, &err) < 0 || !application_is_supported(&memory.source, true))
    return 0;
  if (application_generate(&memory.source, &(struct application_settings){0}, &application, &err) < 0)
    return 0;

  /* The command is the only free text, and must be the last line. */
  const char *command = strstr(application.dockerfile, "\nCMD [");
  if (!command || strchr(command + 1, '\n')[1] || strchr(application.dockerfile, '\r'))
    abort();
  return 0;
}
