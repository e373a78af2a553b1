#include "orca-apiserver/exec/command_output.h"

#include "common/cleanup.h"

static void tail_add(struct command_tail *tail, const ProtobufCBinaryData *piece) {
  size_t len = piece->len < COMMAND_TAIL ? piece->len : COMMAND_TAIL;
  if (!len)
    return;

  size_t kept = tail->len < COMMAND_TAIL - len ? tail->len : COMMAND_TAIL - len;
  memmove(tail->text, tail->text + tail->len - kept, kept);
  memcpy(tail->text + kept, piece->data + piece->len - len, len);
  tail->len = kept + len;
}

void command_output_append(struct command_output *output, const Node__ExecOutput *exec) {
  tail_add(&output->out, &exec->out);
  tail_add(&output->errors, &exec->err);
  if (exec->has_exit_code)
    PB_SET(output, exit_code, exec->exit_code);
}

bool command_output_add(struct command_output *output, const uint8_t *item, size_t len) {
  struct err err;
  AUTO_PB Node__Item *message = (Node__Item *)(void *)pb_unpack(&node__item__descriptor, item, len, &err);
  if (!message || message->body_case != NODE__ITEM__BODY_EXEC)
    return false;

  command_output_append(output, message->exec);
  return true;
}
