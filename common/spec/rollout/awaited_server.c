#include "common/spec/rollout/awaited_server.h"

#include "common/bus/pb.h"
#include "common/image_ref.h"
#include "common/spec/ids.h"

/* Setup scripts are awaited like servers, but bring their own command or image. A preview keeps a built image, but not its `build`. */
bool spec_may_be_awaited_server(const Model__ServiceSpec *spec) {
  return !spec->n_command && !spec->n_entrypoint && !spec->build && !image_ref_is_built(PB_STR(spec->image));
}

/* Only in a Compose project does `depends_on` mean service_healthy. */
bool spec_is_awaited_as_server(const Model__ServiceSpec *spec, const Model__ServiceSpec *dependent) {
  return dependent->compose && names_contain(dependent->depends_on, dependent->n_depends_on, spec->name) && spec_may_be_awaited_server(spec);
}
