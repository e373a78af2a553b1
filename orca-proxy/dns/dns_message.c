#include "orca-proxy/dns/dns_message.h"

#include <arpa/inet.h>
#include <assert.h>
#include <byteswap.h>
#include <ctype.h>
#include <string.h>

#define TEXT_MAX 253u /* of a name: 255 bytes with its lengths */
#define POINTER 0xc0u /* a label that begins so continues at another place */
#define TYPE_OPT 41u
#define RECORD_FIXED 10u /* type, class, TTL, length */
#define ADDRESS_RECORD 16u
#define ADDRESS6_RECORD 28u
#define SERVICE_RECORD 22u /* and the text of the instance's name */
#define OPT_RECORD 11u

#define FLAG_ANSWER 0x80u        /* byte 2 */
#define FLAG_AUTHORITATIVE 0x04u /* byte 2 */
#define FLAG_TRUNCATED 0x02u     /* byte 2 */
#define FLAG_RECURSION 0x80u     /* byte 3: it is available */
#define OPERATION 0x78u          /* byte 2 */
#define RECURSION_DESIRED 0x01u  /* byte 2 */

static uint16_t get_u16(const uint8_t *at) {
  return (uint16_t)(at[0] << 8 | at[1]);
}

static uint8_t *put_u16(uint8_t *at, size_t v) {
  at[0] = (uint8_t)(v >> 8);
  at[1] = (uint8_t)v;
  return at + 2;
}

static uint8_t *put_u32(uint8_t *at, uint32_t v) {
  return put_u16(put_u16(at, v >> 16), v & 0xffff);
}

/* Returns where the name ends, 0 when it is malformed. A question is the first name of a message, so there is nothing that it could point to. */
static size_t read_name(const uint8_t *message, size_t len, size_t at, char name[DNS_NAME_MAX]) {
  size_t used = 0;
  bool text = true;
  while (at < len && message[at]) {
    size_t label = message[at++];
    if (label > DNS_LABEL_MAX || label >= len - at || used + (used > 0) + label > TEXT_MAX)
      return 0;
    if (used)
      name[used++] = '.';
    for (size_t i = 0; i < label; i++) {
      uint8_t c = message[at + i];
      text = text && c > ' ' && c < 0x7f && c != '.';
      name[used++] = (char)tolower(c);
    }
    at += label;
  }
  name[text ? used : 0] = 0;
  return at < len ? at + 1 : 0;
}

/* Returns where the name ends, 0 when it is malformed. Pointers are not followed. */
static size_t skip_name(const uint8_t *message, size_t len, size_t at) {
  while (at < len && message[at] && message[at] <= DNS_LABEL_MAX)
    at += 1u + message[at];
  size_t size = at < len && message[at] ? 2 : 1;
  bool valid = at < len && (!message[at] || message[at] >= POINTER);
  return valid && len - at >= size ? at + size : 0;
}

/* Looks for EDNS (RFC 6891) in the records after the question. */
static bool read_records(const uint8_t *message, size_t len, struct dns_query *q) {
  size_t at = q->end;
  for (unsigned left = get_u16(message + 10); left; left--) {
    bool root = at < len && !message[at];
    at = skip_name(message, len, at);
    if (!at || len - at < RECORD_FIXED)
      return false;
    const uint8_t *record = message + at;
    size_t data = get_u16(record + 8);
    at += RECORD_FIXED;
    if (len - at < data)
      return false;
    at += data;
    if (get_u16(record) != TYPE_OPT)
      continue;
    if (!root || q->has_edns)
      return false;
    q->has_edns = true;
    size_t size = get_u16(record + 2);
    q->udp_size = size < DNS_UDP_MIN ? DNS_UDP_MIN : size > DNS_UDP_MAX ? DNS_UDP_MAX : size;
  }
  return true;
}

enum dns_parsed dns_parse_query(const uint8_t *message, size_t len, struct dns_query *ret) {
  *ret = (struct dns_query){.udp_size = DNS_UDP_MIN};
  if (len < DNS_HEADER || message[2] & FLAG_ANSWER)
    return DNS_NO_QUERY;
  if (message[2] & OPERATION)
    return DNS_UNSUPPORTED;
  /* One question, no answers. */
  size_t end = get_u16(message + 4) == 1 && !get_u16(message + 6) && !get_u16(message + 8) ? read_name(message, len, DNS_HEADER, ret->name) : 0;
  if (!end || len - end < 4)
    return DNS_MALFORMED;
  ret->type = get_u16(message + end);
  ret->class = get_u16(message + end + 2);
  ret->end = end + 4;
  return read_records(message, len, ret) ? DNS_PARSED : DNS_MALFORMED;
}

/* Writes the header and the question, whose letters stay as they are. */
static uint8_t *write_head(const uint8_t *message, const struct dns_query *query, enum dns_code code, size_t answers, uint8_t *out) {
  size_t question = query ? query->end - DNS_HEADER : 0;
  memset(out, 0, DNS_HEADER);
  memcpy(out, message, 2);
  out[2] = (uint8_t)(FLAG_ANSWER | (message[2] & (OPERATION | RECURSION_DESIRED)) | (code == DNS_OK ? FLAG_AUTHORITATIVE : 0));
  out[3] = (uint8_t)(FLAG_RECURSION | code);
  put_u16(out + 4, query ? 1 : 0);
  put_u16(out + 6, answers);
  put_u16(out + 10, query && query->has_edns ? 1 : 0);
  if (question)
    memcpy(out + DNS_HEADER, message + DNS_HEADER, question);
  return out + DNS_HEADER + question;
}

static uint8_t *write_edns(const struct dns_query *query, uint8_t *at) {
  if (!query || !query->has_edns)
    return at;
  *at++ = 0; /* the root */
  return put_u16(put_u32(put_u16(put_u16(at, TYPE_OPT), DNS_UDP_MAX), 0), 0);
}

size_t dns_write_code(const uint8_t *message, const struct dns_query *query, enum dns_code code, uint8_t *out) {
  return (size_t)(write_edns(query, write_head(message, query, code, 0, out)) - out);
}

/* RFC 2782: priority, weight, port, and the instance's name. */
static uint8_t *write_service(uint8_t *at, const struct dns_instance *instance) {
  at = put_u16(put_u32(at, 0), instance->port);
  for (size_t i = 0; i < 3; i++) {
    size_t len = strlen(instance->name[i]);
    *at = (uint8_t)len;
    memcpy(at + 1, instance->name[i], len);
    at += 1 + len;
  }
  *at = 0;
  return at + 1;
}

static uint8_t *write_record(uint8_t *at, uint16_t type, const struct dns_instance *instance) {
  if (type == DNS_TYPE_A)
    return put_u32(at, instance->address);
  if (type != DNS_TYPE_AAAA)
    return write_service(at, instance);
  inet_pton(AF_INET6, instance->address6, at);
  return at + sizeof(struct in6_addr);
}

static size_t record_size(uint16_t type, const struct dns_instance *i) {
  return type == DNS_TYPE_A      ? ADDRESS_RECORD
         : type == DNS_TYPE_AAAA ? ADDRESS6_RECORD
                                 : SERVICE_RECORD + strlen(i->name[0]) + strlen(i->name[1]) + strlen(i->name[2]);
}

size_t dns_write_instances(const uint8_t *message, const struct dns_query *query, uint16_t type, const struct dns_instance *list, size_t count,
                           size_t first, uint32_t ttl_s, uint8_t *out, size_t size) {
  uint8_t *at = write_head(message, query, DNS_OK, 0, out), *end = out + size - OPT_RECORD;
  size_t written = 0;
  for (; written < count; written++) {
    const struct dns_instance *instance = &list[(first + written) % count];
    if ((size_t)(end - at) < record_size(type, instance))
      break;
    uint8_t *head = put_u16(at, POINTER << 8 | DNS_HEADER); /* the question's name */
    uint8_t *data = put_u32(put_u16(put_u16(head, type), DNS_CLASS_IN), ttl_s) + 2;
    at = write_record(data, type, instance);
    put_u16(data - 2, (size_t)(at - data));
  }
  put_u16(out + 6, written);
  if (written < count)
    out[2] |= FLAG_TRUNCATED;
  return (size_t)(write_edns(query, at) - out);
}

bool dns_parse_reverse(const char *name, uint32_t *ret_address) {
  static const char zone[] = ".in-addr.arpa";
  char reversed[INET_ADDRSTRLEN] = "";
  struct in_addr in;

  const char *end = strstr(name, zone);
  if (!end || end[strlen(zone)] || (size_t)(end - name) >= sizeof reversed)
    return false;

  memcpy(reversed, name, (size_t)(end - name));
  if (inet_pton(AF_INET, reversed, &in) != 1)
    return false;

  *ret_address = bswap_32(ntohl(in.s_addr));
  return true;
}

/* Returns the end of the name, or NULL if it is not valid. */
static uint8_t *write_name(uint8_t *at, const char *name) {
  if (strlen(name) > TEXT_MAX)
    return NULL;

  do {
    size_t len = strcspn(name, ".");
    if (!len || len > DNS_LABEL_MAX)
      return NULL;

    *at = (uint8_t)len;
    memcpy(at + 1, name, len);
    at += 1 + len;
    name += len;
  } while (*name++);

  *at = 0;
  return at + 1;
}

size_t dns_write_pointer(const uint8_t *message, const struct dns_query *query, const char *name, uint32_t ttl_s, uint8_t *out) {
  assert(query->end + 2 + RECORD_FIXED + TEXT_MAX + 2 + OPT_RECORD <= DNS_UDP_MIN);

  uint8_t *head = put_u16(write_head(message, query, DNS_OK, 1, out), POINTER << 8 | DNS_HEADER);
  uint8_t *data = put_u32(put_u16(put_u16(head, DNS_TYPE_PTR), DNS_CLASS_IN), ttl_s) + 2;
  uint8_t *end = write_name(data, name);
  if (!end)
    return dns_write_code(message, query, DNS_NO_SUCH_NAME, out);

  put_u16(data - 2, (size_t)(end - data));
  return (size_t)(write_edns(query, end) - out);
}

bool dns_answers(const uint8_t *answer, size_t len, const uint8_t *query, size_t query_len) {
  struct dns_query q;
  if (len < DNS_HEADER || !(answer[2] & FLAG_ANSWER) || memcmp(answer, query, 2) != 0 || dns_parse_query(query, query_len, &q) != DNS_PARSED)
    return false;
  if (!get_u16(answer + 4)) /* a server that could not read the question */
    return dns_code_of(answer) != DNS_OK;
  if (get_u16(answer + 4) != 1 || len < q.end)
    return false;
  for (size_t i = DNS_HEADER; i < q.end; i++)
    if (tolower(answer[i]) != tolower(query[i]))
      return false;
  return true;
}

enum dns_code dns_code_of(const uint8_t *answer) {
  return (enum dns_code)(answer[3] & 0x0f);
}
