#include "common/spec/formats/mount_files.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/seed/seed_manifest.h"
#include "common/spec/formats/folder_listing.h"
#include "common/spec/formats/seed_privacy.h"
#include "common/spec/ids.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/rules/spec_wasm.h"

#define FILE_MAX ((size_t)SPEC_FILE_PARTS_MAX * SPEC_FILE_MAX)
#define PARTS_MAX ((size_t)1 << 30) /* bytes of all large files, which are held in memory */
#define STORED_MAX 9000             /* a transaction of the store has a condition for each file */
#define USE_SEED "use a volume with `seed` in [[service.volumes]] instead"

/* The list of files of one mount or seed. */
struct walk {
  struct spec_reader *r;
  struct mount_files *files;
  const struct toml_value *at;
  ProtobufCMessage *owner;
  const char *field;
  const char *remedy; /* beyond a limit */
  bool is_seed, with_owners;
};

static int add_template_secret(void *arg, const char *name, bool file) {
  Model__Mount *mount = arg;
  (void)file;
  if (!names_contain(mount->template_secrets, mount->n_template_secrets, name))
    spec_repeated_add(&mount->base, "template_secrets", xstrdup(name));
  return 0;
}

static void add_entry(struct walk *w, Model__MountFile *entry, const struct file_facts *facts) {
  if (w->with_owners) {
    assert(facts); /* only seeds have owners, and their walk knows the top */
    PB_SET(entry, uid, facts->uid);
    PB_SET(entry, gid, facts->gid);
  }
  spec_repeated_add(w->owner, w->field, entry);
}

/* Without owners it is as in git, which carries only one bit from one checkout to the next: else each would be another revision. */
static uint32_t mode_of(const struct walk *w, const struct file_facts *facts) {
  return w->with_owners ? facts->mode : facts->kind == FILE_KIND_FOLDER || facts->mode & 0100 ? 0755 : 0644;
}

/* A folder, or a link, which belongs to the owner of the top. */
static void add_without_content(struct walk *w, const struct listed_file *file, const struct file_facts *top) {
  Model__MountFile *entry = pb_new(&model__mount_file__descriptor);
  entry->path = *file->below ? xstrdup(file->below) : NULL;
  entry->link = xstrdup(file->link);
  if (!file->link) {
    PB_SET(entry, folder, true);
    PB_SET(entry, mode, mode_of(w, &file->facts));
  }
  add_entry(w, entry, file->link ? top : &file->facts);
}

/* -1: a limit is reached, so the rest is not read. */
static int store_file(struct walk *w, const struct listed_file *file, struct buf *content) {
  struct mount_files *files = w->files;
  for (size_t at = 0; at < content->len || !at; at += SPEC_FILE_MAX) {
    size_t len = content->len - at < SPEC_FILE_MAX ? content->len - at : SPEC_FILE_MAX, before = files->set->file_count;
    Model__MountFile *entry = spec_set_store(files->set, file->below, xmemdup(buf_str(content) + at, len), len, mode_of(w, &file->facts));
    if (at)
      PB_SET(entry, part, (uint32_t)(at / SPEC_FILE_MAX));
    add_entry(w, entry, &file->facts);
    if (files->set->file_count > before)
      *(content->len > SPEC_FILE_MAX ? &files->part_bytes : &files->bytes) += len;
  }
  if (files->bytes > SPEC_DEPLOY_FILES_MAX || files->part_bytes > PARTS_MAX)
    spec_fault(w->r, w->at, "mounted files exceed the total limit of %zu MiB: %s",
               (files->part_bytes > PARTS_MAX ? PARTS_MAX : SPEC_DEPLOY_FILES_MAX) >> 20, w->remedy);
  else if (files->set->file_count > STORED_MAX)
    spec_fault(w->r, w->at, "mounts exceed the total limit of %d distinct files: %s", STORED_MAX, w->remedy);
  else
    return 0;
  return -1;
}

static void note_template(struct walk *w, const struct listed_file *file, struct buf *content) {
  Model__Mount *mount = (Model__Mount *)w->owner;
  if (*file->below)
    spec_fault(w->r, w->at, "`template` requires a single file, not a directory");
  else if (content->len > SPEC_FILE_MAX)
    spec_fault(w->r, w->at, "`template` requires a file of at most %d MiB", SPEC_FILE_MAX >> 20);
  else
    spec_template_secrets(buf_str(content), content->len, add_template_secret, mount);
}

static int add_file(struct walk *w, const struct listed_file *file) {
  const struct file_source *source = w->files->source;
  struct buf content = BUF_INIT(FILE_MAX);
  struct err err;
  int rc = 0;
  if (file->facts.size > FILE_MAX) {
    spec_fault(w->r, w->at, "%s is larger than %d MiB: %s", file->path, SPEC_FILE_PARTS_MAX, w->remedy);
  } else if (source->read(source, file->path, &content, &err) < 0) {
    spec_fault(w->r, w->at, "%s", err.msg);
  } else {
    if (!w->is_seed && ((const Model__Mount *)w->owner)->template_)
      note_template(w, file, &content);
    rc = store_file(w, file, &content);
  }
  buf_free(&content);
  return rc;
}

static void listing_fault(struct walk *w, const struct err *err) {
  bool limit = err->code == ERR_TOO_LARGE;
  spec_fault(w->r, w->at, "%s%s%s", err->msg, limit ? ": " : "", limit ? w->remedy : "");
}

/* ---- mounts ---- */

/* Of a WebAssembly module, which may be larger than a stored file. */
static void add_parts(struct walk *w, const char *path) {
  const struct file_source *source = w->files->source;
  struct buf content = BUF_INIT(SPEC_WASM_MODULE_MAX);
  struct err err;
  const char *wrong = source->read(source, path, &content, &err) == 0 ? spec_wasm_check(content.data, content.len)
                      : err.code == ERR_TOO_LARGE                     ? SPEC_WASM_TOO_LARGE
                                                                      : err.msg;
  if (wrong)
    spec_fault(w->r, w->at, "%s", wrong);
  else
    spec_wasm_add_parts(w->files->set, (Model__Mount *)w->owner, content.data, content.len);
  buf_free(&content);
}

static bool stays_inside(const struct listed_file *file) {
  char *folder = path_join(file->below, ".."), *target = path_join(folder, file->link);
  bool inside = path_below(".", target) != NULL;
  free(folder);
  free(target);
  return inside;
}

static int add_to_mount(struct walk *w, const struct listed_file *file) {
  const Model__Mount *mount = (const Model__Mount *)w->owner;
  const char *name = *file->below ? file->below : mount->source;
  if (file->link && stays_inside(file))
    add_without_content(w, file, NULL);
  else if (file->facts.kind == FILE_KIND_REGULAR && !*file->below && strcmp(mount->target, SPEC_WASM_TARGET) == 0)
    add_parts(w, file->path);
  else if (file->facts.kind == FILE_KIND_REGULAR)
    return add_file(w, file);
  else if (file->link)
    spec_fault(w->r, w->at, "%s is a symbolic link that points outside the directory: only relative links within it are uploaded", name);
  else if (file->facts.kind == FILE_KIND_ABSENT)
    spec_fault(w->r, w->at, "%s: %s", name, strerror(ENOENT));
  else if (file->facts.kind == FILE_KIND_LINK)
    spec_fault(w->r, w->at, "the path %s contains a symbolic link: links are not uploaded", name);
  else if (file->facts.kind != FILE_KIND_FOLDER)
    spec_fault(w->r, w->at, "%s is neither a file nor a directory", name);
  return 0;
}

static void collect_mount(struct walk *w, const char *path) {
  struct folder_listing listing;
  struct err err;
  int rc = folder_listing_read(w->files->source, path, &listing, &err);
  if (rc < 0)
    listing_fault(w, &err);
  /* Folders are listed only where there is nothing else, so that mounts with files keep the hashes of their revisions. */
  bool only_folders = listing.folders == listing.count;
  for (size_t i = 0; rc == 0 && i < listing.count; i++)
    if (only_folders)
      add_without_content(w, &listing.files[i], NULL);
    else
      rc = add_to_mount(w, &listing.files[i]);
  folder_listing_free(&listing);
}

/* ---- seeds ---- */

static void record_location(struct walk *w, const char *folder) {
  struct spec_set *set = w->files->set;
  set->seeds = xreallocarray(set->seeds, set->seed_count + 1, sizeof *set->seeds);
  set->seeds[set->seed_count++] = (struct spec_seed){xstrdup(((const Model__Volume *)w->owner)->seed), xstrdup(folder)};
}

static void add_to_seed(struct walk *w, const struct folder_listing *listing) {
  int rc = 0;
  for (size_t i = 0; rc == 0 && i < listing->count; i++) {
    const struct listed_file *file = &listing->files[i];
    if (seed_path_is_reserved(file->below)) /* it came along when the folder was copied out of its volume */
      continue;
    if (file->link || file->facts.kind == FILE_KIND_FOLDER)
      add_without_content(w, file, &listing->files[0].facts);
    else
      rc = add_file(w, file);
  }
}

/* What is wrong with a folder of this machine matters only while its volume does not exist, which orcactl finds out. */
static void collect_seed(struct walk *w, const char *path) {
  const struct file_source *source = w->files->source;
  struct folder_listing listing;
  struct err err;
  char *real = source->locate ? source->locate(source, path) : NULL;
  if (real && file_source_kind(source, path) == FILE_KIND_FOLDER && seed_has_too_many_files(real)) {
    record_location(w, real);
    free(real);
    return;
  }

  int rc = folder_listing_read(source, path, &listing, &err);
  enum file_kind kind = listing.files[0].facts.kind;
  w->with_owners = real != NULL;
  if (rc == 0 && kind == FILE_KIND_ABSENT) {
    Model__MountFile *top = pb_new(&model__mount_file__descriptor);
    PB_SET(top, folder, true);
    spec_repeated_add(w->owner, w->field, top);
  } else if (rc == 0 && kind != FILE_KIND_FOLDER) {
    spec_fault(w->r, w->at, "%s is %s", path,
               kind == FILE_KIND_LINK ? "a symbolic link, which is not followed: specify its target directory"
                                      : "not a directory: use `mounts` for a single file");
  } else if (rc < 0 && (!real || (kind != FILE_KIND_FOLDER && err.sys_errno != EACCES))) {
    listing_fault(w, &err);
  } else if (!real || (rc == 0 && seed_may_be_stored(source, &listing))) {
    add_to_seed(w, &listing);
  }
  if (real)
    record_location(w, real);
  folder_listing_free(&listing);
  free(real);
}

/* ---- the reader ---- */

static void collect(struct spec_reader *r, const struct toml_value *at, ProtobufCMessage *msg) {
  bool is_seed = msg->descriptor == &model__volume__descriptor;
  const char *written = is_seed ? ((const Model__Volume *)msg)->seed : ((const Model__Mount *)msg)->source;
  const struct toml_value *value = toml_get(at, is_seed ? "seed" : "source");
  struct walk w = {.r = r,
                   .files = r->collect_arg,
                   .at = value ? value : at,
                   .owner = msg,
                   .field = is_seed ? "seed_files" : "files",
                   .remedy = is_seed ? "keep a large `seed` out of Git and API requests, and upload it from disk with `orcactl deploy`" : USE_SEED,
                   .is_seed = is_seed};
  if (!written || written[0] == '/')
    return;
  char *path = path_join(".", written);
  if (is_seed ? ((const Model__Volume *)msg)->n_seed_files : ((const Model__Mount *)msg)->n_files) /* the list is ours to make */
    spec_fault(r, at, "`%s` is generated by orcactl: remove it", w.field);
  else if (strcmp(path, ".") == 0)
    spec_fault(r, w.at, "the whole infra directory cannot be %s: specify a subdirectory", is_seed ? "a seed" : "mounted");
  else if (is_seed)
    collect_seed(&w, path);
  else
    collect_mount(&w, path);
  free(path);
}

static int load_text(struct spec_reader *r, const char *written, struct buf *to, struct err *err) {
  const struct mount_files *files = r->collect_arg;
  char *path = path_join(".", written);
  int rc = written[0] == '/' || strstr(written, "..") || strcmp(path, ".") == 0
               ? err_set(err, ERR_INVALID, "must be a path in the infra directory, like ./services/shop/down.html")
               : files->source->read(files->source, path, to, err);
  free(path);
  return rc;
}

void mount_files_attach(struct mount_files *files, struct spec_reader *r) {
  r->collect = collect;
  r->collect_arg = files;
  r->load = load_text;
}
