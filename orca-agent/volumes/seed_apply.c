#include "orca-agent/volumes/seed_apply.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/rules/spec_files.h"
#include "orca-agent/volumes/seed_commit.h"
#include "orca-agent/volumes/seed_database.h"

struct update {
  struct seed_volume *volume;
  const Model__SeedOrder *order;
  int contents;
  const struct seed_manifest *checked; /* the order's files in seed_check(), otherwise NULL */
  bool is_rollback;
  struct err *err;
};

static Model__SeedUser *find_user(const Model__SeedState *state, const char *name) {
  for (size_t i = 0; i < state->n_users; i++)
    if (strcmp(PB_STR(state->users[i]->name), name) == 0)
      return state->users[i];
  return NULL;
}

/* Services that share a volume are deployed one by one. A restart or an edit of other settings must not bring older files back, but a rollback does.
 */
static bool is_outdated(const struct update *u, const Model__SeedUser *before) {
  const Model__SeedState *state = u->volume->state.header;
  const Model__SeedUser *user = u->order->user;

  if (before && strcmp(PB_STR(before->digest), user->digest) == 0)
    return true;
  return !u->is_rollback && (user->revision_ms < state->revision_ms || strcmp(user->digest, SPEC_SEED_INITIAL) == 0);
}

/* Returns the header of the state after the update, which the caller frees. */
static Model__SeedState *next_header(const struct update *u) {
  const Model__SeedUser *user = u->order->user;
  Model__SeedState *header = (void *)pb_clone(&u->volume->state.header->base);

  if (strcmp(PB_STR(header->digest), user->digest) != 0 || header->revision_ms < user->revision_ms)
    PB_SET(header, revision_ms, user->revision_ms);
  if (strcmp(PB_STR(header->digest), user->digest) != 0) {
    free(header->replaced);
    header->replaced = u->is_rollback ? NULL : TAKE(header->digest);
  }
  free(header->digest);
  header->digest = xstrdup(user->digest);

  Model__SeedUser *recorded = find_user(header, user->name);
  if (recorded) {
    free(recorded->digest);
    recorded->digest = xstrdup(user->digest);
    PB_SET(recorded, revision_ms, user->revision_ms);
  } else {
    spec_repeated_add(&header->base, "users", pb_clone(&user->base));
  }
  return header;
}

static bool awaits_deletion(int top, const struct seed_entry *entry) {
  char database[PATH_MAX];
  return (entry->flags & SEED_ORPHAN) && entry->type != SEED_DIRECTORY && !seed_database_contains(top, entry->path, database);
}

static enum seed_result report_orphans(int top, const struct seed_manifest *base, struct err *err) {
  const char *first = NULL;
  size_t count = 0;
  for (size_t i = 0; i < base->count; i++)
    if (awaits_deletion(top, &base->entries[i]) && !count++)
      first = base->entries[i].path;

  if (!first)
    return SEED_APPLIED;
  if (count == 1)
    err_set(err, ERR_CONFLICT, "%.200s", first);
  else
    err_set(err, ERR_CONFLICT, "%.200s and %zu more", first, count - 1);
  return SEED_KEPT;
}

static enum seed_result report_conflict(const struct seed_entry *conflict, struct err *err) {
  const char *path = *conflict->path ? conflict->path : ".";

  if (strcmp(conflict->content, "database") == 0)
    err_set(err, ERR_CONFLICT, "%.200s is a database", path);
  else if (strcmp(conflict->content, "directory") == 0)
    err_set(err, ERR_CONFLICT, "%.200s is a directory with files", path);
  else if (strcmp(conflict->content, "removed") == 0)
    err_set(err, ERR_CONFLICT, "a container has changed %.200s", path);
  else
    err_set(err, ERR_CONFLICT, "a container has %s %.200s", conflict->content, path);
  return SEED_CONFLICT;
}

static enum seed_result report_missing(struct err *err) {
  err_set(err, ERR_CONFLICT, SPEC_SEED_MISSING);
  return SEED_CONFLICT;
}

static enum seed_result record_user(const struct update *u) {
  AUTO_PB Model__SeedState *header = next_header(u);
  const struct seed_document state = {.header = header, .files = u->volume->state.files};

  if (!pb_equal(&header->base, &u->volume->state.header->base) && seed_volume_save(u->volume, u->volume->top, SPEC_SEED_STATE, &state, u->err) < 0)
    return SEED_FAILED;
  return report_orphans(u->volume->top, &state.files, u->err);
}

static int list_order(const struct update *u, struct seed_manifest *files) {
  seed_manifest_free(files);

  for (size_t i = 0; u->checked && i < u->checked->count; i++)
    seed_manifest_add(files, &u->checked->entries[i]);
  for (size_t i = 0; i < u->order->n_files; i++) {
    struct seed_entry entry = seed_entry_from_proto(u->order->files[i]);
    if (!seed_entry_is_valid(&entry))
      return err_set(u->err, ERR_INVALID, "%.200s is not a valid path in a volume", entry.path);
    seed_manifest_add(files, &entry);
  }

  seed_manifest_sort(files);
  return 0;
}

/* An override that equals the version's own entry came from a deploy, not from a container. */
static void drop_deployed_overrides(struct seed_document *version) {
  struct seed_manifest *overrides = &version->extra;
  size_t kept = 0;

  for (size_t i = 0; i < overrides->count; i++) {
    const struct seed_entry *deployed = seed_manifest_find(&version->files, overrides->entries[i].path);
    if (!deployed || !seed_same_content(deployed, &overrides->entries[i]))
      overrides->entries[kept++] = overrides->entries[i];
  }
  overrides->count = kept;
}

/* Adds the overrides of all later versions that the rollback undoes. For each path, the latest one wins. */
static int add_later_overrides(const struct update *u, struct seed_document *version) {
  const char *current = PB_STR(u->volume->state.header->digest);
  AUTO_FREE char *next = xstrdup(PB_STR(version->header->digest));

  for (unsigned step = 0; step < SEED_VERSIONS_KEPT && strcmp(next, current) != 0 && !spec_check_seed_version(next); step++) {
    AUTO(seed_document_free) struct seed_document later = {0};
    int found = seed_volume_load(u->volume, u->volume->history, SEED_NAME("past", next), &later, u->err);
    if (found <= 0)
      return found;
    drop_deployed_overrides(&later);

    struct seed_manifest combined = {0};
    for (size_t i = 0; i < later.extra.count; i++)
      seed_manifest_add_copy(&combined, &later.extra.entries[i]);
    for (size_t i = 0; i < version->extra.count; i++)
      if (!seed_manifest_find(&later.extra, version->extra.entries[i].path))
        seed_manifest_add_copy(&combined, &version->extra.entries[i]);

    seed_manifest_sort(&combined);
    seed_manifest_free(&version->extra);
    version->extra = combined;
    free(next);
    next = xstrdup(PB_STR(later.header->digest));
  }
  return 0;
}

/* Leaves ret->header NULL if the volume has no record of the version. */
static int load_version(const struct update *u, struct seed_document *ret) {
  const char *version = u->order->user->digest;
  int found = u->is_rollback ? 0 : seed_volume_load(u->volume, u->volume->history, SEED_NAME("next", version), ret, u->err);
  if (!found && (u->is_rollback || u->order->streamed))
    found = seed_volume_load(u->volume, u->volume->history, SEED_NAME("past", version), ret, u->err);
  if (found < 0)
    return -1;

  if (found && u->is_rollback)
    return add_later_overrides(u, ret);
  return u->order->streamed ? 0 : list_order(u, &ret->files);
}

/* The user's choices apply only to the version that they were made against, and to the deploy that first used them. */
static const Model__SeedRequest *choices_of(const struct update *u, const struct seed_document *version) {
  static const Model__SeedRequest none = MODEL__SEED_REQUEST__INIT;
  const Model__SeedState *staged = version->header;
  if (!staged || !staged->request)
    return &none;
  if (staged->has_revision_ms && staged->revision_ms != u->order->user->revision_ms)
    return &none;

  const char *current = u->volume->state.header->digest;
  return !current || strcmp(current, PB_STR(staged->request->deployed)) == 0 ? staged->request : &none;
}

/* The files of a failed job are reverted, so its retry needs the choices again. */
static int keep_choices(const struct update *u, const struct seed_document *version) {
  Model__SeedState header = *version->header;
  PB_SET(&header, revision_ms, u->order->user->revision_ms);

  const struct seed_document staged = {.header = &header, .files = version->files};
  return seed_volume_save(u->volume, u->volume->history, SEED_NAME("next", u->order->user->digest), &staged, u->err);
}

static bool lacks_content(const struct update *u, const struct seed_entry *write) {
  const struct seed_entry *stored = u->checked ? seed_manifest_find(u->checked, write->path) : NULL;
  if (stored && (stored->type == SEED_UNREADABLE || seed_same_content(stored, write)))
    return false;
  return seed_commit_lacks_content(u->volume, u->contents, write);
}

static enum seed_result merge_version(const struct update *u, const struct seed_document *version) {
  struct seed_volume *volume = u->volume;
  const struct seed_merge merge = {.top = volume->top,
                                   .base = &volume->state.files,
                                   .wanted = &version->files,
                                   .choices = choices_of(u, version),
                                   .restore = u->is_rollback ? &version->extra : NULL,
                                   .volume_is_empty = volume->is_empty,
                                   .applies_owners = seed_volume_has(u->contents, SEED_CONTAINER_OWNS)};

  AUTO(seed_plan_free) struct seed_plan plan = {0};
  if (seed_merge_plan(&merge, &plan, u->err) < 0)
    return SEED_FAILED;
  if (plan.conflicts.count)
    return report_conflict(&plan.conflicts.entries[0], u->err);

  for (size_t i = 0; i < plan.writes.count; i++)
    if (lacks_content(u, &plan.writes.entries[i]))
      return report_missing(u->err);
  if (u->checked)
    return SEED_APPLIED;

  bool has_choices = seed_has_choices(merge.choices);
  if (has_choices && keep_choices(u, version) < 0)
    return SEED_FAILED;

  AUTO_PB Model__SeedState *header = next_header(u);
  if (seed_commit(volume, u->contents, &plan, header, u->err) < 0)
    return SEED_FAILED;
  if (!has_choices && seed_volume_unlink(volume->history, SEED_NAME("next", header->digest), u->err) < 0)
    return SEED_FAILED;
  return report_orphans(volume->top, &plan.base, u->err);
}

/* A revision may have run without its own files, for example on a restored volume. Undoing the last update returns to the files that it ran on. */
static enum seed_result undo_last_update(const struct update *u) {
  const Model__SeedState *state = u->volume->state.header;
  if (!u->is_rollback || u->checked || spec_check_seed_version(PB_STR(state->replaced)))
    return report_missing(u->err);
  if (strcmp(PB_STR(find_user(state, u->order->user->name)->digest), PB_STR(state->digest)) != 0)
    return report_missing(u->err);

  Model__SeedUser user = *u->order->user;
  user.digest = state->replaced;
  Model__SeedOrder order = *u->order;
  order.user = &user;
  struct update undo = *u;
  undo.order = &order;

  AUTO(seed_document_free) struct seed_document version = {0};
  if (load_version(&undo, &version) < 0)
    return SEED_FAILED;
  if (version.header && merge_version(&undo, &version) == SEED_FAILED)
    return SEED_FAILED;
  return report_missing(u->err);
}

static enum seed_result change_version(const struct update *u) {
  AUTO(seed_document_free) struct seed_document version = {0};
  if (load_version(u, &version) < 0)
    return SEED_FAILED;

  if (!version.header && u->order->folder_absent && !u->volume->is_empty)
    return SEED_SKIPPED;
  if (!version.header && u->order->streamed)
    return undo_last_update(u);
  return merge_version(u, &version);
}

static enum seed_result run_update(int top, struct update u) {
  const Model__SeedOrder *order = u.order;
  const Model__SeedUser *user = order->user;
  if ((!order->n_files && !order->streamed && !u.checked) || !user || !user->name || !user->digest || spec_check_seed_version(user->digest))
    return err_set(u.err, ERR_INVALID, "the sync request is incomplete");

  AUTO(seed_volume_close) struct seed_volume volume = SEED_VOLUME_INIT;
  if (seed_commit_open(&volume, top, u.err) < 0)
    return SEED_FAILED;

  const char *current = volume.state.header->digest;
  const Model__SeedUser *before = find_user(volume.state.header, user->name);
  bool is_current = current && strcmp(current, user->digest) == 0;
  u.volume = &volume;
  u.is_rollback = before && user->revision_ms != SEED_SUPERSEDED && user->revision_ms < before->revision_ms;

  if (order->folder_absent && !volume.is_empty && !u.is_rollback)
    return u.checked && !is_current ? SEED_SKIPPED : SEED_APPLIED;
  if (!current && strcmp(user->digest, SPEC_SEED_INITIAL) == 0)
    return SEED_APPLIED;
  if (is_current)
    return u.checked ? SEED_APPLIED : record_user(&u);
  if (current && is_outdated(&u, before))
    return SEED_SKIPPED;

  /* A full disk or a damaged history must not keep the previous revision from starting. */
  enum seed_result result = change_version(&u);
  return result == SEED_FAILED && u.is_rollback && !volume.is_committed ? SEED_CONFLICT : result;
}

enum seed_result seed_apply(int top, int contents, const Model__SeedOrder *order, struct err *err) {
  return run_update(top, (struct update){.order = order, .contents = contents, .err = err});
}

enum seed_result seed_check(int top, const Model__SeedOrder *order, const struct seed_manifest *files, struct err *err) {
  return run_update(top, (struct update){.order = order, .contents = -1, .checked = files, .err = err});
}
