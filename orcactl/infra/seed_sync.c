#include "orcactl/infra/seed_sync.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/loop.h"
#include "common/crypto/crypto.h"
#include "common/file_source.h"
#include "common/json.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/volume_record.h"
#include "orcactl/infra/seed_index.h"
#include "orcactl/infra/seed_report.h"
#include "orcactl/infra/seed_request.h"
#include "orcactl/terminal/text.h"

#define VERSION_DIGITS 64
#define CHECKSUM_DIGITS 8

enum pass { PASS_CHECK, PASS_STAGE, PASS_STAGE_EVERYWHERE };

void seed_directories_free(struct seed_directories *directories) {
  for (size_t i = 0; i < directories->count; i++) {
    struct seed_directory *directory = &directories->list[i];
    json_decref(directory->rows);
    json_decref(directory->reports);
    seed_manifest_free(&directory->files);
    free(directory->version);
  }
  free(directories->list);
}

/* ---- options ---- */

static bool has_choices(const struct ctl *ctl) {
  return ctl_flag(ctl, "use-local") || ctl_flag(ctl, "use-volume") || ctl_flag(ctl, "delete-files");
}

/* Returns an option's path relative to the directory, which the caller frees, or NULL if it is outside. */
static char *resolve_choice(const struct seed_directory *directory, const char *value) {
  AUTO_FREE char *cwd = realpath(".", NULL);
  AUTO_FREE char *path = path_join(cwd ? cwd : "/", value);
  AUTO_FREE char *top = path_join("/", directory->path);
  if (path_below(top, path))
    return xstrdup(path_below(top, path));

  AUTO_FREE char *real = realpath(path, NULL);
  return real ? xstrdup(path_below(top, real)) : NULL;
}

static int check_choices(const struct ctl *ctl, const struct seed_directories *directories, const char *option, struct err *err) {
  const char *value;

  for (size_t n = 0; (value = ctl_value_at(ctl, option, n)); n++) {
    AUTO_FREE char *path = NULL;
    for (size_t i = 0; *value && !path && i < directories->count; i++)
      path = resolve_choice(&directories->list[i], value);
    if (!path)
      return err_set(err, ERR_INVALID, "--%s %.200s: not in a directory that this deploy syncs; paths are relative to the working directory", option,
                     value);
  }
  return 0;
}

static void add_choices(const struct ctl *ctl, const struct seed_directory *directory, const char *option, const char *field,
                        Model__SeedRequest *request) {
  const char *value;

  for (size_t n = 0; (value = ctl_value_at(ctl, option, n)); n++) {
    char *path = resolve_choice(directory, value);
    if (path)
      spec_repeated_add(&request->base, field, path);
  }
}

/* ---- one directory ---- */

static bool is_deployed(const json_t *row, const char *version) {
  return json_flag(row, "seed_settled") && strcmp(json_text(row, "seed_version"), version) == 0;
}

/* Replaces all but the version's first `kept` digits. */
static int randomize_version(char *version, size_t kept, struct err *err) {
  uint8_t id[VERSION_DIGITS / 2];
  if (crypto_random(id, sizeof id, err) < 0)
    return -1;

  crypto_hex(id, (VERSION_DIGITS - kept) / 2, version + kept);
  return 0;
}

/* A streamed version starts with a checksum of its files, which identifies an unchanged directory while its node is unavailable. */
static void put_checksum(struct seed_directory *directory) {
  uint32_t crc = 0;
  for (size_t i = 0; i < directory->files.count; i++) {
    const struct seed_entry *entry = &directory->files.entries[i];
    const uint8_t kind[] = {(uint8_t)entry->type, (uint8_t)(entry->mode >> 8), (uint8_t)entry->mode};
    crc = crypto_crc32c(crc, entry->path, strlen(entry->path) + 1);
    crc = crypto_crc32c(crc, entry->content, strlen(entry->content) + 1);
    crc = crypto_crc32c(crc, kind, sizeof kind);
  }

  char digits[CHECKSUM_DIGITS + 1];
  snprintf(digits, sizeof digits, "%08x", crc);
  memcpy(directory->version, digits, CHECKSUM_DIGITS);
}

static int scan(struct seed_directory *directory, struct err *err) {
  if (directory->files.count)
    return 0;
  if (seed_index_scan(directory->path, &directory->files, err) < 0)
    return -1;
  if (spec_seed_is_streamed(directory->volume))
    put_checksum(directory);

  for (size_t i = 0; i < directory->files.count; i++) {
    if (directory->files.entries[i].type != SEED_UNREADABLE)
      continue;
    AUTO_FREE char *path = seed_local_path(directory->path, directory->files.entries[i].path);
    fprintf(stderr, "warning: %s is not synced: permission denied\n", CLEAN(path));
  }
  return 0;
}

static void mark_older_files(struct seed_manifest *files, const json_t *row) {
  int64_t created_s = text_time(json_text(row, "created"));

  for (size_t i = 0; i < files->count; i++) {
    struct seed_entry *entry = &files->entries[i];
    entry->flags = entry->type != SEED_UNREADABLE && entry->ctime_ns / NS_PER_SEC <= created_s ? SEED_PREDATES_VOLUME : 0;
  }
}

static Model__SeedState *request_header(const struct ctl *ctl, const struct seed_directory *directory, const json_t *row, enum pass pass) {
  Model__SeedRequest *request = pb_new(&model__seed_request__descriptor);
  const char *deployed = json_text(row, "seed_version");
  request->deployed = xstrdup(*deployed ? deployed : SPEC_SEED_INITIAL);

  add_choices(ctl, directory, "use-local", "use_local", request);
  add_choices(ctl, directory, "use-volume", "use_volume", request);
  PB_SET(request, delete_files, directory->delete_files || ctl_flag(ctl, "delete-files"));
  PB_SET(request, dry_run, pass == PASS_CHECK);
  PB_SET(request, always_stage, pass == PASS_STAGE_EVERYWHERE || directory->replaces_stored);
  PB_SET(request, stored, !spec_seed_is_streamed(directory->volume));
  PB_SET(request, immediate, is_deployed(row, directory->version));

  Model__SeedState *header = pb_new(&model__seed_state__descriptor);
  header->digest = xstrdup(directory->version);
  header->request = request;
  return header;
}

/* Returns the node's report, which the caller owns, or NULL. */
static json_t *compare(struct ctl *ctl, struct seed_directory *directory, const json_t *row, enum pass pass, struct err *err) {
  AUTO(seed_stream_close) struct seed_stream stream = SEED_STREAM_INIT;
  if (seed_request_begin(&stream, ctl, row, err) < 0)
    return NULL;

  if (scan(directory, err) < 0)
    return NULL;
  if (strcmp(json_text(row, "seed_version"), SPEC_SEED_INITIAL) == 0)
    mark_older_files(&directory->files, row);

  AUTO_PB Model__SeedState *header = request_header(ctl, directory, row, pass);
  return seed_request_send(&stream, row, directory->path, &(struct seed_document){.header = header, .files = directory->files}, err);
}

static bool can_skip_comparison(const struct ctl *ctl, struct seed_directory *directory, const json_t *row, enum pass pass) {
  if (pass != PASS_STAGE)
    return pass == PASS_CHECK;
  if (has_choices(ctl) || directory->delete_files)
    return false;

  /* The node compares a stored seed again before it starts a container. */
  if (!spec_seed_is_streamed(directory->volume))
    return true;

  struct err secondary;
  if (scan(directory, &secondary) < 0)
    return false;
  return json_flag(row, "seed_settled") && strncmp(json_text(row, "seed_version"), directory->version, CHECKSUM_DIGITS) == 0;
}

static int sync_row(struct ctl *ctl, struct seed_directory *directory, const json_t *row, enum pass pass, struct err *err) {
  if (is_deployed(row, directory->version) && !has_choices(ctl) && !*json_text(row, "seed_note") && !*json_text(row, "seed_kept"))
    return 0;

  char id[VOLUME_ID_MAX];
  volume_id(id, directory->project, directory->volume->source, json_text(row, "slot"));
  json_t *report = compare(ctl, directory, row, pass, err);

  if (report) {
    json_object_set_new(report, "volume", json_string(id));
    json_object_set_new(report, "directory", json_string_nocheck(directory->path));
    json_array_append_new(directory->reports, report);
    return 0;
  }

  if ((err->code != ERR_UNAVAILABLE && err->code != ERR_DENIED) || !can_skip_comparison(ctl, directory, row, pass))
    return err_context(err, "syncing volume %s", id);

  directory->not_compared = true;
  fprintf(stderr, "warning: volume %s was not compared with its directory: %s\n", CLEAN(id), CLEAN(err->msg));
  return 0;
}

static int sync_rows(struct ctl *ctl, struct seed_directory *directory, enum pass pass, struct err *err) {
  json_array_clear(directory->reports);

  json_each(row, directory->rows) {
    if (sync_row(ctl, directory, row, pass, err) < 0)
      return -1;
  }
  return 0;
}

/* Returns the version that all volumes of the directory have reported, or NULL. */
static const char *agreed_version(const struct seed_directory *directory) {
  const char *first = json_text_or_null(json_array_get(directory->reports, 0), "version");

  json_each(report, directory->reports) {
    if (!first || strcmp(json_text(report, "version"), first) != 0)
      return NULL;
  }
  return first;
}

static bool needs_new_version(const struct seed_directory *directory) {
  json_each(report, directory->reports) {
    if (json_flag(report, "needs_new_version"))
      return true;
  }
  return false;
}

/* A spec keeps its stored files while its version stays. Other contents need a new version, even if the volume has them already. */
static int check_stored_files(struct ctl *ctl, struct seed_directory *directory, struct err *err) {
  if (!spec_seed_is_streamed(directory->volume) || !json_flag(json_array_get(directory->rows, 0), "seed_stored"))
    return 0;
  if (sync_rows(ctl, directory, PASS_CHECK, err) < 0)
    return -1;

  json_each(report, directory->reports) directory->replaces_stored |= json_flag(report, "differs_from_base");
  return 0;
}

static int sync_directory(struct ctl *ctl, struct seed_directory *directory, enum pass pass, struct err *err) {
  if (check_stored_files(ctl, directory, err) < 0)
    return -1;
  if (sync_rows(ctl, directory, pass, err) < 0)
    return -1;

  bool renews = needs_new_version(directory);
  if (renews && randomize_version(directory->version, SEED_DIGEST_PREFIX, err) < 0)
    return -1;

  if (pass == PASS_STAGE && json_array_size(directory->reports) && (renews || !agreed_version(directory)))
    return sync_rows(ctl, directory, PASS_STAGE_EVERYWHERE, err);
  return 0;
}

static int propose_version(struct seed_directory *directory, struct err *err) {
  directory->reports = allocated(json_array());
  if (!spec_seed_is_streamed(directory->volume)) {
    AUTO_FREE char *digest = spec_seed_version(directory->volume);
    const char *deployed = json_text(json_array_get(directory->rows, 0), "seed_version");
    directory->version = xstrdup(seed_is_hash(deployed) && seed_versions_share_files(deployed, digest) ? deployed : digest);
    return 0;
  }

  /* Not a digest: the same files need a new rollout after a restore, or with other choices. */
  directory->version = xmalloc(VERSION_DIGITS + 1);
  if (randomize_version(directory->version, 0, err) < 0)
    return -1;
  return json_array_size(directory->rows) ? 0 : scan(directory, err);
}

/* Returns whether the nodes would change nothing, although this checkout's owners or modes may give the directory another digest. */
static bool matches_deployed(const struct seed_directory *directory) {
  const json_t *row = json_array_get(directory->rows, 0);
  if (!json_flag(row, "seed_settled") || *json_text(row, "seed_note") || json_array_size(directory->reports) != json_array_size(directory->rows))
    return false;

  json_each(report, directory->reports) {
    if (!json_flag(report, "matches_deployed"))
      return false;
  }
  return true;
}

/* Returns NULL if the specs need no `seed_version`, or inherit it. */
static const char *version_to_write(const struct seed_directory *directory) {
  if (!spec_seed_is_streamed(directory->volume) && matches_deployed(directory))
    return json_text(json_array_get(directory->rows, 0), "seed_version");

  if (!spec_seed_is_streamed(directory->volume)) {
    AUTO_FREE char *digest = spec_seed_version(directory->volume);
    return strcmp(digest, directory->version) == 0 ? NULL : directory->version;
  }

  const char *version = agreed_version(directory) ? agreed_version(directory) : directory->version;
  const json_t *row = json_array_get(directory->rows, 0);
  if (row && !json_array_size(directory->reports))
    return NULL;
  if (strcmp(version, SPEC_SEED_INITIAL) == 0 && is_deployed(row, version))
    return NULL; /* the revision of an earlier release stays */
  return version;
}

/* An emptied data directory is deployed like a missing one. As a stored seed, it would change the spec and restart the database. */
static bool counts_as_absent(const struct seed_directory *directory) {
  json_each(report, directory->reports) {
    if (!json_flag(report, "database_absent"))
      return false;
  }
  return json_array_size(directory->reports) && !spec_seed_is_streamed(directory->volume);
}

static void write_version(const struct seed_directory *directory, const json_t *specs) {
  const char *version = version_to_write(directory);

  json_each(spec, specs) json_each(volume, json_object_get(spec, "volumes")) {
    if (strcmp(json_text(spec, "project"), directory->project) != 0 || strcmp(json_text(volume, "source"), directory->volume->source) != 0)
      continue;

    if (counts_as_absent(directory) && json_object_get(volume, "seed"))
      json_object_set_new(volume, "seed_files", allocated(json_pack("[{s:b}]", "folder", true)));
    else if (version)
      json_object_set_new(volume, "seed_version", json_string(version));
  }
}

/* ---- all directories ---- */

/* Returns 1 after printing conflicts. */
static int run_pass(struct ctl *ctl, struct seed_directories *directories, enum pass pass, struct err *err) {
  bool conflicts = false;

  for (size_t i = 0; i < directories->count; i++) {
    if (sync_directory(ctl, &directories->list[i], conflicts ? PASS_CHECK : pass, err) < 0)
      return -1;

    json_each(report, directories->list[i].reports) {
      seed_report_conflicts(report);
      conflicts |= json_object_get(report, "conflicts") != NULL;
    }
  }
  return conflicts;
}

/* Returns whether the user has confirmed any deletion. */
static bool confirm_deletions(const struct ctl *ctl, struct seed_directories *directories) {
  if (ctl->yes || ctl->output == CTL_JSON || !isatty(STDIN_FILENO) || !isatty(STDERR_FILENO))
    return false;

  bool any = false;
  for (size_t i = 0; i < directories->count; i++) {
    struct seed_directory *directory = &directories->list[i];
    json_each(report, directory->reports) {
      if (!json_object_get(report, "kept"))
        continue;
      directory->delete_files = seed_report_confirm_deletion(report);
      if (!directory->delete_files)
        break;
    }
    any |= directory->delete_files;
  }
  return any;
}

/* --use-volume may update the base at once, so all directories are then checked for conflicts first. */
static int stage_all(struct ctl *ctl, struct seed_directories *directories, bool with_choices, struct err *err) {
  int rc = with_choices && directories->count > 1 ? run_pass(ctl, directories, PASS_CHECK, err) : 0;
  if (rc == 0)
    rc = run_pass(ctl, directories, PASS_STAGE, err);
  return rc > 0 ? err_set(err, ERR_CONFLICT, "mounted directories have conflicts: nothing was deployed") : rc;
}

int seed_sync_compare(struct ctl *ctl, struct seed_directory *directory, struct err *err) {
  if (propose_version(directory, err) < 0)
    return -1;
  return sync_rows(ctl, directory, PASS_CHECK, err);
}

int seed_sync(struct ctl *ctl, struct seed_directories *directories, bool dry_run, json_t *body, struct err *err) {
  if (check_choices(ctl, directories, "use-local", err) < 0)
    return -1;
  if (check_choices(ctl, directories, "use-volume", err) < 0)
    return -1;
  for (size_t i = 0; i < directories->count; i++)
    if (propose_version(&directories->list[i], err) < 0)
      return -1;

  int rc = dry_run ? run_pass(ctl, directories, PASS_CHECK, err) : stage_all(ctl, directories, has_choices(ctl), err);
  if (rc == 0 && !dry_run && confirm_deletions(ctl, directories))
    rc = stage_all(ctl, directories, true, err);
  if (rc < 0)
    return -1;

  for (size_t i = 0; i < directories->count; i++) {
    json_each(report, directories->list[i].reports) seed_report_changes(ctl, report);
    write_version(&directories->list[i], json_object_get(body, "services"));
    write_version(&directories->list[i], json_object_get(body, "jobs"));
  }
  return 0;
}
