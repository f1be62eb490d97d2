/* What is known of the fence agents of ClusterLabs, from their sources.
 *
 * An agent is recognized by its name and its text. We do not ask it for `action=metadata`, because
 * an operator's own hook may take every action except `status` for `off`. */
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/members/pair.h"
#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/sys/fs.h"

enum { SCRIPT_MAX = 256 * 1024 };

static const struct agent {
    const char *name;
    const char *does; /* instead of switching the host off; NULL: it does that */
    unsigned seconds; /* its default of power_timeout, if that is more than the usual 20 */
} agents[] = {
    {"fence_scsi", "cuts a host off from storage", 0},
    {"fence_mpath", "cuts a host off from storage", 0},
    {"fence_brocade", "cuts a host off from storage", 0},
    {"fence_cisco_mds", "cuts a host off from storage", 0},
    {"fence_sanbox2", "cuts a host off from storage", 0},
    {"fence_ifmib", "closes the port of a switch", 0},
    {"fence_aws_vpc_net", "changes security groups", 0},
    {"fence_compute", "tells Nova that a host is down", 0},
    {"fence_evacuate", "moves instances", 0},
    {"fence_heuristics_ping", "pings other machines", 0},
    {"fence_aliyun", NULL, 60},
    {"fence_aws", NULL, 60},
    {"fence_azure_arm", NULL, 150},
    {"fence_gce", NULL, 60},
    {"fence_ibm_powervs", NULL, 120},
    {"fence_ibm_vpc", NULL, 30},
    {"fence_ibmz", NULL, 300},
    {"fence_kubevirt", NULL, 40},
    {"fence_nutanix_ahv", NULL, 60},
    {"fence_openstack", NULL, 60},
    {"fence_sbd", NULL, 30},
    {"fence_amt_ws", NULL, 0},
    {"fence_apc", NULL, 0},
    {"fence_apc_snmp", NULL, 0},
    {"fence_cisco_ucs", NULL, 0},
    {"fence_eaton_snmp", NULL, 0},
    {"fence_ipmilan", NULL, 0},
    {"fence_idrac", NULL, 0},
    {"fence_ilo3", NULL, 0},
    {"fence_ilo4", NULL, 0},
    {"fence_ilo5", NULL, 0},
    {"fence_imm", NULL, 0},
    {"fence_pve", NULL, 0},
    {"fence_redfish", NULL, 0},
    {"fence_rhevm", NULL, 0},
    {"fence_virsh", NULL, 0},
    {"fence_vmware_rest", NULL, 0},
    {"fence_vmware_soap", NULL, 0},
};

static const struct agent *agent_named(const char *path)
{
    const char *slash = strrchr(path, '/'), *name = slash != NULL ? slash + 1 : path;
    size_t size = strcspn(name, ".");
    for (size_t i = 0; i < array_len(agents); i++) {
        if (strlen(agents[i].name) == size && strncmp(name, agents[i].name, size) == 0) {
            return &agents[i];
        }
    }
    return NULL;
}

static const struct agent *agent_of(const char *program)
{
    char target[PATH_MAX];
    const struct agent *agent = realpath(program, target) != NULL ? agent_named(target) : NULL;
    return agent != NULL ? agent : agent_named(program);
}

/* Agents in Python declare the option "fabric_fencing". Others print the metadata that it causes.
 */
static bool declares_fabric(const char *program)
{
    char_auto_t *text = NULL;
    size_t size = 0;
    return fs_read_file(fs_real(), program, SCRIPT_MAX, &text, &size) == 0 &&
           (strstr(text, "\"fabric_fencing\"") != NULL || strstr(text, "automatic=\"1\"") != NULL);
}

unsigned fence_agent_seconds(const char *program)
{
    const struct agent *agent = agent_of(program);
    return agent != NULL ? agent->seconds : 0;
}

bool fence_hook_cuts_power(const struct fence_hook *hook)
{
    const struct agent *agent = agent_of(hook->program);
    return agent != NULL && agent->does == NULL;
}

int fence_hook_check_kind(const struct fence_hook *hook, struct err *err)
{
    const struct agent *agent = agent_of(hook->program);
    bool known = agent != NULL && agent->does != NULL;
    if (!known && !declares_fabric(hook->program)) {
        return 0;
    }
    return err_set(err, TSR_ENOTSUP,
                   "%s only %s and reports \"off\" while the host runs, so it is never called: use "
                   "an agent that switches the power off",
                   known ? agent->name : "this fabric agent",
                   known ? agent->does : "isolates a host");
}
