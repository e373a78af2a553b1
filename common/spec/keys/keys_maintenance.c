/* Keys of cluster.toml: [maintenance] and [update]. */
#include <string.h>

#include "common/spec/keys/spec_keys.h"

static const struct spec_choice whens[] = {
    {"needed", MODEL__REBOOT_WHEN__REBOOT_NEEDED, false, false}, {"always", MODEL__REBOOT_WHEN__REBOOT_ALWAYS, false, false}, END};

static const struct spec_key maintenance_keys[] = {
    {.name = "window",
     .kind = SPEC_STRING,
     .flags = SPEC_REQUIRED | SPEC_NO_REFS,
     .check = spec_check_schedule,
     .help = "When it begins: cron, seconds first, in UTC."},
    {.name = "length",
     .kind = SPEC_DURATION,
     .field = "length_ms",
     .min = 60000,
     .max = 24 * 3600 * 1000,
     .otherwise = "\"2h\"",
     .help = "No further node is begun with after this time."},
    {.name = "reboot",
     .kind = SPEC_CHOICE,
     .choices = whens,
     .otherwise = "\"needed\"",
     .help = "Nodes whose packages need a reboot (`/run/reboot-required`), or all."},
    {.name = "packages",
     .kind = SPEC_BOOL,
     .otherwise = "false",
     .help = "Update the distribution's packages of every node first. orca's own stay: see `[update]`."},
};
const struct spec_table spec_maintenance_table = {
    "[maintenance]", "Reboots and package updates of nodes, one at a time, each drained before. Stops at the first that fails.",
    &model__maintenance_policy__descriptor, KEYS(maintenance_keys)};

static const char *check_channel(const char *text) {
  size_t len = strlen(text);
  bool ok = len && len < 32 && text[0] >= 'a' && text[0] <= 'z' && strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789-") == len;
  return ok ? NULL : "must be a channel of the package repository, like \"stable\": at most 31 lower-case letters, digits and -";
}

static const struct spec_key update_keys[] = {
    {.name = "channel",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     .check = check_channel,
     .otherwise = "\"stable\"",
     .help = "Of the package repository, for `orcactl update` too."},
    {.name = "window",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     .check = spec_check_schedule,
     .help = "When to look for a newer version and install it: cron, seconds first, in UTC. Without it: only `orcactl update`."},
};
const struct spec_table spec_update_table = {"[update]",
                                             "Newer versions of orca, on one node after the other. A node that does not work with one returns to the "
                                             "version before, and the others keep theirs.",
                                             &model__update_policy__descriptor, KEYS(update_keys)};
