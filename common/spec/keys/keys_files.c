/* Keys of service.toml: the lists of files that `orcactl deploy` fills in. */
#include "common/spec/rules/spec_files.h"

#include "common/spec/keys/service_key.h"

#define OWNER_MAX (INT64_C(0xffffffff) - 1)
#define OWNER_KEYS 2

static const struct spec_key file_keys[] = {
    {KEY("path", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_below,
     .help = "Below the target; absent for the target itself."},
    {KEY("sha256", REACH_STORED_FILE), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_sha256, .help = "Of the content."},
    {KEY("part", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = SPEC_FILE_PARTS_MAX - 1,
     .help = "The content continues that of the entry before: a file has an entry for each MiB."},
    {KEY("link", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_nonempty,
     .help = "Instead of `sha256`: it is a symbolic link to this."},
    {KEY("folder", REACH_NOTHING), .kind = SPEC_BOOL, .help = "Instead of `sha256`: it is a folder."},
    {KEY("mode", REACH_NOTHING), .kind = SPEC_INTEGER, .max = 07777, .help = "Permission bits."},
    {KEY("uid", REACH_NOTHING), .kind = SPEC_INTEGER, .max = OWNER_MAX, .otherwise = "(the container's user)", .help = "Its owner."},
    {KEY("gid", REACH_NOTHING), .kind = SPEC_INTEGER, .max = OWNER_MAX, .otherwise = "(the container's group)", .help = "Its group."},
};

const struct spec_table spec_mount_file_table = {"[[service.mounts.files]]",
                                                 "The files of a mount from the infra directory: filled in by `orcactl deploy`, not written by hand.",
                                                 &model__mount_file__descriptor,
                                                 .keys = file_keys,
                                                 .count = sizeof file_keys / sizeof *file_keys - OWNER_KEYS,
                                                 .finish = spec_finish_mount_file};
const struct spec_table spec_seed_file_table = {"[[service.volumes.seed_files]]",
                                                "The folder of a seed and what is in it: filled in by `orcactl deploy`, not written by hand.",
                                                &model__mount_file__descriptor, KEYS(file_keys), .finish = spec_finish_file};
