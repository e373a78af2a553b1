#include "common/packages/apt_source.h"

#include <stdio.h>
#include <string.h>

#include "common/file.h"

bool apt_source_read(char out[APT_SOURCE_MAX]) {
  ssize_t len = file_read_start(APT_SOURCE_FILE, out, APT_SOURCE_MAX);
  if (len == APT_SOURCE_MAX - 1)
    out[0] = 0;
  return *out;
}

/* Returns the text after "NAME:", or NULL. */
static const char *find_field(const char *source, const char *name) {
  size_t len = strlen(name);
  for (const char *line = source; *line; line += strspn(line, "\n")) {
    if (strncmp(line, name, len) == 0 && line[len] == ':')
      return line + len + 1;
    line += strcspn(line, "\n");
  }
  return NULL;
}

bool apt_source_field(const char *source, const char *name, char *out, size_t size) {
  const char *value = find_field(source, name);
  out[0] = 0;
  if (!value)
    return false;

  value += strspn(value, " \t");
  size_t len = strcspn(value, " \t\r\n");
  if (len < size)
    snprintf(out, size, "%.*s", (int)len, value);
  return *out;
}

void apt_source_channel(const char *source, char out[PACKAGE_CHANNEL_MAX]) {
  if (!apt_source_field(source, "Suites", out, PACKAGE_CHANNEL_MAX) || !package_channel_valid(out))
    snprintf(out, PACKAGE_CHANNEL_MAX, APT_DEFAULT_CHANNEL);
}

bool apt_source_with_channel(const char *source, const char *channel, char out[APT_SOURCE_MAX]) {
  const char *value = find_field(source, "Suites");
  if (!value)
    return snprintf(out, APT_SOURCE_MAX, "%s", source) < APT_SOURCE_MAX;
  return snprintf(out, APT_SOURCE_MAX, "%.*s %s%s", (int)(value - source), source, channel, value + strcspn(value, "\n")) < APT_SOURCE_MAX;
}

bool apt_source_installer(const char *source, char *out, size_t size) {
  char url[512], channel[PACKAGE_CHANNEL_MAX];
  out[0] = 0;
  if (!apt_source_field(source, "URIs", url, sizeof url))
    return false;

  apt_source_channel(source, channel);
  if (strcmp(channel, APT_DEFAULT_CHANNEL) == 0)
    snprintf(out, size, "%s/install.sh", url);
  else
    snprintf(out, size, "%s/install-%s.sh", url, channel);
  return true;
}
