/* Joins the tables of commands that the folders have. */
#include <string.h>

#include "cli/backup/commands.h"
#include "cli/cache/commands.h"
#include "cli/ceph/commands.h"
#include "cli/cluster/commands.h"
#include "cli/disk/commands.h"
#include "cli/health/commands.h"
#include "cli/help/commands.h"
#include "cli/host/commands.h"
#include "cli/identity/commands.h"
#include "cli/image/commands.h"
#include "cli/login/commands.h"
#include "cli/migrate/commands.h"
#include "cli/mirror/commands.h"
#include "cli/replica/commands.h"
#include "cli/synonyms.h"
#include "cli/volume/commands.h"

static const struct cli_command *const tables[] = {
    cli_image_commands,   cli_login_commands,   cli_identity_commands, cli_health_commands,
    cli_host_commands,    cli_replica_commands, cli_disk_commands,     cli_volume_commands,
    cli_ceph_commands,    cli_cache_commands,   cli_cluster_commands,  cli_backup_commands,
    cli_migrate_commands, cli_mirror_commands,  cli_help_commands,
};

const struct cli_command *cli_command_at(size_t index)
{
    for (size_t t = 0; t < sizeof(tables) / sizeof(tables[0]); t++) {
        for (const struct cli_command *c = tables[t]; c->name != NULL; c++) {
            if (index-- == 0) {
                return c;
            }
        }
    }
    return NULL;
}

static const struct cli_command *command_named(const char *name)
{
    const struct cli_command *c;
    for (size_t n = 0; (c = cli_command_at(n)) != NULL; n++) {
        if (strcmp(c->name, name) == 0) {
            return c;
        }
    }
    return NULL;
}

const struct cli_command *cli_command_find(int count, char *const *words, int *used_out)
{
    const struct cli_command *c, *found = NULL;
    *used_out = 0;
    for (size_t n = 0; (c = cli_command_at(n)) != NULL; n++) {
        int used = synonym_match(c->name, count, words);
        if (used > *used_out) {
            *used_out = used;
            found = c;
        }
    }
    int used = 0;
    const char *meaning = synonym_find(SYNONYM_NAMED, count, words, &used);
    if (used > *used_out && used < count && words[used][0] != '-') {
        *used_out = used;
        return command_named(meaning);
    }
    meaning = synonym_find(SYNONYM_COMMAND, count, words, &used);
    bool is_subject = used == 1 && count > 1 && words[1][0] != '-'; /* as in "hosts add" */
    if (used <= *used_out || (is_subject && strchr(meaning, ' ') != NULL)) {
        return found;
    }
    *used_out = used;
    return command_named(meaning);
}

size_t cli_option_count(const struct cli_command *command)
{
    size_t count = 0;
    while (command->options != NULL && command->options[count].name != NULL) {
        count++;
    }
    return count;
}

bool cli_option_matches(const struct cli_option *option, const char *word)
{
    size_t size = strcspn(word, "=");
    return strncmp(option->name, word, size) == 0 && option->name[size] == '\0';
}

const struct cli_option *cli_option_find(const struct cli_command *command, const char *word)
{
    for (size_t i = 0, count = cli_option_count(command); i < count; i++) {
        if (cli_option_matches(&command->options[i], word)) {
            return &command->options[i];
        }
    }
    return NULL;
}
