#include "orca-agent/helpers/update/apt_error.h"

#include <stdio.h>
#include <string.h>

#include "common/text_elide.h"

/* The most specific first. apt's last line is usually generic advice, such as "maybe run apt-get update". */
static const char *const causes[] = {"No space left on device", "E: Failed to fetch ", "dpkg: error", "E: ", "error:"};

static const char *line_start(const char *output, const char *at) {
  while (at > output && at[-1] != '\n')
    at--;
  return at;
}

static const char *find_cause(const char *output) {
  for (size_t i = 0; i < sizeof causes / sizeof *causes; i++) {
    const char *found = strstr(output, causes[i]);
    if (found)
      return line_start(output, found);
  }

  const char *end = output + strlen(output);
  while (end > output && end[-1] == '\n')
    end--;
  return line_start(output, end);
}

/* gpgv reports "NO_PUBKEY ID", and sqv "Missing key FINGERPRINT, …". */
static const char *find_missing_key(const char *output) {
  const char *found = strstr(output, "NO_PUBKEY");
  return found ? found : strstr(output, "Missing key");
}

void apt_error_cause(const char *output, char out[APT_ERROR_MAX]) {
  const char *key = find_missing_key(output);
  if (key) {
    text_format_elided(out, APT_ERROR_MAX,
                       "a repository is signed with an unknown key (%.*s). If orca's signing key was replaced, rerun the installer on every node",
                       (int)strcspn(key, ",\n"), key);
    return;
  }

  const char *line = find_cause(output);
  line += strspn(line, " ");
  size_t len = strcspn(line, "\r\n");
  while (len && strchr(".: ", line[len - 1]))
    len--;
  text_format_elided(out, APT_ERROR_MAX, "%.*s", (int)len, line);
}
