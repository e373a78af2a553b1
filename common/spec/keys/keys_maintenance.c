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
     .help = "Start of the maintenance window, as a cron expression (seconds first, UTC)."},
    {.name = "length",
     .kind = SPEC_DURATION,
     .field = "length_ms",
     .min = 60000,
     .max = 24 * 3600 * 1000,
     .otherwise = "\"2h\"",
     .help = "Length of the window. Maintenance does not start on another node after the window closes."},
    {.name = "reboot",
     .kind = SPEC_CHOICE,
     .choices = whens,
     .otherwise = "\"needed\"",
     .help = "`needed` reboots only nodes that have `/run/reboot-required`. `always` reboots every node."},
    {.name = "packages",
     .kind = SPEC_BOOL,
     .otherwise = "false",
     .help = "Upgrade operating system packages on each node first. orca's packages are excluded; see `[update]`."},
};
const struct spec_table spec_maintenance_table = {
    "[maintenance]", "Scheduled reboots and package upgrades. Nodes are drained and processed one at a time. Maintenance stops at the first failure.",
    &model__maintenance_policy__descriptor, KEYS(maintenance_keys)};

static const char *check_channel(const char *text) {
  size_t len = strlen(text);
  bool ok = len && len < 32 && text[0] >= 'a' && text[0] <= 'z' && strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789-") == len;
  return ok ? NULL : "must be a release channel like \"stable\": at most 31 lowercase letters, digits and hyphens";
}

static const struct spec_key update_keys[] = {
    {.name = "channel",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     .check = check_channel,
     .otherwise = "(the master's channel)",
     .help = "Release channel in the package repository. Also applies to `orcactl update`. If unset, the cluster keeps the channel that the master "
             "was last installed or updated from."},
    {.name = "window",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     .check = spec_check_schedule,
     .help = "Schedule for automatic upgrades, as a cron expression (seconds first, UTC). If unset, only `orcactl update` upgrades orca."},
};
const struct spec_table spec_update_table = {"[update]",
                                             "Rolling upgrades of orca, one node at a time. If the new version fails on a node, that node is rolled "
                                             "back and the others keep their current version.",
                                             &model__update_policy__descriptor, KEYS(update_keys)};
