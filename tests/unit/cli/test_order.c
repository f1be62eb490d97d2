/* The keys of `image list --sort`, against a model that knows how each text was made. */
#include "cli/image/order.h"

#include <ctype.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "tessera/base/scoped.h"
#include "test.h"

enum { ROUNDS = 2000 };

static const char *const spellings[ORDER_KEYS][2] = {
    [ORDER_NAME] = {"name", "name"},
    [ORDER_CREATED] = {"created", "created_at"},
    [ORDER_UPDATED] = {"updated", "updated_at"},
    [ORDER_SIZE] = {"size", "size"},
    [ORDER_STATUS] = {"status", "status"},
    [ORDER_OWNER] = {"owner", "owner"},
    [ORDER_FORMAT] = {"format", "disk_format"},
    [ORDER_VISIBILITY] = {"visibility", "visibility"},
    [ORDER_ID] = {"id", "id"},
};

static size_t below(unsigned *seed, size_t limit)
{
    return (size_t)rand_r(seed) % limit;
}

/* Writes a valid list, which may repeat keys, and returns what it means. */
static struct order make_list(unsigned *seed, struct buf *text)
{
    static const char *const directions[] = {"", ":asc", ":desc"};
    struct order meant = {0};
    unsigned used = 0;
    for (size_t i = 0, count = 1 + below(seed, 3 * ORDER_KEYS); i < count; i++) {
        size_t key = below(seed, ORDER_KEYS), direction = below(seed, array_len(directions));
        check_ok(buf_printf(text, "%s%s%s", i > 0 ? "," : "", spellings[key][below(seed, 2)],
                            directions[direction]));
        if ((used & 1U << key) == 0) {
            meant.keys[meant.count].key = (enum order_key)key;
            meant.keys[meant.count++].descending = direction == 2;
        }
        used |= 1U << key;
    }
    for (size_t i = 0; i < text->size; i++) {
        text->data[i] = (char)(below(seed, 8) == 0 ? toupper(text->data[i]) : text->data[i]);
    }
    return meant;
}

static bool parse_quietly(const char *text, struct order *out)
{
    int saved = dup(STDERR_FILENO), null = open("/dev/null", O_WRONLY);
    check(saved >= 0 && null >= 0 && dup2(null, STDERR_FILENO) >= 0);
    bool good = order_parse(text, out);
    check(dup2(saved, STDERR_FILENO) >= 0 && close(saved) == 0 && close(null) == 0);
    return good;
}

static void the_first_mention_of_each_key_counts(void **state)
{
    (void)state;
    for (unsigned round = 0; round < ROUNDS; round++) {
        unsigned seed = round;
        buf_auto_t text = {0};
        struct order meant = make_list(&seed, &text), got;
        check(order_parse(text.data, &got));
        check_int(got.count, meant.count);
        for (size_t i = 0; i < meant.count; i++) {
            check_int(got.keys[i].key, meant.keys[i].key);
            check_int(got.keys[i].descending, meant.keys[i].descending);
        }
    }
}

/* No word is one byte longer than another one, and none stays valid when a comma divides it. */
static void any_byte_that_is_added_or_lost_spoils_a_list(void **state)
{
    (void)state;
    struct order got;
    check(!parse_quietly("", &got));
    for (unsigned round = 0; round < ROUNDS; round++) {
        unsigned seed = round;
        buf_auto_t text = {0}, longer = {0}, shorter = {0};
        (void)make_list(&seed, &text);
        int at = (int)below(&seed, text.size + 1);
        int byte = round % 2 == 0 ? ",: "[below(&seed, 3)] : 1 + (int)below(&seed, 255);
        check_ok(buf_printf(&longer, "%.*s%c%s", at, text.data, byte, text.data + at));
        at = (int)below(&seed, text.size);
        check_ok(buf_printf(&shorter, "%.*s%s", at, text.data, text.data + at + 1));
        if (parse_quietly(longer.data, &got) || parse_quietly(shorter.data, &got)) {
            fail_msg("round %u: %s or %s was accepted", round, longer.data, shorter.data);
        }
    }
}

TEST_MAIN(cmocka_unit_test(the_first_mention_of_each_key_counts),
          cmocka_unit_test(any_byte_that_is_added_or_lost_spoils_a_list))
