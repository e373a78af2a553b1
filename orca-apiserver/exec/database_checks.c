#include "orca-apiserver/exec/database_checks.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/list.h"

struct database_check {
  char instance[INSTANCE_ID_MAX];
  struct engine_checks *checks;
  bool requested;
  struct database_check *next;
};

struct engine_checks *database_checks_of(struct database_checks *all, const Model__Instance *instance) {
  char id[INSTANCE_ID_MAX];
  instance_id(id, instance->project, instance->service, instance->number);

  struct database_check *check = all->list;
  while (check && strcmp(check->instance, id) != 0)
    check = check->next;

  if (!check) {
    check = xmalloc(sizeof *check);
    *check = (struct database_check){.checks = engine_checks_new(all->controller, false, MODEL__BACKUP_METHOD__METHOD_UNKNOWN), .next = all->list};
    memcpy(check->instance, id, sizeof id);
    all->list = check;
  }

  check->requested = true;
  return check->checks;
}

static void cancel(struct database_checks *all, struct database_check *check) {
  LIST_UNLINK(all->list, check);
  engine_checks_free(check->checks);
  free(check);
}

void database_checks_sweep(struct database_checks *all) {
  for (struct database_check *check = all->list, *next; check; check = next) {
    next = check->next;
    if (check->requested)
      check->requested = false;
    else
      cancel(all, check);
  }
}

void database_checks_clear(struct database_checks *all) {
  while (all->list)
    cancel(all, all->list);
}
