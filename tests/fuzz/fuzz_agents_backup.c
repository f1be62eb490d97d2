/* What `tessera backup show` finds in files from anywhere (backup_input.h). A file is whole or
 * refused with a sentence, its key is never shown, and its copy as a stale one has the same
 * content, and follows it. */
#include "backup_input.h"
#include "agents/backup/backup_facts.h"
#include "agents/backup/backup_order.h"
#include "sim_fs.h"

static void check_stale_copy(struct fs *fs, json_t *facts)
{
    struct err err = {0};
    json_t *copy = NULL;
    int64_t size = 0;
    json_auto_t *members =
        json_pack("{s:b,s:[O]}", "stale", true, "follows", json_object_get(facts, "digest"));
    int rv = backup_facts_copy(fs, "/file", "/copy", members, &size);
    fuzz_check(rv == 0 || rv == TSR_ETOOBIG);
    if (rv == 0) {
        fuzz_check(backup_facts(fs, "/copy", &copy, &err) == 0);
        json_auto_t *both = json_pack("[O,O]", facts, copy);
        backup_order_sort(both);
        fuzz_check(json_array_get(both, 0) == copy && !backup_order_is_rival(copy, facts));
        json_object_update(facts, members);
        json_object_set(facts, "digest", json_object_get(copy, "digest"));
        json_set_bool(facts, "ends_branch", true);
        fuzz_check(json_equal(facts, copy));
    }
    json_decref(copy);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fs *fs = sim_fs_new(1);
    struct err err = {0};
    json_t *facts = NULL;
    backup_input_write((struct fuzz_in){data, size}, fs, "/file");
    int rv = backup_facts(fs, "/file", &facts, &err);
    fuzz_check(json_bool(facts, "whole", rv != 0) == (rv == 0));
    fuzz_check(json_object_get(facts, "cluster_key") == NULL);
    if (rv == 0) {
        fuzz_check(json_int(facts, "image_bytes", -1) >= 0);
        check_stale_copy(fs, facts);
    } else {
        fuzz_check(err.msg[0] != '\0' && json_object_get(facts, "images") == NULL);
    }
    fuzz_check(sim_fs_open_files(fs) == 0);
    json_decref(facts);
    sim_fs_free(fs);
    return 0;
}
