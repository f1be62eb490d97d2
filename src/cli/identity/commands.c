#include "cli/identity/commands.h"

const struct cli_command cli_identity_commands[] = {
    {
        .name = "project list",
        .group = CLI_GROUP_ACCESS,
        .help = "List projects",
        .details = "Administrators see all projects, and other users see their own.",
        .options = CLI_OPTIONS(CLI_VALUE("--domain", "D", "List only this domain")),
        .examples = CLI_EXAMPLES("tessera project list"),
        .run = cmd_project_list,
    },
    {
        .name = "project show",
        .operands = "[PROJECT]",
        .group = CLI_GROUP_ACCESS,
        .help = "Show a project, its usage and its users",
        .details = "Without PROJECT, the command shows the project of your login. Only "
                   "administrators see its users and their roles.",
        .options = CLI_OPTIONS(CLI_VALUE("--domain", "D", "Use this domain instead of Default")),
        .examples = CLI_EXAMPLES("tessera project show web"),
        .run = cmd_project_show,
    },
    {
        .name = "project create",
        .operands = "NAME",
        .group = CLI_GROUP_ACCESS,
        .help = "Create a project",
        .details =
            "A project owns images and has a quota. Users work in it when they have a role on it.",
        .options = CLI_OPTIONS(CLI_VALUE("--description", "TEXT", "Describe the project"),
                               CLI_VALUE("--domain", "D", "Use this domain instead of Default")),
        .examples = CLI_EXAMPLES("tessera project create web --description \"The web team\""),
        .run = cmd_project_create,
    },
    {
        .name = "project delete",
        .operands = "PROJECT",
        .group = CLI_GROUP_ACCESS,
        .help = "Delete a project",
        .details = "The command refuses a project that still owns images. The images that were "
                   "shared with it lose it as a member. Its users remain.",
        .options = CLI_OPTIONS(CLI_FLAG("--keep-images", "Delete it anyway, and leave its images"),
                               CLI_VALUE("--domain", "D", "Use this domain instead of Default"),
                               CLI_FLAG("--yes", "Do not ask")),
        .examples = CLI_EXAMPLES("tessera project delete web"),
        .run = cmd_project_delete,
    },
    {
        .name = "user list",
        .group = CLI_GROUP_ACCESS,
        .help = "List users and their roles",
        .options = CLI_OPTIONS(CLI_VALUE("--domain", "D", "List only this domain")),
        .examples = CLI_EXAMPLES("tessera user list"),
        .run = cmd_user_list,
    },
    {
        .name = "user create",
        .operands = "NAME",
        .group = CLI_GROUP_ACCESS,
        .help = "Create a user",
        .details = "Without --password-file, the user gets a random password, which is shown once.",
        .options = CLI_OPTIONS(
            CLI_VALUE("--project", "P", "Give the user a role on this project"),
            CLI_VALUE("--role", "R", "member (the default), reader, admin or service"),
            CLI_VALUE("--password-file", "FILE", "Take the password from the first line of FILE"),
            CLI_VALUE("--domain", "D", "Use this domain instead of Default")),
        .examples = CLI_EXAMPLES("tessera user create alice --project web"),
        .run = cmd_user_create,
    },
    {
        .name = "user delete",
        .operands = "USER",
        .group = CLI_GROUP_ACCESS,
        .help = "Delete a user",
        .details = "Images belong to projects, so they remain.",
        .options = CLI_OPTIONS(CLI_VALUE("--domain", "D", "Use this domain instead of Default"),
                               CLI_FLAG("--yes", "Do not ask")),
        .examples = CLI_EXAMPLES("tessera user delete alice"),
        .run = cmd_user_delete,
    },
    {
        .name = "user disable",
        .operands = "USER",
        .group = CLI_GROUP_ACCESS,
        .help = "Lock a user out, but keep the roles",
        .details = "This ends the user's logins, and deletes the user's application credentials.",
        .options = CLI_OPTIONS(CLI_VALUE("--domain", "D", "Use this domain instead of Default"),
                               CLI_FLAG("--yes", "Do not ask on a terminal")),
        .examples = CLI_EXAMPLES("tessera user disable alice"),
        .run = cmd_user_disable,
    },
    {
        .name = "user enable",
        .operands = "USER",
        .group = CLI_GROUP_ACCESS,
        .help = "Let a disabled user log in again",
        .options = CLI_OPTIONS(CLI_VALUE("--domain", "D", "Use this domain instead of Default")),
        .examples = CLI_EXAMPLES("tessera user enable alice"),
        .run = cmd_user_enable,
    },
    {
        .name = "user grant",
        .operands = "USER",
        .group = CLI_GROUP_ACCESS,
        .help = "Give a user a role on a project",
        .details = "Members change a project's images, and readers only see them. The role admin "
                   "on any project gives control of the whole service.",
        .options =
            CLI_OPTIONS(CLI_REQUIRED("--project", "P", "The project's name or id"),
                        CLI_VALUE("--role", "R", "member (the default), reader, admin or service"),
                        CLI_VALUE("--domain", "D", "Use this domain instead of Default")),
        .examples = CLI_EXAMPLES("tessera user grant alice --project web",
                                 "tessera user grant bob --project web --role reader"),
        .run = cmd_user_grant,
    },
    {
        .name = "user revoke",
        .operands = "USER",
        .group = CLI_GROUP_ACCESS,
        .help = "Take a role on a project from a user",
        .details = "This also deletes the user's application credentials for that project. "
                   "The command asks before it takes the role from the last administrator.",
        .options =
            CLI_OPTIONS(CLI_REQUIRED("--project", "P", "The project's name or id"),
                        CLI_VALUE("--role", "R", "member (the default), reader, admin or service"),
                        CLI_VALUE("--domain", "D", "Use this domain instead of Default"),
                        CLI_FLAG("--yes", "Do not ask")),
        .examples = CLI_EXAMPLES("tessera user revoke alice --project web"),
        .run = cmd_user_revoke,
    },
    {
        .name = "password",
        .operands = "[USER]",
        .group = CLI_GROUP_ACCESS,
        .help = "Change your password, or reset a user's",
        .details = "Ordinary users are asked for their new password. Administrators give USER "
                   "a random one, which is shown. On a host this needs no login, so it also helps "
                   "when the password of admin is lost. There, and for admin itself, USER is admin "
                   "by default.",
        .options = CLI_OPTIONS(
            CLI_FLAG("--own", "Change your own password as an administrator"),
            CLI_VALUE("--password-file", "FILE", "Take the password from the first line of FILE"),
            CLI_VALUE("--domain", "D", "Use this domain instead of Default"),
            CLI_FLAG("--yes", "Do not ask")),
        .examples = CLI_EXAMPLES("tessera password", "tessera password alice"),
        .run = cmd_password,
    },
    {
        .name = "quota show",
        .operands = "[PROJECT]",
        .group = CLI_GROUP_ACCESS,
        .help = "Show quotas and usage",
        .details = "Administrators see all quotas that are set, and other users see that of their "
                   "project.",
        .examples = CLI_EXAMPLES("tessera quota show", "tessera quota show web"),
        .run = cmd_quota_show,
    },
    {
        .name = "quota set",
        .operands = "[PROJECT] NAME=VALUE...",
        .layout = "PROJECT|--default NAME=VALUE...",
        .group = CLI_GROUP_ACCESS,
        .help = "Set a project's quota, or the default",
        .details = "The limits are image_size_total and image_stage_total (MiB), "
                   "user_storage_quota (bytes), image_count_total and image_count_uploading. Sizes "
                   "also take the binary units K, M, G and T. The value -1 means no limit, and an "
                   "empty value restores the default.",
        .options =
            CLI_OPTIONS(CLI_FLAG("--default", "Set the limits of projects without their own")),
        .examples =
            CLI_EXAMPLES("tessera quota set web image_size_total=500G image_count_total=100",
                         "tessera quota set --default image_size_total=1T"),
        .run = cmd_quota_set,
    },
    {
        .name = "keystone register",
        .group = CLI_GROUP_ACCESS,
        .help = "Register the service in an external Keystone",
        .details = "The image endpoints of the region then lead to this cluster. The command "
                   "changes only what differs, so you can repeat it.",
        .options = CLI_OPTIONS(
            CLI_VALUE("--region", "R", "Use this region; its name is case-sensitive"),
            CLI_VALUE("--public-url", "URL", "Use this URL for the public endpoint"),
            CLI_VALUE("--internal-url", "URL", "Use this URL for the internal endpoint"),
            CLI_VALUE("--admin-url", "URL", "Use this URL for the admin endpoint"),
            CLI_FLAG("--undo", "Restore the earlier endpoints")),
        .examples = CLI_EXAMPLES("tessera keystone register --region RegionOne",
                                 "tessera keystone register --undo"),
        .run = cmd_keystone_register,
    },
    {0},
};
