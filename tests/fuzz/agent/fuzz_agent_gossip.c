/* Gossip of members that lie. An input is a list of records: sender, time until the next one, length, and a gossip.Message. */
#include "orca-agent/gossip/packet.h"
#include "tests/fuzz/fuzz.h"

static const uint64_t members[] = {2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13};

static void on_send(void *arg, uint64_t to, const struct swim_message *message) {
  (void)arg;
  if (to < 2 || to > 13 || message->update_count > SWIM_UPDATES)
    abort();
}

static void on_changed(void *arg, uint64_t member, bool failed) {
  bool *known = arg;
  if (known[member] == failed)
    abort();
  known[member] = failed;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  static struct swim s;
  bool failed[16] = {0};
  const struct swim_actions actions = {on_send, on_changed, failed};
  struct swim_message message;
  int64_t now = 1;
  swim_init(&s, 1, 0);
  swim_set_members(&s, members, sizeof members / sizeof *members);
  for (size_t at = 0; at + 3 <= size && at + 3 + data[at + 2] <= size; at += 3u + data[at + 2]) {
    if (packet_decode(data + at + 3, data[at + 2], &message))
      swim_receive(&s, data[at] % 16, &message, now, &actions);
    now += data[at + 1];
    if (swim_tick(&s, now, &actions) <= now)
      abort();
  }
  return 0;
}
