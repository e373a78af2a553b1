/* Work on this machine's packages, which orca-agent orders and orca-update does as root. They share no socket: systemd starts orca-update when the
 * agent's file is there, so that neither needs the other's rights.
 *
 *   ORDER      written by the agent, removed by orca-update once it is done
 *   CONFIRMED  written by the agent: the number of the order whose result may stay
 *   STATUS     written by orca-update, for the newest order but a search
 *   FOUND      written by orca-update: the result of the newest search
 *
 * Threads: any; all but the functions with a path are pure. */
#ifndef ORCA_COMMON_PACKAGES_PACKAGE_ORDER_H
#define ORCA_COMMON_PACKAGES_PACKAGE_ORDER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"

#define PACKAGE_ORDER_DIR "/var/lib/orca/agent/packages"
#define PACKAGE_ORDER_FILE PACKAGE_ORDER_DIR "/order"
#define PACKAGE_CONFIRMED_FILE PACKAGE_ORDER_DIR "/confirmed"
#define PACKAGE_RESULT_DIR "/var/lib/orca/update"
#define PACKAGE_STATUS_FILE PACKAGE_RESULT_DIR "/status"
#define PACKAGE_FOUND_FILE PACKAGE_RESULT_DIR "/found"
#define PACKAGE_VERSION_FILE "/usr/share/orca/version" /* of the installed packages */

/* A master serves the first of these directories that has packages to joining servers. */
#define PACKAGE_CARRIED_DIR "/usr/share/orca/packages" /* installed by orca-master; the orca-master stored here carries no packages */
#define PACKAGE_JOINED_DIR "/var/lib/orca/packages"    /* filled by the join script and by orca-update */

#define PACKAGE_VERSION_MAX 64
#define PACKAGE_CHANNEL_MAX 32

enum package_task {
  PACKAGE_FIND,   /* which version of orca is the newest in the channel */
  PACKAGE_ORCA,   /* install this version of orca's packages */
  PACKAGE_SYSTEM, /* update the distribution's packages */
};

struct package_order {
  uint64_t number;
  enum package_task task;
  char version[PACKAGE_VERSION_MAX]; /* PACKAGE_ORCA */
  char channel[PACKAGE_CHANNEL_MAX]; /* PACKAGE_FIND, PACKAGE_ORCA */
};

enum package_state { PACKAGE_INSTALLING, PACKAGE_CHECKING, PACKAGE_DONE, PACKAGE_FAILED };

struct package_status {
  uint64_t number; /* of the order */
  enum package_state state;
  char error[400];
};

struct package_found {
  uint64_t number;
  char newest[PACKAGE_VERSION_MAX], installed[PACKAGE_VERSION_MAX];
  bool newer;
  char remark[400]; /* or why nothing was found: then newest is "" */
};

/* As dpkg defines versions, without an epoch. */
bool package_version_valid(const char *text);
bool package_channel_valid(const char *text);

#define PACKAGE_TEXT_MAX 1024
void package_order_print(const struct package_order *order, char out[PACKAGE_TEXT_MAX]);
int package_order_parse(const char *text, struct package_order *ret, struct err *err);
void package_status_print(const struct package_status *status, char out[PACKAGE_TEXT_MAX]);
int package_status_parse(const char *text, struct package_status *ret, struct err *err);
void package_found_print(const struct package_found *found, char out[PACKAGE_TEXT_MAX]);
int package_found_parse(const char *text, struct package_found *ret, struct err *err);

/* Replaces the file at once; it can be read by everybody. */
int package_file_write(const char *path, const char *text, struct err *err);
/* ERR_NOT_FOUND: there is none. Links are not followed. */
int package_file_read(const char *path, char out[PACKAGE_TEXT_MAX], struct err *err);

#endif
