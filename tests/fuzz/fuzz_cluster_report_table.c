/* A series of the leader's answers: each yields a whole table, or empties the host's copy. */
#include "cluster/report_table.h"
#include "fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    json_auto_t *input = json_parse((const char *)data, size);
    const json_t *answers = json_arr(input, "answers");
    struct report_table_copy copy = {0};
    for (size_t i = 0; i < json_array_size(answers); i++) {
        json_t *answer = json_array_get(answers, i);
        bool encoded = json_obj(answer, "table") != NULL;
        if (!report_table_decode(&copy, answer)) {
            fuzz_check(copy.rows == NULL && copy.version == 0);
        } else if (encoded) {
            fuzz_check(json_arr(answer, "hosts") != NULL && json_obj(answer, "reports") != NULL);
        }
    }
    report_table_forget(&copy);
    return 0;
}
