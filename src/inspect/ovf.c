/* Reads firmware and disk bus from the descriptor of an OVA (DMTF DSP0243). It only searches for a
 * few elements by their local names, so entities and external references have no effect. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "tessera/inspect.h"

enum { TYPE_IDE = 5, TYPE_SCSI = 6, TYPE_DISK = 17, TYPE_OTHER_STORAGE = 20, VALUE_MAX = 64 };

struct span {
    const char *begin, *end;
};

static const char *find(struct span s, const char *word)
{
    return memmem(s.begin, (size_t)(s.end - s.begin), word, strlen(word));
}

/* Returns the next tag, without its brackets, and moves @rest behind it. */
static bool next_tag(struct span *rest, struct span *tag)
{
    for (const char *open; (open = find(*rest, "<")) != NULL;) {
        bool comment = rest->end - open >= 4 && memcmp(open, "<!--", 4) == 0;
        const char *close = find((struct span){open, rest->end}, comment ? "-->" : ">");
        if (close == NULL) {
            break;
        }
        *tag = (struct span){open + 1, close};
        rest->begin = close + 1;
        if (!comment) {
            return true;
        }
    }
    return false;
}

/* Whether @tag opens an element @name, with any prefix. */
static bool opens(struct span tag, const char *name)
{
    const char *local = tag.begin, *p = tag.begin;
    for (; p < tag.end && strchr(" \t\r\n/", *p) == NULL; p++) {
        local = *p == ':' ? p + 1 : local;
    }
    return (size_t)(p - local) == strlen(name) && memcmp(local, name, strlen(name)) == 0;
}

/* The first word of the text that follows a tag. */
static void text_of(struct span rest, char out[VALUE_MAX])
{
    size_t n = 0;
    while (rest.begin < rest.end && strchr(" \t\r\n", *rest.begin) != NULL) {
        rest.begin++;
    }
    while (rest.begin < rest.end && n < VALUE_MAX - 1 && strchr(" \t\r\n<", *rest.begin) == NULL) {
        out[n++] = *rest.begin++;
    }
    out[n] = 0;
}

struct item {
    char id[VALUE_MAX], parent[VALUE_MAX], type[VALUE_MAX], subtype[VALUE_MAX];
};

static bool next_item(struct span *rest, struct item *item)
{
    struct span tag;
    *item = (struct item){0};
    while (next_tag(rest, &tag)) {
        char *field = opens(tag, "InstanceID") || opens(tag, "InstanceId") ? item->id
                      : opens(tag, "Parent")                               ? item->parent
                      : opens(tag, "ResourceType")                         ? item->type
                      : opens(tag, "ResourceSubType")                      ? item->subtype
                                                                           : NULL;
        struct span closed = {tag.begin + 1, tag.end};
        if (field != NULL) {
            text_of(*rest, field);
        } else if (*tag.begin == '/' && (opens(closed, "Item") || opens(closed, "StorageItem"))) {
            return true;
        }
    }
    return false;
}

static const char *bus_of(struct span all)
{
    struct item disk, controller;
    struct span rest = all;
    while (next_item(&rest, &disk) && strtol(disk.type, NULL, 10) != TYPE_DISK) {
    }
    for (rest = all; disk.parent[0] != 0 && next_item(&rest, &controller);) {
        long type = strtol(controller.type, NULL, 10);
        if (strcmp(controller.id, disk.parent) == 0) {
            bool ahci = strcasestr(controller.subtype, "ahci") != NULL;
            return type == TYPE_IDE                     ? "ide"
                   : type == TYPE_SCSI                  ? "scsi"
                   : type == TYPE_OTHER_STORAGE && ahci ? "sata"
                                                        : NULL;
        }
    }
    return NULL;
}

/* VMware writes <vmw:Config vmw:key="firmware" vmw:value="efi"/>, and VirtualBox writes
 * <Firmware type="EFI"/>. */
static const char *firmware_of(struct span rest)
{
    for (struct span tag; next_tag(&rest, &tag);) {
        bool vmware = (opens(tag, "Config") || opens(tag, "ExtraConfig")) &&
                      (find(tag, "\"firmware\"") != NULL || find(tag, "'firmware'") != NULL);
        if (!vmware && !opens(tag, "Firmware")) {
            continue;
        }
        if (find(tag, vmware ? "efi" : "EFI") != NULL) {
            return "uefi";
        }
        if (find(tag, vmware ? "bios" : "BIOS") != NULL) {
            return "bios";
        }
    }
    return NULL;
}

struct inspect_hardware inspect_ovf(const char *text, size_t size)
{
    struct span all = {text, text + size};
    return (struct inspect_hardware){.firmware = firmware_of(all), .disk_bus = bus_of(all)};
}
