#include "common/doctor/probe.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <sys/timex.h>
#include <time.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/doctor/processes.h"
#include "common/file.h"

#define TEXT_MAX ((size_t)4 << 20) /* /proc/net/tcp of a busy node */

/* The file as text; the caller frees. NULL: it can't be read. */
static char *read_text(const char *path) {
  struct buf text = BUF_INIT(TEXT_MAX);
  int rc = file_read(path, 0, &text, NULL);
  char *copy = rc == 0 || text.len ? xstrdup(buf_str(&text)) : NULL; /* of a longer file, its start */
  buf_free(&text);
  return copy;
}

void doctor_read_clock(struct doctor_clock *ret) {
  struct timex tx = {0};
  int state = adjtimex(&tx); /* reads only: modes is 0 */
  /* A unit with ProtectClock= may not even ask the kernel; systemd's own time client leaves a mark. */
  if (state < 0) {
    *ret = (struct doctor_clock){.known = access("/run/systemd/timesync/synchronized", F_OK) == 0, .synchronised = true};
    return;
  }
  *ret = (struct doctor_clock){.known = true, .synchronised = state != TIME_ERROR && !(tx.status & STA_UNSYNC), .error_us = tx.esterror};
}

/* Is the file system itself read-only? A daemon's own view is, by its unit, wherever it has nothing to write; so it is asked of the device's mounts:
 * "36 35 98:0 / /mnt ro,noatime master:1 - ext4 /dev/sda1 rw,errors=remount-ro", of which the last field tells. */
static bool went_read_only(const char *path, bool otherwise) {
  struct stat st;
  char device[32], *text = read_text("/proc/self/mountinfo"), *rest = text;
  bool found = otherwise;
  if (text && stat(path, &st) == 0) {
    snprintf(device, sizeof device, " %u:%u ", major(st.st_dev), minor(st.st_dev));
    for (char *line; (line = strsep(&rest, "\n"));) {
      char *at = strstr(line, device), *options = at ? strstr(at, " - ") : NULL;
      for (int i = 0; options && i < 3; i++)
        options = strchr(options + 1, ' ');
      if (!options)
        continue;
      found = strncmp(options, " ro", 3) == 0;
      break;
    }
  }
  free(text);
  return found;
}

void doctor_read_disk(const char *path, struct doctor_disk *ret) {
  struct statvfs fs;
  *ret = (struct doctor_disk){.path = path};
  if (statvfs(path, &fs) < 0) {
    ret->error = errno;
    return;
  }
  /* As one who is not root sees it: what is reserved is not free. */
  uint64_t reserved = fs.f_bfree - fs.f_bavail;
  ret->bytes = (fs.f_blocks - reserved) * fs.f_frsize;
  ret->bytes_free = fs.f_bavail * fs.f_frsize;
  ret->files = fs.f_files;
  ret->files_free = fs.f_favail;
  ret->read_only = (fs.f_flag & ST_RDONLY) && went_read_only(path, true);
}

static void doctor_read_key(const char *path, struct doctor_key *ret) {
  struct stat st;
  *ret = (struct doctor_key){.path = path};
  if (lstat(path, &st) < 0) {
    ret->error = errno;
    return;
  }
  ret->mode = st.st_mode;
  ret->owner = st.st_uid;
  ret->is_file = S_ISREG(st.st_mode);
}

void doctor_probe_files(struct doctor_report *r, const char *who) {
  struct rlimit limit;
  if (getrlimit(RLIMIT_NOFILE, &limit) == 0)
    doctor_check_files(r, who, limit.rlim_cur, limit.rlim_max);
}

void doctor_probe_cgroup(struct doctor_report *r) {
  unsigned version = access("/sys/fs/cgroup/cgroup.controllers", F_OK) == 0 ? 2 : 1;
  char *text = read_text(version == 2 ? "/sys/fs/cgroup/cgroup.controllers" : "/proc/cgroups");
  doctor_check_cgroup(r, version, text ? text : "");
  free(text);
}

void doctor_probe_forward(struct doctor_report *r) {
  char *text = read_text("/proc/sys/net/ipv4/ip_forward");
  doctor_check_forward(r, text != NULL, text && *text == '1');
  free(text);
}

/* Returns the listening sockets, which the caller frees; NULL: they could not be read. */
static struct doctor_socket *read_sockets(size_t *count) {
  char *v4 = read_text("/proc/net/tcp"), *v6 = read_text("/proc/net/tcp6");
  struct doctor_socket *list = v4 ? xcalloc(DOCTOR_SOCKETS, sizeof *list) : NULL;
  *count = list ? doctor_parse_sockets(v4, false, list, DOCTOR_SOCKETS) : 0;
  if (list && v6)
    *count += doctor_parse_sockets(v6, true, list + *count, DOCTOR_SOCKETS - *count);
  free(v4);
  free(v6);
  return list;
}

void doctor_probe_sockets(struct doctor_report *r, const struct doctor_port *ports, size_t count) {
  size_t found;
  struct doctor_socket *list = read_sockets(&found);
  doctor_check_sockets(r, list, found, ports, count, list != NULL);
  if (list)
    doctor_check_outside(r, list, found, ports, count);
  free(list);
}

/* ---- who listens ---- */

static bool is_of_node(const struct doctor_socket *s, const char *node_address) {
  static const uint8_t any[16];
  struct in_addr own;
  if (inet_pton(AF_INET, node_address, &own) != 1 || (ntohl(own.s_addr) >> 24) != 127)
    return true;
  return memcmp(s->address, any, sizeof any) == 0 || (!s->v6 && memcmp(s->address, &own, sizeof own) == 0);
}

static bool is_known_server(const char *program) {
  static const char *const names[] = {"nginx", "apache2", "httpd", "caddy", "haproxy", "traefik", "lighttpd", "envoy", "varnishd", "docker-proxy"};
  for (size_t i = 0; i < sizeof names / sizeof *names; i++)
    if (strcmp(program, names[i]) == 0)
      return true;
  return false;
}

/* Only root sees the sockets of other users' processes. Else a server that the socket's user runs is the best guess. */
static void find_program(const struct doctor_socket *s, struct doctor_holder *ret) {
  DIR *proc = opendir("/proc");
  for (int process; proc && (!*ret->program || ret->guessed) && (process = process_next(proc)) >= 0; close(process)) {
    char program[sizeof ret->program];
    struct stat st;
    process_program(process, program);
    int holds = s->inode ? process_holds(process, &s->inode, 1) : -1;
    bool guess = holds < 0 && is_known_server(program) && fstat(process, &st) == 0 && st.st_uid == s->user;
    if (holds <= 0 && !guess)
      continue;
    if (strcmp(program, "systemd") == 0) /* it keeps copies of the proxy's sockets */
      continue;
    memcpy(ret->program, program, sizeof program);
    ret->guessed = guess;
  }
  if (proc)
    closedir(proc);
}

void doctor_read_holder(const char *node_address, uint16_t port, struct doctor_holder *ret) {
  size_t count;
  struct doctor_socket *list = read_sockets(&count);
  *ret = (struct doctor_holder){0};
  for (size_t i = 0; i < count && !ret->found; i++) {
    if (list[i].port != port || !is_of_node(&list[i], node_address))
      continue;
    const struct passwd *user = getpwuid(list[i].user);
    ret->found = true;
    if (user)
      snprintf(ret->user, sizeof ret->user, "%s", user->pw_name);
    else
      snprintf(ret->user, sizeof ret->user, "%u", (unsigned)list[i].user);
    if (strcmp(ret->user, "orca-proxy") != 0)
      find_program(&list[i], ret);
  }
  free(list);
}

void doctor_probe_keys(struct doctor_report *r, const char *key_dir, const char *const *names, size_t count) {
  char path[PATH_MAX];
  for (size_t i = 0; i < count; i++) {
    struct doctor_key key;
    if (snprintf(path, sizeof path, "%s/%s", key_dir, names[i]) >= (int)sizeof path)
      continue;
    doctor_read_key(path, &key);
    /* Each belongs to its daemon's user; whose this process is only root can judge. */
    doctor_check_key(r, &key, 0);
  }
}
