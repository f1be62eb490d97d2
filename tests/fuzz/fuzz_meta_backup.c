/* Backup files from anywhere (backup_input.h). A file is taken whole or refused, and what is taken
 * can be looked through. */
#include "backup_input.h"
#include "sim_fs.h"
#include "tessera/meta/backup.h"

static bool look(void *arg, const char *database, const char *kind, const struct meta_text *record)
{
    size_t *bytes = arg;
    json_t *value = json_parse(record->text, record->size);
    *bytes += strlen(database) + strlen(kind) + record->size;
    json_decref(value);
    return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fs *fs = sim_fs_new(1);
    struct meta_backup backup;
    struct err err = {0};
    size_t bytes = 0;
    backup_input_write((struct fuzz_in){data, size}, fs, "/file");
    int rv = meta_backup_open(fs, "/file", &backup, &err);
    if (rv == 0) {
        fuzz_check(json_is_object(backup.header));
        rv = meta_backup_scan(fs, "/file", &backup, look, &bytes);
        fuzz_check(rv == 0 || rv == TSR_ECORRUPT);
        meta_backup_close(&backup);
    } else {
        fuzz_check(err.msg[0] != '\0');
        fuzz_check(rv == TSR_EINVAL || rv == TSR_ECORRUPT || rv == TSR_ENOTSUP);
    }
    fuzz_check(sim_fs_open_files(fs) == 0);
    sim_fs_free(fs);
    return 0;
}
