#include "orca-agent/forward/whole_lines.h"

#include "common/bus/pb.h"

static void pass_range(Node__LogLine **lines, size_t count, whole_lines_fn *pass, void *arg) {
  Node__LogChunk chunk = NODE__LOG_CHUNK__INIT;
  chunk.lines = lines;
  chunk.n_lines = count;
  if (count)
    pass(arg, &chunk);
}

static void pass_joined(struct whole_lines *w, bool err, whole_lines_fn *pass, void *arg) {
  struct line_joiner *j = &w->unfinished[err];
  Node__LogLine line = NODE__LOG_LINE__INIT, *lines[] = {&line};
  PB_SET(&line, ns, j->ns);
  PB_SET(&line, err, err);
  PB_SET(&line, text, ((ProtobufCBinaryData){.len = j->text.len, .data = j->text.data}));
  pass_range(lines, j->ns && j->text.len ? 1 : 0, pass, arg);
  line_joiner_clear(j);
}

bool whole_lines_waiting(const struct whole_lines *w) {
  return w->unfinished[0].ns || w->unfinished[1].ns;
}

void whole_lines_add(struct whole_lines *w, const Node__LogChunk *chunk, whole_lines_fn *pass, void *arg) {
  size_t first = 0; /* of the whole lines that were not passed on yet */
  for (size_t i = 0; i < chunk->n_lines; i++) {
    const Node__LogLine *line = chunk->lines[i];
    bool err = PB_GET(line, err, false), partial = PB_GET(line, partial, false);
    struct line_joiner *j = &w->unfinished[err];
    if (partial || j->ns) {
      pass_range(chunk->lines + first, i - first, pass, arg);
      first = i;
      if (line_joiner_must_end(j, line->ns, line->text.len))
        pass_joined(w, err, pass, arg);
    }
    if (partial || j->ns) {
      first = i + 1;
      line_joiner_add(j, line->ns, line->text.data, line->text.len);
      if (!partial)
        pass_joined(w, err, pass, arg);
    }
    log_mark_seen(&w->read, err, line->ns);
    if (!whole_lines_waiting(w))
      w->passed = w->read;
  }
  pass_range(chunk->lines + first, chunk->n_lines - first, pass, arg);
}

void whole_lines_flush(struct whole_lines *w, whole_lines_fn *pass, void *arg) {
  pass_joined(w, false, pass, arg);
  pass_joined(w, true, pass, arg);
  w->passed = w->read;
}

void whole_lines_fini(struct whole_lines *w) {
  line_joiner_clear(&w->unfinished[0]);
  line_joiner_clear(&w->unfinished[1]);
}
