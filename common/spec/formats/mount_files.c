#include "common/spec/formats/mount_files.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/spec/ids.h"
#include "common/spec/rules/spec_wasm.h"

#define FILES_PER_MOUNT 1000
#define DEPTH_MAX 16

struct walk {
  struct spec_reader *r;
  struct mount_files *files;
  const struct toml_value *at;
  Model__Mount *mount;
  size_t count;
};

static int add_template_secret(void *arg, const char *name, bool file) {
  Model__Mount *mount = arg;
  (void)file;
  if (!names_contain(mount->template_secrets, mount->n_template_secrets, name))
    spec_repeated_add(&mount->base, "template_secrets", xstrdup(name));
  return 0;
}

/* Takes `data`. below: the path below the mount's target. */
static int store_file(struct walk *w, const char *below, uint8_t *data, size_t len, uint32_t mode) {
  size_t before = w->files->set->file_count;
  if (w->mount->template_ && *below)
    spec_fault(w->r, w->at, "`template` is for one file, and this is a folder");
  else if (w->mount->template_)
    spec_template_secrets((const char *)data, len, add_template_secret, w->mount);
  spec_mount_add_file(w->files->set, w->mount, below, data, len, mode);
  if (w->files->set->file_count > before)
    w->files->bytes += len;
  if (w->files->bytes > SPEC_FILES_MAX) {
    spec_fault(w->r, w->at, "with it, the files of all mounts are larger than %d MiB", SPEC_FILES_MAX >> 20);
    return -1;
  }
  return 0;
}

static int add_file(struct walk *w, const char *path, const char *below, const struct file_facts *facts) {
  const struct file_source *source = w->files->source;
  struct buf content = BUF_INIT(SPEC_FILE_MAX);
  struct err err;
  if (++w->count > FILES_PER_MOUNT) {
    spec_fault(w->r, w->at, "more than %d files", FILES_PER_MOUNT);
    return -1;
  }
  if (source->read(source, path, &content, &err) < 0) {
    spec_fault(w->r, w->at, "%s", err.msg);
    buf_free(&content);
    return 0;
  }
  size_t len = content.len;
  uint8_t *data = len ? buf_take(&content, NULL) : xcalloc(1, 1);
  buf_free(&content);
  /* Like git, which carries only this bit from one checkout to the next: else each would be another revision. */
  return store_file(w, below, data, len, facts->mode & 0100 ? 0755 : 0644);
}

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
    spec_wasm_add_parts(w->files->set, w->mount, content.data, content.len);
  buf_free(&content);
}

static int add_path(struct walk *w, const char *path, const char *below, unsigned depth);

static int add_folder(struct walk *w, const char *path, const char *below, unsigned depth) {
  const struct file_source *source = w->files->source;
  struct err err;
  char **names;
  size_t count;
  int rc = depth > DEPTH_MAX ? err_set(&err, ERR_INVALID, "%s: directories nest deeper than %d", below, DEPTH_MAX)
                             : source->list(source, path, &names, &count, &err);
  if (rc < 0) {
    spec_fault(w->r, w->at, "%s", err.msg);
    return -1;
  }
  for (size_t i = 0; i < count && rc == 0; i++) {
    char *inner = path_join(path, names[i]), *inner_below = path_join(below, names[i]);
    rc = add_path(w, inner, inner_below, depth + 1);
    free(inner);
    free(inner_below);
  }
  free_strings(names, count);
  return rc;
}

/* -1: a limit is reached, so the rest is not read. */
static int add_path(struct walk *w, const char *path, const char *below, unsigned depth) {
  const struct file_source *source = w->files->source;
  const char *name = *below ? below : w->mount->source;
  struct file_facts facts;
  struct err err;
  if (source->describe(source, path, &facts, &err) < 0)
    spec_fault(w->r, w->at, "%s", err.msg);
  else if (facts.kind == FILE_KIND_FOLDER)
    return add_folder(w, path, below, depth);
  else if (facts.kind == FILE_KIND_REGULAR && !*below && strcmp(w->mount->target, SPEC_WASM_TARGET) == 0)
    add_parts(w, path);
  else if (facts.kind == FILE_KIND_REGULAR)
    return add_file(w, path, below, &facts);
  else if (facts.kind == FILE_KIND_ABSENT)
    spec_fault(w->r, w->at, "%s: %s", name, strerror(ENOENT));
  else if (facts.kind == FILE_KIND_LINK)
    spec_fault(w->r, w->at, "%s %s a symbolic link: links are not shipped", name, *below ? "is" : "leads over");
  else
    spec_fault(w->r, w->at, "%s is neither a file nor a directory", name);
  return 0;
}

static void collect(struct spec_reader *r, const struct toml_value *at, ProtobufCMessage *msg) {
  const struct toml_value *source = toml_get(at, "source");
  struct walk w = {.r = r, .files = r->collect_arg, .at = source ? source : at, .mount = (Model__Mount *)msg};
  if (w.mount->source[0] == '/')
    return;
  if (w.mount->n_files) { /* the list is ours to make */
    spec_fault(r, at, "`files` is filled in by orcactl, not written by hand");
    return;
  }
  char *path = path_join(".", w.mount->source);
  if (strcmp(path, ".") == 0)
    spec_fault(r, w.at, "the whole infra directory cannot be mounted: name a part of it");
  else
    add_path(&w, path, "", 0);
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
