/* The descriptor of an OVA. Input: its bytes. In one piece and in small ones it says the same; each
 * disk is one of its files, the first boots, and its devices fit together; names can be printed.
 * The bytes are also read as a VMDK's descriptor.
 */
#include "fuzz.h"
#include "archive/extents.h"
#include "archive/ovf.h"
#include "tessera/base/str.h"

static struct ovf *read_in_pieces(const uint8_t *data, size_t size, size_t piece)
{
    struct ovf *o = calloc(1, sizeof(*o));
    fuzz_check(o != NULL);
    ovf_begin(o, "vm/a.ovf");
    for (size_t at = 0; at < size; at += piece) {
        ovf_write(o, data + at, size - at < piece ? size - at : piece);
    }
    ovf_end(o);
    return o;
}

static json_t *properties_of(const struct ovf_disk *disk)
{
    json_t *p = json_object();
    struct buf notes = {0};
    machine_describe(&disk->machine, NULL, p, &notes);
    bool q35 = strcmp(json_str_or(p, "hw_machine_type", ""), "q35") == 0;
    const char *bus = json_str_or(p, "hw_disk_bus", "");
    fuzz_check(!q35 || strcmp(bus, "ide") != 0);
    fuzz_check(q35 || json_str(p, "os_secure_boot") == NULL);
    fuzz_check(strcmp(bus, "scsi") != 0 || json_str(p, "hw_scsi_model") != NULL);
    fuzz_check(notes.size == 0 || utf8_valid(notes.data, notes.size));
    buf_free(&notes);
    return p;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct ovf *a = read_in_pieces(data, size, size), *b = read_in_pieces(data, size, 1 + size % 5);
    fuzz_check((a->trouble == NULL) == (b->trouble == NULL) && a->file_count == b->file_count);
    fuzz_check(a->trouble == NULL || strcmp(a->trouble, b->trouble) == 0);
    fuzz_check(a->trouble == NULL || utf8_valid(a->trouble, strlen(a->trouble)));
    fuzz_check(a->disk_count == b->disk_count && a->disk_count <= a->file_count);
    fuzz_check(a->disk_count == 0 || a->disks[0].boots);
    for (size_t n = 0; n < a->disk_count; n++) {
        const struct ovf_disk *disk = &a->disks[n];
        json_auto_t *whole = properties_of(disk), *pieced = properties_of(&b->disks[n]);
        fuzz_check(disk->file >= a->files && disk->file < a->files + a->file_count);
        fuzz_check(disk->file - a->files == b->disks[n].file - b->files);
        fuzz_check(json_equal(whole, pieced));
    }
    for (size_t n = 0; a->trouble == NULL && n < a->file_count; n++) {
        const struct ovf_file *file = &a->files[n];
        fuzz_check(ovf_likeness(file, &b->files[n].href) == LIKE_PATH);
        fuzz_check(file->size == b->files[n].size && file->size >= -1 && file->chunk_size >= -1);
        fuzz_check(utf8_valid(file->href.shown, strlen(file->href.shown)));
    }
    ovf_begin(a, "vm/b.ovf"); /* an upload that breaks off leaks nothing */
    ovf_write(a, data, size / 2);
    ovf_free(a);
    free(a);
    free(b);
    struct extents e = extents_read("vm/a.vmdk", (const char *)data, size);
    fuzz_check(e.trouble != NULL || (e.file.path != 0 && e.size % 512 == 0));
    return 0;
}
