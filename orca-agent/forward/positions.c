#include "orca-agent/forward/positions.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"

static struct position *find(const struct positions *p, const char *instance) {
  for (size_t i = 0; i < p->count; i++)
    if (strcmp(p->list[i].instance, instance) == 0)
      return &p->list[i];
  return NULL;
}

const struct log_mark *positions_get(const struct positions *p, const char *instance) {
  const struct position *one = find(p, instance);
  return one ? &one->mark : NULL;
}

void positions_set(struct positions *p, const char *instance, const struct log_mark *mark) {
  struct position *one = find(p, instance);
  if (!one) {
    p->list = xgrow(p->list, &p->size, p->count + 1, sizeof *p->list);
    one = &p->list[p->count++];
    snprintf(one->instance, sizeof one->instance, "%s", instance);
  }
  one->mark = *mark;
}

void positions_forget(struct positions *p, const char *instance) {
  struct position *one = find(p, instance);
  if (one)
    *one = p->list[--p->count];
}

int positions_open(struct positions *p, const char *dir, struct err *err) {
  char instance[INSTANCE_ID_MAX + 1], text[LOG_MARK_TEXT + 1];
  struct log_mark mark;
  *p = (struct positions){0};
  if (snprintf(p->path, sizeof p->path, "%s/positions", dir) >= (int)sizeof p->path - 8)
    return err_set(err, ERR_INVALID, "%.100s…: the path is too long", dir);
  snprintf(p->temporary, sizeof p->temporary, "%.4080s.new", p->path);
  static_assert(INSTANCE_ID_MAX == 192 && LOG_MARK_TEXT == 48, "fscanf reads so many");
  FILE *f = fopen(p->path, "re");
  if (!f)
    return errno == ENOENT ? 0 : err_errno(err, errno, "%s", p->path);
  while (fscanf(f, "%191s %48s ", instance, text) == 2)
    if (log_mark_parse(text, strlen(text), &mark) == 0)
      positions_set(p, instance, &mark);
  (void)fclose(f);
  return 0;
}

void positions_free(struct positions *p) {
  free(p->list);
  p->list = NULL;
  p->count = p->size = 0;
}

int positions_save(struct positions *p, struct err *err) {
  char text[LOG_MARK_TEXT];
  bool failed = false;
  FILE *f = fopen(p->temporary, "we");
  if (!f)
    return err_errno(err, errno, "%s", p->temporary);
  for (size_t i = 0; i < p->count; i++) {
    log_mark_text(&p->list[i].mark, text);
    failed |= fprintf(f, "%s %s\n", p->list[i].instance, text) < 0;
  }
  failed |= fclose(f) != 0;
  return failed || rename(p->temporary, p->path) < 0 ? err_errno(err, errno, "%s", p->path) : 0;
}
