#include "common/tar.h"

#include <stdio.h>
#include <string.h>

void tar_write_header(const char *name, unsigned mode, uint64_t size, char out[TAR_BLOCK]) {
  unsigned sum = 0;
  memset(out, 0, TAR_BLOCK);
  snprintf(out, 100, "%.99s", name);
  snprintf(out + 100, 8, "%07o", mode & 07777);
  snprintf(out + 108, 8, "%07o", 0);
  snprintf(out + 116, 8, "%07o", 0);
  snprintf(out + 124, 12, "%011llo", (unsigned long long)size & 077777777777);
  snprintf(out + 136, 12, "%011o", 0);
  memset(out + 148, ' ', 8);
  out[156] = '0';
  snprintf(out + 257, 6, "ustar");
  out[263] = out[264] = '0'; /* the version */
  for (size_t i = 0; i < TAR_BLOCK; i++)
    sum += (unsigned char)out[i];
  snprintf(out + 148, 7, "%06o", sum & 0777777);
}
