#include "common/spec/rules/spec_assets.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/keys/spec_keys.h"

void spec_asset_file_name(const Model__Asset *asset, char out[256]) {
  const char *url = PB_STR(asset->url), *path = strstr(url, "://");
  size_t len = strcspn(url, "?#"), from = len;
  while (from && url[from - 1] != '/')
    from--;
  bool is_host = path && (size_t)(path + 3 - url) == from;
  snprintf(out, 256, "%.*s", (int)(len - from < 200 ? len - from : 200), url + from);
  if (is_host || !*out || strcmp(out, ".") == 0 || strcmp(out, "..") == 0)
    snprintf(out, 256, "file");
}

static bool is_mounted_at(const Model__ServiceSpec *spec, const char *target) {
  for (size_t i = 0; i < spec->n_mounts + spec->n_volumes; i++)
    if (strcmp(PB_STR(i < spec->n_mounts ? spec->mounts[i]->target : spec->volumes[i - spec->n_mounts]->target), target) == 0)
      return true;
  return false;
}

void spec_check_asset_targets(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  char name[256], other[256];
  for (size_t i = 0; i < spec->n_assets; i++) {
    const Model__Asset *asset = spec->assets[i];
    if (!asset->url || !asset->target)
      continue;
    if (is_mounted_at(spec, asset->target)) {
      KEY_FAULT(r, table, "assets", "target %s is already used by a mount or volume: use a separate directory for the asset", asset->target);
      return;
    }
    spec_asset_file_name(asset, name);
    for (size_t k = 0; k < i; k++) {
      if (strcmp(PB_STR(spec->assets[k]->target), asset->target) != 0)
        continue;
      spec_asset_file_name(spec->assets[k], other);
      if (strcmp(name, other) == 0) {
        KEY_FAULT(r, table, "assets", "two assets have the path %s/%s: change the `target` of one of them", asset->target, name);
        return;
      }
    }
  }
}
