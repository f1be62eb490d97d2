/* Which hosts have which pieces of an upload: what they answer, and what is missing, in words and
 * in numbers. */
#include "test.h"

#include <stdlib.h>

#include "image/pieces/pieces.h"

/* @have: one sign for each piece: '-' nobody has it, 'a' the first host, 'b' the second, 'c' both.
 */
static struct piece_set set_of(const char *have)
{
    struct piece_set set = {.host_count = 2, .count = (uint32_t)strlen(have)};
    set.found = calloc(set.count + 1, sizeof(*set.found));
    for (uint32_t i = 0; i < set.count; i++) {
        set.found[i].hosts = have[i] == '-' ? 0 : (uint64_t)(have[i] - 'a' + 1);
    }
    return set;
}

static void missing_pieces_are_named_up_to_five_runs(void **state)
{
    (void)state;
    static const struct {
        const char *have, *text;
        unsigned missing;
    } rows[] = {
        {"", "", 0},
        {"abc", "", 0},
        {"-", "0", 1},
        {"---", "0 to 2", 3},
        {"a-b--", "1, 3 to 4", 3},
        {"-a-a-a-a--", "0, 2, 4, 6, 8 to 9", 6},
        {"-a-a-a-a--a-", "0, 2, 4, 6, 8 to 9 and 1 more", 7},
        {"-a-a-a-a--a--a---a", "0, 2, 4, 6, 8 to 9 and 5 more", 11},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        char text[200];
        struct piece_set set = set_of(rows[i].have);
        check_int(piece_set_missing(&set, text, sizeof(text)), rows[i].missing);
        check_str(text, rows[i].text);
        piece_set_free(&set);
    }
}

static void a_short_text_is_cut_between_runs(void **state)
{
    (void)state;
    char text[8];
    struct piece_set set = set_of("-a-a--a-");
    check_int(piece_set_missing(&set, text, sizeof(text)), 5);
    check(strncmp(text, "0, 2", 4) == 0 && strlen(text) < sizeof(text));
    piece_set_free(&set);
}

static void ranges_are(const struct piece_set *set, int host, const char *want)
{
    json_t *ranges = piece_set_ranges(set, host);
    char *text = json_text(ranges, NULL);
    check_str(text, want);
    free(text);
    json_decref(ranges);
}

static void ranges_are_of_one_host_or_of_none(void **state)
{
    (void)state;
    struct piece_set set = set_of("aab-cc--ba");
    ranges_are(&set, 0, "[[0,1],[4,5],[9,9]]");
    ranges_are(&set, 1, "[[2,2],[4,5],[8,8]]");
    ranges_are(&set, -1, "[[3,3],[6,7]]");
    piece_set_free(&set);
}

/* --- answers of hosts ------------------------------------------------------------------------- */

static struct chunk_piece piece_of(uint32_t number, int64_t at_us, uint8_t manifest)
{
    struct chunk_piece piece = {.number = number, .size = 5, .at_us = at_us};
    piece.manifest.bytes[0] = manifest;
    piece.sha256[31] = manifest;
    return piece;
}

/* The next host answers that it has this piece. */
static int answers(struct piece_set *set, uint8_t checked, struct chunk_piece piece)
{
    uint8_t head[8] = {checked};
    struct buf row = {0};
    piece_encode(&piece, &row);
    check_int(row.size, PIECE_ROW);
    int rv = piece_set_add(set, 10 + set->host_count, (struct peer_bytes){head, sizeof(head)},
                           (struct peer_bytes){row.data, row.size});
    buf_free(&row);
    return rv;
}

static void of_a_piece_that_was_sent_again_the_newest_counts(void **state)
{
    (void)state;
    struct piece_set set = {.count = 2, .found = calloc(2, sizeof(*set.found))};
    check_ok(answers(&set, 3, piece_of(1, 500, 7)));
    check_ok(answers(&set, 9, piece_of(1, 600, 6)));
    check_ok(answers(&set, 5, piece_of(1, 600, 6)));
    check_ok(answers(&set, 0, piece_of(1, 500, 7)));
    check_int(set.found[1].piece.at_us, 600);
    check_int(set.found[1].piece.manifest.bytes[0], 6);
    check_int(set.found[1].piece.sha256[31], 6);
    check_int(set.found[1].hosts, 2 + 4);
    check_ok(answers(&set, 0, piece_of(1, 600, 8))); /* at the same time: the same for all */
    check_ok(answers(&set, 0, piece_of(1, 600, 7)));
    check_int(set.found[1].piece.manifest.bytes[0], 8);
    check_int(set.found[1].hosts, 16);
    check_int(set.found[0].hosts, 0);
    check_int(set.host_count, 6);
    check_int(set.hosts[5], 15);
    check_int(set.checked, 9);
    piece_set_free(&set);
}

static void an_answer_that_is_not_valid_adds_nothing(void **state)
{
    (void)state;
    static const uint8_t zeros[2 * PIECE_ROW];
    struct piece_set set = {.count = 1, .found = calloc(1, sizeof(*set.found))};
    struct chunk_piece empty = {.at_us = 1};
    check_ok(answers(&set, 0, piece_of(1, 500, 7))); /* there is no such piece */
    check_ok(answers(&set, 0, empty));
    check_int(set.found[0].hosts, 0);
    check_code(piece_set_add(&set, 1, (struct peer_bytes){zeros, 7}, (struct peer_bytes){0}),
               TSR_EPROTO);
    check_code(piece_set_add(&set, 1, (struct peer_bytes){zeros, 8},
                             (struct peer_bytes){zeros, PIECE_ROW + 1}),
               TSR_EPROTO);
    check_int(set.host_count, 2);
    while (set.host_count < CLUSTER_HOSTS_MAX) {
        check_ok(answers(&set, 0, piece_of(0, 500, 7)));
    }
    check_code(answers(&set, 0, piece_of(0, 500, 7)), TSR_EPROTO);
    piece_set_free(&set);
}

/* --- progress --------------------------------------------------------------------------------- */

static void each_check_tells_its_own_progress(void **state)
{
    (void)state;
    struct pieces_host host = {0};
    struct check_slots *slots = check_slots_new(&host);
    uint8_t keys[IMAGE_CHECKS_MAX + 1][SESSION_ID_SIZE];
    for (int i = 0; i <= IMAGE_CHECKS_MAX; i++) { /* those of two differ in the last byte only */
        const char project[] = {(char)('a' + i), '\0'};
        memset(keys[i], 1 + i / 2, sizeof(keys[i]));
        keys[i][SESSION_ID_SIZE - 1] = (uint8_t)(100 + i);
        struct check_slot *slot = check_slot_acquire(slots, keys[i], project, false);
        check(slot == (i < IMAGE_CHECKS_MAX ? &host.slots[i] : NULL));
        if (slot != NULL) {
            atomic_store(&slot->bytes, 1000 + (uint64_t)i);
        }
    }
    for (int i = 0; i <= IMAGE_CHECKS_MAX; i++) {
        check_int(check_progress(&host, keys[i]), i < IMAGE_CHECKS_MAX ? 1000 + i : 0);
    }
    check_int(check_progress(NULL, keys[0]), 0);
    check_slot_release(slots, &host.slots[3]);
    check_int(check_progress(&host, keys[3]), 0);
    check(check_slot_acquire(slots, keys[IMAGE_CHECKS_MAX], "z", false) == &host.slots[3]);
    check_int(check_progress(&host, keys[IMAGE_CHECKS_MAX]), 0); /* it has just begun */
    check_int(check_progress(&host, keys[2]), 1002);
    check_slots_free(slots);
}

static unsigned slots_taken(struct check_slots *slots, const char *project, bool ahead)
{
    static const uint8_t key[SESSION_ID_SIZE] = {1};
    unsigned count = 0;
    while (check_slot_acquire(slots, key, project, ahead) != NULL) {
        count++;
    }
    return count;
}

static void no_project_takes_all_slots(void **state)
{
    (void)state;
    struct pieces_host host = {0};
    struct check_slots *slots = check_slots_new(&host);
    check_int(slots_taken(slots, "a", true), 4);
    check_slot_sealed(slots, &host.slots[0]);
    check_int(slots_taken(slots, "a", true), 1);
    check_int(slots_taken(slots, "a", false), 3);
    check_int(slots_taken(slots, "b", true), 1);
    check_int(slots_taken(slots, "b", false), 1);
    check_int(slots_taken(slots, "c", true), 1);
    check_int(slots_taken(slots, "d", true), 1);
    check_int(slots_taken(slots, "e", true), 1);
    check_int(slots_taken(slots, "f", true), 0); /* half of the slots are for sealed uploads */
    check_int(slots_taken(slots, "f", false), 1);
    check_slots_free(slots);
}

TEST_MAIN(cmocka_unit_test(of_a_piece_that_was_sent_again_the_newest_counts),
          cmocka_unit_test(an_answer_that_is_not_valid_adds_nothing),
          cmocka_unit_test(each_check_tells_its_own_progress),
          cmocka_unit_test(no_project_takes_all_slots),
          cmocka_unit_test(missing_pieces_are_named_up_to_five_runs),
          cmocka_unit_test(a_short_text_is_cut_between_runs),
          cmocka_unit_test(ranges_are_of_one_host_or_of_none))
