/* How a key of service.toml is declared: {KEY("image", REACH_IMAGE), .kind = …}. Include it last. Inside of common/spec only. */
#ifndef ORCA_COMMON_SPEC_SERVICE_KEY_H
#define ORCA_COMMON_SPEC_SERVICE_KEY_H

#include "common/spec/keys/spec_keys.h"

#define KEY(text, reach)                                                                                                                             \
  .name = (text), .reaches = (enum spec_reach)((reach) + 0 * sizeof(struct {                                                                         \
                                                           static_assert((reach) >= REACH_NOTHING, "a key declares what it reaches");                \
                                                           int is_one;                                                                               \
                                                         }))

/* Only KEY() can name a row from here on, so a row that does not say what it reaches does not compile. */
#pragma GCC poison name

#endif
