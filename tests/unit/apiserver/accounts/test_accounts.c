/* The rules for user credentials that depend on time. */
#include "common/cleanup.h"
#include "orca-apiserver/access/session.h"
#include "orca-apiserver/accounts/credentials.h"
#include "orca-apiserver/accounts/login_limit.h"
#include "orca-apiserver/accounts/login_ticket.h"
#include "orca-apiserver/accounts/users.h"
#include "tests/unit/apiserver/world.h"

#define DAY_MS (INT64_C(24) * 3600 * 1000)
#define RFC_KEY ((const uint8_t *)"12345678901234567890")

static void totp_matches_rfc_6238(void **state) {
  (void)state;
  static const struct {
    int64_t seconds;
    const char *code;
  } vectors[] = {{59, "287082"}, {1111111109, "081 804"}, {1234567890, "005924"}, {20000000000, "353130"}};

  for (size_t i = 0; i < sizeof vectors / sizeof *vectors; i++)
    for (int64_t drift = -1; drift <= 2; drift++)
      assert_int_equal(totp_match(RFC_KEY, vectors[i].code, (vectors[i].seconds + 30 * drift) * 1000), drift < 2 ? vectors[i].seconds / 30 : -1);
  assert_int_equal(totp_match(RFC_KEY, "5924", INT64_C(1234567890000)), -1);
}

static void random_totp_keys_are_decoded_bit_by_bit(void **state) {
  (void)state;
  for (unsigned seed = 1; seed <= 500; seed++) {
    unsigned rng = seed, values[32];
    char text[33] = "";
    for (size_t i = 0; i < 32; i++) {
      values[i] = (unsigned)rand_r(&rng) % 32;
      text[i] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"[values[i]];
    }

    uint8_t key[TOTP_KEY_LEN];
    assert_true(totp_parse_key(text, key));
    for (unsigned bit = 0; bit < 160; bit++)
      assert_int_equal(key[bit / 8] >> (7 - bit % 8) & 1, values[bit / 5] >> (4 - bit % 5) & 1);

    text[seed % 32] = "01=a"[seed % 5];
    assert_false(totp_parse_key(text, key));
  }
}

static void a_known_password_allows_few_code_guesses(void **state) {
  (void)state;
  Model__User user = MODEL__USER__INIT;
  struct err err;
  for (int64_t now = T0; now < T0 + DAY_MS; now += 1000)
    if (!totp_wait_ms(&user, now))
      assert_int_equal(totp_use(&user, RFC_KEY, "000000", now, &err), -1);
  assert_in_range(user.code_failures, 20, 40);
}

static void a_corrected_clock_does_not_lock_a_user_out(void **state) {
  (void)state;
  assert_true(credential_is_replayed(T0, T0, T0));
  assert_true(credential_is_replayed(T0, T0 + LOGIN_TICKET_MS, T0));
  assert_false(credential_is_replayed(T0, T0 + DAY_MS, T0));
}

static void tickets_are_valid_only_unchanged_and_in_time(void **state) {
  (void)state;
  const struct keyring_key key = {.key = {1}}, other = {.key = {2}};
  for (unsigned seed = 0; seed < 1000; seed++) {
    unsigned rng = seed;
    struct login_ticket ticket = {.issued_ms = T0}, read;
    for (size_t i = 0; i < seed % LOGIN_TICKET_PAYLOAD_MAX; i++)
      ticket.payload[i] = "a0._: "[rand_r(&rng) % 6];

    char text[LOGIN_TICKET_MAX];
    login_ticket_sign(&key, LOGIN_TICKET_CLI, &ticket, text);
    assert_true(login_ticket_verify(&key, LOGIN_TICKET_CLI, text, T0 + LOGIN_TICKET_MS - 1, &read));
    assert_string_equal(read.payload, ticket.payload);
    assert_false(login_ticket_verify(&key, LOGIN_TICKET_CLI, text, T0 + LOGIN_TICKET_MS, &read));
    assert_false(login_ticket_verify(&key, LOGIN_TICKET_CHALLENGE, text, T0, &read));
    assert_false(login_ticket_verify(&other, LOGIN_TICKET_CLI, text, T0, &read));

    size_t at = (size_t)rand_r(&rng) % strlen(text);
    text[at] = (char)(text[at] ^ (1 + rand_r(&rng) % 127));
    assert_false(login_ticket_verify(&key, LOGIN_TICKET_CLI, text, T0, &read));
  }
}

static void guessing_is_slow_and_never_delays_the_owner(void **state) {
  (void)state;
  static struct api_throttle throttle;
  const uint8_t stranger[16] = {1}, home[16] = {2};
  struct login_attempt attempt;
  unsigned guesses = 0;
  for (int64_t now = 1; now < DAY_MS / 24; now += 1000) {
    guesses += !login_limit_admit(&throttle, "anna", stranger, false, now, &attempt);

    assert_int_equal(login_limit_admit(&throttle, "anna", stranger, true, now, &attempt), 0);
    login_limit_refund(&throttle, &attempt);
    assert_int_equal(login_limit_admit(&throttle, "anna", home, false, now, &attempt), 0);
    login_limit_refund(&throttle, &attempt);
  }
  assert_in_range(guesses, 11, 80);
}

static void ending_sessions_covers_masters_with_different_clocks(void **state) {
  (void)state;
  struct err err;
  AUTO_PB Model__Token *user = pb_new(&model__token__descriptor);
  assert_int_equal(user_reset(user, &err), 0);

  unsigned rng = 1;
  for (int64_t now = T0; now < T0 + 100000; now += 100) {
    int64_t session = user_record_login(user, now + rand_r(&rng) % 5000);
    assert_false(session_has_ended(user, session));
    assert_true(user_login_is_recent(&(struct api_principal){.session = session}, now));
    assert_false(user_login_is_recent(&(struct api_principal){.session = session}, now + USER_RECENT_LOGIN_MS + 10000));

    user_end_sessions(user, now + rand_r(&rng) % 5000);
    assert_true(session_has_ended(user, session));
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(totp_matches_rfc_6238),
      cmocka_unit_test(random_totp_keys_are_decoded_bit_by_bit),
      cmocka_unit_test(a_known_password_allows_few_code_guesses),
      cmocka_unit_test(a_corrected_clock_does_not_lock_a_user_out),
      cmocka_unit_test(tickets_are_valid_only_unchanged_and_in_time),
      cmocka_unit_test(guessing_is_slow_and_never_delays_the_owner),
      cmocka_unit_test(ending_sessions_covers_masters_with_different_clocks),
  };
  return cmocka_run_group_tests_name("accounts", tests, NULL, NULL);
}
