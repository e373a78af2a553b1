#include "orca-agent/snapshots/mirror_metadata.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/limits.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

/* Other attributes, such as SELinux labels, belong to the host or to one type of file system. */
static bool is_portable(const char *name) {
  return strncmp(name, "user.", 5) == 0 || strncmp(name, "system.posix_acl_", 17) == 0 || strcmp(name, "security.capability") == 0;
}

static ssize_t get_attribute(int fd, const char *name, char value[XATTR_SIZE_MAX]) {
  ssize_t len = fgetxattr(fd, name, value, XATTR_SIZE_MAX);
  if (len < 0 && errno == ENOTSUP)
    errno = ENODATA;
  return len;
}

static int mirror_attribute(int source, int copy, const char *name) {
  static char wanted[XATTR_SIZE_MAX], present[XATTR_SIZE_MAX];
  ssize_t len = get_attribute(source, name, wanted);
  if (len < 0 && errno != ENODATA)
    return -1;
  ssize_t present_len = get_attribute(copy, name, present);
  if (present_len < 0 && errno != ENODATA)
    return -1;

  if (len < 0)
    return present_len < 0 ? 0 : fremovexattr(copy, name);
  if (len == present_len && memcmp(wanted, present, (size_t)len) == 0)
    return 0;
  return fsetxattr(copy, name, wanted, (size_t)len, 0);
}

/* Mirrors the attributes that `listed`, one of the two files, has. */
static int mirror_attributes(int source, int copy, int listed, struct err *err) {
  static char names[XATTR_LIST_MAX];
  ssize_t len = flistxattr(listed, names, sizeof names);
  if (len < 0)
    return errno == ENOTSUP ? 0 : err_errno(err, errno, "listing extended attributes");

  for (const char *name = names; name < names + len; name += strlen(name) + 1)
    if (is_portable(name) && mirror_attribute(source, copy, name) < 0)
      return err_errno(err, errno, "copying an extended attribute");
  return 0;
}

int mirror_metadata_basic(const struct stat *wanted, int directory, const char *name, struct err *err) {
  struct stat present;
  if (fstatat(directory, name, &present, AT_SYMLINK_NOFOLLOW) < 0)
    return err_errno(err, errno, "reading the copy's status");

  bool other_owner = present.st_uid != wanted->st_uid || present.st_gid != wanted->st_gid;
  if (other_owner && fchownat(directory, name, wanted->st_uid, wanted->st_gid, AT_SYMLINK_NOFOLLOW) < 0)
    return err_errno(err, errno, "setting the owner");

  /* chown clears the setuid and setgid bits. */
  bool other_mode = other_owner || present.st_mode != wanted->st_mode;
  if (other_mode && !S_ISLNK(present.st_mode) && fchmodat(directory, name, wanted->st_mode & 07777, 0) < 0)
    return err_errno(err, errno, "setting the mode");

  const struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, wanted->st_mtim};
  bool other_time = present.st_mtim.tv_sec != wanted->st_mtim.tv_sec || present.st_mtim.tv_nsec != wanted->st_mtim.tv_nsec;
  if (other_time && utimensat(directory, name, times, AT_SYMLINK_NOFOLLOW) < 0)
    return err_errno(err, errno, "setting the modification time");
  return 0;
}

int mirror_metadata_extended(int source, int copy, struct err *err) {
  if (mirror_attributes(source, copy, copy, err) < 0)
    return -1;

  return mirror_attributes(source, copy, source, err);
}
