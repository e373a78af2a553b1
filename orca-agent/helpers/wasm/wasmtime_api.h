/* The part of wasmtime's C API that orca-wasm uses. The library is loaded when it is needed, so that orca builds without it.
 *
 * Types and functions are named and laid out as in wasmtime's own headers of WASMTIME_VERSION (wasm.h, wasi.h, wasmtime/…), which document them.
 * Threads: wasmtime_load() once, before others call anything. */
#ifndef ORCA_WASM_WASMTIME_API_H
#define ORCA_WASM_WASMTIME_API_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"

#define WASMTIME_VERSION "50.0.1" /* deploy/wasm/fetch downloads this one */
#define WASMTIME_LIBRARY "libwasmtime.so"

typedef struct wasm_config_t wasm_config_t;
typedef struct wasm_engine_t wasm_engine_t;
typedef struct wasm_trap_t wasm_trap_t;
typedef struct wasm_functype_t wasm_functype_t;
typedef struct wasm_valtype_t wasm_valtype_t;
typedef struct wasmtime_caller wasmtime_caller_t;
typedef struct wasi_config_t wasi_config_t;
typedef struct wasmtime_error wasmtime_error_t;
typedef struct wasmtime_module wasmtime_module_t;
typedef struct wasmtime_store wasmtime_store_t;
typedef struct wasmtime_context wasmtime_context_t;
typedef struct wasmtime_linker wasmtime_linker_t;
typedef struct wasmtime_instance_pre wasmtime_instance_pre_t;
typedef struct wasmtime_pooling_allocation_config wasmtime_pooling_allocation_config_t;

typedef struct {
  size_t size;
  char *data;
} wasm_byte_vec_t;

typedef struct {
  uint64_t store_id;
  size_t private_index;
} wasmtime_instance_t;

typedef struct {
  uint64_t store_id;
  void *private_func;
} wasmtime_func_t;

typedef struct {
  uint64_t store_id;
  uint32_t private_index[2];
} wasmtime_memory_t;

typedef struct {
  size_t size;
  wasm_valtype_t **data;
} wasm_valtype_vec_t;
#define WASM_I32 0
#define WASM_I64 1

typedef union {
  uint32_t i32;
  uint64_t i64;
  uint8_t v128[16];
} wasmtime_val_raw_t;

typedef struct {
  uint8_t kind;
  union {
    wasmtime_func_t func;
    wasmtime_memory_t memory;
    struct { /* the largest members: globals */
      uint64_t store_id;
      uint32_t private_index[3];
    } other;
  } of;
} wasmtime_extern_t;
#define WASMTIME_EXTERN_MEMORY 3

#define WASMTIME_TRAP_CODE_INTERRUPT 10
#define WASMTIME_TRAP_CODE_OUT_OF_FUEL 11

/* ---- components ---- */

typedef struct wasmtime_component_t wasmtime_component_t;
typedef struct wasmtime_component_type_t wasmtime_component_type_t;
typedef struct wasmtime_component_instance_type wasmtime_component_instance_type_t;
typedef struct wasmtime_component_resource_type wasmtime_component_resource_type_t;
typedef struct wasmtime_component_func_type_t wasmtime_component_func_type_t;
typedef struct wasmtime_component_extern_t wasmtime_component_extern_t;
typedef struct wasmtime_component_linker_t wasmtime_component_linker_t;
typedef struct wasmtime_component_linker_instance_t wasmtime_component_linker_instance_t;
typedef struct wasmtime_component_export_index_t wasmtime_component_export_index_t;
typedef struct wasmtime_component_resource_any wasmtime_component_resource_any_t;
typedef struct wasmtime_component_resource_host wasmtime_component_resource_host_t;

typedef struct {
  uint64_t store_id;
  uint32_t private_index;
} wasmtime_component_instance_t;

typedef struct {
  struct {
    uint64_t store_id;
    uint32_t private_index;
  } of;
  uint32_t private_index;
  void *private_pointer;
} wasmtime_component_func_t;

typedef struct {
  uint8_t kind;
  union {
    wasmtime_component_instance_type_t *component_instance;
    struct { /* the largest member: a value's type */
      uint8_t kind;
      void *of;
    } type;
  } of;
} wasmtime_component_item_t;
#define WASMTIME_COMPONENT_ITEM_COMPONENT_INSTANCE 1
#define WASMTIME_COMPONENT_ITEM_COMPONENT_FUNC 3
#define WASMTIME_COMPONENT_ITEM_RESOURCE 4

typedef struct wasmtime_component_val wasmtime_component_val_t;
typedef struct wasmtime_component_valrecord_entry wasmtime_component_valrecord_entry_t;

typedef struct {
  size_t size;
  wasmtime_component_val_t *data;
} wasmtime_component_vallist_t;

typedef struct {
  size_t size;
  wasmtime_component_valrecord_entry_t *data;
} wasmtime_component_valrecord_t;

struct wasmtime_component_val {
  uint8_t kind;
  union {
    bool boolean;
    uint8_t u8;
    uint16_t u16;
    uint32_t u32;
    uint64_t u64;
    wasm_byte_vec_t string, enumeration;
    wasmtime_component_vallist_t list, tuple;
    wasmtime_component_valrecord_t record;
    struct {
      wasm_byte_vec_t discriminant;
      wasmtime_component_val_t *val;
    } variant;
    wasmtime_component_val_t *option;
    struct {
      bool is_ok;
      wasmtime_component_val_t *val;
    } result;
    wasmtime_component_resource_any_t *resource;
  } of;
};
struct wasmtime_component_valrecord_entry {
  wasm_byte_vec_t name;
  wasmtime_component_val_t val;
};
#define WASMTIME_COMPONENT_BOOL 0
#define WASMTIME_COMPONENT_U8 2
#define WASMTIME_COMPONENT_U16 4
#define WASMTIME_COMPONENT_U32 6
#define WASMTIME_COMPONENT_U64 8
#define WASMTIME_COMPONENT_STRING 12
#define WASMTIME_COMPONENT_LIST 13
#define WASMTIME_COMPONENT_RECORD 14
#define WASMTIME_COMPONENT_TUPLE 15
#define WASMTIME_COMPONENT_VARIANT 16
#define WASMTIME_COMPONENT_OPTION 18
#define WASMTIME_COMPONENT_RESULT 19
#define WASMTIME_COMPONENT_RESOURCE 21

/* It consumes the results, and borrows the arguments. */
typedef wasmtime_error_t *wasmtime_component_func_callback_t(void *data, wasmtime_context_t *context, const wasmtime_component_func_type_t *type,
                                                             wasmtime_component_val_t *args, size_t arg_count, wasmtime_component_val_t *results,
                                                             size_t result_count);
typedef wasmtime_error_t *wasmtime_component_resource_destructor_t(void *data, wasmtime_context_t *context, uint32_t rep);

typedef wasm_trap_t *wasmtime_func_unchecked_callback_t(void *data, wasmtime_caller_t *caller, wasmtime_val_raw_t *values, size_t count);
typedef ptrdiff_t wasi_write_fn(void *data, const unsigned char *bytes, size_t len);

/* result, name, parameters */
#define WASMTIME_FUNCTIONS(X)                                                                                                                        \
  X(wasm_config_t *, wasm_config_new, (void))                                                                                                        \
  X(wasm_engine_t *, wasm_engine_new_with_config, (wasm_config_t *))                                                                                 \
  X(void, wasm_engine_delete, (wasm_engine_t *))                                                                                                     \
  X(void, wasm_byte_vec_new, (wasm_byte_vec_t *, size_t, const char *))                                                                              \
  X(void, wasm_byte_vec_delete, (wasm_byte_vec_t *))                                                                                                 \
  X(void, wasm_trap_delete, (wasm_trap_t *))                                                                                                         \
  X(void, wasm_trap_message, (const wasm_trap_t *, wasm_byte_vec_t *))                                                                               \
  X(wasm_trap_t *, wasmtime_trap_new, (const char *, size_t))                                                                                        \
  X(wasm_valtype_t *, wasm_valtype_new, (uint8_t))                                                                                                   \
  X(void, wasm_valtype_vec_new, (wasm_valtype_vec_t *, size_t, wasm_valtype_t *const *))                                                             \
  X(wasm_functype_t *, wasm_functype_new, (wasm_valtype_vec_t *, wasm_valtype_vec_t *))                                                              \
  X(void, wasm_functype_delete, (wasm_functype_t *))                                                                                                 \
  X(void, wasmtime_linker_allow_shadowing, (wasmtime_linker_t *, bool))                                                                              \
  X(wasmtime_error_t *, wasmtime_linker_define_func_unchecked,                                                                                       \
    (wasmtime_linker_t *, const char *, size_t, const char *, size_t, const wasm_functype_t *, wasmtime_func_unchecked_callback_t *, void *,         \
     void (*)(void *)))                                                                                                                              \
  X(wasmtime_context_t *, wasmtime_caller_context, (wasmtime_caller_t *))                                                                            \
  X(bool, wasmtime_caller_export_get, (wasmtime_caller_t *, const char *, size_t, wasmtime_extern_t *))                                              \
  X(void *, wasmtime_context_get_data, (const wasmtime_context_t *))                                                                                 \
  X(uint8_t *, wasmtime_memory_data, (const wasmtime_context_t *, const wasmtime_memory_t *))                                                        \
  X(size_t, wasmtime_memory_data_size, (const wasmtime_context_t *, const wasmtime_memory_t *))                                                      \
  X(bool, wasmtime_trap_code, (const wasm_trap_t *, uint8_t *))                                                                                      \
  X(void, wasmtime_error_delete, (wasmtime_error_t *))                                                                                               \
  X(void, wasmtime_error_message, (const wasmtime_error_t *, wasm_byte_vec_t *))                                                                     \
  X(bool, wasmtime_error_exit_status, (const wasmtime_error_t *, int *))                                                                             \
  X(void, wasmtime_config_epoch_interruption_set, (wasm_config_t *, bool))                                                                           \
  X(void, wasmtime_config_concurrency_support_set, (wasm_config_t *, bool))                                                                          \
  X(void, wasmtime_config_consume_fuel_set, (wasm_config_t *, bool))                                                                                 \
  X(void, wasmtime_config_max_wasm_stack_set, (wasm_config_t *, size_t))                                                                             \
  X(wasmtime_pooling_allocation_config_t *, wasmtime_pooling_allocation_config_new, (void))                                                          \
  X(void, wasmtime_pooling_allocation_config_delete, (wasmtime_pooling_allocation_config_t *))                                                       \
  X(void, wasmtime_pooling_allocation_config_total_core_instances_set, (wasmtime_pooling_allocation_config_t *, uint32_t))                           \
  X(void, wasmtime_pooling_allocation_config_total_memories_set, (wasmtime_pooling_allocation_config_t *, uint32_t))                                 \
  X(void, wasmtime_pooling_allocation_config_total_tables_set, (wasmtime_pooling_allocation_config_t *, uint32_t))                                   \
  X(void, wasmtime_pooling_allocation_config_max_memory_size_set, (wasmtime_pooling_allocation_config_t *, size_t))                                  \
  X(void, wasmtime_pooling_allocation_config_linear_memory_keep_resident_set, (wasmtime_pooling_allocation_config_t *, size_t))                      \
  X(void, wasmtime_pooling_allocation_config_table_keep_resident_set, (wasmtime_pooling_allocation_config_t *, size_t))                              \
  X(void, wasmtime_pooling_allocation_strategy_set, (wasm_config_t *, const wasmtime_pooling_allocation_config_t *))                                 \
  X(void, wasmtime_engine_increment_epoch, (const wasm_engine_t *))                                                                                  \
  X(wasmtime_error_t *, wasmtime_module_new, (wasm_engine_t *, const uint8_t *, size_t, wasmtime_module_t **))                                       \
  X(wasmtime_error_t *, wasmtime_wat2wasm, (const char *, size_t, wasm_byte_vec_t *))                                                                \
  X(wasmtime_error_t *, wasmtime_module_serialize, (wasmtime_module_t *, wasm_byte_vec_t *))                                                         \
  X(wasmtime_error_t *, wasmtime_module_deserialize_file, (const wasm_engine_t *, const char *, wasmtime_module_t **))                               \
  X(void, wasmtime_module_delete, (wasmtime_module_t *))                                                                                             \
  X(wasmtime_linker_t *, wasmtime_linker_new, (wasm_engine_t *))                                                                                     \
  X(void, wasmtime_linker_delete, (wasmtime_linker_t *))                                                                                             \
  X(wasmtime_error_t *, wasmtime_linker_define_wasi, (wasmtime_linker_t *))                                                                          \
  X(wasmtime_error_t *, wasmtime_linker_instantiate_pre, (const wasmtime_linker_t *, const wasmtime_module_t *, wasmtime_instance_pre_t **))         \
  X(void, wasmtime_instance_pre_delete, (wasmtime_instance_pre_t *))                                                                                 \
  X(wasmtime_error_t *, wasmtime_instance_pre_instantiate,                                                                                           \
    (const wasmtime_instance_pre_t *, wasmtime_context_t *, wasmtime_instance_t *, wasm_trap_t **))                                                  \
  X(bool, wasmtime_instance_export_get, (wasmtime_context_t *, const wasmtime_instance_t *, const char *, size_t, wasmtime_extern_t *))              \
  X(void, wasmtime_extern_delete, (wasmtime_extern_t *))                                                                                             \
  X(wasmtime_error_t *, wasmtime_func_call_unchecked, (wasmtime_context_t *, const wasmtime_func_t *, void *, size_t, wasm_trap_t **))               \
  X(wasmtime_store_t *, wasmtime_store_new, (wasm_engine_t *, void *, void (*)(void *)))                                                             \
  X(void, wasmtime_store_delete, (wasmtime_store_t *))                                                                                               \
  X(wasmtime_context_t *, wasmtime_store_context, (wasmtime_store_t *))                                                                              \
  X(void, wasmtime_store_limiter, (wasmtime_store_t *, int64_t, int64_t, int64_t, int64_t, int64_t))                                                 \
  X(wasmtime_error_t *, wasmtime_context_set_fuel, (wasmtime_context_t *, uint64_t))                                                                 \
  X(wasmtime_error_t *, wasmtime_context_set_wasi, (wasmtime_context_t *, wasi_config_t *))                                                          \
  X(void, wasmtime_context_set_epoch_deadline, (wasmtime_context_t *, uint64_t))                                                                     \
  X(wasi_config_t *, wasi_config_new, (void))                                                                                                        \
  X(void, wasi_config_delete, (wasi_config_t *))                                                                                                     \
  X(bool, wasi_config_set_argv, (wasi_config_t *, size_t, const char *const *))                                                                      \
  X(bool, wasi_config_set_env, (wasi_config_t *, size_t, const char *const *, const char *const *))                                                  \
  X(void, wasi_config_set_stdin_bytes, (wasi_config_t *, wasm_byte_vec_t *))                                                                         \
  X(void, wasi_config_set_stdout_custom, (wasi_config_t *, wasi_write_fn *, void *, void (*)(void *)))                                               \
  X(void, wasi_config_set_stderr_custom, (wasi_config_t *, wasi_write_fn *, void *, void (*)(void *)))                                               \
  X(bool, wasi_config_preopen_dir, (wasi_config_t *, const char *, const char *, bool))                                                              \
  X(wasmtime_error_t *, wasmtime_error_new, (const char *))                                                                                          \
  X(void, wasmtime_pooling_allocation_config_total_component_instances_set, (wasmtime_pooling_allocation_config_t *, uint32_t))                      \
  X(wasmtime_error_t *, wasmtime_component_new, (const wasm_engine_t *, const uint8_t *, size_t, wasmtime_component_t **))                           \
  X(wasmtime_error_t *, wasmtime_component_serialize, (const wasmtime_component_t *, wasm_byte_vec_t *))                                             \
  X(wasmtime_error_t *, wasmtime_component_deserialize_file, (const wasm_engine_t *, const char *, wasmtime_component_t **))                         \
  X(void, wasmtime_component_delete, (wasmtime_component_t *))                                                                                       \
  X(wasmtime_component_type_t *, wasmtime_component_type, (const wasmtime_component_t *))                                                            \
  X(void, wasmtime_component_type_delete, (wasmtime_component_type_t *))                                                                             \
  X(bool, wasmtime_component_type_import_nth,                                                                                                        \
    (const wasmtime_component_type_t *, const wasm_engine_t *, size_t, const char **, size_t *, wasmtime_component_extern_t **))                     \
  X(bool, wasmtime_component_type_export_nth,                                                                                                        \
    (const wasmtime_component_type_t *, const wasm_engine_t *, size_t, const char **, size_t *, wasmtime_component_extern_t **))                     \
  X(bool, wasmtime_component_instance_type_export_nth,                                                                                               \
    (const wasmtime_component_instance_type_t *, const wasm_engine_t *, size_t, const char **, size_t *, wasmtime_component_extern_t **))            \
  X(void, wasmtime_component_extern_type, (const wasmtime_component_extern_t *, wasmtime_component_item_t *))                                        \
  X(void, wasmtime_component_extern_delete, (wasmtime_component_extern_t *))                                                                         \
  X(void, wasmtime_component_item_delete, (wasmtime_component_item_t *))                                                                             \
  X(wasmtime_component_linker_t *, wasmtime_component_linker_new, (const wasm_engine_t *))                                                           \
  X(void, wasmtime_component_linker_delete, (wasmtime_component_linker_t *))                                                                         \
  X(wasmtime_component_linker_instance_t *, wasmtime_component_linker_root, (wasmtime_component_linker_t *))                                         \
  X(void, wasmtime_component_linker_instance_delete, (wasmtime_component_linker_instance_t *))                                                       \
  X(wasmtime_error_t *, wasmtime_component_linker_instance_add_instance,                                                                             \
    (wasmtime_component_linker_instance_t *, const char *, size_t, wasmtime_component_linker_instance_t **))                                         \
  X(wasmtime_error_t *, wasmtime_component_linker_instance_add_func,                                                                                 \
    (wasmtime_component_linker_instance_t *, const char *, size_t, wasmtime_component_func_callback_t *, void *, void (*)(void *)))                  \
  X(wasmtime_error_t *, wasmtime_component_linker_instance_add_resource,                                                                             \
    (wasmtime_component_linker_instance_t *, const char *, size_t, const wasmtime_component_resource_type_t *,                                       \
     wasmtime_component_resource_destructor_t *, void *, void (*)(void *)))                                                                          \
  X(wasmtime_error_t *, wasmtime_component_linker_instantiate,                                                                                       \
    (const wasmtime_component_linker_t *, wasmtime_context_t *, const wasmtime_component_t *, wasmtime_component_instance_t *))                      \
  X(wasmtime_component_export_index_t *, wasmtime_component_get_export_index,                                                                        \
    (const wasmtime_component_t *, const wasmtime_component_export_index_t *, const char *, size_t))                                                 \
  X(void, wasmtime_component_export_index_delete, (wasmtime_component_export_index_t *))                                                             \
  X(bool, wasmtime_component_instance_get_func,                                                                                                      \
    (const wasmtime_component_instance_t *, wasmtime_context_t *, const wasmtime_component_export_index_t *, wasmtime_component_func_t *))           \
  X(wasmtime_error_t *, wasmtime_component_func_call,                                                                                                \
    (const wasmtime_component_func_t *, wasmtime_context_t *, const wasmtime_component_val_t *, size_t, wasmtime_component_val_t *, size_t))         \
  X(wasmtime_component_resource_type_t *, wasmtime_component_resource_type_new_host, (uint32_t))                                                     \
  X(void, wasmtime_component_resource_type_delete, (wasmtime_component_resource_type_t *))                                                           \
  X(wasmtime_component_resource_host_t *, wasmtime_component_resource_host_new, (bool, uint32_t, uint32_t))                                          \
  X(uint32_t, wasmtime_component_resource_host_rep, (const wasmtime_component_resource_host_t *))                                                    \
  X(void, wasmtime_component_resource_host_delete, (wasmtime_component_resource_host_t *))                                                           \
  X(wasmtime_error_t *, wasmtime_component_resource_any_to_host,                                                                                     \
    (wasmtime_context_t *, const wasmtime_component_resource_any_t *, wasmtime_component_resource_host_t **))                                        \
  X(wasmtime_error_t *, wasmtime_component_resource_host_to_any,                                                                                     \
    (wasmtime_context_t *, const wasmtime_component_resource_host_t *, wasmtime_component_resource_any_t **))                                        \
  X(void, wasmtime_component_vallist_new_uninit, (wasmtime_component_vallist_t *, size_t))                                                           \
  X(void, wasmtime_component_valrecord_new_uninit, (wasmtime_component_valrecord_t *, size_t))                                                       \
  X(wasmtime_component_val_t *, wasmtime_component_val_new, (wasmtime_component_val_t *))                                                            \
  X(void, wasmtime_component_val_delete, (wasmtime_component_val_t *))

#define X(result, name, parameters) extern result(*name) parameters;
WASMTIME_FUNCTIONS(X)
#undef X

/* Loads the library from the folder of this program. ERR_NOT_FOUND: it is not there, and the message says how to install it. */
int wasmtime_load(struct err *err);

#endif
