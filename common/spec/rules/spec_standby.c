/* What `replicate` of volumes and [service.standby] need of the rest of a spec. */
#include "common/spec/volume_record.h"
#include "common/spec/keys/spec_keys.h"
#include "common/spec/spec.h"

void spec_check_standby(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  const char *key = toml_get(table, "volumes") ? "volumes" : "volume";
  if (spec->standby && spec->standby->n_post_hook && !spec->standby->n_pre_hook)
    KEY_FAULT(r, table, "standby", "`post_hook` has no effect without `pre_hook`: the containers are paused");
  for (size_t i = 0; i < spec->n_volumes; i++) {
    const Model__Volume *volume = spec->volumes[i];
    if (!volume->replicate_ms)
      continue;
    if (spec_volume_storage(volume) != MODEL__VOLUME_STORAGE__STORAGE_DOCKER)
      KEY_FAULT(r, table, key, "%s: `replicate` cannot be combined with `driver`, `options` or `shared`", volume->source);
    else if (spec->identity)
      KEY_FAULT(r, table, key, "%s: `replicate` cannot be combined with identity = true: members replicate their own data", volume->source);
    else if (spec->replicas_mode == MODEL__REPLICAS_MODE__REPLICAS_PER_NODE)
      KEY_FAULT(r, table, key, "%s: `replicate` cannot be combined with replicas = \"per-node\": each volume belongs to its node", volume->source);
    else if (spec->placement && spec->placement->node && *spec->placement->node)
      KEY_FAULT(r, table, key, "%s: `replicate` requires a second node, but [service.placement] `node` allows only one: use `labels` instead",
                volume->source);
  }
}
