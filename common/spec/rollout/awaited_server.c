#include "common/spec/rollout/awaited_server.h"

#include "common/spec/ids.h"

/* Only in a Compose project does `depends_on` mean service_healthy. Setup scripts are awaited that way too, but bring their own command or image. */
bool spec_is_awaited_as_server(const Model__ServiceSpec *spec, const Model__ServiceSpec *dependent) {
  if (spec->n_command || spec->n_entrypoint || spec->build)
    return false;

  return dependent->compose && names_contain(dependent->depends_on, dependent->n_depends_on, spec->name);
}
