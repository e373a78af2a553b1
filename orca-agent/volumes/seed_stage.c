#include "orca-agent/volumes/seed_stage.h"

#include <assert.h>
#include <errno.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/spec/rules/spec_files.h"
#include "orca-agent/volumes/seed_apply.h"
#include "orca-agent/volumes/seed_commit.h"
#include "orca-agent/volumes/seed_database.h"

#define LISTED_MAX 100

struct staging {
  struct seed_volume *volume;
  const struct seed_document *request;
  const struct seed_plan *plan;
  int input;
  json_t *report;
  struct err *err;
};

static void report_path(json_t *report, const char *key, const char *path, const char *reason) {
  json_t *list = json_object_get(report, key);
  if (!list) {
    list = allocated(json_pack("{s:i, s:[]}", "count", 0, "files"));
    json_object_set_new(report, key, list);
  }
  json_integer_set(json_object_get(list, "count"), json_int(list, "count") + 1);

  /* Git's internal files sort first, and would crowd out the user's. */
  json_t *files = json_object_get(list, "files");
  size_t limit = seed_path_is_within(path, ".git") ? 3 : LISTED_MAX;
  if (json_array_size(files) >= limit)
    return;

  AUTO_FREE char *printable = xstrdup(path);
  pb_make_utf8(printable);
  json_array_append_new(files, json_pack("{s:s, s:s*}", "path", printable, "reason", reason));
}

static bool changes_files(const struct seed_plan *plan) {
  return plan->writes.count || plan->displaced.count;
}

static void report_plan(const struct seed_plan *plan, bool has_base, json_t *report) {
  for (size_t i = 0; i < plan->conflicts.count; i++) {
    const struct seed_entry *conflict = &plan->conflicts.entries[i];
    bool unknown = !has_base && strcmp(conflict->content, "created") == 0;
    report_path(report, "conflicts", conflict->path, unknown ? "unknown" : conflict->content);
  }

  for (size_t i = 0; i < plan->writes.count; i++) {
    report_path(report, "updated", plan->writes.entries[i].path, NULL);
    if (seed_database_is_marker(plan->writes.entries[i].path))
      json_object_set_new(report, "adds_database", json_true());
  }

  if (plan->database_absent && !changes_files(plan))
    json_object_set_new(report, "database_absent", json_true());
  if (plan->keeps_access)
    report_path(report, "keeps_access", plan->keeps_access, NULL);
  for (size_t i = 0; i < plan->undeletable.count; i++)
    report_path(report, "undeletable", plan->undeletable.entries[i].path, NULL);
  for (size_t i = 0; i < plan->kept.count; i++)
    report_path(report, "kept", plan->kept.entries[i].path, NULL);
  for (size_t i = 0; i < plan->displaced.count; i++)
    if (plan->displaced.entries[i].type != SEED_DIRECTORY && !seed_manifest_find(&plan->writes, plan->displaced.entries[i].path))
      report_path(report, "deleted", plan->displaced.entries[i].path, NULL);
}

/* If a rollback has restored the current version, loads the version that had replaced it. */
static int load_undone(const struct seed_volume *volume, struct seed_document *ret, struct err *err) {
  AUTO(seed_document_free) struct seed_document current = {0};
  int found = seed_volume_load(volume, volume->history, SEED_NAME("past", PB_STR(volume->state.header->digest)), &current, err);
  if (found <= 0)
    return found;

  const char *successor = PB_STR(current.header->digest);
  return seed_is_hash(successor) ? seed_volume_load(volume, volume->history, SEED_NAME("past", successor), ret, err) : 0;
}

/* Content that an earlier deploy has replaced or deleted usually returns from an outdated checkout. */
static int report_reverts(const struct seed_volume *volume, const struct seed_plan *plan, json_t *report, struct err *err) {
  AUTO(seed_document_free) struct seed_document undone = {0};
  if (load_undone(volume, &undone, err) < 0)
    return -1;

  for (size_t i = 0; volume->history >= 0 && i < plan->writes.count; i++) {
    const struct seed_entry *write = &plan->writes.entries[i], *base = seed_manifest_find(&volume->state.files, write->path);
    if (write->type != SEED_FILE || write->flags || seed_same_content(base, write) || (!base && !write->size))
      continue;
    if (seed_same_content(seed_manifest_find(&undone.files, write->path), write))
      continue;

    if (seed_volume_has(volume->history, SEED_CONTENT_NAME(volume, "old", write->content)))
      report_path(report, "reverted", write->path, NULL);
  }
  return 0;
}

/* Earlier releases uploaded a directory without a record. Local files that are older than the volume are taken as what they uploaded, so the volume's
 * versions of these files stay. */
static void infer_base(struct seed_volume *volume, const struct seed_manifest *local) {
  for (size_t i = 0; i < local->count; i++)
    if (local->entries[i].flags & SEED_PREDATES_VOLUME)
      seed_manifest_add(&volume->state.files, &local->entries[i])->flags = 0;
}

/* Applying a version needs its upload, a decrypted copy, and a copy of the files that it replaces. */
static int check_free_space(const struct staging *s) {
  struct statvfs disk;
  if (fstatvfs(s->volume->top, &disk) < 0)
    return err_errno(s->err, errno, "reading the volume's free space");

  double needed = 0, available = (double)disk.f_bfree * (double)disk.f_frsize;
  for (size_t i = 0; i < s->plan->writes.count; i++) {
    const struct seed_entry *write = &s->plan->writes.entries[i];
    if (write->type != SEED_FILE || write->flags)
      continue;

    bool is_uploaded = seed_volume_has(s->volume->history, SEED_CONTENT_NAME(s->volume, "new", write->content));
    needed += (double)write->size * (is_uploaded ? 1 : 2);
  }
  for (size_t i = 0; i < s->plan->displaced.count; i++)
    if (s->plan->displaced.entries[i].type == SEED_FILE)
      needed += (double)s->plan->displaced.entries[i].size;

  if (!disk.f_blocks || needed <= available) /* some network file systems report no size */
    return 0;
  return err_set(s->err, ERR_TOO_LARGE,
                 "the sync needs %.0f MiB, but the volume has %.0f MiB free: free some space, or change fewer files per deploy", needed / (1 << 20),
                 available / (1 << 20));
}

static int receive_contents(const struct staging *s) {
  const struct seed_manifest *attached = &s->request->extra;
  bool flushes_each = attached->count <= SEED_FSYNC_MAX;

  for (size_t i = 0; i < attached->count; i++) {
    struct seed_entry entry = attached->entries[i];
    const struct seed_entry *write = seed_manifest_find(&s->plan->writes, entry.path);
    if (entry.type != SEED_FILE || entry.size > INT64_MAX)
      return err_set(s->err, ERR_INVALID, "%.200s is not a file", entry.path);

    if (!write || write->flags || !seed_same_content(write, &entry)) {
      if (lseek(s->input, (off_t)entry.size, SEEK_CUR) < 0)
        return err_errno(s->err, errno, "reading the request");
      continue;
    }

    entry.mode = 0600;
    if (seed_volume_create_history(s->volume, s->err) < 0)
      return -1;
    if (seed_volume_copy(s->volume, SEED_ENCRYPT, s->input, s->volume->history, SEED_CONTENT_NAME(s->volume, "new", entry.content), &entry,
                         flushes_each, s->err) < 0)
      return -1;
  }

  return !flushes_each && syncfs(s->volume->top) < 0 ? err_errno(s->err, errno, "flushing the volume") : 0;
}

static int receive_or_discard(const struct staging *s) {
  if (check_free_space(s) < 0)
    return -1;
  if (receive_contents(s) == 0)
    return 0;

  struct err secondary;
  seed_commit_drop_uploads(s->volume, &s->plan->writes, &secondary); /* seed_volume_prune() deletes what is left */
  return -1;
}

/* Reports the missing contents as a bitmap over the request's entries, in base64. Returns whether any is missing. */
static bool report_needed(const struct staging *s) {
  const struct seed_manifest *files = &s->request->files;
  size_t size = files->count / 8 + 1;
  AUTO_FREE uint8_t *bits = xcalloc(size, 1);
  bool any = false;

  for (size_t i = 0; i < s->plan->writes.count; i++) {
    const struct seed_entry *write = &s->plan->writes.entries[i];
    if (write->type != SEED_FILE || write->flags || seed_volume_has(s->volume->history, SEED_CONTENT_NAME(s->volume, "new", write->content)))
      continue;

    size_t index = (size_t)(seed_manifest_find(files, write->path) - files->entries);
    bits[index / 8] |= (uint8_t)(1 << index % 8);
    any = true;
  }
  if (!any)
    return false;

  AUTO_FREE char *text = xmalloc(CRYPTO_BASE64_LEN(size) + 1);
  crypto_base64(bits, size, text);
  json_object_set_new(s->report, "needed", json_string(text));
  return true;
}

/* Files change only with an accepted revision, so a request can update nothing but the base. */
static int record_base(const struct staging *s, char *version) {
  assert(!changes_files(s->plan));
  if (seed_volume_unlink(s->volume->history, SEED_NAME("next", s->request->header->digest), s->err) < 0)
    return -1;

  Model__SeedState header = *s->volume->state.header;
  header.digest = version;

  json_object_set_new(s->report, "applied", json_true());
  return seed_commit(s->volume, -1, s->plan, &header, s->err);
}

static int stage_version(const struct staging *s, char *current) {
  struct seed_volume *volume = s->volume;
  Model__SeedState header = *s->request->header;
  Model__SeedRequest choices = *header.request;
  if (choices.stored && (volume->is_empty || (!seed_has_choices(&choices) && !json_flag(s->report, "inferred"))))
    return seed_volume_unlink(volume->history, SEED_NAME("next", header.digest), s->err);

  /* A rollback needs a record of the version that is being replaced. */
  if (!volume->state.header->digest) {
    volume->state.header->digest = xstrdup(current);
    if (seed_volume_save(volume, volume->top, SPEC_SEED_STATE, &volume->state, s->err) < 0)
      return -1;
  }

  choices.deployed = current;
  header.request = &choices;
  if (seed_volume_create_history(volume, s->err) < 0)
    return -1;
  return seed_volume_save(volume, volume->history, SEED_NAME("next", header.digest),
                          &(struct seed_document){.header = &header, .files = s->request->files}, s->err);
}

/* Returns whether a deploy of the requested version might not start a rollout that applies it. */
static bool is_version_in_use(const struct staging *s, const char *current) {
  const Model__SeedState *request = s->request->header, *state = s->volume->state.header;
  if (request->request->always_stage)
    return false;

  for (size_t i = 0; i < state->n_users; i++)
    if (seed_versions_share_files(PB_STR(state->users[i]->digest), request->digest))
      return true;
  return request->request->immediate || seed_versions_share_files(current, request->digest);
}

static int carry_out(const struct staging *s) {
  const Model__SeedRequest *choices = s->request->header->request;
  char *current = s->volume->state.header->digest ? s->volume->state.header->digest : choices->deployed;
  char *version = s->request->header->digest;

  /* The version stays if no file changes, so that nothing restarts. */
  bool unchanged = !choices->always_stage && !changes_files(s->plan);
  if (unchanged && !choices->stored)
    version = current;
  json_object_set_new(s->report, "version", json_string(version));
  if (s->plan->conflicts.count)
    return 0;
  if (unchanged && !seed_has_choices(choices) && strcmp(current, choices->deployed) == 0)
    json_object_set_new(s->report, "matches_deployed", json_true());

  if (!unchanged && is_version_in_use(s, current)) {
    json_object_set_new(s->report, "needs_new_version", json_true());
    return 0;
  }
  if (choices->dry_run)
    return 0;

  if (unchanged && seed_versions_share_files(version, current))
    return record_base(s, current);
  if (unchanged && choices->immediate)
    return record_base(s, version);

  if (!choices->stored) {
    if (receive_or_discard(s) < 0)
      return -1;
    if (report_needed(s))
      return 0;
  }
  return stage_version(s, current);
}

/* Returns whether `other` has all files and links of `files`, with the same contents. Orphans count as missing. */
static bool is_subset(const struct seed_manifest *files, const struct seed_manifest *other) {
  for (size_t i = 0; i < files->count; i++) {
    const struct seed_entry *entry = &files->entries[i];
    if ((entry->type != SEED_FILE && entry->type != SEED_LINK) || entry->flags & SEED_ORPHAN)
      continue;

    const struct seed_entry *found = seed_manifest_find(other, entry->path);
    if (!found || found->flags & SEED_ORPHAN || !seed_same_content(entry, found))
      return false;
  }
  return true;
}

static json_t *answer_check(int top, const struct seed_document *request, struct err *err) {
  enum seed_result result = seed_check(top, request->header->check, &request->files, err);
  if (result == SEED_FAILED)
    return NULL;
  if (result != SEED_CONFLICT)
    return allocated(json_pack("{s:b}", "skipped", result == SEED_SKIPPED));

  pb_make_utf8(err->msg);
  return allocated(json_pack("{s:s}", "conflict", err->msg));
}

json_t *seed_stage(int top, int input, struct err *err) {
  AUTO(seed_document_free) struct seed_document request = {0};
  if (seed_document_read(input, &request, err) < 0)
    return NULL;
  if (request.header->check)
    return answer_check(top, &request, err);

  const Model__SeedRequest *choices = request.header->request;
  if (!choices || spec_check_seed_version(PB_STR(request.header->digest)) || spec_check_seed_version(PB_STR(choices->deployed)) ||
      !seed_manifest_find(&request.files, "")) {
    err_set(err, ERR_INVALID, "the sync request is incomplete");
    return NULL;
  }

  AUTO(seed_volume_close) struct seed_volume volume = SEED_VOLUME_INIT;
  if (seed_commit_open(&volume, top, err) < 0)
    return NULL;

  bool has_base = volume.state.files.count > 0;
  if (!has_base && !volume.is_empty)
    infer_base(&volume, &request.files);

  bool is_earlier_upload = !choices->stored && !volume.is_empty && strcmp(choices->deployed, SPEC_SEED_INITIAL) == 0;
  AUTO(seed_plan_free) struct seed_plan plan = {0};
  const struct seed_merge merge = {.top = top,
                                   .base = &volume.state.files,
                                   .wanted = &request.files,
                                   .choices = choices,
                                   .volume_is_empty = volume.is_empty,
                                   .base_is_unknown = is_earlier_upload && !volume.state.files.count};
  if (seed_merge_plan(&merge, &plan, err) < 0)
    return NULL;

  AUTO_JSON json_t *report = allocated(json_pack("{s:b, s:b}", "empty", volume.is_empty, "inferred", !has_base && volume.state.files.count));
  report_plan(&plan, has_base, report);
  if (choices->dry_run && !(is_subset(&request.files, &volume.state.files) && is_subset(&volume.state.files, &request.files)))
    json_object_set_new(report, "differs_from_base", json_true());

  /* The master reports the reverts of a stored seed. */
  if (!choices->stored && report_reverts(&volume, &plan, report, err) < 0)
    return NULL;
  if (carry_out(&(struct staging){&volume, &request, &plan, input, report, err}) < 0)
    return NULL;
  return TAKE(report);
}
