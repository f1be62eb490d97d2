#include "cli/image/commands.h"

/* What list, delete and purge share (filter.h). */
#define FILTER_ARGS                                                                              \
    "[--search TEXT] [--name NAME] [--status STATUS] [--disk-format F] [--tag TAG] [--property " \
    "KEY=VALUE] [--owner PROJECT] [--kind KIND] [--older-than AGE] [--public] [--community] "    \
    "[--shared] [--private] [--hidden]"
#define FILTER_OPTIONS                                                                             \
    {"--search TEXT", "Match a part of the name, in any letter case"},                             \
        {"--name NAME", "Match the whole name"},                                                   \
        {"--status STATUS", "Match a status, such as active, queued or failed"},                   \
        {"--disk-format F", "Match a disk format"}, {"--tag TAG", "Match a tag; can be repeated"}, \
        {"--property KEY=VALUE", "Match a property; can be repeated"},                             \
        {"--owner PROJECT", "Match only the images of this project"},                              \
        {"--kind KIND", "Match a kind: Nova's snapshot or backup, or image for all others"},       \
        {"--older-than AGE", "Match an age such as 90d; of deleted images, since the deletion"},   \
        {"--public", "Match only public images"}, {"--community", "Match only community images"},  \
        {"--shared", "Match only shared images"}, {"--private", "Match only private images"},      \
    {                                                                                              \
        "--hidden", "Match only hidden images"                                                     \
    }
#define REMOVAL_OPTIONS                                               \
    {"--limit N", "Take only the first N images that match"},         \
        {"--dry-run", "Show the images, and change nothing"},         \
    {                                                                 \
        "--yes", "Do not ask; a filter needs this without a terminal" \
    }

const struct cli_command cli_image_commands[] = {
    {
        .name = "image list",
        .args = FILTER_ARGS
        " [--pending] [--all] [--deleted] [--wrong-format] [--sort KEYS] [--limit N]",
        .group = CLI_GROUP_IMAGES,
        .help = "List images",
        .details = "An image must match all filters. A narrow terminal shows the end of each ID, "
                   "which all commands accept. The newest images come first. You can sort by name, "
                   "created, updated, size, status, owner, format, visibility and id.",
        .options = CLI_OPTIONS(
            FILTER_OPTIONS, {"--pending", "List images that wait for you to accept them"},
            {"--all", "Include hidden and community images"},
            {"--deleted", "List deleted images that can still be undeleted"},
            {"--wrong-format", "List images that no guest can boot, with the remedy"},
            {"--sort KEYS", "Sort by these keys, such as name or owner,size:desc"},
            {"--limit N", "List only the first N images"}),
        .examples = CLI_EXAMPLES("tessera image list --search ubuntu",
                                 "tessera image list --sort size:desc --limit 10",
                                 "tessera image list --tag stable --property os_distro=debian"),
        .run = cmd_image_list,
    },
    {
        .name = "image show",
        .args = "IMAGE",
        .group = CLI_GROUP_IMAGES,
        .help = "Show an image, its members and its replicas",
        .details = "IMAGE is a name, an ID, or the last or first six or more characters of an ID. "
                   "The command also shows the progress of an import, or why it failed.",
        .examples = CLI_EXAMPLES("tessera image show debian-13"),
        .run = cmd_image_show,
    },
    {
        .name = "image upload",
        .args =
            "FILE|FOLDER|URL|- [--name NAME] [--disk-format F] [--container-format F] [--property "
            "KEY=VALUE] [--tag TAG] [--min-disk SIZE] [--min-ram SIZE] [--public] "
            "[--community] [--shared] [--private] [--owner PROJECT] [--sha256 SUM] [--sha512 "
            "SUM] [--checksum SUM] [--checksum-url URL] [--unpack] [--disk DISK] "
            "[--convert FORMAT] [--strict] [--wait MINUTES]",
        .group = CLI_GROUP_IMAGES,
        .help = "Create an image from a file, a URL or a pipe",
        .details =
            "The command detects the disk format, and prints the new ID. Run it again to "
            "continue the interrupted upload of a plain file. The cluster downloads a URL itself, "
            "while the command waits. An OVA with --unpack, or a folder that VMware has exported, "
            "gives one image for each disk, and the first ID is that of the disk that boots.",
        .options = CLI_OPTIONS(
            {"--name NAME", "Name the image (default: the file name)"},
            {"--disk-format F", "Declare the format, such as qcow2, raw or iso"},
            {"--container-format F", "Declare the container (default: bare)"},
            {"--property KEY=VALUE", "Set a property; can be repeated"},
            {"--tag TAG", "Add a tag; can be repeated"},
            {"--min-disk SIZE", "Require this much disk, such as 10G (a plain number is GiB)"},
            {"--min-ram SIZE", "Require this much memory, such as 2G (a plain number is MiB)"},
            {"--public", "Show it to all projects (administrators only)"},
            {"--community", "Let all projects use it, without listing it for them"},
            {"--shared", "Show it to the projects that you share it with"},
            {"--private", "Show it only to its own project"},
            {"--owner PROJECT", "Give it to this project (administrators only)"},
            {"--sha256 SUM", "Fail unless the data has this SHA-256, before any unpacking"},
            {"--sha512 SUM", "The same with a SHA-512"},
            {"--checksum SUM", "The same with either of them, an MD5 or a SHA-1"},
            {"--checksum-url URL", "Take the checksum from a list such as SHA512SUMS; also a file"},
            {"--unpack", "Store the disk inside a compressed file or archive"},
            {"--disk DISK", "Unpack only this disk, by its file name or number (1 boots)"},
            {"--convert FORMAT", "Convert the disk to qcow2 or raw, with qemu-img on this machine"},
            {"--strict", "Fail if the data is not a complete disk that QEMU can open"},
            {"--wait MINUTES", "Wait this long for hosts and for free space, when sending a file"}),
        .examples =
            CLI_EXAMPLES("tessera image upload debian.qcow2 --name debian-13 --min-disk 10G",
                         "tessera image upload https://example.org/disk.raw.xz --unpack"),
        .run = cmd_image_upload,
    },
    {
        .name = "image download",
        .args = "IMAGE [--file FILE] [--yes]",
        .group = CLI_GROUP_IMAGES,
        .help = "Download an image and verify its checksum",
        .details = "A file is replaced only when the download is complete, and keeps its owner and "
                   "permissions. The command refuses a terminal, a disk that is too small, and a "
                   "file or disk that is in use.",
        .options =
            CLI_OPTIONS({"--file FILE", "Write to this file or device (default: standard output)"},
                        {"--yes", "Overwrite a disk without asking"}),
        .examples = CLI_EXAMPLES("tessera image download debian-13 --file debian.qcow2"),
        .run = cmd_image_download,
    },
    {
        .name = "image set",
        .args = "IMAGE [--name NAME] [--property KEY=VALUE] [--tag TAG] [--min-disk SIZE] "
                "[--min-ram SIZE] [--public] [--community] [--shared] [--private] [--owner "
                "PROJECT] [--protected] [--unprotected] [--hidden] [--unhidden]",
        .group = CLI_GROUP_IMAGES,
        .help = "Change an image's name, properties or visibility",
        .details = "IMAGE is a name, an ID, or the last or first six or more characters of an ID.",
        .options = CLI_OPTIONS(
            {"--name NAME", "Rename the image"},
            {"--property KEY=VALUE", "Set a property; can be repeated"},
            {"--tag TAG", "Add a tag; can be repeated"},
            {"--min-disk SIZE", "Require this much disk, such as 10G (a plain number is GiB)"},
            {"--min-ram SIZE", "Require this much memory, such as 2G (a plain number is MiB)"},
            {"--public", "Show it to all projects (administrators only)"},
            {"--community", "Let all projects use it, without listing it for them"},
            {"--shared", "Show it to the projects that you share it with"},
            {"--private", "Show it only to its own project"},
            {"--owner PROJECT", "Give it to this project (administrators only)"},
            {"--protected", "Prevent its deletion"}, {"--unprotected", "Allow its deletion"},
            {"--hidden", "Leave it out of lists"}, {"--unhidden", "Show it in lists"}),
        .examples =
            CLI_EXAMPLES("tessera image set debian-13 --property os_distro=debian --tag stable"),
        .run = cmd_image_set,
    },
    {
        .name = "image unset",
        .args = "IMAGE [--property KEY] [--tag TAG]",
        .group = CLI_GROUP_IMAGES,
        .help = "Remove properties or tags from an image",
        .options = CLI_OPTIONS({"--property KEY", "Remove a property; can be repeated"},
                               {"--tag TAG", "Remove a tag; can be repeated"}),
        .examples = CLI_EXAMPLES("tessera image unset debian-13 --tag stable"),
        .run = cmd_image_unset,
    },
    {
        .name = "image delete",
        .args = "[IMAGE...] " FILTER_ARGS
                " [--all] [--wrong-format] [--sort KEYS] [--limit N] [--dry-run] [--yes]",
        .group = CLI_GROUP_IMAGES,
        .help = "Delete images",
        .details = "IMAGE is a name, an ID, or the last or first six or more characters of an ID. "
                   "Nothing is deleted unless all images are found. In place of images you can "
                   "give the filters of `tessera image list`. They leave out protected images, and "
                   "the snapshots of shelved servers.",
        .options = CLI_OPTIONS(FILTER_OPTIONS, {"--all", "Include hidden and community images"},
                               {"--wrong-format", "Match images that no guest can boot"},
                               {"--sort KEYS", "Sort by these keys before the limit applies"},
                               REMOVAL_OPTIONS),
        .examples = CLI_EXAMPLES("tessera image delete debian-11 debian-12",
                                 "tessera image delete --kind snapshot --older-than 90d --dry-run"),
        .run = cmd_image_delete,
    },
    {
        .name = "image undelete",
        .args = "IMAGE...",
        .group = CLI_GROUP_IMAGES,
        .help = "Bring deleted images back",
        .details = "This works while the cluster's setting delete_delay keeps them. An image comes "
                   "back with its ID, properties and members, but without its links.",
        .examples = CLI_EXAMPLES("tessera image undelete debian-12"),
        .run = cmd_image_undelete,
    },
    {
        .name = "image purge",
        .args = "[IMAGE...] " FILTER_ARGS " [--limit N] [--dry-run] [--yes]",
        .group = CLI_GROUP_IMAGES,
        .help = "End the delay of deleted images, and free their space",
        .details =
            "IMAGE is one of those that `tessera image list --deleted` shows. In place of images "
            "you can give its filters. They leave out the snapshots of shelved servers.",
        .options = CLI_OPTIONS(FILTER_OPTIONS, REMOVAL_OPTIONS),
        .examples = CLI_EXAMPLES("tessera image purge debian-11",
                                 "tessera image purge --older-than 2d --dry-run"),
        .run = cmd_image_purge,
    },
    {
        .name = "image deactivate",
        .args = "IMAGE...",
        .group = CLI_GROUP_IMAGES,
        .help = "Block downloads of images",
        .details =
            "Only administrators can download a deactivated image, and its links do not work.",
        .examples = CLI_EXAMPLES("tessera image deactivate debian-12"),
        .run = cmd_image_deactivate,
    },
    {
        .name = "image reactivate",
        .args = "IMAGE...",
        .group = CLI_GROUP_IMAGES,
        .help = "Allow downloads of deactivated images again",
        .examples = CLI_EXAMPLES("tessera image reactivate debian-12"),
        .run = cmd_image_reactivate,
    },
    {
        .name = "image share",
        .args = "IMAGE PROJECT",
        .group = CLI_GROUP_SHARING,
        .help = "Share an image with another project",
        .details = "PROJECT is an ID, or the name of a project that you may look up. The project "
                   "can use the image at once, and lists it after accepting it.",
        .examples = CLI_EXAMPLES("tessera image share debian-13 8a1f0c5e7b2d4e6f9a3c1b5d7e9f0a2c"),
        .run = cmd_image_share,
    },
    {
        .name = "image unshare",
        .args = "IMAGE PROJECT",
        .group = CLI_GROUP_SHARING,
        .help = "Stop sharing an image with a project",
        .details = "The links that the project has made to the image stop working.",
        .examples =
            CLI_EXAMPLES("tessera image unshare debian-13 8a1f0c5e7b2d4e6f9a3c1b5d7e9f0a2c"),
        .run = cmd_image_unshare,
    },
    {
        .name = "image accept",
        .args = "IMAGE [--project PROJECT]",
        .group = CLI_GROUP_SHARING,
        .help = "Add a shared image to your project's list",
        .options =
            CLI_OPTIONS({"--project PROJECT", "Answer for this project (administrators only)"}),
        .examples = CLI_EXAMPLES("tessera image accept debian-13"),
        .run = cmd_image_accept,
    },
    {
        .name = "image reject",
        .args = "IMAGE [--project PROJECT]",
        .group = CLI_GROUP_SHARING,
        .help = "Keep a shared image out of your project's list",
        .options =
            CLI_OPTIONS({"--project PROJECT", "Answer for this project (administrators only)"}),
        .examples = CLI_EXAMPLES("tessera image reject debian-13"),
        .run = cmd_image_reject,
    },
    {
        .name = "image link",
        .args = "IMAGE [--for DURATION] [--file-name NAME]",
        .group = CLI_GROUP_SHARING,
        .help = "Create a download URL that needs no login",
        .details = "The link is for tools such as Proxmox, libvirt, iPXE and BMCs. It works on "
                   "every host until it expires, is revoked, or you lose the right to download the "
                   "image. It is shown only once.",
        .options = CLI_OPTIONS(
            {"--for DURATION", "Let it last this long, such as 30m or 7d (default: 1h)"},
            {"--file-name NAME", "End the URL with this name"}),
        .examples = CLI_EXAMPLES("tessera image link debian-13 --for 12h"),
        .run = cmd_image_link,
    },
    {
        .name = "image links",
        .args = "IMAGE",
        .group = CLI_GROUP_SHARING,
        .help = "List the links to an image",
        .examples = CLI_EXAMPLES("tessera image links debian-13"),
        .run = cmd_image_links,
    },
    {
        .name = "image unlink",
        .args = "IMAGE [LINK] [--all]",
        .group = CLI_GROUP_SHARING,
        .help = "Revoke links to an image",
        .details = "LINK is the ID of a link, or its URL.",
        .options = CLI_OPTIONS({"--all", "Revoke all links to the image that you can list"}),
        .examples = CLI_EXAMPLES("tessera image unlink debian-13 5f3a9c0e12b47d68",
                                 "tessera image unlink debian-13 --all"),
        .run = cmd_image_unlink,
    },
    {
        .name = "image inspect",
        .args = "ID [--mark] | FILE [--disk-format F] | --all [--mark]",
        .group = CLI_GROUP_IMAGES,
        .help = "Check the format and safety of images or a file",
        .details = "The exit code is 1 if the command finds a flaw.",
        .options = CLI_OPTIONS({"--mark", "Record flaws in the properties of the image"},
                               {"--disk-format F", "Check the file against this format"},
                               {"--all", "Inspect all stored images"}),
        .examples = CLI_EXAMPLES("tessera image inspect debian.qcow2",
                                 "tessera image inspect --all --mark"),
        .run = cmd_image_inspect,
    },
    {
        .name = "image export",
        .args = "IMAGE DIRECTORY",
        .group = CLI_GROUP_IMAGES,
        .help = "Write an image and its metadata to a directory",
        .details = "The command creates the directory. One that exists must be empty.",
        .examples = CLI_EXAMPLES("tessera image export debian-13 debian-export"),
        .run = cmd_image_export,
    },
    {
        .name = "image import",
        .args = "DIRECTORY [--owner PROJECT] [--new-id]",
        .group = CLI_GROUP_IMAGES,
        .help = "Create an image from an exported directory",
        .details =
            "Over the local socket, the image keeps its owner. With a login, your project gets it.",
        .options =
            CLI_OPTIONS({"--owner PROJECT", "Give the image to the project with this name or ID"},
                        {"--new-id", "Give the image a new ID"}),
        .examples = CLI_EXAMPLES("tessera image import debian-export"),
        .run = cmd_image_import,
    },
    {
        .name = "image set-format",
        .args = "IMAGE [FORMAT]",
        .group = CLI_GROUP_IMAGES,
        .help = "Correct the disk format of a stored image",
        .details = "A host inspects the data first. Without FORMAT, the image gets the format that "
                   "was detected.",
        .examples = CLI_EXAMPLES("tessera image set-format debian-13 qcow2"),
        .run = wrong_format_correct,
    },
    {
        .name = "metadef load",
        .args = "DIRECTORY|FILE [--replace] [--yes]",
        .group = CLI_GROUP_IMAGES,
        .help = "Load metadata definitions",
        .options = CLI_OPTIONS({"--replace", "Replace namespaces that exist"},
                               {"--yes", "Do not ask on a terminal"}),
        .examples = CLI_EXAMPLES("tessera metadef load /etc/glance/metadefs"),
        .run = cmd_metadef_load,
    },
    {
        .name = "usage",
        .args = "",
        .group = CLI_GROUP_IMAGES,
        .help = "List projects by the size of their images",
        .details = "Administrators see all projects, and other users see their own. The sizes are "
                   "those of the images, before replicas and deduplication. Deleted images that "
                   "are still kept are not a part of SIZE.",
        .examples = CLI_EXAMPLES("tessera usage"),
        .run = cmd_usage,
    },
    {0},
};
