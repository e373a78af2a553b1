/* Keys of service.toml: [[service.assets]]. */
#include "common/spec/keys/service_key.h"

static const struct spec_choice changes[] = {{"nothing", MODEL__ASSET_CHANGE__ASSET_CHANGE_NONE, false, false},
                                             {"restart", MODEL__ASSET_CHANGE__ASSET_CHANGE_RESTART, false, false},
                                             {"signal", MODEL__ASSET_CHANGE__ASSET_CHANGE_SIGNAL, false, false},
                                             END};

static const struct spec_key assets_keys[] = {
    {KEY("url", REACH_URL), .kind = SPEC_STRING, .flags = SPEC_REQUIRED | SPEC_NO_REFS, .check = spec_check_https_url,
     .help = "HTTPS URL of the file. Each node that runs the service downloads it."},
    {KEY("sha256", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_sha256,
     .help = "Expected SHA-256 checksum. A download that does not match is rejected."},
    {KEY("target", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_REQUIRED | SPEC_NO_REFS, .check = spec_check_target,
     .help = "Read-only directory in the container. The file is named after the last segment of the URL."},
    {KEY("refresh", REACH_NOTHING), .kind = SPEC_DURATION, .field = "refresh_ms", .min = 60000, .max = MS_MAX, .otherwise = "(never)",
     .help = "Interval at which the file is downloaded again."},
    {KEY("on_change", REACH_NOTHING), .kind = SPEC_CHOICE, .choices = changes, .otherwise = "\"nothing\"",
     .help = "Action to take when the file changes."},
    {KEY("signal", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_signal, .otherwise = "\"SIGHUP\"",
     .help = "Signal to send with `on_change = \"signal\"`."},
};

static void finish(struct spec_reader *r, const struct toml_value *table, void *target) {
  const Model__Asset *asset = target;
  if (asset->sha256 && asset->has_refresh_ms)
    KEY_FAULT(r, table, "refresh", "has no effect with `sha256`, which pins the content");
  if (asset->signal && asset->on_change != MODEL__ASSET_CHANGE__ASSET_CHANGE_SIGNAL)
    KEY_FAULT(r, table, "signal", "requires `on_change = \"signal\"`");
}

const struct spec_table spec_assets_table = {"[[service.assets]]", "Remote files that the node downloads, verifies and mounts read-only.",
                                             &model__asset__descriptor, KEYS(assets_keys), .finish = finish};
