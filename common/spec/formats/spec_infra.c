/* The infra directory: cluster.toml, services/PROJECT/service.toml, and the files that mounts ship. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/spec/formats/read_file.h"
#include "common/spec/ids.h"
#include "common/spec/rules/spec_wasm.h"
#include "common/spec/spec_set.h"

#define TOML_MAX (1u << 20)
#define FILES_PER_MOUNT 1000
#define DIR_DEPTH 16
#define FILES_TOO_LARGE "with it, the files of all mounts are larger than %d MiB"
#define PATH_LEN 4096

struct infra {
  int dir_fd;
  struct spec_set *set;
  size_t bytes; /* of all files so far */
  const char *environment;
  size_t layers; /* files of the environment */
};

/* ---- files of mounts ---- */

struct walk {
  struct spec_reader *r;
  const struct toml_value *at;
  ProtobufCMessage *mount;
  size_t count;
};

static int add_template_secret(void *arg, const char *name, bool file) {
  struct walk *w = arg;
  const Model__Mount *mount = (const Model__Mount *)w->mount;
  (void)file;
  if (!names_contain(mount->template_secrets, mount->n_template_secrets, name))
    spec_repeated_add(w->mount, "template_secrets", xstrdup(name));
  return 0;
}

/* Takes `data`. path: below the mount's target. */
static int store_file(struct walk *w, const char *path, uint8_t *data, size_t len, uint32_t mode) {
  struct infra *in = w->r->collect_arg;
  size_t before = in->set->file_count;
  const Model__Mount *mount = (const Model__Mount *)w->mount;
  if (mount->template_ && *path)
    spec_fault(w->r, w->at, "`template` is for one file, and this is a folder");
  else if (mount->template_)
    spec_template_secrets((const char *)data, len, add_template_secret, w);
  spec_mount_add_file(in->set, (Model__Mount *)w->mount, path, data, len, mode);
  if (in->set->file_count > before)
    in->bytes += len;
  if (in->bytes > SPEC_FILES_MAX) {
    spec_fault(w->r, w->at, FILES_TOO_LARGE, SPEC_FILES_MAX >> 20);
    return -1;
  }
  return 0;
}

static int add_file(struct walk *w, int fd, const char *path, const struct stat *st) {
  struct buf content = BUF_INIT(SPEC_FILE_MAX);
  struct err err;
  if (++w->count > FILES_PER_MOUNT) {
    spec_fault(w->r, w->at, "more than %d files", FILES_PER_MOUNT);
    return -1;
  }
  if (spec_read_fd(fd, path, &content, &err) < 0) {
    spec_fault(w->r, w->at, "%s", err.msg);
    buf_free(&content);
    return 0;
  }
  size_t len = content.len;
  uint8_t *data = len ? buf_take(&content, NULL) : xcalloc(1, 1);
  buf_free(&content);
  /* Like git, which carries only this bit from one checkout to the next: else each would be another revision. */
  return store_file(w, path, data, len, st->st_mode & 0100 ? 0755 : 0644);
}

/* Of a WebAssembly module, which may be larger than a stored file. */
static void add_parts(struct walk *w, int fd) {
  struct infra *in = w->r->collect_arg;
  Model__Mount *mount = (Model__Mount *)w->mount;
  struct buf content = BUF_INIT(SPEC_WASM_MODULE_MAX);
  struct err err;
  const char *wrong = spec_read_fd(fd, mount->source, &content, &err) == 0 ? spec_wasm_check(content.data, content.len)
                      : err.code == ERR_TOO_LARGE                          ? SPEC_WASM_TOO_LARGE
                                                                           : err.msg;
  if (wrong)
    spec_fault(w->r, w->at, "%s", wrong);
  else
    spec_wasm_add_parts(in->set, mount, content.data, content.len);
  buf_free(&content);
}

static int by_name(const void *a, const void *b) {
  return strcmp(*(char *const *)a, *(char *const *)b);
}

static void free_names(char **names, size_t count) {
  for (size_t i = 0; i < count; i++)
    free(names[i]);
  free(names);
}

/* Names in a directory but . and .., sorted. Takes fd. -1: errno. */
static int list_dir(int fd, char ***ret, size_t *ret_count) {
  DIR *dir = fdopendir(fd);
  char **names = NULL;
  size_t count = 0, size = 0;
  if (!dir) {
    close(fd);
    return -1;
  }
  for (struct dirent *e; (errno = 0, e = readdir(dir));)
    if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
      ARRAY_PUSH(names, count, size) = xstrdup(e->d_name);
  int saved = errno;
  closedir(dir);
  if (saved) {
    free_names(names, count);
    errno = saved;
    return -1;
  }
  if (count)
    qsort(names, count, sizeof *names, by_name);
  *ret = names;
  *ret_count = count;
  return 0;
}

/* O_NOFOLLOW at every step: a link in an infra directory that others push to must not ship this machine's files. */
static int open_part(int dir_fd, const char *name) {
  return openat(dir_fd, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC | O_NONBLOCK);
}

static void open_fault(struct walk *w, const char *path) {
  if (errno == ELOOP)
    spec_fault(w->r, w->at, "%s is a symbolic link: links are not shipped", path);
  else
    spec_fault(w->r, w->at, "%s: %s", path, strerror(errno));
}

static int walk(struct walk *w, int fd, const char *below, unsigned depth) { /* takes fd */
  char **names;
  size_t count;
  if (depth > DIR_DEPTH) {
    spec_fault(w->r, w->at, "%s: directories nest deeper than %d", below, DIR_DEPTH);
    close(fd);
    return -1;
  }
  int dir_fd = dup(fd);
  if (dir_fd < 0 || list_dir(fd, &names, &count) < 0) {
    spec_fault(w->r, w->at, "%s: %s", below, strerror(errno));
    if (dir_fd < 0)
      close(fd);
    else
      close(dir_fd);
    return -1;
  }
  int rc = 0;
  for (size_t i = 0; i < count && rc == 0; i++) {
    char path[PATH_LEN];
    struct stat st;
    if ((size_t)snprintf(path, sizeof path, "%s%s%s", below, *below ? "/" : "", names[i]) >= sizeof path) {
      spec_fault(w->r, w->at, "%s: a path that is too long", below);
      break;
    }
    int sub = open_part(dir_fd, names[i]);
    if (sub < 0 || fstat(sub, &st) < 0) {
      open_fault(w, path);
      if (sub >= 0)
        close(sub);
    } else if (S_ISDIR(st.st_mode)) {
      rc = walk(w, sub, path, depth + 1);
    } else if (S_ISREG(st.st_mode)) {
      rc = add_file(w, sub, path, &st);
      close(sub);
    } else {
      spec_fault(w->r, w->at, "%s is neither a file nor a directory", path);
      close(sub);
    }
  }
  free_names(names, count);
  close(dir_fd);
  return rc;
}

/* "./a/../b" → "b"; the reader has seen to it that it stays inside. */
static bool normalise(const char *source, char out[PATH_LEN]) {
  size_t len = 0;
  for (const char *s = source; *s; s += strspn(s, "/")) {
    size_t n = strcspn(s, "/");
    if (n == 2 && s[0] == '.' && s[1] == '.') {
      while (len && out[len - 1] != '/')
        len--;
      len -= len > 0;
    } else if (!(n == 1 && s[0] == '.')) {
      if (len + n + 2 > PATH_LEN)
        return false;
      if (len)
        out[len++] = '/';
      memcpy(out + len, s, n);
      len += n;
    }
    s += n;
  }
  out[len] = 0;
  return true;
}

/* Opens a normalised path, which it changes, without following links. -1: errno. */
static int open_below(const struct infra *in, char path[PATH_LEN]) {
  int fd = dup(in->dir_fd);
  for (char *part = path, *slash; fd >= 0 && part; part = slash) {
    if ((slash = strchr(part, '/')))
      *slash++ = 0;
    int next = open_part(fd, part);
    int saved = errno;
    close(fd);
    errno = saved;
    fd = next;
  }
  return fd;
}

static void collect(struct spec_reader *r, const struct toml_value *at, ProtobufCMessage *msg) {
  struct infra *in = r->collect_arg;
  Model__Mount *mount = (Model__Mount *)msg;
  const struct toml_value *source = toml_get(at, "source");
  struct walk w = {.r = r, .at = source ? source : at, .mount = msg};
  if (mount->source[0] == '/')
    return;
  if (mount->n_files) { /* the list is ours to make */
    spec_fault(r, at, "`files` is filled in by orcactl, not written by hand");
    return;
  }
  char path[PATH_LEN];
  if (!normalise(mount->source, path)) {
    spec_fault(r, w.at, "a path that is too long");
    return;
  }
  if (!*path) {
    spec_fault(r, w.at, "the whole infra directory cannot be mounted: name a part of it");
    return;
  }
  int fd = open_below(in, path);
  struct stat st;
  if (fd < 0 || fstat(fd, &st) < 0) {
    if (errno == ELOOP)
      spec_fault(r, w.at, "%s leads over a symbolic link: links are not shipped", mount->source);
    else
      spec_fault(r, w.at, "%s: %s", mount->source, strerror(errno));
  } else if (S_ISDIR(st.st_mode)) {
    walk(&w, fd, "", 0);
    return;
  } else if (S_ISREG(st.st_mode) && strcmp(mount->target, SPEC_WASM_TARGET) == 0) {
    add_parts(&w, fd);
  } else if (S_ISREG(st.st_mode)) {
    add_file(&w, fd, "", &st);
  } else {
    spec_fault(r, w.at, "%s is neither a file nor a directory", mount->source);
  }
  if (fd >= 0)
    close(fd);
}

static int load_text(struct spec_reader *r, const char *written, struct buf *to, struct err *err) {
  const struct infra *in = r->collect_arg;
  char path[PATH_LEN];
  if (written[0] == '/' || strstr(written, "..") || !normalise(written, path) || !*path)
    return err_set(err, ERR_INVALID, "must be a path in the infra directory, like ./services/shop/down.html");
  int fd = open_below(in, path);
  if (fd < 0)
    return errno == ELOOP ? err_set(err, ERR_INVALID, "leads over a symbolic link") : err_errno(err, errno, "can't be read");
  int rc = spec_read_fd(fd, "it", to, err);
  close(fd);
  return rc;
}

/* ---- the directory ---- */

/* service.ENVIRONMENT.toml of the project. 1: there is none; -1: it can't be read, which is a fault. */
static int read_layer(struct infra *in, const char *project, char path[PATH_LEN], struct buf *text, struct spec_faults *faults) {
  struct stat st;
  struct err err;
  if (!*in->environment || (size_t)snprintf(path, PATH_LEN, "services/%s/service.%s.toml", project, in->environment) >= PATH_LEN ||
      (fstatat(in->dir_fd, path, &st, 0) < 0 && errno == ENOENT))
    return 1;
  in->layers++;
  if (spec_read_file(in->dir_fd, path, text, &err) == 0)
    return 0;
  spec_fault_add(faults, "", 0, 0, "", "%s", err.msg); /* which names the file */
  return -1;
}

static void read_project(struct infra *in, const char *name, struct spec_faults *faults) {
  char path[PATH_LEN], layer_path[PATH_LEN];
  if ((size_t)snprintf(path, sizeof path, "services/%s/service.toml", name) >= sizeof path)
    return;
  struct stat st;
  if (fstatat(in->dir_fd, path, &st, 0) < 0 && (errno == ENOENT || errno == ENOTDIR))
    return; /* a folder of something else */
  struct buf text = BUF_INIT(TOML_MAX), layer_text = BUF_INIT(TOML_MAX);
  struct err err;
  if (!spec_name_valid(name)) {
    spec_fault_add(faults, path, 0, 0, "", "the folder names a project: it %s", spec_check_name(name));
  } else if (spec_read_file(in->dir_fd, path, &text, &err) < 0) {
    spec_fault_add(faults, "", 0, 0, "", "%s", err.msg); /* which names the file */
  } else {
    int has_layer = read_layer(in, name, layer_path, &layer_text, faults);
    struct spec_layer layer = {.file = layer_path, .text = buf_str(&layer_text), .len = layer_text.len};
    struct spec_reader r = {.faults = faults,
                            .file = path,
                            .project = name,
                            .collect = collect,
                            .collect_arg = in,
                            .load = load_text,
                            .layer = has_layer == 0 ? &layer : NULL};
    spec_parse_file(&r, buf_str(&text), text.len, &spec_service_file, in->set);
  }
  buf_free(&text);
  buf_free(&layer_text);
}

static void read_cluster(struct infra *in, struct spec_faults *faults) {
  struct buf text = BUF_INIT(TOML_MAX);
  struct err err;
  struct stat st;
  if (fstatat(in->dir_fd, "cluster.toml", &st, 0) < 0 && errno == ENOENT)
    return;
  if (spec_read_file(in->dir_fd, "cluster.toml", &text, &err) < 0)
    spec_fault_add(faults, "", 0, 0, "", "%s", err.msg);
  else
    spec_parse_cluster("cluster.toml", buf_str(&text), text.len, &in->set->cluster, faults);
  buf_free(&text);
}

int spec_read_infra(const char *dir, struct spec_set *ret, struct spec_faults *faults, struct err *err) {
  return spec_read_environment(dir, "", ret, faults, err);
}

int spec_read_environment(const char *dir, const char *environment, struct spec_set *ret, struct spec_faults *faults, struct err *err) {
  struct spec_set set = {0};
  struct infra in = {.set = &set, .environment = environment};
  size_t first = faults->count;
  in.dir_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (in.dir_fd < 0)
    return err_errno(err, errno, "%s", dir);
  read_cluster(&in, faults);
  int fd = openat(in.dir_fd, "services", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  int rc = 0;
  if (fd >= 0) {
    char **names = NULL;
    size_t count = 0;
    if (list_dir(fd, &names, &count) < 0)
      rc = err_errno(err, errno, "%s/services", dir);
    for (size_t i = 0; i < count; i++)
      read_project(&in, names[i], faults);
    free_names(names, count);
  } else if (errno != ENOENT) {
    rc = err_errno(err, errno, "%s/services", dir);
  }
  close(in.dir_fd);
  if (rc == 0 && *environment && !spec_name_valid(environment))
    rc = err_set(err, ERR_INVALID, "an environment's name %s", spec_check_name(environment));
  else if (rc == 0 && *environment && !in.layers) /* a misspelled name would deploy the files as they are */
    rc = err_set(err, ERR_NOT_FOUND, "no project has a file services/PROJECT/service.%s.toml", environment);
  if (rc == 0)
    spec_check_names(&set, faults);
  if (rc == 0 && faults->count > first)
    rc = spec_faults_err(faults, err);
  if (rc == 0)
    *ret = set;
  else
    spec_set_free(&set);
  return rc;
}

json_t *spec_read_encrypted(const char *dir, const struct spec_set *set, struct err *err) {
  json_t *all = allocated(json_object());
  int dir_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC), rc = dir_fd < 0 ? err_errno(err, errno, "%s", dir) : 0;
  for (size_t i = 0; rc == 0 && i < set->service_count; i++) {
    char path[PATH_LEN];
    struct stat st;
    const char *project = set->services[i]->project;
    if ((size_t)snprintf(path, sizeof path, "services/%s/" SPEC_ENCRYPTED_SECRETS, project) >= sizeof path || json_object_get(all, project) ||
        fstatat(dir_fd, path, &st, 0) < 0)
      continue;
    struct buf text = BUF_INIT(SPEC_ENCRYPTED_MAX);
    rc = spec_read_file(dir_fd, path, &text, err);
    if (rc == 0 && json_object_set_new(all, project, json_string(buf_str(&text))) < 0)
      rc = err_set(err, ERR_INVALID, "%s: encrypt it as text: `age --armor`", path);
    buf_free(&text);
  }
  if (dir_fd >= 0)
    close(dir_fd);
  if (rc == 0)
    return all;
  json_decref(all);
  return NULL;
}

char *spec_find_infra(const char *from) {
  char *path = realpath(from, NULL);
  for (;;) {
    char candidate[PATH_LEN];
    if (!path || (size_t)snprintf(candidate, sizeof candidate, "%s/cluster.toml", path) >= sizeof candidate)
      break;
    if (access(candidate, F_OK) == 0)
      return path;
    char *slash = strrchr(path, '/');
    if (!slash || !path[1])
      break;
    slash[slash == path] = 0;
  }
  free(path);
  return NULL;
}
