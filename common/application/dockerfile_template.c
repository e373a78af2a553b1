#include "common/application/dockerfile_template.h"

#include <assert.h>
#include <string.h>

#include "common/json.h"
#include "common/string_match.h"

static const char *value_of(const json_t *values, const char *name) {
  return json_as_text(json_object_getn(values, name, strcspn(name, "}")));
}

static void render_line(const char *line, const char *end, const json_t *values, struct buf *to) {
  size_t start = to->len;
  bool blank = line == end;

  for (const char *tag; (tag = memmem(line, (size_t)(end - line), "{{", 2));) {
    buf_add(to, line, (size_t)(tag - line));
    buf_add_str(to, value_of(values, tag + 2));
    line = tag + strcspn(tag, "}") + 2;
    assert(line <= end);
  }
  buf_add(to, line, (size_t)(end - line));

  if (blank || to->len > start)
    buf_add_byte(to, '\n');
}

void dockerfile_template_render(const char *template, const json_t *values, struct buf *to) {
  unsigned depth = 0, hidden_from = 0; /* the depth of the outermost hidden section, or 0 */

  for (const char *line = template, *end; (end = strchr(line, '\n')); line = end + 1) {
    if (starts_with(line, "{{#") || starts_with(line, "{{^")) {
      bool has_value = *value_of(values, line + 3) != '\0';
      depth++;
      if (!hidden_from && has_value != (line[2] == '#'))
        hidden_from = depth;
    } else if (starts_with(line, "{{/")) {
      assert(depth > 0);
      if (hidden_from == depth)
        hidden_from = 0;
      depth--;
    } else if (!hidden_from) {
      render_line(line, end, values, to);
    }
  }
  assert(depth == 0);
}
