#include "cli/cluster/commands.h"

#define GRANTS                                                                        \
    "As root under systemd, it first does what `host allow-virtual-ip` does, unless " \
    "TESSERA_KEEP_SANDBOX is set."

const struct cli_command cli_cluster_commands[] = {
    {
        .name = "cluster init",
        .group = CLI_GROUP_CLUSTER,
        .help = "Form a new cluster with this host",
        .details = "Run this once, on the first host. It prints the password of the user admin, "
                   "the address of the web UI, and what a safe setup still lacks. " GRANTS,
        .options = CLI_OPTIONS(
            CLI_VALUE("--name", "NAME", "Name the cluster (default: tessera)"),
            CLI_VALUE("--admin-password-file", "FILE",
                      "Read the password from the first line of FILE instead of generating one"),
            CLI_VALUE("--virtual-ip", "ADDRESS/PREFIX",
                      "Give clients this address, which moves between the hosts")),
        .examples = CLI_EXAMPLES("tessera cluster init --name production",
                                 "tessera cluster init --virtual-ip 10.0.0.10/24"),
        .run = cmd_cluster_init,
    },
    {
        .name = "cluster token create",
        .group = CLI_GROUP_CLUSTER,
        .help = "Create a token for a host or a cache to join with",
        .options = CLI_OPTIONS(
            CLI_VALUE("--role", "image|witness|cache",
                      "Choose whether it stores images, only votes, or is a hypervisor's cache"),
            CLI_VALUE("--uses", "N", "Let up to N caches join with this token (default: 1)")),
        .examples = CLI_EXAMPLES("tessera cluster token create",
                                 "tessera cluster token create --role witness",
                                 "tessera cluster token create --role cache --uses 500"),
        .run = cmd_cluster_token,
    },
    {
        .name = "cluster join",
        .operands = "TOKEN",
        .group = CLI_GROUP_CLUSTER,
        .help = "Join this host to a cluster",
        .details = "Run this on the new host. The token comes from `tessera cluster token create` "
                   "on a host of the cluster. " GRANTS,
        .examples =
            CLI_EXAMPLES("tessera cluster join \"$(ssh host1 tessera cluster token create)\""),
        .run = cmd_cluster_join,
    },
    {
        .name = "cluster takeover",
        .group = CLI_GROUP_CLUSTER,
        .help = "Continue alone when the other of two hosts is off",
        .details =
            "Make sure first that the other host is not merely unreachable: its machine must be "
            "off, or its service must stay stopped for a minute.",
        .options = CLI_OPTIONS(
            CLI_FLAG("--yes", "Confirm that the other host is off, or stays stopped for a minute"),
            CLI_FLAG("--accept-loss", "Give up any changes that the other host accepted alone")),
        .examples = CLI_EXAMPLES("tessera cluster takeover"),
        .run = two_hosts_takeover,
    },
    {
        .name = "config list",
        .group = CLI_GROUP_CLUSTER,
        .help = "List the cluster-wide settings",
        .examples = CLI_EXAMPLES("tessera config list"),
        .run = cmd_config_list,
    },
    {
        .name = "config get",
        .operands = "NAME",
        .group = CLI_GROUP_CLUSTER,
        .help = "Print a cluster-wide setting",
        .examples = CLI_EXAMPLES("tessera config get replicas"),
        .run = cmd_config_get,
    },
    {
        .name = "config set",
        .operands = "NAME VALUE",
        .group = CLI_GROUP_CLUSTER,
        .help = "Change a cluster-wide setting",
        .details = "At a terminal, it asks before it lowers `replicas`.",
        .options = CLI_OPTIONS(CLI_FLAG("--yes", "Do not ask for confirmation")),
        .examples = CLI_EXAMPLES("tessera config set replicas 2"),
        .run = cmd_config_set,
    },
    {
        .name = "config unset",
        .operands = "NAME",
        .group = CLI_GROUP_CLUSTER,
        .help = "Let the hosts' files decide a setting again",
        .options = CLI_OPTIONS(CLI_FLAG("--yes", "Do not ask for confirmation")),
        .examples = CLI_EXAMPLES("tessera config unset public_scope"),
        .run = cmd_config_unset,
    },
    {
        .name = "config adopt",
        .group = CLI_GROUP_CLUSTER,
        .help = "Store the settings on which all files agree",
        .examples = CLI_EXAMPLES("tessera config adopt"),
        .run = cmd_config_adopt,
    },
    {
        .name = "config confirm",
        .group = CLI_GROUP_CLUSTER,
        .help = "Use the settings that a restore held back",
        .examples = CLI_EXAMPLES("tessera config confirm"),
        .run = cmd_config_confirm,
    },
    {
        .name = "cert list",
        .group = CLI_GROUP_CLUSTER,
        .help = "List the certificates and when they expire",
        .examples = CLI_EXAMPLES("tessera cert list"),
        .run = cmd_cert_list,
    },
    {
        .name = "cert install",
        .operands = "CHAIN [KEY]",
        .layout = "CHAIN [KEY] | --remove",
        .group = CLI_GROUP_CLUSTER,
        .help = "Install or renew your own certificate on all hosts",
        .details =
            "CHAIN is a PEM file with the certificate, followed by those of its issuers. KEY "
            "has the private key, unless that is in CHAIN too. Hosts present the certificate "
            "for its DNS names, and keep their own for addresses. Hosts that join or return "
            "later get it automatically.",
        .options = CLI_OPTIONS(CLI_FLAG("--remove", "Remove the installed certificate"),
                               CLI_FLAG("--yes", "Do not ask for confirmation")),
        .examples = CLI_EXAMPLES("tessera cert install fullchain.pem privkey.pem",
                                 "tessera cert install --remove"),
        .run = cmd_cert_install,
    },
    {
        .name = "cert renew",
        .operands = "HOST",
        .layout = "HOST | --all",
        .group = CLI_GROUP_CLUSTER,
        .help = "Renew a host's certificate without a restart",
        .options = CLI_OPTIONS(CLI_FLAG("--all", "Renew the certificates of all hosts")),
        .examples = CLI_EXAMPLES("tessera cert renew host1"),
        .run = cmd_cert_renew,
    },
    {
        .name = "cert rotate-ca",
        .group = CLI_GROUP_CLUSTER,
        .help = "Replace the cluster's certificate authority",
        .details = "The rotation has two steps. The first creates a new authority, which the hosts "
                   "trust along with the old one. Give its certificate to all clients before you "
                   "run the second step with --finish.",
        .options = CLI_OPTIONS(
            CLI_FLAG("--finish",
                     "Switch all hosts to the new authority, and stop trusting the old one"),
            CLI_FLAG("--cancel", "Discard the new authority"),
            CLI_FLAG("--yes", "Do not ask for confirmation")),
        .examples = CLI_EXAMPLES("tessera cert rotate-ca", "tessera cert rotate-ca --finish"),
        .run = cmd_cert_rotate,
    },
    {
        .name = "admin-endpoint show",
        .group = CLI_GROUP_CLUSTER,
        .help = "Show which host is the admin endpoint",
        .examples = CLI_EXAMPLES("tessera admin-endpoint show"),
        .run = cmd_endpoint_show,
    },
    {
        .name = "admin-endpoint move",
        .operands = "[HOST]",
        .group = CLI_GROUP_CLUSTER,
        .help = "Move the admin endpoint to another host",
        .details = "The virtual IP moves with it. Without HOST, the cluster chooses one.",
        .options =
            CLI_OPTIONS(CLI_FLAG("--wait", "Let the transfers at the virtual IP finish first")),
        .examples = CLI_EXAMPLES("tessera admin-endpoint move host2"),
        .run = cmd_endpoint_move,
    },
    {
        .name = "leader transfer",
        .operands = "[HOST]",
        .group = CLI_GROUP_CLUSTER,
        .help = "Make another host the leader",
        .details = "Without HOST, the cluster chooses one.",
        .examples = CLI_EXAMPLES("tessera leader transfer host2"),
        .run = cmd_leader_transfer,
    },
    {0},
};
