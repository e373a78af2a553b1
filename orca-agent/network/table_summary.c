#include "orca-agent/network/table_summary.h"

#include <string.h>

#include "common/string_match.h"

static bool is_rule(const char *line) {
  return starts_with(line, "add rule ") || (starts_with(line, "    ") && !starts_with(line, "    type "));
}

struct table_summary table_summary_of(const char *commands) {
  struct table_summary summary = {0};

  for (const char *line = commands; *line; line += strspn(line, "\n")) {
    summary.rules += is_rule(line);
    summary.elements += starts_with(line, "add element ");
    line += strcspn(line, "\n");
  }
  return summary;
}

bool table_summary_matches(const struct table_summary *expected, const struct table_summary *found) {
  if (expected->checksum && expected->checksum != found->checksum)
    return false;

  return expected->rules == found->rules && expected->elements == found->elements;
}
