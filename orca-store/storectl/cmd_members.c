/* The members of the store: list, add, remove, promote, transfer. */
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-store/storectl/storectl.h"

static int show_members(struct sctl *ctl, const Store__Reply *reply) {
  const Store__Members *all = reply->members;
  if (ctl->json)
    putchar('[');
  for (size_t i = 0; i < all->n_members; i++) {
    const Store__Member *m = all->members[i];
    const char *role = PB_GET(m, leader, false) ? "leader" : PB_GET(m, voter, false) ? "voter" : "learner";
    bool connected = PB_GET(m, connected, false);
    if (ctl->json)
      printf("%s{\"name\":\"%s\",\"address\":\"%s\",\"role\":\"%s\",\"connected\":%s}", i ? "," : "", PB_STR(m->name), PB_STR(m->address), role,
             connected ? "true" : "false");
    else
      printf("%-20s %-8s %s%s\n", *PB_STR(m->name) ? m->name : "(founder)", role, PB_STR(m->address), connected ? "" : ", not connected");
  }
  if (ctl->json)
    printf("]\n");
  return 0;
}

static int show_done(struct sctl *ctl, const Store__Reply *reply) {
  (void)reply;
  printf("%s\n", ctl->json ? "{}" : "OK");
  return 0;
}

int sctl_members(struct sctl *ctl) {
  Store__Call call = STORE__CALL__INIT;
  Store__MemberList list = STORE__MEMBER_LIST__INIT;
  Store__MemberAdd add = STORE__MEMBER_ADD__INIT;
  Store__MemberRemove remove = STORE__MEMBER_REMOVE__INIT;
  Store__MemberPromote promote = STORE__MEMBER_PROMOTE__INIT;
  const char *verb = ctl->argc ? ctl->argv[0] : "list";
  if (strcmp(verb, "list") == 0 && ctl->argc <= 1) {
    call.body_case = STORE__CALL__BODY_MEMBER_LIST;
    call.member_list = &list;
    return sctl_call(ctl, &call, show_members);
  }
  if (strcmp(verb, "add") == 0 && ctl->argc == 4) {
    add.name = ctl->argv[1];
    add.address = ctl->argv[2];
    add.key = ctl->argv[3];
    call.body_case = STORE__CALL__BODY_MEMBER_ADD;
    call.member_add = &add;
  } else if (strcmp(verb, "remove") == 0 && ctl->argc == 2) {
    remove.name = ctl->argv[1];
    PB_SET(&remove, force, ctl->force);
    call.body_case = STORE__CALL__BODY_MEMBER_REMOVE;
    call.member_remove = &remove;
  } else if (strcmp(verb, "promote") == 0 && ctl->argc == 2) {
    promote.name = ctl->argv[1];
    call.body_case = STORE__CALL__BODY_MEMBER_PROMOTE;
    call.member_promote = &promote;
  } else {
    return sctl_usage("members: list, add NAME ADDRESS KEY, remove NAME [--force], or promote NAME");
  }
  return sctl_call(ctl, &call, show_done);
}

int sctl_transfer(struct sctl *ctl) {
  Store__Call call = STORE__CALL__INIT;
  Store__MemberTransfer transfer = STORE__MEMBER_TRANSFER__INIT;
  if (ctl->argc > 1)
    return sctl_usage("transfer: accepts at most one node name");
  transfer.name = ctl->argc ? ctl->argv[0] : NULL;
  call.body_case = STORE__CALL__BODY_MEMBER_TRANSFER;
  call.member_transfer = &transfer;
  return sctl_call(ctl, &call, show_done);
}
