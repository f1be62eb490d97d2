/* The pieces that an upload lacks, by a host's reply. */
#include "test.h"

#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"
#include "tessera/client/pieces_protocol.h"

static void only_pieces_of_the_upload_are_missing(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {"null", ""},
        {"[[0,4]]", "01234"},
        {"[[0,0],[2,3]]", "023"},
        {"[[3,9223372036854775807]]", "34"},
        {"[[9223372036854775807,9223372036854775807],[-1,2],[3,2],[1,1]]", "1"},
        {"[[0,3],[0,3]]", "01230"},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        json_auto_t *upload =
            json_pack("{s:o}", "missing", json_parse(rows[i][0], strlen(rows[i][0])));
        struct pieces_missing walk = {.upload = upload, .piece_count = 5};
        buf_auto_t numbers = {0};
        for (int64_t number; pieces_protocol_next_missing(&walk, &number);) {
            check_int(buf_printf(&numbers, "%lld", (long long)number), 0);
        }
        check_str(numbers.size > 0 ? numbers.data : "", rows[i][1]);
    }
}

TEST_MAIN(cmocka_unit_test(only_pieces_of_the_upload_are_missing))
