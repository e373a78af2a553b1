/* Keys of service.toml: the lists of files that `orcactl deploy` fills in. */
#include "common/spec/rules/spec_files.h"

#include "common/spec/keys/service_key.h"

#define OWNER_MAX (INT64_C(0xffffffff) - 1)
#define OWNER_KEYS 2

static const struct spec_key file_keys[] = {
    {KEY("path", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_below,
     .help = "Path relative to the target. Omitted for the target itself."},
    {KEY("sha256", REACH_STORED_FILE), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_sha256,
     .help = "SHA-256 checksum of the content."},
    {KEY("part", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = SPEC_FILE_PARTS_MAX - 1,
     .help = "Chunk number. A file has one entry per MiB, each continuing the previous entry."},
    {KEY("link", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_nonempty,
     .help = "Target of a symbolic link. Replaces `sha256`."},
    {KEY("folder", REACH_NOTHING), .kind = SPEC_BOOL, .help = "Marks a directory. Replaces `sha256`."},
    {KEY("mode", REACH_NOTHING), .kind = SPEC_INTEGER, .max = 07777, .help = "Permission bits."},
    {KEY("uid", REACH_NOTHING), .kind = SPEC_INTEGER, .max = OWNER_MAX, .otherwise = "(the container's user)", .help = "Owner's user ID."},
    {KEY("gid", REACH_NOTHING), .kind = SPEC_INTEGER, .max = OWNER_MAX, .otherwise = "(the container's group)", .help = "Group ID."},
};

const struct spec_table spec_mount_file_table = {
    "[[service.mounts.files]]",
    "File list for a mount from the infra directory. `orcactl deploy` generates it; do not set it manually.",
    &model__mount_file__descriptor,
    .keys = file_keys,
    .count = sizeof file_keys / sizeof *file_keys - OWNER_KEYS,
    .finish = spec_finish_mount_file};
const struct spec_table spec_seed_file_table = {
    "[[service.volumes.seed_files]]",
    "File list for a `seed` directory, including the directory itself. `orcactl deploy` generates it; do not set it manually.",
    &model__mount_file__descriptor, KEYS(file_keys), .finish = spec_finish_file};
