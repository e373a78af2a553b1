#include "orca-keeper/backup/snapshot_tags.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/backup_method.h"
#include "common/spec/ids.h"

#define VOLUMES_MAX 64u
#define DAMAGED_TAG "orca.repository=damaged"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."
#define NAME_LETTERS LETTERS "@:+" /* no comma, at which restic splits tags */

static const char *const gaps[] = {[MODEL__BACKUP_GAP__GAP_IMAGES] = "images",     [MODEL__BACKUP_GAP__GAP_HOOK] = "hook",
                                   [MODEL__BACKUP_GAP__GAP_EXCLUDED] = "excluded", [MODEL__BACKUP_GAP__GAP_VOLUMES] = "volumes",
                                   [MODEL__BACKUP_GAP__GAP_FILES] = "files",       [MODEL__BACKUP_GAP__GAP_INCONSISTENT] = "inconsistent",
                                   [MODEL__BACKUP_GAP__GAP_PARTIAL] = "partial",   [MODEL__BACKUP_GAP__GAP_IMAGE_VOLUME] = "image-volume",
                                   [MODEL__BACKUP_GAP__GAP_LOSSY] = "lossy"};
#define GAP_COUNT (sizeof gaps / sizeof *gaps)

static const char *const methods[] = {[MODEL__BACKUP_METHOD__METHOD_SNAPSHOT] = "snapshot",
                                      [MODEL__BACKUP_METHOD__METHOD_DUMP] = "dump",
                                      [MODEL__BACKUP_METHOD__METHOD_HOOKS] = "hooks",
                                      [MODEL__BACKUP_METHOD__METHOD_LIVE] = "live"};
#define METHOD_COUNT (sizeof methods / sizeof *methods)

char *snapshot_gap_tag(Model__BackupGap gap) {
  return xasprintf("orca.incomplete=%s", gaps[gap && (size_t)gap < GAP_COUNT ? gap : MODEL__BACKUP_GAP__GAP_FILES]);
}

char **snapshot_tags(const Node__BackupSnapshot *s, size_t *ret_count) {
  char **tags = xcalloc(s->n_volumes + 10, sizeof *tags);
  size_t count = 0;
  tags[count++] = xasprintf("orca.number=%" PRIu64, s->number);
  tags[count++] = xasprintf("orca.requested=%" PRId64, s->requested_ms);
  tags[count++] = xasprintf("orca.by=%.*s", (int)strspn(PB_STR(s->by), NAME_LETTERS), PB_STR(s->by));
  tags[count++] = xasprintf("orca.node=%s", PB_STR(s->node));
  for (size_t i = 0; i < s->n_volumes; i++)
    tags[count++] = xasprintf("orca.volume=%s", s->volumes[i]);
  if (*PB_STR(s->slot))
    tags[count++] = xasprintf("orca.slot=%s", s->slot);
  if (s->method && (size_t)s->method < METHOD_COUNT)
    tags[count++] = xasprintf("orca.method=%s", methods[s->method]);
  if (*PB_STR(s->engine))
    tags[count++] = xasprintf("orca.engine=%.*s", (int)strspn(s->engine, LETTERS), s->engine);
  if (s->node_started_ms)
    tags[count++] = xasprintf("orca.started=%" PRId64, s->node_started_ms);
  if (s->damaged)
    tags[count++] = xstrdup(DAMAGED_TAG);
  if (s->gap)
    tags[count++] = snapshot_gap_tag(s->gap);
  *ret_count = count;
  return tags;
}

void snapshot_add_volume(Node__BackupSnapshot *to, const char *name) {
  size_t len = strspn(name, *name == ':' ? LETTERS ":" : LETTERS);
  if (!len || len > 64 || name[len] || to->n_volumes == VOLUMES_MAX || names_contain(to->volumes, to->n_volumes, name))
    return;
  to->volumes = xreallocarray(to->volumes, to->n_volumes + 1, sizeof *to->volumes);
  to->volumes[to->n_volumes++] = xstrdup(name);
}

static const char *value_of(const char *tag, const char *key) {
  return strncmp(tag, key, strlen(key)) == 0 ? tag + strlen(key) : NULL;
}

static int64_t number_of(const char *text) {
  size_t len = strspn(text, "0123456789");
  return len <= 15 && !text[len] ? strtoll(text, NULL, 10) : 0;
}

static void set_once(char **field, const char *text) {
  size_t len = strspn(text, NAME_LETTERS);
  if (!*field)
    *field = xstrndup(text, len < 63 ? len : 63);
}

/* A reason of a later release counts as unreadable files: the snapshot is not complete. */
static Model__BackupGap gap_of(const char *word) {
  for (size_t i = 1; i < GAP_COUNT; i++)
    if (gaps[i] && strcmp(gaps[i], word) == 0)
      return (Model__BackupGap)i;
  return MODEL__BACKUP_GAP__GAP_FILES;
}

/* Of several gaps, a skipped hook matters most and an inherent one least. */
static void add_gap(Node__BackupSnapshot *to, Model__BackupGap gap) {
  if (to->gap == MODEL__BACKUP_GAP__GAP_HOOK || (to->gap && backup_gap_is_inherent(gap)))
    return;
  PB_SET(to, gap, gap);
}

static Model__BackupMethod method_of(const char *word) {
  for (size_t i = 1; i < METHOD_COUNT; i++)
    if (strcmp(methods[i], word) == 0)
      return (Model__BackupMethod)i;
  return MODEL__BACKUP_METHOD__METHOD_UNKNOWN;
}

void snapshot_read_tag(const char *tag, Node__BackupSnapshot *to) {
  const char *value;
  if ((value = value_of(tag, "orca.number=")))
    PB_SET(to, number, (uint64_t)number_of(value));
  else if ((value = value_of(tag, "orca.requested=")))
    PB_SET(to, requested_ms, number_of(value));
  else if ((value = value_of(tag, "orca.started=")))
    PB_SET(to, node_started_ms, number_of(value));
  else if ((value = value_of(tag, "orca.by=")))
    set_once(&to->by, value);
  else if ((value = value_of(tag, "orca.node=")))
    set_once(&to->node, value);
  else if ((value = value_of(tag, "orca.slot=")))
    set_once(&to->slot, value);
  else if ((value = value_of(tag, "orca.method=")))
    PB_SET(to, method, method_of(value));
  else if ((value = value_of(tag, "orca.engine=")))
    set_once(&to->engine, value);
  else if ((value = value_of(tag, "orca.volume=")))
    snapshot_add_volume(to, value);
  else if ((value = value_of(tag, "orca.incomplete=")))
    add_gap(to, gap_of(value));
  else if (strcmp(tag, DAMAGED_TAG) == 0)
    PB_SET(to, damaged, true);
}
