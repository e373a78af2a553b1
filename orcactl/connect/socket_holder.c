#include "orcactl/connect/socket_holder.h"

#include <dirent.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/doctor/processes.h"

#define CMDLINE_MAX 4096

/* Programs in containers are controlled by the container's user. */
static bool forwards_to_containers(const char *program) {
  static const char *const names[] = {"docker-proxy", "rootlessport", "rootlesskit", "slirp4netns", "pasta", "pasta.avx2"};
  for (size_t i = 0; i < sizeof names / sizeof *names; i++)
    if (strcmp(program, names[i]) == 0)
      return true;
  return false;
}

/* Whether the process is in a container: containers have their own PID namespace. */
static bool is_in_container(int process) {
  struct stat theirs, ours;
  return fstatat(process, "ns/pid", &theirs, 0) == 0 && stat("/proc/self/ns/pid", &ours) == 0 && theirs.st_ino != ours.st_ino;
}

/* Searches all processes, or only those with the given name. */
static enum socket_holder scan_process(const char *only, const unsigned long *inodes, size_t count, char program[16]) {
  DIR *proc = opendir("/proc");
  bool held = false, hidden = !proc, of_container = false;
  for (int process; proc && !of_container && (process = process_next(proc)) >= 0; close(process)) {
    char name[16];
    process_program(process, name);
    int has = only && strcmp(name, only) != 0 ? 0 : process_holds(process, inodes, count);
    hidden |= has < 0;
    if (has <= 0)
      continue;
    memcpy(program, name, sizeof name);
    held = true;
    of_container = forwards_to_containers(name) || is_in_container(process);
  }
  if (proc)
    closedir(proc);
  return of_container ? SOCKET_OF_CONTAINER : held ? SOCKET_HELD : hidden ? SOCKET_HIDDEN : SOCKET_GONE;
}

enum socket_holder socket_holder(const unsigned long *inodes, size_t count, char program[16]) {
  enum socket_holder usual = scan_process("orca-apiserver", inodes, count,
                                          program); /* check the usual owner first: reading the descriptors of all processes takes tens of ms */
  return usual == SOCKET_HELD ? usual : scan_process(NULL, inodes, count, program);
}

bool socket_is_published(unsigned port) {
  DIR *proc = opendir("/proc");
  char program[16], line[CMDLINE_MAX];
  bool found = false;
  for (int process; proc && !found && (process = process_next(proc)) >= 0; close(process)) {
    process_program(process, program);
    size_t len = forwards_to_containers(program) ? process_read(process, "cmdline", line, sizeof line) : 0;
    for (const char *word = line, *end = line + len; word < end; word += strlen(word) + 1) /* "-host-port", "8080" */
      found |= strcmp(word, "-host-port") == 0 && word + 11 < end && strtoul(word + 11, NULL, 10) == port;
  }
  if (proc)
    closedir(proc);
  return found;
}

bool socket_has_root_apiserver(void) {
  DIR *proc = opendir("/proc");
  char program[16];
  bool found = false;
  for (int process; proc && !found && (process = process_next(proc)) >= 0; close(process)) {
    struct stat st;
    process_program(process, program);
    found = strcmp(program, "orca-apiserver") == 0 && fstat(process, &st) == 0 && st.st_uid == 0;
  }
  if (proc)
    closedir(proc);
  return found;
}
