/* Recognition of database engines. The input is an image and its command's arguments, separated by NUL. A registry or digest never changes the
 * engine, and a command can only rule it out. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/engines/engine.h"
#include "tests/fuzz/fuzz.h"

#define ARGUMENTS_MAX 16

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  AUTO_FREE char *text = xcalloc(size + 1, 1);
  if (size)
    memcpy(text, data, size);

  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  spec.image = text;
  const struct engine *of_image = engine_of_service(&spec);

  AUTO_FREE char *qualified = xasprintf("mysql:5000/redis/%s@sha256:00", text);
  spec.image = qualified;
  if (engine_of_service(&spec) != of_image)
    abort();

  char *arguments[ARGUMENTS_MAX];
  spec.command = arguments;
  for (size_t at = strlen(text) + 1; at <= size && spec.n_command < ARGUMENTS_MAX; at += strlen(text + at) + 1)
    arguments[spec.n_command++] = text + at;
  const struct engine *of_service = engine_of_service(&spec);
  if (of_service && of_service != of_image)
    abort();

  /* Docker joins the entrypoint and the command. */
  spec.entrypoint = arguments;
  spec.n_entrypoint = spec.n_command / 2;
  spec.command += spec.n_entrypoint;
  spec.n_command -= spec.n_entrypoint;
  if (engine_of_service(&spec) != of_service)
    abort();
  return 0;
}
