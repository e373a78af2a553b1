#include "orca-agent/volumes/mount_table.h"

#include <stdio.h>
#include <string.h>

#define DEVICE_MAX 24

/* The kernel writes a space as \040. */
static char next_letter(const char **point) {
  const char *at = *point;
  bool escaped = *at == '\\' && strspn(at + 1, "01234567") >= 3;
  *point += escaped ? 4 : 1;
  return (char)(escaped ? (at[1] - '0') * 64 + (at[2] - '0') * 8 + (at[3] - '0') : *at);
}

/* The length of the mount point if the path is at or below it, else 0. */
static size_t covered_length(const char *point, const char *path) {
  size_t len = 0;
  for (; *point && *point != ' '; len++) {
    if (!path[len] || path[len] != next_letter(&point))
      return 0;
  }
  return len == 1 || !path[len] || path[len] == '/' ? len : 0;
}

static void split_line(const char *line, const char *fields[5]) {
  fields[0] = line;
  for (size_t i = 1; i < 5; i++) {
    fields[i] = fields[i - 1] + strcspn(fields[i - 1], " \n");
    fields[i] += *fields[i] == ' ';
  }
}

/* A line begins "ID PARENT MAJOR:MINOR ROOT POINT". Of two mounts at one point the later one hides the earlier. */
static void device_of(const char *mountinfo, const char *path, char out[DEVICE_MAX]) {
  size_t longest = 1;
  out[0] = 0;
  for (const char *line = mountinfo; *line; line += strcspn(line, "\n"), line += *line != 0) {
    const char *fields[5];
    split_line(line, fields);
    size_t len = covered_length(fields[4], path);
    if (len < longest)
      continue;
    longest = len;
    snprintf(out, DEVICE_MAX, "%.*s", (int)strcspn(fields[2], " \n"), fields[2]);
  }
}

bool mount_table_is_mounted(const char *mountinfo, const char *path) {
  char root[DEVICE_MAX], own[DEVICE_MAX];
  device_of(mountinfo, "/", root);
  device_of(mountinfo, path, own);
  return strcmp(root, own) != 0;
}

static bool is_below(const char *point, const char *path) {
  for (; *path; path++)
    if (!*point || *point == ' ' || next_letter(&point) != *path)
      return false;
  return *point == '/';
}

bool mount_table_has_mount_below(const char *mountinfo, const char *path) {
  for (const char *line = mountinfo; *line; line += strcspn(line, "\n"), line += *line != 0) {
    const char *fields[5];
    split_line(line, fields);
    if (is_below(fields[4], strcmp(path, "/") == 0 ? "" : path))
      return true;
  }
  return false;
}
