#include "orca-apiserver/state/notice_queue.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/text_elide.h"
#include "orca-apiserver/state/json_out.h"
#include "orca-apiserver/state/records.h"

#define TRY_MS INT64_C(120000)
#define RETRY_FIRST_MS INT64_C(15000)
#define RETRY_MAX_MS INT64_C(3600000)

static void remove_notice(Model__NoticeQueue *q, size_t at) {
  pb_free(q->notices[at]);
  memmove(q->notices + at, q->notices + at + 1, (--q->n_notices - at) * sizeof *q->notices);
}

static void remove_old_pauses(Model__NoticeQueue *q, int64_t now_ms) {
  size_t kept = 0;
  for (size_t i = 0; i < q->n_pauses; i++)
    if (q->pauses[i]->until_ms > now_ms)
      q->pauses[kept++] = q->pauses[i];
    else
      pb_free(q->pauses[i]);
  q->n_pauses = kept;
}

/* Returns when the next notice with this id may be sent, and begins a pause after that. */
static int64_t take_turn(Model__NoticeQueue *q, const char *id, int64_t now_ms) {
  size_t at = 0;
  while (at < q->n_pauses && strcmp(PB_STR(q->pauses[at]->id), id) != 0)
    at++;
  if (at == q->n_pauses) {
    q->pauses = xreallocarray(q->pauses, ++q->n_pauses, sizeof *q->pauses);
    q->pauses[at] = pb_new(&model__notice_pause__descriptor);
    q->pauses[at]->id = xstrdup(id);
  }
  int64_t turn = PB_GET(q->pauses[at], until_ms, now_ms);
  PB_SET(q->pauses[at], until_ms, turn + NOTICE_PAUSE_MS);
  return turn;
}

/* The notice that this one can be counted in: nobody has got it yet. */
static Model__Notice *waiting_like(const Model__NoticeQueue *q, const struct notice_news *news) {
  for (size_t i = 0; news->repeats && i < q->n_notices; i++)
    if (!q->notices[i]->tries && strcmp(PB_STR(q->notices[i]->id), news->id) == 0)
      return q->notices[i];
  return NULL;
}

/* A receiver that is down must not keep new messages from the others: the oldest failed one makes room. */
static bool make_room(Model__NoticeQueue *q) {
  for (size_t i = 0; q->n_notices >= NOTICES_MAX && i < q->n_notices;)
    if (*PB_STR(q->notices[i]->error))
      remove_notice(q, i);
    else
      i++;
  return q->n_notices < NOTICES_MAX;
}

static Model__Notice *append(Model__NoticeQueue *q, const struct notice_news *news, int64_t now_ms) {
  Model__Notice *notice = pb_new(&model__notice__descriptor);
  PB_SET(q, last_number, q->last_number + 1);
  PB_SET(notice, number, q->last_number);
  PB_SET(notice, since_ms, news->ms);
  PB_SET(notice, next_try_ms, news->repeats ? take_turn(q, news->id, now_ms) : now_ms);
  api_set_text(&notice->id, news->id);
  api_set_text(&notice->project, *news->project ? news->project : NULL);
  q->notices = xreallocarray(q->notices, q->n_notices + 1, sizeof *q->notices);
  q->notices[q->n_notices++] = notice;
  return notice;
}

void notice_add(Model__NoticeQueue *q, const struct notice_news *news, int64_t now_ms) {
  const struct notice_news overflow = {.id = "too-many",
                                       .project = "",
                                       .kind = news->kind,
                                       .text = "too many notifications; some were dropped: see `orcactl events`",
                                       .ms = news->ms,
                                       .repeats = true};
  remove_old_pauses(q, now_ms);
  if (!waiting_like(q, news) && !make_room(q))
    news = &overflow;
  Model__Notice *notice = waiting_like(q, news);
  if (!notice)
    notice = append(q, news, now_ms);
  PB_SET(notice, count, notice->count + 1);
  api_set_text(&notice->kind, news->kind);
  api_set_text(&notice->text, news->text);
}

const Model__Notice *notice_due(const Model__NoticeQueue *q, int64_t now_ms) {
  const Model__Notice *again = NULL;
  for (size_t i = 0; i < q->n_notices; i++) {
    const Model__Notice *notice = q->notices[i];
    if (notice->next_try_ms > now_ms)
      continue;
    if (!notice->tries)
      return notice;
    again = again ? again : notice;
  }
  return again;
}

Model__Notice *notice_find(const Model__NoticeQueue *q, uint64_t number) {
  for (size_t i = 0; i < q->n_notices; i++)
    if (q->notices[i]->number == number)
      return q->notices[i];
  return NULL;
}

void notice_begin_try(Model__Notice *notice, int64_t now_ms) {
  PB_SET(notice, tries, notice->tries + 1);
  PB_SET(notice, next_try_ms, now_ms + TRY_MS);
}

void notice_end_try(Model__NoticeQueue *q, uint64_t number, const char *error, const uint64_t *delivered, size_t count, int64_t now_ms) {
  for (size_t i = 0; i < q->n_notices; i++) {
    Model__Notice *notice = q->notices[i];
    if (notice->number != number)
      continue;
    if (!*error || (notice->tries > 1 && now_ms - notice->since_ms > NOTICE_GIVE_UP_MS)) {
      remove_notice(q, i);
      return;
    }
    api_set_text(&notice->error, error);
    free(notice->delivered);
    notice->delivered = count ? xmemdup(delivered, count * sizeof *delivered) : NULL;
    notice->n_delivered = count;
    PB_SET(notice, next_try_ms, now_ms + notice_retry_ms(notice->tries));
  }
}

void notice_text(const Model__Notice *notice, char out[NOTICE_TEXT_MAX]) {
  char since[32];
  api_time_text(notice->since_ms, since);
  if (notice->count > 1)
    text_format_elided(out, NOTICE_TEXT_MAX, "%s; %" PRIu32 " times since %.10s %.5s UTC", PB_STR(notice->text), notice->count, since, since + 11);
  else
    text_format_elided(out, NOTICE_TEXT_MAX, "%s", PB_STR(notice->text));
}

int64_t notice_retry_ms(uint32_t failures) {
  int64_t wait = RETRY_FIRST_MS << (failures > 9 ? 8 : failures ? failures - 1 : 0);
  return wait < RETRY_MAX_MS ? wait : RETRY_MAX_MS;
}
