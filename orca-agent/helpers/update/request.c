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
#define START_WAIT_SECONDS 1800 /* masters stop supervising a request after an hour */

static int write_result(const char *path, const char *text) {
  struct err err;
  return package_file_write(path, text, &err) < 0 ? apt_log(err.msg), -1 : 0;
}

static int write_status(const struct package_status *status) {
  char text[PACKAGE_TEXT_MAX];
  package_status_print(status, text);
  return write_result(PACKAGE_STATUS_FILE, text);
}

static bool read_status(struct package_status *ret) {
  char text[PACKAGE_TEXT_MAX];
  return package_file_read(PACKAGE_STATUS_FILE, text, NULL) == 0 && package_status_parse(text, ret, NULL) == 0;
}

static void wait_for_disk_space(void) {
  nanosleep(&(struct timespec){.tv_sec = RETRY_SECONDS}, NULL);
}

/* Never gives up, because the agent rejects other requests until it reads a final status. */
static void write_status_with_retries(const struct package_status *status) {
  while (write_status(status) < 0)
    wait_for_disk_space();
}

/* previous: of the preceding request; NULL: there is none. */
static int store_first_status(const struct package_status *previous, const struct package_status *first) {
  struct err err;
  if (previous && rollback_keep_last_good(previous, &err) < 0) {
    apt_log(err.msg);
    return -1;
  }
  return write_status(first);
}

/* Returns the request's stored status, or stores its first one. */
static struct package_status begin_or_resume(uint64_t order) {
  struct package_status stored;
  bool has_status = read_status(&stored);
  if (has_status && stored.number == order)
    return stored;

  struct package_status first = {.number = order, .state = PACKAGE_INSTALLING};
  for (int64_t waited = 0; store_first_status(has_status ? &stored : NULL, &first) < 0; waited += RETRY_SECONDS) {
    wait_for_disk_space();
    if (waited >= START_WAIT_SECONDS)
      first = (struct package_status){.number = order,
                                      .state = PACKAGE_FAILED,
                                      .error = "nothing was installed, because the disk was full or read-only for 30 minutes: retry the update"};
  }
  return first;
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

/* Returns the final state, which has been stored. */
static enum package_state change_packages(const struct package_order *order) {
  struct package_status status = begin_or_resume(order->number);
  if (status.state == PACKAGE_DONE || status.state == PACKAGE_FAILED) /* the previous process was killed before it removed the request */
    return status.state;

  struct err err;
  status.state = PACKAGE_DONE;
  if ((order->task == PACKAGE_ORCA ? orca_version_install(order, &err) : apt_upgrade_system(&err)) < 0) {
    status.state = PACKAGE_FAILED;
    text_format_elided(status.error, sizeof status.error, "%s", err.msg);
    apt_log(status.error);
  }

  if (write_status(&status) < 0) {
    rollback_clean_up(order, status.state); /* the downloads may have filled the disk */
    write_status_with_retries(&status);
  }
  return status.state;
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

  if (order.task == PACKAGE_FIND) {
    int rc = find(&order);
    return remove_request() < 0 ? -1 : rc;
  }

  enum package_state result = change_packages(&order);
  if (remove_request() < 0)
    return -1;

  rollback_clean_up(&order, result);
  return 0;
}
