/* Members that move to other addresses. */
#include "test.h"

#include "consensus/core/conf.h"
#include "tessera/base/scoped.h"

enum { MEMBERS = 3, PLACES = 5, WISHES = PLACES * PLACES * PLACES };

static void addresses_stay_unique_whatever_the_members_want(void **state)
{
    (void)state;
    static struct conf old = {.count = MEMBERS}, next, decoded;
    for (unsigned i = 0; i < MEMBERS; i++) {
        old.members[i] = (struct consensus_member){
            .id = i + 1, .role = CONSENSUS_VOTER, .address = {(char)('a' + i)}};
    }
    for (unsigned wish = 0; wish < WISHES; wish++) {
        struct consensus_member wanted[MEMBERS];
        unsigned taken = 0;
        bool clash = false, moved = false;
        for (unsigned i = 0, rest = wish; i < MEMBERS; i++, rest /= PLACES) {
            wanted[i] =
                (struct consensus_member){.id = i + 1, .address = {(char)('a' + rest % PLACES)}};
            clash = clash || (taken & 1U << rest % PLACES) != 0;
            taken |= 1U << rest % PLACES;
        }
        int rv = conf_addresses(&old, wanted, MEMBERS, &next);
        buf_auto_t bytes = {0};
        check_ok(conf_encode(&next, &bytes));
        check_ok(conf_decode(bytes.data, bytes.size, &decoded)); /* it refuses equal addresses */
        for (unsigned i = 0; i < MEMBERS; i++) {
            bool stays = strcmp(next.members[i].address, old.members[i].address) == 0;
            check(strcmp(next.members[i].address, wanted[i].address) == 0 || (clash && stays));
            check_int(next.members[i].role, CONSENSUS_VOTER);
            moved = moved || !stays;
        }
        check_code(rv, moved ? 0 : TSR_EEXIST);
    }
}

TEST_MAIN(cmocka_unit_test(addresses_stay_unique_whatever_the_members_want))
