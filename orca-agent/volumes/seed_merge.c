#include "orca-agent/volumes/seed_merge.h"

#include <errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/seed/seed_scan.h"
#include "orca-agent/volumes/seed_database.h"
#include "orca-agent/volumes/seed_volume.h"
#include "orca-agent/volumes/volume_paths.h"

struct planner {
  const struct seed_merge *merge;
  struct seed_plan *plan;
  struct err *err;
};

void seed_plan_free(struct seed_plan *plan) {
  seed_manifest_free(&plan->writes);
  seed_manifest_free(&plan->displaced);
  seed_manifest_free(&plan->base);
  seed_manifest_free(&plan->overrides);
  seed_manifest_free(&plan->kept);
  seed_manifest_free(&plan->undeletable);
  seed_manifest_free(&plan->conflicts);
}

bool seed_has_choices(const Model__SeedRequest *request) {
  return request->n_use_local || request->n_use_volume || request->delete_files;
}

/* Returns 0 if no choice covers the path; a more specific choice has a higher rank. */
static size_t rank(char *const *choices, size_t count, const char *path) {
  size_t best = 0;
  for (size_t i = 0; i < count; i++)
    if (seed_path_is_within(path, choices[i]) && strlen(choices[i]) >= best)
      best = strlen(choices[i]) + 1;
  return best;
}

static bool uses_local(const struct planner *p, const char *path) {
  const Model__SeedRequest *choices = p->merge->choices;
  return rank(choices->use_local, choices->n_use_local, path) > rank(choices->use_volume, choices->n_use_volume, path);
}

static bool uses_volume(const struct planner *p, const char *path) {
  return rank(p->merge->choices->use_volume, p->merge->choices->n_use_volume, path) && !uses_local(p, path);
}

/* Returns whether a local change replaces a container's. Python regenerates its bytecode cache, so nothing is lost there. */
static bool local_change_wins(const struct planner *p, const char *path) {
  bool is_bytecode = fnmatch("__pycache__/*.pyc", path, 0) == 0 || fnmatch("*/__pycache__/*.pyc", path, 0) == 0;
  return uses_local(p, path) || (is_bytecode && !p->merge->restore);
}

static void add_conflict(struct planner *p, const char *path, const char *reason) {
  if (p->merge->restore || uses_volume(p, path))
    return;
  seed_manifest_add_copy(&p->plan->conflicts, &(struct seed_entry){.path = path, .content = reason});
}

static bool may_delete(const struct planner *p, const struct seed_entry *base) {
  return p->merge->restore ? !(base->flags & (SEED_ORPHAN | SEED_ADOPTED)) : p->merge->choices->delete_files;
}

static enum seed_type type_in(const struct seed_manifest *manifest, const char *path) {
  const struct seed_entry *entry = seed_manifest_find(manifest, path);
  return entry ? entry->type : SEED_ABSENT;
}

/* Returns the type of the path's first ancestor that the manifest has as something other than a directory, or SEED_ABSENT. */
static enum seed_type type_above(const struct seed_manifest *manifest, const char *path) {
  for (const char *end = path; end && *end; end = strchr(end + 1, '/')) {
    AUTO_FREE char *ancestor = xstrndup(path, (size_t)(end - path));
    enum seed_type type = type_in(manifest, ancestor);
    if (type != SEED_ABSENT && type != SEED_DIRECTORY)
      return type;
  }
  return SEED_ABSENT;
}

/* Returns false, with a conflict, if a container has put a file or link in place of one of the path's directories. */
static bool check_ancestors(struct planner *p, const char *path) {
  for (const char *slash = strchr(path, '/'); slash; slash = strchr(slash + 1, '/')) {
    AUTO_FREE char *ancestor = xstrndup(path, (size_t)(slash - path));
    AUTO_CLOSE int fd = volume_open_folder(p->merge->top, ancestor, strlen(ancestor), false);
    if (fd >= 0)
      continue;
    if (errno != ENOTDIR || type_in(&p->plan->writes, ancestor) == SEED_DIRECTORY)
      return true;

    add_conflict(p, ancestor, "changed");
    return false;
  }
  return true;
}

/* Plans the deletion of a directory's contents, because a file replaces it. Returns 1 if that is not permitted. */
static int clear_directory(struct planner *p, const char *path) {
  AUTO(seed_manifest_free) struct seed_manifest tree = {0};
  AUTO_CLOSE int fd = volume_open_folder(p->merge->top, path, strlen(path), false);
  if (fd < 0)
    return err_errno(p->err, errno, "%.200s", path);
  if (seed_scan(fd, ".", path, NULL, &tree, p->err) < 0)
    return -1;

  for (size_t i = 1; i < tree.count; i++) {
    const struct seed_entry *found = &tree.entries[i], *base = seed_manifest_find(p->merge->base, found->path);
    bool deletable = base && may_delete(p, base) && seed_same_content(base, found) && !uses_volume(p, found->path);
    if (!deletable && !uses_local(p, found->path)) {
      add_conflict(p, path, "directory");
      return 1;
    }
  }

  for (size_t i = 1; i < tree.count; i++) {
    seed_manifest_add_copy(&p->plan->displaced, &tree.entries[i]);
    seed_manifest_add_copy(&p->plan->overrides, &tree.entries[i]);
  }
  return 0;
}

static bool same_owner(const struct seed_entry *a, const struct seed_entry *b) {
  return a->uid == b->uid && a->gid == b->gid;
}

static bool same_attributes(const struct seed_entry *a, const struct seed_entry *b) {
  return a->type == SEED_LINK || (same_owner(a, b) && a->mode == b->mode);
}

/* Many images set owners and modes at startup, so these never conflict: the container's stay. */
static struct seed_entry merge_attributes(const struct planner *p, const struct seed_entry *base, const struct seed_entry *wanted,
                                          const struct seed_entry *found) {
  struct seed_entry result = *wanted;
  result.flags = 0;
  if (found->type != wanted->type || p->merge->volume_is_empty)
    return result;

  if (!base || !same_owner(base, found)) {
    result.uid = found->uid;
    result.gid = found->gid;
  }

  uint32_t changed_bits = base ? base->mode ^ wanted->mode : 0;
  result.mode = (found->mode & ~changed_bits) | (wanted->mode & changed_bits);
  return result;
}

static const char *conflict_reason(const struct seed_entry *base, const struct seed_entry *found) {
  if (found->type == SEED_ABSENT)
    return "deleted";
  return base ? "changed" : "created";
}

static int plan_write(struct planner *p, const struct seed_entry *base, const struct seed_entry *wanted, const struct seed_entry *found) {
  struct seed_entry result = merge_attributes(p, base, wanted, found);
  bool forced = local_change_wins(p, wanted->path);

  if (seed_same_content(found, wanted) || (seed_same_content(base, wanted) && !uses_local(p, wanted->path))) {
    if (found->type == wanted->type && !same_attributes(found, &result))
      seed_manifest_add(&p->plan->writes, &result)->flags = SEED_ONLY_ATTRIBUTES;
    return 0;
  }

  if (!check_ancestors(p, wanted->path))
    return 0;
  if (!forced && p->merge->base_is_unknown && found->type == SEED_ABSENT && wanted->type != SEED_DIRECTORY) {
    add_conflict(p, wanted->path, "missing");
    return 0;
  }
  if (!forced && !seed_same_content(base, found)) {
    add_conflict(p, wanted->path, conflict_reason(base, found));
    return 0;
  }

  int blocked = found->type == SEED_DIRECTORY ? clear_directory(p, wanted->path) : 0;
  if (blocked)
    return blocked < 0 ? -1 : 0;

  if (found->type != SEED_ABSENT)
    seed_manifest_add_copy(&p->plan->displaced, found);
  if (!seed_same_content(base, found))
    seed_manifest_add_copy(&p->plan->overrides, found);
  seed_manifest_add(&p->plan->writes, &result);
  return 0;
}

static int plan_present(struct planner *p, const struct seed_entry *base, const struct seed_entry *wanted) {
  const char *path = wanted->path;
  bool changed = !seed_same_content(base, wanted);
  if (base && !changed && same_attributes(base, wanted) && !uses_local(p, path))
    return 0;

  char database[PATH_MAX], content[PATH_MAX];
  struct seed_entry found;
  size_t writes = p->plan->writes.count;

  if (!uses_volume(p, path)) {
    if (seed_volume_describe(p->merge->top, path, &found, content, p->err) < 0)
      return -1;

    if (!seed_database_of(p->merge->top, path, database)) {
      if (plan_write(p, base, wanted, &found) < 0)
        return -1;
    } else if ((changed || uses_local(p, path)) && !seed_same_content(&found, wanted)) {
      add_conflict(p, database, "database");
    }
  }

  /* A rollback must not undo a change that this merge has not made. */
  bool written = p->plan->writes.count > writes && !p->plan->writes.entries[writes].flags;
  if (changed && !written)
    seed_manifest_add(&p->plan->overrides, wanted);
  return 0;
}

/* A database may not start without its configuration files, so only a rollback or --use-local with the exact path deletes one. */
static bool database_needs(const struct planner *p, const char *path, char database[PATH_MAX]) {
  const Model__SeedRequest *choices = p->merge->choices;
  if (p->merge->restore || rank(choices->use_local, choices->n_use_local, path) > strlen(path))
    return seed_database_of(p->merge->top, path, database);
  return seed_database_contains(p->merge->top, path, database);
}

/* Returns 1 if the entry stays in the base. */
static int plan_orphan(struct planner *p, const struct seed_entry *base) {
  const char *path = base->path;
  char database[PATH_MAX], content[PATH_MAX];
  if (type_above(&p->plan->writes, path) != SEED_ABSENT)
    return 0; /* clear_directory() has handled it */
  if (database_needs(p, path, database)) {
    p->plan->database_absent |= !*database && seed_database_is_marker(path) && !(base->flags & SEED_ORPHAN);
    if (p->merge->choices->delete_files && !uses_volume(p, path) && seed_volume_has(p->merge->top, path))
      seed_manifest_add(&p->plan->undeletable, base);
    return 1;
  }

  if (uses_volume(p, path) || !seed_volume_has(p->merge->top, path)) {
    seed_manifest_add(&p->plan->overrides, &(struct seed_entry){.path = path, .content = "", .type = SEED_ABSENT});
    return 0;
  }
  if (!may_delete(p, base)) {
    if (base->type != SEED_DIRECTORY)
      seed_manifest_add(&p->plan->kept, base);
    return 1;
  }

  struct seed_entry found;
  if (seed_volume_describe(p->merge->top, path, &found, content, p->err) < 0)
    return -1;
  if (!seed_same_content(base, &found)) {
    if (!local_change_wins(p, path)) {
      add_conflict(p, path, "removed");
      return 1;
    }
    seed_manifest_add_copy(&p->plan->overrides, &found);
  }

  seed_manifest_add_copy(&p->plan->displaced, &found);
  return 0;
}

static bool is_syncable(const struct seed_entry *entry) {
  return entry && (entry->type == SEED_FILE || entry->type == SEED_DIRECTORY || entry->type == SEED_LINK);
}

/* Owners and modes differ between checkouts, and must not cost the application its access. */
static void keep_access(struct planner *p, const struct seed_entry *base, struct seed_entry *entry) {
  if (p->merge->restore || base->type != entry->type || same_attributes(base, entry) || uses_local(p, entry->path))
    return;

  const struct seed_entry local = *entry;
  if (!p->merge->applies_owners && !same_owner(base, entry)) {
    entry->uid = base->uid;
    entry->gid = base->gid;

    /* The local mode was meant for the local owner. */
    entry->mode |= base->mode & (local.mode & 0111 ? 0555 : 0444);
    if (!(local.mode & 0002))
      entry->mode &= base->mode | ~0020u;
  }
  entry->mode |= entry->type == SEED_DIRECTORY ? base->mode : base->mode & 0222;

  if (!p->plan->keeps_access && !same_attributes(&local, entry))
    p->plan->keeps_access = entry->path;
}

/* Returns the entry as it is deployed, valid until the next addition to the new base. */
static const struct seed_entry *add_to_base(struct planner *p, const struct seed_entry *base, const struct seed_entry *wanted) {
  struct seed_entry *entry = seed_manifest_add(&p->plan->base, wanted);
  entry->flags &= SEED_ORPHAN | SEED_ADOPTED;

  if (base) {
    entry->flags |= base->flags & SEED_ADOPTED;
    keep_access(p, base, entry);
  } else if (!p->merge->volume_is_empty && seed_volume_has(p->merge->top, entry->path)) {
    entry->flags |= SEED_ADOPTED;
  }
  return entry;
}

static int plan_path(struct planner *p, const struct seed_entry *base, const struct seed_entry *wanted, const struct seed_entry *override) {
  if (is_syncable(wanted))
    wanted = add_to_base(p, base, wanted);

  const struct seed_entry *target = override ? override : wanted;
  if (is_syncable(target))
    return plan_present(p, base, target);
  if (!base)
    return 0;

  if (!is_syncable(wanted) && ((wanted && wanted->type == SEED_UNREADABLE) || type_above(p->merge->wanted, base->path) == SEED_UNREADABLE)) {
    seed_manifest_add(&p->plan->base, base);
    return 0;
  }

  int stays = plan_orphan(p, base);
  if (stays > 0 && !is_syncable(wanted))
    seed_manifest_add(&p->plan->base, base)->flags |= SEED_ORPHAN;
  return stays < 0 ? -1 : 0;
}

struct cursor {
  const struct seed_manifest *manifest; /* may be NULL */
  size_t at;
};

static const struct seed_entry *peek(const struct cursor *cursor) {
  return cursor->manifest && cursor->at < cursor->manifest->count ? &cursor->manifest->entries[cursor->at] : NULL;
}

static const char *earlier_path(const struct cursor *cursor, const char *path) {
  const struct seed_entry *entry = peek(cursor);
  return entry && (!path || strcmp(entry->path, path) < 0) ? entry->path : path;
}

static const struct seed_entry *take(struct cursor *cursor, const char *path) {
  const struct seed_entry *entry = peek(cursor);
  if (!entry || strcmp(entry->path, path) != 0)
    return NULL;

  cursor->at++;
  return entry;
}

int seed_merge_plan(const struct seed_merge *merge, struct seed_plan *plan, struct err *err) {
  struct planner planner = {merge, plan, err};
  struct cursor base = {merge->base, 0}, wanted = {merge->wanted, 0}, restore = {merge->restore, 0};

  for (const char *path; (path = earlier_path(&base, earlier_path(&wanted, earlier_path(&restore, NULL))));)
    if (plan_path(&planner, take(&base, path), take(&wanted, path), take(&restore, path)) < 0)
      return -1;

  seed_manifest_sort(&plan->displaced);
  seed_manifest_sort(&plan->overrides);
  seed_manifest_sort(&plan->conflicts);
  return 0;
}
