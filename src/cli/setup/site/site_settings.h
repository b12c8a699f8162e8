/* site_settings.h - the site's settings: a file of ordinary keys in the setup directory, which all hosts share. Setup
 * writes each key into the files of the daemons that need it. A new site begins with the rules of RULES_SETTINGS. */
#ifndef ROOST_CLI_SITE_SETTINGS_H
#define ROOST_CLI_SITE_SETTINGS_H

#include "new_site_rules.h"
#include "setup_private.h"

#define SITE_SETTINGS_FILE "private/settings.conf"

/* Create the file if the site is new. False with WHY also if the operator has, and a host runs an earlier release. */
bool site_settings_provide(struct setup *s, struct fault *why);
/* Append the keys that belong in FILE. False with WHY: the settings have a mistake. They may be missing. */
bool site_settings_add(struct setup *s, enum site_file file, struct buffer *to, struct fault *why);

#endif
