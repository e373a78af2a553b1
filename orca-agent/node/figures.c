#include "orca-agent/node/figures.h"

#include <dirent.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"

#define CPUS_MAX 256u
#define MODES 8u

static FILE *open_file(const char *dir, const char *name) {
  char path[PATH_MAX];
  return snprintf(path, sizeof path, "%s/%s", dir, name) < (int)sizeof path ? fopen(path, "re") : NULL;
}

static void read_cpus(Node__NodeFigures *f, const char *proc) {
  FILE *file = open_file(proc, "stat");
  char line[1024];
  long hz = sysconf(_SC_CLK_TCK);
  uint64_t tick_ms = hz > 0 && hz <= 1000 ? 1000 / (uint64_t)hz : 10, boot = 0;
  f->cpu_ms = xcalloc((size_t)CPUS_MAX * MODES, sizeof *f->cpu_ms);
  while (file && fgets(line, sizeof line, file)) {
    uint64_t t[MODES] = {0};
    if (sscanf(line, "btime %" SCNu64, &boot) == 1)
      PB_SET(f, boot_ms, (int64_t)boot * 1000);
    if (f->n_cpu_ms >= (size_t)CPUS_MAX * MODES ||
        sscanf(line, "cpu%*[0-9] %" SCNu64 " %" SCNu64 " %" SCNu64 " %" SCNu64 " %" SCNu64 " %" SCNu64 " %" SCNu64 " %" SCNu64, &t[0], &t[1], &t[2],
               &t[3], &t[4], &t[5], &t[6], &t[7]) < 4)
      continue;
    for (size_t i = 0; i < MODES; i++)
      f->cpu_ms[f->n_cpu_ms++] = t[i] * tick_ms;
  }
  if (file)
    (void)fclose(file);
}

static void read_load(Node__NodeFigures *f, const char *proc) {
  FILE *file = open_file(proc, "loadavg");
  double load[3];
  f->load_milli = xcalloc(3, sizeof *f->load_milli);
  if (file && fscanf(file, "%lf %lf %lf", &load[0], &load[1], &load[2]) == 3)
    for (; f->n_load_milli < 3; f->n_load_milli++)
      f->load_milli[f->n_load_milli] = (uint32_t)(load[f->n_load_milli] * 1000 + 0.5);
  if (file)
    (void)fclose(file);
}

static void read_memory(Node__NodeFigures *f, const char *proc) {
  FILE *file = open_file(proc, "meminfo");
  char key[64];
  uint64_t kib;
  while (file && fscanf(file, "%63[^:]: %" SCNu64 "%*[^\n] ", key, &kib) == 2) {
    if (strcmp(key, "MemTotal") == 0)
      PB_SET(f, memory_total, kib * 1024);
    else if (strcmp(key, "MemFree") == 0)
      PB_SET(f, memory_free, kib * 1024);
    else if (strcmp(key, "MemAvailable") == 0)
      PB_SET(f, memory_available, kib * 1024);
    else if (strcmp(key, "Buffers") == 0)
      PB_SET(f, memory_buffers, kib * 1024);
    else if (strcmp(key, "Cached") == 0)
      PB_SET(f, memory_cached, kib * 1024);
    else if (strcmp(key, "SwapTotal") == 0)
      PB_SET(f, swap_total, kib * 1024);
    else if (strcmp(key, "SwapFree") == 0)
      PB_SET(f, swap_free, kib * 1024);
  }
  if (file)
    (void)fclose(file);
}

/* Allocates a message at the end of a list. NULL: the list is full. */
#define ADD(list, count, type)                                                                                                                       \
  ((count) < FIGURES_MAX ? ((list) = xreallocarray(list, (count) + 1, sizeof *(list)), (list)[(count)++] = pb_new(&type##__descriptor)) : NULL)

static bool has_device(const Node__NodeFigures *f, const char *device) {
  for (size_t i = 0; i < f->n_filesystems; i++)
    if (strcmp(f->filesystems[i]->device, device) == 0)
      return true;
  return false;
}

/* Those on devices of this machine: others may not answer. One that is mounted several times counts once. */
static void read_filesystems(Node__NodeFigures *f, const char *proc) {
  FILE *file = open_file(proc, "self/mounts");
  char device[256], mount[1024], type[64];
  while (file && fscanf(file, "%255s %1023s %63s%*[^\n] ", device, mount, type) == 3) {
    struct statvfs fs;
    if (strncmp(device, "/dev/", 5) != 0 || has_device(f, device) || statvfs(mount, &fs) < 0 || !fs.f_blocks)
      continue;
    Node__Filesystem *one = ADD(f->filesystems, f->n_filesystems, node__filesystem);
    if (!one)
      break;
    pb_make_utf8(mount);
    one->device = xstrdup(device);
    one->mount = xstrdup(mount);
    one->type = xstrdup(type);
    PB_SET(one, size, (uint64_t)fs.f_blocks * fs.f_frsize);
    PB_SET(one, free, (uint64_t)fs.f_bfree * fs.f_frsize);
    PB_SET(one, available, (uint64_t)fs.f_bavail * fs.f_frsize);
  }
  if (file)
    (void)fclose(file);
}

static bool is_disk(const char *sys, const char *device) {
  static const char *const others[] = {"loop", "ram", "zram", "fd", "sr"};
  char path[PATH_MAX];
  for (size_t i = 0; i < sizeof others / sizeof *others; i++)
    if (strncmp(device, others[i], strlen(others[i])) == 0)
      return false;
  snprintf(path, sizeof path, "%s/block/%s", sys, device); /* partitions are not there */
  return access(path, F_OK) == 0;
}

static void read_disks(Node__NodeFigures *f, const char *proc, const char *sys) {
  FILE *file = open_file(proc, "diskstats");
  char device[64];
  uint64_t reads, read_sectors, writes, written_sectors, busy_ms;
  while (file && fscanf(file, " %*u %*u %63s %" SCNu64 " %*u %" SCNu64 " %*u %" SCNu64 " %*u %" SCNu64 " %*u %*u %" SCNu64 "%*[^\n]", device, &reads,
                        &read_sectors, &writes, &written_sectors, &busy_ms) == 6) {
    Node__Disk *one = is_disk(sys, device) ? ADD(f->disks, f->n_disks, node__disk) : NULL;
    if (!one)
      continue;
    one->device = xstrdup(device);
    PB_SET(one, reads, reads);
    PB_SET(one, read_bytes, read_sectors * 512);
    PB_SET(one, writes, writes);
    PB_SET(one, written_bytes, written_sectors * 512);
    PB_SET(one, busy_ms, busy_ms);
  }
  if (file)
    (void)fclose(file);
}

/* Without the host's ends of containers' interfaces. */
static void read_networks(Node__NodeFigures *f, const char *proc) {
  FILE *file = open_file(proc, "net/dev");
  char line[512], device[64];
  while (file && fgets(line, sizeof line, file)) {
    uint64_t rx[3], tx[3];
    if (sscanf(line, " %63[^:]: %" SCNu64 " %" SCNu64 " %" SCNu64 " %*u %*u %*u %*u %*u %" SCNu64 " %" SCNu64 " %" SCNu64, device, &rx[0], &rx[1],
               &rx[2], &tx[0], &tx[1], &tx[2]) != 7 ||
        strncmp(device, "veth", 4) == 0)
      continue;
    Node__NetworkDevice *one = ADD(f->networks, f->n_networks, node__network_device);
    if (!one)
      break;
    one->device = xstrdup(device);
    PB_SET(one, rx_bytes, rx[0]);
    PB_SET(one, rx_packets, rx[1]);
    PB_SET(one, rx_errors, rx[2]);
    PB_SET(one, tx_bytes, tx[0]);
    PB_SET(one, tx_packets, tx[1]);
    PB_SET(one, tx_errors, tx[2]);
  }
  if (file)
    (void)fclose(file);
}

static void read_chip(Node__NodeFigures *f, const char *folder) {
  char name[64] = "";
  FILE *file = open_file(folder, "name");
  if (file && fscanf(file, "%63s", name) != 1)
    name[0] = 0;
  if (file)
    (void)fclose(file);
  for (unsigned sensor = 1; *name && sensor <= 16; sensor++) {
    char input[32];
    int milli;
    snprintf(input, sizeof input, "temp%u_input", sensor);
    if (!(file = open_file(folder, input)))
      continue;
    Node__Temperature *one = fscanf(file, "%d", &milli) == 1 ? ADD(f->temperatures, f->n_temperatures, node__temperature) : NULL;
    (void)fclose(file);
    if (!one)
      continue;
    one->chip = xstrdup(name);
    one->sensor = xasprintf("temp%u", sensor);
    PB_SET(one, milli, milli);
  }
}

static void read_temperatures(Node__NodeFigures *f, const char *sys) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/class/hwmon", sys);
  DIR *dir = opendir(path);
  for (struct dirent *e; dir && (e = readdir(dir));) {
    if (e->d_name[0] == '.' || snprintf(path, sizeof path, "%s/class/hwmon/%s", sys, e->d_name) >= (int)sizeof path)
      continue;
    read_chip(f, path);
  }
  if (dir)
    closedir(dir);
}

Node__NodeFigures *figures_read(const char *proc, const char *sys) {
  Node__NodeFigures *f = pb_new(&node__node_figures__descriptor);
  read_cpus(f, proc);
  read_load(f, proc);
  read_memory(f, proc);
  read_filesystems(f, proc);
  read_disks(f, proc, sys);
  read_networks(f, proc);
  read_temperatures(f, sys);
  return f;
}
