/* However a PEM file was put together, each of its blocks is read as it was, or named as damaged.
 */
#include "tessera/sys/pem_blocks.h"

#include <stdlib.h>

#include <openssl/pem.h>

#include "tessera/base/scoped.h"
#include "test.h"

enum { ROUNDS = 2000, BLOCKS_MAX = 4 };

#define PICK(seed, list) ((list)[(size_t)rand_r(seed) % array_len(list)])
#define BLOCK "-----BEGIN CERTIFICATE-----\nQUJD\n-----END CERTIFICATE-----\n"

/* Random data, as OpenSSL writes it. */
static char *strict_block(unsigned *seed)
{
    static const char *const labels[] = {"CERTIFICATE", "PRIVATE KEY", "EC PARAMETERS"};
    unsigned char data[400];
    long size = 100 + rand_r(seed) % 300;
    for (long i = 0; i < size; i++) {
        data[i] = (unsigned char)rand_r(seed);
    }
    char *text = NULL;
    BIO *bio = BIO_new(BIO_s_mem());
    check(PEM_write_bio(bio, PICK(seed, labels), "", data, size) > 0);
    check_int(BIO_write(bio, "", 1), 1);
    check(BIO_get_mem_data(bio, &text) > 0);
    text = strdup(text);
    BIO_free(bio);
    return text;
}

/* Appends @block as editors, mail programs and `cat` leave it. */
static void append_handled(unsigned *seed, const char *block, struct buf *file)
{
    static const char *const leads[] = {"",
                                        "\n",
                                        "\xef\xbb\xbf",
                                        "\n\xef\xbb\xbf",
                                        "\n  ",
                                        "\nBag Attributes\n    friendlyName: B\xfcro\n",
                                        "\n# -----BEGIN X-----\n# QUJD\n# -----END X-----\n",
                                        "\nNext is -----BEGIN X----- up to -----END X-----\n"};
    static const char *const ends[] = {"\n",   "\r\n", "\r",    " \n", "\n\n",
                                       "\n\t", " ",    "\n   ", "",    "\xc2\xa0\n"};
    const char *end = PICK(seed, ends);
    (void)buf_append_str(file, PICK(seed, leads));
    for (const char *at = block; *at != '\0'; at++) {
        if (*at != '\n') {
            (void)buf_append(file, at, 1);
        } else if (at[1] != '\0' || rand_r(seed) % 2 == 0) {
            (void)buf_append_str(file, end);
        }
    }
}

static void damage(unsigned *seed, char *block)
{
    size_t size = strlen(block), middle = 40 + (size_t)rand_r(seed) % (size - 80);
    middle += block[middle] == '\n';
    switch (rand_r(seed) % 5) {
    case 0:
        block[middle] = '\0';
        break;
    case 1:
        memmove(block + middle, block + middle + 1, size - middle);
        break;
    case 2:
        block[middle] = '*';
        break;
    case 3:
        block[rand_r(seed) % 11] = '_';
        break;
    default:
        block[size - 2 - (size_t)rand_r(seed) % 20] = '_';
    }
}

static void each_block_is_read_or_named(void **state)
{
    (void)state;
    for (unsigned round = 1; round <= ROUNDS; round += test_stride()) {
        unsigned seed = round, count = 1 + (unsigned)rand_r(&seed) % BLOCKS_MAX;
        unsigned damaged = (unsigned)rand_r(&seed) % (2 * count);
        char *strict[BLOCKS_MAX] = {0};
        buf_auto_t file = {0};
        for (unsigned i = 0; i < count; i++) {
            strict[i] = strict_block(&seed);
            if (i == damaged) {
                damage(&seed, strict[i]);
            }
            append_handled(&seed, strict[i], &file);
        }
        struct pem_blocks blocks = {.at = file.data};
        struct pem_block block;
        for (unsigned i = 0; i < count; i++) {
            buf_auto_t mended = {0};
            if (!pem_blocks_next(&blocks, &block) || (block.damage != NULL) != (i == damaged)) {
                fail_msg("seed %u, block %u of:\n%s", round, i + 1, file.data);
            }
            check_int(block.number, i + 1);
            pem_blocks_append(&block, &mended);
            if (i != damaged) {
                check_str(mended.data, strict[i]);
            }
            free(strict[i]);
        }
        check(!pem_blocks_next(&blocks, &block));
    }
}

static struct pem_block second_of(const char *text)
{
    struct pem_blocks blocks = {.at = text};
    struct pem_block block;
    check(pem_blocks_next(&blocks, &block) && pem_blocks_next(&blocks, &block));
    return block;
}

static void lines_are_counted_as_editors_do(void **state)
{
    (void)state;
    check_int(second_of(BLOCK BLOCK).line, 4);
    check_int(second_of("\r\n\r" BLOCK "\r\n" BLOCK).line, 7);
}

static void an_appended_binary_certificate_is_no_comment(void **state)
{
    (void)state;
    check(strstr(second_of(BLOCK "\x30\x82\x01\x9a\x30\x82\x01").damage, "DER") != NULL);
    check(strstr(second_of(BLOCK "\x30\x82\x02\x30\x82\x01").damage, "DER") != NULL);
}

static void utf16_is_read(void **state)
{
    (void)state;
    char file[2 * sizeof(BLOCK) + 2] = "\xff\xfe";
    for (size_t i = 0; i < strlen(BLOCK); i++) {
        file[2 + 2 * i] = BLOCK[i];
    }
    pem_blocks_string(file, 2 + 2 * strlen(BLOCK));
    check_str(file, "\xff\xfe" BLOCK);
}

static void the_headers_of_an_encrypted_key_stay(void **state)
{
    (void)state;
    buf_auto_t mended = {0};
    struct pem_block block = second_of(BLOCK " -----BEGIN RSA PRIVATE KEY-----\r\n"
                                             " Proc-Type: 4,ENCRYPTED\r\n DEK-Info: A,0\r\n\r\n"
                                             " QUJD\r\n -----END RSA PRIVATE KEY-----");
    pem_blocks_append(&block, &mended);
    check_str(mended.data, "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n"
                           "DEK-Info: A,0\n\nQUJD\n-----END RSA PRIVATE KEY-----\n");
}

TEST_MAIN(cmocka_unit_test(each_block_is_read_or_named),
          cmocka_unit_test(lines_are_counted_as_editors_do),
          cmocka_unit_test(an_appended_binary_certificate_is_no_comment),
          cmocka_unit_test(utf16_is_read), cmocka_unit_test(the_headers_of_an_encrypted_key_stay))
