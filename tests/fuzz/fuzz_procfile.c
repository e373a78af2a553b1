/* Procfiles, and the container commands of their processes. */
#include "common/procfile/procfile.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct procfile procfile;
  struct err err;
  if (procfile_parse((const char *)data, size, &procfile, &err) < 0) {
    if (procfile.count || strncmp(err.msg, "Procfile:", 9) != 0)
      abort();
    return 0;
  }

  for (size_t i = 0; i < procfile.count; i++) {
    const struct procfile_process *process = &procfile.processes[i];
    char *script = procfile_script(process->command), *again = procfile_script(script);
    if (procfile_find(&procfile, process->name) != process || strpbrk(script, "\r\n") || strcmp(script, again) != 0)
      abort();
    free(script);
    free(again);
  }
  procfile_free(&procfile);
  return 0;
}
