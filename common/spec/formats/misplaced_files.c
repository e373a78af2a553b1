#include "common/spec/formats/misplaced_files.h"

#include <fcntl.h>
#include <fts.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "common/spec/formats/read_file.h"
#include "common/spec/spec_units.h"

#define DEPTH_MAX 4 /* services/PROJECT/FOLDER/FILE */
#define FILE_MAX ((size_t)1 << 20)
#define LINES_MAX 20

static bool has_suffix(const char *name, const char *suffix) {
  size_t len = strlen(name), end = strlen(suffix);
  return len > end && strcasecmp(name + len - end, suffix) == 0;
}

/* service.toml, services.toml, Service.yml, service.toml.txt, service.json */
static bool has_service_name(const char *name) {
  static const char *const endings[] = {".toml", ".yml", ".yaml", ".json", ".tml", ".toml.txt"};
  size_t stem = strcspn(name, ".");
  if ((stem != 7 && stem != 8) || strncasecmp(name, "services", stem) != 0)
    return false;
  for (size_t i = 0; i < sizeof endings / sizeof *endings; i++)
    if (strcasecmp(name + stem, endings[i]) == 0)
      return true;
  return false;
}

static bool declares_services(const char *path) {
  struct buf text = BUF_INIT(FILE_MAX);
  struct err err;
  bool found = false;
  if (spec_read_file(AT_FDCWD, path, &text, &err) == 0)
    for (const char *line = buf_str(&text); line && !found; line = strchr(line, '\n')) {
      line += strspn(line, " \t\r\n");
      found = strncmp(line, "[[service]]", 11) == 0 || strncmp(line, "[[job]]", 7) == 0;
    }
  buf_free(&text);
  return found;
}

static bool is_below(const char *path, const char *folder) {
  while (strncmp(folder, "./", 2) == 0)
    folder += 2;
  size_t len = strlen(folder);
  while (len && folder[len - 1] == '/')
    len--;
  return len && strncmp(path, folder, len) == 0 && (path[len] == '/' || !path[len]);
}

static bool is_mounted(const struct spec_set *set, const char *path) {
  const Model__Mount *mount;
  for (size_t i = 0; i < set->service_count; i++)
    for (size_t m = 0; (mount = spec_mount(set->services[i], m)); m++)
      if (is_below(path, PB_STR(mount->source)))
        return true;
  return false;
}

/* The likely project of a file such as "services/shop/api.toml". */
static void project_of(const char *path, unsigned depth, char out[64]) {
  const char *name = strrchr(path, '/'), *begin = path;
  name = name ? name + 1 : path;
  size_t len = 0;
  if (depth > 2 || (depth == 2 && has_service_name(name))) { /* its folder's name */
    for (begin = name - 1; begin > path && begin[-1] != '/'; begin--)
      len++;
  } else if (!has_service_name(name)) { /* its own */
    begin = name;
    len = strcspn(name, ".");
  }
  snprintf(out, 64, "%.*s", (int)(len < 63 ? len : 63), begin);
  if (!spec_name_valid(out) || strcmp(out, "services") == 0)
    snprintf(out, 64, "PROJECT");
}

static void add_line(const char *dir, const char *path, unsigned depth, struct buf *to) {
  char project[64], target[4096];
  project_of(path, depth, project);
  snprintf(target, sizeof target, "%s/services/%s/service.toml", dir, project);
  bool is_toml = has_suffix(path, ".toml") || has_suffix(path, ".tml") || has_suffix(path, ".toml.txt");
  const char *advice = access(target, F_OK) == 0 ? "move its services into" : is_toml ? "rename it to" : "convert it to TOML in";
  buf_printf(to, "%s is ignored: %s services/%s/service.toml\n", path, advice, project);
}

/* service.staging.toml, for deploys of that environment. */
static bool is_of_environment(const char *name) {
  char environment[64];
  size_t len = strlen(name);
  if (strncmp(name, "service.", 8) != 0 || len < 14 || len > 75 || strcmp(name + len - 5, ".toml") != 0)
    return false;
  snprintf(environment, sizeof environment, "%.*s", (int)(len - 13), name + 8);
  return spec_name_valid(environment);
}

static bool is_unread(const FTSENT *e, const char *path, const struct spec_set *set) {
  unsigned depth = (unsigned)e->fts_level;
  bool in_services = strncmp(path, "services/", 9) == 0;
  if (in_services && depth == 3 && (strcmp(e->fts_name, "service.toml") == 0 || is_of_environment(e->fts_name)))
    return false;
  bool named = has_service_name(e->fts_name) && (depth == 1 || strncasecmp(path, "service", 7) == 0);
  return (named || (has_suffix(e->fts_name, ".toml") && declares_services(e->fts_accpath))) && !is_mounted(set, path);
}

static int by_name(const FTSENT **a, const FTSENT **b) {
  return strcmp((*a)->fts_name, (*b)->fts_name);
}

size_t misplaced_files_find(const char *dir, const struct spec_set *set, struct buf *to) {
  char *const roots[] = {PB_BORROW(dir), NULL};
  FTS *walk = fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR, by_name);
  size_t count = 0;
  for (FTSENT *e; walk && (e = fts_read(walk));) {
    const char *path = e->fts_path + strlen(dir);
    path += strspn(path, "/");
    /* Outside services/, checks only one level of folders: APP/service.toml. */
    bool deep = e->fts_level >= DEPTH_MAX || (e->fts_level >= 2 && strncasecmp(path, "service", 7) != 0);
    if (e->fts_info == FTS_D && e->fts_level > 0 && (deep || e->fts_name[0] == '.'))
      fts_set(walk, e, FTS_SKIP);
    else if (e->fts_info == FTS_F && e->fts_name[0] != '.' && is_unread(e, path, set) && ++count <= LINES_MAX)
      add_line(dir, path, (unsigned)e->fts_level, to);
  }
  if (walk)
    fts_close(walk);
  if (count > LINES_MAX)
    buf_printf(to, "%zu more files are ignored\n", count - LINES_MAX);
  return count;
}
