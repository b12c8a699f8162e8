/* site_address.h - the service address in the plan and in a host's folder (docs/reference/balancers.md). The
 * rules of setup_private.h apply. */
#ifndef ROOST_CLI_SETUP_SITE_ADDRESS_H
#define ROOST_CLI_SETUP_SITE_ADDRESS_H

#include "site_programs.h"

#define ADDRESS_SETTINGS_FILE "service-address.settings"
#define ADDRESS_SETTINGS_PATH INSTALLED_DIR "/" ADDRESS_SETTINGS_FILE
#define ADDRESS_HOOK_FILE "service-address-hook" /* it is empty if the site has no hook */
#define ADDRESS_HOOK_PATH INSTALLED_DIR "/" ADDRESS_HOOK_FILE
#define ADDRESS_KEEPALIVED_PATH "/etc/keepalived/keepalived.conf"
#define ADDRESS_DROP_IN_PATH "/etc/systemd/system/keepalived.service.d/roost.conf"
#define ADDRESS_RUN_DIR "/run/roost-address"
#define ADDRESS_REPORT_LISTEN "127.0.0.1:2590"

/* Take one or two addresses, or "none". */
bool site_address_set(struct setup *s, const char *value, struct fault *why);
/* Whether the plan's hosts can work with its service address. */
bool site_address_check_plan(const struct setup *s, struct fault *why);
/* The same, as far as DNS and this machine's interfaces show. */
bool site_address_check_network(struct setup *s, struct fault *why);
/* Store the script PATH in the setup directory. PATH may be "none", or NULL for no change. */
bool site_address_store_hook(struct setup *s, const char *path, struct fault *why);

/* Whether this host has keepalived, if the host's folder FROM needs it. */
bool site_address_check_host(struct setup *s, const char *from, struct fault *why);
/* Stop keepalived and remove its files, if this host has a service address that the installed folder F lacks. */
bool site_address_retire(struct setup *s, const struct setup_folder *f, struct fault *why);
/* The words after KEY in the text of ADDRESS_SETTINGS_FILE; empty if it has no such line. */
struct bytes site_address_setting(struct bytes settings, const char *key);

/* For the row of keepalived. */
bool site_address_is_planned(const struct setup *s);
const char *site_address_file_text(struct setup *s, const char *name, const char *host, struct fault *why);
bool site_address_prepare(struct setup *s, const struct site_program *p, struct fault *why);

#endif
