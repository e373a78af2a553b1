#include "orca-agent/helpers/update/request.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/text_elide.h"
#include "orca-agent/helpers/update/apt.h"
#include "orca-agent/helpers/update/orca_version.h"
#include "orca-agent/helpers/update/repository.h"
#include "orca-agent/helpers/update/rollback.h"

#define RETRY_SECONDS 5
#define RETRIES (24 * 3600 / RETRY_SECONDS)

static int write_result(const char *path, const char *text) {
  struct err err;
  return package_file_write(path, text, &err) < 0 ? apt_log(err.msg), -1 : 0;
}

static int write_status(const struct package_status *status) {
  char text[PACKAGE_TEXT_MAX];
  package_status_print(status, text);
  return write_result(PACKAGE_STATUS_FILE, text);
}

/* The agent rejects other requests until it reads a final status, so this waits for a full disk to be freed. */
static int write_status_with_retries(const struct package_status *status) {
  for (int i = 0; i < RETRIES; i++) {
    if (write_status(status) == 0)
      return 0;
    nanosleep(&(struct timespec){.tv_sec = RETRY_SECONDS}, NULL);
  }
  return -1;
}

static bool read_status(uint64_t order, struct package_status *ret) {
  char text[PACKAGE_TEXT_MAX];
  return package_file_read(PACKAGE_STATUS_FILE, text, NULL) == 0 && package_status_parse(text, ret, NULL) == 0 && ret->number == order;
}

static int find(const struct package_order *order) {
  struct package_found found = {.number = order->number};
  char text[PACKAGE_TEXT_MAX];
  struct err err;
  if (repository_find_newest(order->channel, &found, &err) < 0) {
    found.newest[0] = 0;
    text_format_elided(found.remark, sizeof found.remark, "%s", err.msg);
  }

  package_found_print(&found, text);
  return write_result(PACKAGE_FOUND_FILE, text);
}

static int change_packages(const struct package_order *order, struct package_status *ret) {
  if (!read_status(order->number, ret)) {
    *ret = (struct package_status){.number = order->number, .state = PACKAGE_INSTALLING};
    if (write_status_with_retries(ret) < 0)
      return -1;
  }
  if (ret->state == PACKAGE_DONE || ret->state == PACKAGE_FAILED) /* the previous process was killed before it removed the request */
    return 0;

  struct err err;
  ret->state = PACKAGE_DONE;
  if ((order->task == PACKAGE_ORCA ? orca_version_install(order, &err) : apt_upgrade_system(&err)) < 0) {
    ret->state = PACKAGE_FAILED;
    text_format_elided(ret->error, sizeof ret->error, "%s", err.msg);
    apt_log(ret->error);
  }
  if (write_status(ret) == 0)
    return 0;

  rollback_clean_up(order, ret->state); /* the downloads may have filled the disk */
  return write_status_with_retries(ret);
}

static int remove_request(void) {
  if (unlink(PACKAGE_ORDER_FILE) == 0 || errno == ENOENT)
    return 0;

  fprintf(stderr, "orca-update: %s: %s\n", PACKAGE_ORDER_FILE, strerror(errno));
  return -1;
}

int request_run(void) {
  char text[PACKAGE_TEXT_MAX];
  struct package_order order;
  struct err err;
  if (package_file_read(PACKAGE_ORDER_FILE, text, &err) < 0 || package_order_parse(text, &order, &err) < 0) {
    fprintf(stderr, "orca-update: %s\n", err.msg);
    (void)remove_request();
    return -1;
  }

  struct package_status status = {0};
  int rc = order.task == PACKAGE_FIND ? find(&order) : change_packages(&order, &status);
  if (remove_request() < 0 || rc < 0)
    return -1;

  rollback_clean_up(&order, status.state);
  return 0;
}
