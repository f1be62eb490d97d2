/* The listeners know only their addresses. An operator also needs the setting that has the address.
 */
#ifndef DAEMON_CONFIG_LISTEN_SETTING_H
#define DAEMON_CONFIG_LISTEN_SETTING_H

struct config;
struct err;

/* If @err says that an address of @cfg cannot be listened on, this adds the name of its setting. */
void listen_setting_name(const struct config *cfg, struct err *err);

#endif
