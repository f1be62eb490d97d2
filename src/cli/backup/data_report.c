#include "cli/backup/data_report.h"

#include <string.h>

#include "cli/backup/schedule_place.h"
#include "tessera/base/str.h"

void data_report_print(const struct cli *cli, const struct backup_data *r)
{
    const struct backup_fetch *file = r->file;
    char images[COUNT_TEXT], fetched[32], written[32], freed[32];
    bool partial = json_array_size(r->lacking) > 0;
    backup_survey_tell(strrchr(file->to.path, '/') + 1, r->lacking);
    for (size_t i = 0; i < json_array_size(r->only_in_ceph); i++) {
        (void)fprintf(stderr,
                      "tessera: warning: the backup has no data of image %s, because only the Ceph "
                      "pool has it\n",
                      json_string_value(json_array_get(r->only_in_ceph, i)));
    }
    if (partial || file->stale) {
        (void)fprintf(
            stderr, "tessera: warning: the backup in %s %s. Nothing was deleted for it\n",
            file->to.path,
            partial
                ? "is partial"
                : "may be stale, because this host has no quorum, or another host has taken over");
    }
    if (cli->json) {
        json_auto_t *out = json_pack(
            "{s:s,s:I,s:b,s:b,s:b,s:O,s:I,s:I,s:I,s:I,s:I}", "file", file->to.path, "bytes",
            (json_int_t)file->bytes, "secrets", file->secrets, "stale", file->stale, "partial",
            partial, "lacking", r->lacking, "images", (json_int_t)r->images, "new_chunks",
            (json_int_t)r->chunks, "read_bytes", (json_int_t)r->read_bytes, "written_bytes",
            (json_int_t)r->written_bytes, "freed_bytes", (json_int_t)r->freed);
        json_object_set_new(out, "only_in_ceph",
                            r->only_in_ceph != NULL ? json_incref(r->only_in_ceph) : json_array());
        print_json(out);
    } else if (!cli->quiet) {
        format_bytes(r->read_bytes, fetched);
        format_bytes(r->written_bytes, written);
        format_bytes(r->freed, freed);
        (void)printf("%s: %s; read %s of new data, wrote %s, freed %s\n", file->to.path,
                     str_count(images, r->images, "image"), fetched, written, freed);
    }
}

/* NULL: the run was good. The text names no image, because it is not filtered for its readers. */
static const char *cause_of(const struct backup_data *r, int code)
{
    if (!r->committed) {
        return r->failure.code != 0 ? r->failure.msg : "the metadata could not be saved";
    }
    if (json_array_size(r->lacking) > 0) {
        return "the backup is partial, because the data of some images cannot be read";
    }
    if (r->file->stale) {
        return "the backup may be stale, because the host had no quorum";
    }
    return code != 0 ? "the directory could not be synced or pruned" : NULL;
}

static void count_unprotected(const struct backup_data *r, struct run_report *run)
{
    struct unprotected unreadable = {.reason = "unreadable",
                                     .images = (int64_t)json_array_size(r->lacking),
                                     .why = "the hosts could not send their data"};
    struct unprotected in_ceph = {
        .reason = "only_in_ceph",
        .images = (int64_t)json_array_size(r->only_in_ceph),
        .why = "only the Ceph pool had their data. Make a backup when they have been read back"};
    run_report_count(run, unreadable);
    run_report_count(run, in_ceph);
    backup_prune_report(r->prune, run);
}

void data_report_end(struct cli *cli, const struct backup_data *r, struct run_report *run, int code)
{
    if (r->committed) {
        count_unprotected(r, run);
    }
    json_t *facts =
        json_pack("{s:I,s:I,s:I,s:I}", "images", (json_int_t)r->images, "lacking_images",
                  (json_int_t)json_array_size(r->lacking), "read_bytes", (json_int_t)r->read_bytes,
                  "written_bytes", (json_int_t)r->written_bytes);
    if (r->committed) {
        schedule_place_describe(cli, r->path, run->every_ms > 0, facts);
    }
    run_report_end(&cli->conn, run, cause_of(r, code), facts);
}
