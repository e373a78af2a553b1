#include "orca-apiserver/controllers/table.h"

#define X(name) &name##_controller,
const struct controller_ops *const controller_table[] = {CONTROLLERS(X) NULL};
