/* Findings of tessera doctor: what is wrong, and how to fix it. */
#ifndef CLI_HEALTH_DOCTOR_H
#define CLI_HEALTH_DOCTOR_H

#include "cli/cli.h"
#include "tessera/model/config.h"

struct doctor {
    struct cli *cli;
    const char *config_path; /* NULL: there is no settings file */
    struct config cfg;
    bool runs; /* tesserad answers */
    json_t *findings;
};
/* @code: as in a status, or one that only the host itself can tell. */
void doctor_find(struct doctor *d, const char *code, const char *remedy, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

/* doctor_host.c: this machine. Settings; then, where tesserad does not run, why it does not. */
void doctor_settings(struct doctor *d);
void doctor_machine(struct doctor *d);
/* Whether the host could listen on its addresses. Only for a host that does not listen yet. */
void doctor_ports(struct doctor *d);
/* Can a connection be made to "host:port" within some seconds? NULL, or why not. */
const char *doctor_reach(const char *address);

/* doctor_address.c: whether the addresses of @host, this machine's entry in the status, will last.
 */
void doctor_address(struct doctor *d, const json_t *host);

/* doctor_virtual_ip.c: whether the @hosts of a status can check the virtual IP, and whether this
 * machine, which is @host there, would drop its clients. */
void doctor_virtual_probe(struct doctor *d, const json_t *hosts);
void doctor_reverse_path(struct doctor *d, const json_t *host);

#endif
