#include "common/doctor/port_owner.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pwd.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <linux/inet_diag.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>

#define ANSWER_MAX 32768u /* the most that the kernel puts into one message of a dump */
#define GROUP_DEPTH 6u    /* units of a user's own manager are at 5 */

struct owner {
  bool found;
  uid_t user;
  uint64_t group; /* the inode of its control group; 0: not told */
};

/* This process may have the same port at another address, so another user's socket is the better answer. */
static void note_socket(struct nlmsghdr *message, uint16_t port, struct owner *owner) {
  struct inet_diag_msg *s = NLMSG_DATA(message);
  if (message->nlmsg_len < NLMSG_LENGTH(sizeof *s) || ntohs(s->id.idiag_sport) != port || (owner->found && owner->user != geteuid()))
    return;
  *owner = (struct owner){.found = true, .user = s->idiag_uid};
  int left = (int)(message->nlmsg_len - NLMSG_LENGTH(sizeof *s));
  for (struct rtattr *a = (struct rtattr *)(s + 1); RTA_OK(a, left); a = RTA_NEXT(a, left))
    if (a->rta_type == INET_DIAG_CGROUP_ID && RTA_PAYLOAD(a) == sizeof owner->group)
      memcpy(&owner->group, RTA_DATA(a), sizeof owner->group);
}

static void find_socket(uint8_t family, uint8_t protocol, uint16_t port, struct owner *owner) {
  const struct {
    struct nlmsghdr head;
    struct inet_diag_req_v2 body;
  } request = {{.nlmsg_len = sizeof request, .nlmsg_type = SOCK_DIAG_BY_FAMILY, .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP},
               {.sdiag_family = family, .sdiag_protocol = protocol, .idiag_states = protocol == IPPROTO_TCP ? 1u << TCP_LISTEN : UINT32_MAX}};
  struct nlmsghdr answer[ANSWER_MAX / sizeof(struct nlmsghdr)];
  int fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG); /* the kernel answers within the calls */
  if (fd < 0)
    return;
  bool more = send(fd, &request, sizeof request, 0) == (ssize_t)sizeof request;
  for (ssize_t left; more && (left = recv(fd, answer, sizeof answer, 0)) > 0;)
    for (struct nlmsghdr *m = answer; more && NLMSG_OK(m, left); m = NLMSG_NEXT(m, left))
      if ((more = m->nlmsg_type == SOCK_DIAG_BY_FAMILY))
        note_socket(m, port, owner);
  close(fd);
}

/* Writes the name of the control group with this inode, if it lies below `name`. */
static bool find_group(int parent, const char *name, uint64_t inode, unsigned depth, char out[NAME_MAX + 1]) {
  int fd = depth ? openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
  DIR *dir = fd < 0 ? NULL : fdopendir(fd);
  bool found = false;
  for (const struct dirent *e; dir && !found && (e = readdir(dir));) {
    if (e->d_type != DT_DIR || e->d_name[0] == '.')
      continue;
    if (e->d_ino == inode)
      snprintf(out, NAME_MAX + 1, "%s", e->d_name);
    found = e->d_ino == inode || find_group(fd, e->d_name, inode, depth - 1, out);
  }
  if (dir)
    closedir(dir);
  else if (fd >= 0)
    close(fd);
  return found;
}

int port_owner_explain(struct err *err, uint8_t protocol, uint16_t port) {
  struct owner owner = {0};
  if (!err || err->sys_errno != EADDRINUSE)
    return -1;
  find_socket(AF_INET, protocol, port, &owner);
  find_socket(AF_INET6, protocol, port, &owner);
  if (!owner.found)
    return -1;
  char unit[NAME_MAX + 1] = "a program", user[33], texts[1024];
  struct passwd entry, *known = NULL;
  if (owner.group && access("/sys/fs/cgroup/cgroup.controllers", F_OK) == 0)
    find_group(AT_FDCWD, "/sys/fs/cgroup", owner.group, GROUP_DEPTH, unit);
  if (getpwuid_r(owner.user, &entry, texts, sizeof texts, &known) == 0 && known)
    snprintf(user, sizeof user, "%s", known->pw_name);
  else
    snprintf(user, sizeof user, "%u", (unsigned)owner.user);
  const struct err before = *err;
  err_set(err, before.code, "%.100s by %.80s running as %s", before.msg, unit, user);
  err->sys_errno = before.sys_errno;
  return -1;
}
