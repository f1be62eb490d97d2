#include "sys/archive/ovf.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

enum { TYPE_IDE = 5, TYPE_SCSI = 6, TYPE_DISK = 17, TYPE_OTHER_STORAGE = 20 };

static const char several_disks[] = "it has more than one disk, as its descriptor says",
                  too_many[] = "its descriptor has too many files or devices";

static void refuse(struct ovf *o, const char *why)
{
    o->trouble = o->trouble != NULL ? o->trouble : why;
}

static bool is(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

static struct name name_from(const char *beside, const char *text)
{
    return text[0] != 0 ? name_of(beside, text, strlen(text)) : (struct name){0};
}

enum likeness ovf_likeness(const struct ovf_file *file, const struct name *name)
{
    enum likeness a = name_likeness(&file->href, name), b = name_likeness(&file->decoded, name);
    return a > b ? a : b;
}

/* --- files and disks ------------------------------------------------------------------------ */

static int64_t size_from(struct ovf *o, const char *attribute)
{
    int64_t size = -1;
    const char *text = xml_attribute(&o->xml, attribute);
    if (text[0] != 0 && str_to_i64(text, -1, INT64_MAX, &size) != 0) {
        refuse(o, "its descriptor has a size that is no number");
    }
    return size;
}

static void take_file(struct ovf *o, struct xml *x)
{
    if (o->file_count == OVF_FILES_MAX) {
        refuse(o, too_many);
        return;
    }
    struct ovf_file *file = &o->files[o->file_count++];
    char_auto_t *href = strdup(xml_attribute(x, "href"));
    if (href == NULL || href[0] == 0) {
        refuse(o, href == NULL ? "there is no memory for its descriptor"
                               : "its descriptor has a file without a name");
        return;
    }
    file->href = name_from(o->path, href);
    if (percent_decode(href, strlen(href), false, href) > 0) {
        file->decoded = name_from(o->path, href);
    }
    file->id = name_from("", xml_attribute(x, "id"));
    file->size = size_from(o, "size");
    file->chunk_size = size_from(o, "chunkSize");
    const char *compression = xml_attribute(x, "compression");
    (void)str_copy(file->compression, sizeof(file->compression),
                   str_ieq(compression, "identity") ? "" : compression);
}

/* The unit is "byte" or "byte * 2^N". A capacity may also be a variable, which says nothing. */
static uint64_t least_capacity(struct xml *x)
{
    int64_t count, shift = 0;
    if (str_to_i64(xml_attribute(x, "capacity"), 1, INT64_MAX, &count) != 0) {
        return 0;
    }
    const char *unit = xml_attribute(x, "capacityAllocationUnits"), *power = strstr(unit, "2^");
    bool known = power != NULL ? str_to_i64(power + 2, 0, 62, &shift) == 0
                               : unit[0] == 0 || is(unit, "byte");
    return known && count <= INT64_MAX >> shift ? ((uint64_t)(count - 1) << shift) + 1 : 0;
}

/* oVirt calls raw disks "vmdk.html#sparse", so that says nothing. */
static const char *format_of(const char *url)
{
    static const char *const formats[][2] = {{"#streamOptimized", "VMDK"},
                                             {"#compressed", "VMDK"},
                                             {"qcow", "qcow2"},
                                             {"vhd", "VHD"},
                                             {"bb676673", "VHD"}};
    for (size_t n = 0; n < array_len(formats); n++) {
        if (strcasestr(url, formats[n][0]) != NULL) {
            return formats[n][1];
        }
    }
    return NULL;
}

/* A disk without a file is created empty when the appliance is deployed. */
static void take_disk(struct ovf *o, struct xml *x)
{
    struct name file = name_from("", xml_attribute(x, "fileRef"));
    if (file.path == 0) {
        return;
    }
    if (o->disk_file.path != 0 && o->disk_file.path != file.path) {
        refuse(o, several_disks);
    } else if (xml_attribute(x, "parentRef")[0] != 0) {
        refuse(o, "its disk has only the changes to another disk");
    }
    uint64_t capacity = least_capacity(x);
    o->least_capacity = capacity > o->least_capacity ? capacity : o->least_capacity;
    o->format = o->format != NULL ? o->format : format_of(xml_attribute(x, "format"));
    o->disk_file = file;
    o->disk_id = name_from("", xml_attribute(x, "diskId"));
}

/* The reference is the file's id. oVirt puts a folder before it. */
static void resolve_disk(struct ovf *o)
{
    const struct ovf_file *best = NULL;
    enum likeness most = LIKE_ASCII;
    for (size_t n = o->first_file; n < o->file_count; n++) {
        enum likeness like = name_likeness(&o->files[n].id, &o->disk_file);
        if (like > most) {
            most = like;
            best = &o->files[n];
        }
    }
    if (best == NULL) {
        refuse(o, "its descriptor has no file for its disk");
    } else if (o->disk != NULL && ovf_likeness(o->disk, &best->href) < LIKE_BASE) {
        refuse(o, several_disks);
    } else {
        o->disk = best;
    }
}

/* --- the machine ---------------------------------------------------------------------------- */

static void take_firmware(struct ovf *o, const char *value)
{
    const char *firmware = strcasestr(value, "efi") != NULL    ? "uefi"
                           : strcasestr(value, "bios") != NULL ? "bios"
                                                               : NULL;
    o->firmware = o->firmware != NULL ? o->firmware : firmware;
}

static void keep_item(struct ovf *o)
{
    long type = o->item.type;
    if (type != TYPE_IDE && type != TYPE_SCSI && type != TYPE_DISK && type != TYPE_OTHER_STORAGE) {
        return;
    }
    if (o->item_count == OVF_ITEMS_MAX) {
        refuse(o, too_many);
        return;
    }
    o->items[o->item_count++] = o->item;
}

static const char *find_bus(const struct ovf *o)
{
    const struct ovf_item *drive = NULL, *end = o->items + o->item_count;
    for (const struct ovf_item *i = o->items; i < end; i++) {
        if (i->type == TYPE_DISK && (drive == NULL || (i->has_the_disk && !drive->has_the_disk))) {
            drive = i;
        }
    }
    for (const struct ovf_item *i = o->items; drive != NULL && i < end; i++) {
        if (i->type != TYPE_DISK && i->id[0] != 0 && is(i->id, drive->parent)) {
            return i->type == TYPE_IDE    ? "ide"
                   : i->type == TYPE_SCSI ? "scsi"
                   : i->ahci              ? "sata"
                                          : NULL;
        }
    }
    return NULL;
}

/* --- the document --------------------------------------------------------------------------- */

static bool is_item(const char *element)
{
    return is(element, "Item") || is(element, "StorageItem");
}

static void on_open(void *arg, const char *element, struct xml *x)
{
    struct ovf *o = arg;
    if (is(element, "References")) {
        o->in_references = true;
    } else if (is(element, "File") && o->in_references) {
        take_file(o, x);
    } else if (is(element, "Disk")) {
        take_disk(o, x);
    } else if (is_item(element)) {
        o->item = (struct ovf_item){0};
    } else if (is(element, "Firmware")) { /* VirtualBox */
        take_firmware(o, xml_attribute(x, "type"));
    } else if ((is(element, "Config") || is(element, "ExtraConfig")) && !x->tag_cut &&
               is(xml_attribute(x, "key"), "firmware")) { /* VMware */
        take_firmware(o, xml_attribute(x, "value"));
    }
}

static void on_close(void *arg, const char *element, const char *text)
{
    struct ovf *o = arg;
    struct ovf_item *item = &o->item;
    if (is(element, "References")) {
        o->in_references = false;
    } else if (is_item(element)) {
        keep_item(o);
    } else if (str_ieq(element, "InstanceID")) {
        (void)str_copy(item->id, sizeof(item->id), text);
    } else if (is(element, "Parent")) {
        (void)str_copy(item->parent, sizeof(item->parent), text);
    } else if (is(element, "ResourceType")) {
        item->type = strtol(text, NULL, 10);
    } else if (is(element, "ResourceSubType")) {
        item->ahci = strcasestr(text, "ahci") != NULL;
    } else if (is(element, "HostResource")) { /* ovf:/disk/ID */
        struct name resource = name_from("", text);
        item->has_the_disk = name_likeness(&resource, &o->disk_id) >= LIKE_BASE;
    }
}

void ovf_begin(struct ovf *o, const char *path)
{
    o->descriptors++;
    o->path = path;
    o->first_file = o->file_count;
    o->item_count = 0;
    o->in_references = false;
    o->disk_file = o->disk_id = (struct name){0};
    o->firmware = NULL;
    xml_begin(&o->xml, (struct xml_events){on_open, on_close, o});
}

void ovf_write(struct ovf *o, const void *data, size_t size)
{
    xml_write(&o->xml, data, size);
}

void ovf_end(struct ovf *o)
{
    struct inspect_hardware *h = &o->hardware;
    if (!xml_end(&o->xml)) {
        refuse(o, "its descriptor is not a whole XML document");
    }
    if (o->disk_file.path != 0) {
        resolve_disk(o);
    }
    if (h->firmware != NULL && o->firmware != NULL && !is(h->firmware, o->firmware)) {
        refuse(o, "its descriptors name different firmware");
    }
    h->firmware = h->firmware != NULL ? h->firmware : o->firmware;
    h->disk_bus = h->disk_bus != NULL ? h->disk_bus : find_bus(o);
}
