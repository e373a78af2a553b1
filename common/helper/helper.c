#include "common/helper/helper.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/buf.h"

#define MESSAGE_MAX 16384
#define FDS_MAX (2 + HELPER_FILES)

/* A message is one byte for `errors`, then NAME=VALUE with a NUL for each of these that is set. */
static const char *const settings[] = {"SSL_CERT_FILE", "SSL_CERT_DIR", "http_proxy", "https_proxy", "HTTPS_PROXY",
                                       "all_proxy",     "ALL_PROXY",    "no_proxy",   "NO_PROXY"};

union rights {
  struct cmsghdr aligned;
  char bytes[CMSG_SPACE(FDS_MAX * sizeof(int))];
};

bool helpers_run_apart(void) {
  return getenv(HELPER_SOCKETS) != NULL;
}

/* ---- the daemon's end ---- */

static int send_task(int connection, const struct helper_task *task) {
  struct buf text = BUF_INIT(MESSAGE_MAX);
  int fds[FDS_MAX] = {task->input, task->output};
  size_t count = 2;
  for (; count < FDS_MAX && task->files[count - 2]; count++)
    fds[count] = task->files[count - 2];
  buf_add_byte(&text, (uint8_t)task->errors);
  for (size_t i = 0; !task->no_environment && i < sizeof settings / sizeof *settings; i++) {
    const char *value = getenv(settings[i]);
    if (!value)
      continue;
    buf_printf(&text, "%s=%s", settings[i], value);
    buf_add_byte(&text, 0);
  }
  union rights rights = {0};
  struct iovec data = {text.data, text.len};
  struct msghdr message = {.msg_iov = &data, .msg_iovlen = 1, .msg_control = rights.bytes, .msg_controllen = CMSG_SPACE(count * sizeof(int))};
  rights.aligned = (struct cmsghdr){.cmsg_len = CMSG_LEN(count * sizeof(int)), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
  memcpy(CMSG_DATA(&rights.aligned), fds, count * sizeof(int));
  int why = buf_failed(&text) ? E2BIG : sendmsg(connection, &message, MSG_NOSIGNAL) < 0 ? errno : 0;
  buf_wipe(&text); /* a proxy's address may have a password */
  return why;
}

int helper_connect(const char *program, const struct helper_task *task, struct err *err) {
  const char *folder = getenv(HELPER_SOCKETS), *kind = strncmp(program, "orca-", 5) == 0 ? program + 5 : program;
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  int len = snprintf(address.sun_path, sizeof address.sun_path, "%s/%s", folder ? folder : "", kind);
  if (!folder || *folder != '/' || (size_t)len >= sizeof address.sun_path)
    return err_set(err, ERR_INTERNAL, "cannot start %s: $" HELPER_SOCKETS " does not point to the helper socket directory", program);
  int connection = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  int why = connection < 0 || connect(connection, (struct sockaddr *)&address, sizeof address) < 0 ? errno : send_task(connection, task);
  if (!why)
    return connection;
  if (connection >= 0)
    close(connection);
  if (why == EAGAIN || why == EPIPE || why == ECONNRESET) /* the backlog is full, or MaxConnections is reached */
    return err_set(err, ERR_BUSY, "too many concurrent %s tasks: try again in a moment", program);
  return err_set(err, ERR_UNAVAILABLE, "cannot start %s: %s: %s: run `systemctl restart orca-helper-%s.socket`", program, address.sun_path,
                 strerror(why), kind);
}

int helper_disconnect(int connection) {
  int status;
  if (recv(connection, &status, sizeof status, MSG_DONTWAIT) != sizeof status)
    status = SIGKILL;
  close(connection);
  return status;
}

/* ---- orca-helper's end ---- */

static int take_settings(char *text, const char *end, struct err *err) {
  for (char *next; text < end; text = next) {
    char *value = strchr(text, '=');
    next = text + strlen(text) + 1;
    if (!value)
      return err_set(err, ERR_INVALID, "the task has a setting without a value");
    *value++ = 0;
    if (setenv(text, value, 1) < 0)
      return err_errno(err, errno, "the task's settings");
  }
  return 0;
}

int helper_receive(int connection, struct helper_task *ret, struct err *err) {
  char text[MESSAGE_MAX + 1];
  int fds[FDS_MAX] = {0};
  union rights rights;
  struct iovec data = {text, MESSAGE_MAX};
  struct msghdr message = {.msg_iov = &data, .msg_iovlen = 1, .msg_control = rights.bytes, .msg_controllen = sizeof rights.bytes};
  ssize_t len = recvmsg(connection, &message, MSG_CMSG_CLOEXEC);
  if (len < 0)
    return err_errno(err, errno, "the daemon connection");
  struct cmsghdr *head = CMSG_FIRSTHDR(&message);
  size_t size = head && head->cmsg_level == SOL_SOCKET && head->cmsg_type == SCM_RIGHTS ? head->cmsg_len - CMSG_LEN(0) : 0;
  if (len == 0 || message.msg_flags & (MSG_TRUNC | MSG_CTRUNC) || size < 2 * sizeof(int) || size > sizeof fds ||
      (uint8_t)text[0] > HELPER_ERRORS_LOGGED)
    return err_set(err, ERR_INVALID, "the daemon did not send a task");
  memcpy(fds, CMSG_DATA(head), size);
  *ret = (struct helper_task){.input = fds[0], .output = fds[1], .errors = (enum helper_errors)text[0]};
  memcpy(ret->files, fds + 2, sizeof ret->files);
  text[len] = 0;
  return take_settings(text + 1, text + len, err);
}

int helper_answer(int connection, int status, struct err *err) {
  bool sent = send(connection, &status, sizeof status, MSG_NOSIGNAL) == sizeof status;
  return sent || errno == EPIPE ? 0 : err_errno(err, errno, "the daemon connection"); /* EPIPE: it needs the status no more */
}
