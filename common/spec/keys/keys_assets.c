/* Keys of service.toml: [[service.assets]]. */
#include "common/spec/keys/service_key.h"

static const struct spec_choice changes[] = {{"nothing", MODEL__ASSET_CHANGE__ASSET_CHANGE_NONE, false, false},
                                             {"restart", MODEL__ASSET_CHANGE__ASSET_CHANGE_RESTART, false, false},
                                             {"signal", MODEL__ASSET_CHANGE__ASSET_CHANGE_SIGNAL, false, false},
                                             END};

static const struct spec_key assets_keys[] = {
    {KEY("url", REACH_URL), .kind = SPEC_STRING, .flags = SPEC_REQUIRED | SPEC_NO_REFS, .check = spec_check_https_url,
     .help = "From where each node that runs the service fetches it: an https URL."},
    {KEY("sha256", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_sha256,
     .help = "Of its content. Another content is refused."},
    {KEY("target", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_REQUIRED | SPEC_NO_REFS, .check = spec_check_target,
     .help = "The folder in the container that has it, under the last part of its URL; read-only."},
    {KEY("refresh", REACH_NOTHING), .kind = SPEC_DURATION, .field = "refresh_ms", .min = 60000, .max = MS_MAX, .otherwise = "(never)",
     .help = "Fetched again after this time."},
    {KEY("on_change", REACH_NOTHING), .kind = SPEC_CHOICE, .choices = changes, .otherwise = "\"nothing\"",
     .help = "What follows when its content has changed."},
    {KEY("signal", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_signal, .otherwise = "\"SIGHUP\"",
     .help = "With on_change = \"signal\"."},
};

static void finish(struct spec_reader *r, const struct toml_value *table, void *target) {
  const Model__Asset *asset = target;
  if (asset->sha256 && asset->has_refresh_ms)
    KEY_FAULT(r, table, "refresh", "has no use with `sha256`: the content can't change");
  if (asset->signal && asset->on_change != MODEL__ASSET_CHANGE__ASSET_CHANGE_SIGNAL)
    KEY_FAULT(r, table, "signal", "needs `on_change = \"signal\"`");
}

const struct spec_table spec_assets_table = {"[[service.assets]]", "Files that are fetched on the node, checked, and mounted read-only.",
                                             &model__asset__descriptor, KEYS(assets_keys), .finish = finish};
