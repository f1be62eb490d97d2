#include "archive/report.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

char *report_disks(const struct contents *c, const struct ovf_disk *taken)
{
    if (c->ovf.disk_count < 2) {
        return NULL;
    }
    json_auto_t *list = tsr_need(json_array());
    for (size_t n = 0; n < c->ovf.disk_count; n++) {
        const struct ovf_disk *disk = &c->ovf.disks[n];
        char number[24];
        (void)snprintf(number, sizeof(number), "%zu", n + 1);
        (void)json_array_append_new(list, json_pack("{s:s, s:s, s:b, s:b}", "disk", number, "file",
                                                    disk->file->href.shown, "boots", disk->boots,
                                                    "this", disk == taken));
    }
    return json_text(list, &(size_t){0});
}

static void note_doubts(const struct contents *c, struct buf *notes)
{
    if (c->ovf.hardware.machine > 0) {
        (void)buf_printf(notes,
                         "Warning: the export is a vApp with %zu machines. Each disk that boots "
                         "needs a server of its own.\n",
                         c->ovf.hardware.machine + 1);
    }
    if (c->idle_manifest != NULL) {
        (void)buf_printf(notes, "Warning: %s is not verified, because %s does not cover it.\n",
                         c->members[c->disk.first].whole.shown, c->idle_manifest->shown);
    }
    if (c->wrong_size != NULL) {
        (void)buf_printf(notes,
                         "Warning: the descriptor gives a wrong size for %s, but the file has the "
                         "checksum in the manifest.\n",
                         c->wrong_size->shown);
    }
    if (c->missing_nvram != NULL) {
        (void)buf_printf(notes, "Warning: %s is missing. Nova would not use it anyway.\n",
                         c->missing_nvram->shown);
    }
    for (size_t n = 0; n < c->count && c->ovf.descriptors == 0; n++) {
        const char *name = c->members[n].name.shown, *ending = strrchr(name, '.');
        if (ending != NULL && str_ieq(ending, ".vmx")) {
            (void)buf_printf(notes,
                             "Warning: %s is not read, so the image lacks the machine's firmware "
                             "and devices. An export by ovftool has them.\n",
                             name);
            return;
        }
    }
}

json_t *report_properties(const struct contents *c, const json_t *given)
{
    json_t *properties = tsr_need(json_object());
    const struct ovf_disk *disk = c->described != NULL ? c->described : &c->ovf.unnamed;
    buf_auto_t notes = {0};
    if (disk->boots) {
        machine_describe(&disk->machine, given, properties, &notes);
    }
    note_doubts(c, &notes);
    if (notes.size > 0) {
        notes.data[notes.size - 1] = 0;
        (void)json_set_str(properties, UNPACK_NOTES, notes.data);
    }
    char_auto_t *disks = report_disks(c, disk);
    if (disks != NULL) {
        (void)json_set_str(properties, UNPACK_DISKS, disks);
    }
    return properties;
}
