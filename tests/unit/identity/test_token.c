/* The text of a token: round trip, and everything that is not one. */
#include "test.h"

#include "identity/token.h"
#include "tessera/base/digest.h"
#include "tessera/base/id.h"

static const uint8_t key_a[TOKEN_KEY_SIZE] = {1, 2, 3}, key_b[TOKEN_KEY_SIZE] = {9};

static int key_of(void *arg, uint32_t key_id, uint8_t out[TOKEN_KEY_SIZE])
{
    (void)arg;
    if (key_id != 0xdeadbeef) {
        return TSR_EUNAUTHORIZED;
    }
    memcpy(out, key_a, TOKEN_KEY_SIZE);
    return 0;
}

static struct token sample(void)
{
    struct token t = {.key_id = 0xdeadbeef,
                      .scope = SCOPE_PROJECT,
                      .methods = METHOD_PASSWORD | METHOD_TOKEN,
                      .user = "0123456789abcdef0123456789abcdef",
                      .target = "ffffffffffffffffffffffffffffffff",
                      .audit = "0123456789abcde",
                      .issued_us = 1800000000000001,
                      .expires_us = 1800014400000001};
    return t;
}

static void a_token_comes_back_as_it_was(void **state)
{
    (void)state;
    char text[512];
    struct token in = sample(), out;
    check_ok(token_encode(&in, key_a, text, sizeof(text)));
    check_ok(token_decode(text, key_of, NULL, &out));
    check_mem(&in, &out, sizeof(in));
    check_int(strlen(text), 147); /* Keystone's have up to 255 */
}

static void ids_that_are_not_hex_and_the_longest_ones_fit(void **state)
{
    (void)state;
    char text[512];
    struct token in = sample(), out;
    strcpy(in.user, "0123456789ABCDEF0123456789ABCDEF"); /* the case is kept */
    memset(in.target, 'x', IDENTITY_ID_MAX);
    memset(in.appcred, 'y', IDENTITY_ID_MAX);
    check_ok(token_encode(&in, key_a, text, sizeof(text)));
    check(strlen(text) <= TOKEN_TEXT_LONGEST);
    check_ok(token_decode(text, key_of, NULL, &out));
    check_mem(&in, &out, sizeof(in));
    check_ok(token_encode(&in, key_a, text, strlen(text) + 1));
    check_code(token_encode(&in, key_a, text, strlen(text)), TSR_EINVAL);
}

static void every_changed_character_voids_a_token(void **state)
{
    (void)state;
    char text[512];
    struct token in = sample(), out;
    check_ok(token_encode(&in, key_a, text, sizeof(text)));
    for (size_t i = 0; i < strlen(text); i++) {
        char was = text[i];
        text[i] = was == 'A' ? 'B' : 'A';
        check_code(token_decode(text, key_of, NULL, &out), TSR_EUNAUTHORIZED);
        text[i] = was;
    }
    check_ok(token_decode(text, key_of, NULL, &out));
}

static void a_token_cut_anywhere_is_void(void **state)
{
    (void)state;
    char text[512], cut[520];
    struct token in = sample(), out;
    check_ok(token_encode(&in, key_a, text, sizeof(text)));
    for (size_t i = 0; i < strlen(text); i++) {
        memcpy(cut, text, i);
        cut[i] = '\0';
        check_code(token_decode(cut, key_of, NULL, &out), TSR_EUNAUTHORIZED);
    }
    snprintf(cut, sizeof(cut), "%sA", text);
    check_code(token_decode(cut, key_of, NULL, &out), TSR_EUNAUTHORIZED);
}

static void another_key_does_not_sign_for_this_one(void **state)
{
    (void)state;
    char text[512];
    struct token in = sample(), out;
    check_ok(token_encode(&in, key_b, text, sizeof(text)));
    check_code(token_decode(text, key_of, NULL, &out), TSR_EUNAUTHORIZED);
    in.key_id = 1;
    check_ok(token_encode(&in, key_a, text, sizeof(text)));
    check_code(token_decode(text, key_of, NULL, &out), TSR_EUNAUTHORIZED);
}

static void random_bytes_are_refused(void **state)
{
    (void)state;
    struct token out;
    char text[600];
    uint64_t seed = 1;
    for (int round = 0; round < 20000; round++) {
        size_t size = (size_t)(round % 590);
        memcpy(text, "tsr1.", 5);
        for (size_t i = 5; i < 5 + size; i++) {
            seed = seed * 6364136223846793005u + 1442695040888963407u;
            text[i] = (char)(round % 2 ? 'A' + (seed >> 40) % 26 : 1 + (seed >> 40) % 255);
        }
        text[5 + size] = '\0';
        check_code(token_decode(text, key_of, NULL, &out), TSR_EUNAUTHORIZED);
    }
    check_code(token_decode("", key_of, NULL, &out), TSR_EUNAUTHORIZED);
    check_code(token_decode("gAAAAABnotours", key_of, NULL, &out), TSR_EUNAUTHORIZED);
}

/* A signature by the right key over a body that makes no sense: only a mistake of ours could do
 * that, still nothing may be read past its end. */
static void a_signed_body_of_nonsense_is_refused(void **state)
{
    (void)state;
    char text[512];
    struct token in = sample(), out;
    in.scope = (enum caller_scope)9;
    check_ok(token_encode(&in, key_a, text, sizeof(text)));
    check_code(token_decode(text, key_of, NULL, &out), TSR_EUNAUTHORIZED);
    in = sample();
    in.user[0] = '\0';
    check_ok(token_encode(&in, key_a, text, sizeof(text)));
    check_code(token_decode(text, key_of, NULL, &out), TSR_EUNAUTHORIZED);
}

/* A token made of these bytes and a right signature. */
static int decoded(const void *body, size_t size, struct token *out)
{
    char text[512] = "tsr1.";
    uint8_t signed_text[5 + TOKEN_RAW_MAX], *raw = signed_text + 5;
    memcpy(signed_text, text, 5);
    memcpy(raw, body, size);
    hmac_sha256(key_a, TOKEN_KEY_SIZE, signed_text, 5 + size, raw + size);
    base64url_encode(raw, size + 32, text + 5);
    return token_decode(text, key_of, NULL, out);
}

/* Its parts have their bounds, also where the whole is as long as it should be. */
static void an_id_in_a_signed_body_is_text_of_bounded_size(void **state)
{
    (void)state;
    static const struct {
        uint8_t size;
        const char *text;
        int code;
    } rows[] = {
        {0, "", 0},
        {3, "abc", 0},
        {3, "a\0c", TSR_EUNAUTHORIZED},
        {3, "ab\0", TSR_EUNAUTHORIZED},
        {IDENTITY_ID_MAX + 1, "", TSR_EUNAUTHORIZED}, /* no text follows */
        {254, "", TSR_EUNAUTHORIZED},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        uint8_t body[128] = {1, 0xef, 0xbe, 0xad, 0xde, SCOPE_PROJECT, METHOD_PASSWORD, 1, 'u'};
        size_t at = 9, text = rows[i].size <= IDENTITY_ID_MAX ? rows[i].size : 0;
        struct token out;
        body[at++] = rows[i].size;
        memcpy(body + at, rows[i].text, text);
        at += text + 1 + 16 + 8 + 8; /* no credential; audit id and times */
        check_code(decoded(body, at, &out), rows[i].code);
        if (rows[i].code == 0) {
            check_str(out.user, "u");
            check_str(out.target, rows[i].text);
        }
        check_code(decoded(body, at + 1, &out), TSR_EUNAUTHORIZED);
        check_code(decoded(body, at - 1, &out), TSR_EUNAUTHORIZED);
    }
}

static void methods_are_named_in_a_fixed_order(void **state)
{
    (void)state;
    char text[64];
    token_methods_text(token_methods_parse("password,token"), text, sizeof(text));
    check_str(text, "token,password");
    token_methods_text(METHOD_APPCRED, text, sizeof(text));
    check_str(text, "application_credential");
    token_methods_text(0, text, sizeof(text));
    check_str(text, "");
    check_int(token_methods_parse("password,unknown"), METHOD_PASSWORD);
    check_int(token_methods_parse("passw0rd,pass,passwords,t0ken,,"), 0);
}

TEST_MAIN(cmocka_unit_test(a_token_comes_back_as_it_was),
          cmocka_unit_test(ids_that_are_not_hex_and_the_longest_ones_fit),
          cmocka_unit_test(every_changed_character_voids_a_token),
          cmocka_unit_test(a_token_cut_anywhere_is_void),
          cmocka_unit_test(another_key_does_not_sign_for_this_one),
          cmocka_unit_test(random_bytes_are_refused),
          cmocka_unit_test(a_signed_body_of_nonsense_is_refused),
          cmocka_unit_test(an_id_in_a_signed_body_is_text_of_bounded_size),
          cmocka_unit_test(methods_are_named_in_a_fixed_order))
