/* Statements of generations, which anybody can send. Input: the text of the statement. */
#include "fuzz.h"
#include "tessera/base/str.h"
#include "tessera/cluster/branch.h"
#include "tessera/meta/pending.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const uint8_t key[32] = {1};
    struct generation_statement said, again;
    char *text = fuzz_text((struct fuzz_in){data, size}), when[TIME_TEXT];
    json_t *json = json_pack("{s:s,s:s}", "statement", text, "mac", "00");
    if (generation_statement_parse(json, key, &said) == 0) {
        const struct generation *fork = NULL;
        struct lineage first = {0};
        struct log_position at = {0};
        fuzz_check(!said.authentic && said.lineage.count <= LINEAGE_MAX);
        (void)lineage_compare(&first, &at, &said.lineage, &fork);
        time_format_seconds(fork != NULL ? fork->at_us : 0, when);
        json_t *own = generation_statement_sign(&said, key);
        fuzz_check(generation_statement_parse(own, key, &again) == 0 && again.authentic);
        fuzz_check(lineage_compare(&said.lineage, &at, &again.lineage, &fork) == GENERATION_SAME);
        time_format_seconds(said.branch.changed_us, when);
        fuzz_check(!branch_follows(&said, &again));
        fuzz_check(again.lineage.list[0].overrides == said.lineage.list[0].overrides);
        fuzz_check(again.choice.overrides == said.choice.overrides);
        fuzz_check(generation_overridden_by(&(struct generation_statement){0}, &said) == NULL);
        (void)generation_overridden_by(&said, &again);
        json_decref(own);
    }
    (void)branch_command_matters((const char *)data, size);
    json_auto_t *pending = json_object();
    (void)pending_add(pending, (const char *)data, size);
    json_decref(json);
    free(text);
    return 0;
}
