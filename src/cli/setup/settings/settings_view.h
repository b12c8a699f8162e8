/* settings_view.h - shows the settings and the edits with their origins, and without secrets. */
#ifndef ROOST_CLI_SETTINGS_VIEW_H
#define ROOST_CLI_SETTINGS_VIEW_H

#include "site_settings.h"

/* VALUE, or a note in its place if it is secret or a stored file. */
const char *settings_shown_value(struct setup *s, const char *key, const char *value);
/* Such as "site" or "server backenda". */
const char *settings_origin(struct setup *s, const struct site_setting *x);
/* These return an array of objects with the members key, value, secret, origin and place. The arena owns it. */

/* The settings, and then the edits that differ from them. With IS_LIVE, this machine's edits are collected again. */
json_t *settings_view(struct setup *s, bool is_live);
/* The value of KEY in each file that uses it. If KEY is NULL: all values that are not defaults. HOST may be NULL. */
json_t *settings_view_of_daemons(struct setup *s, const char *key, const char *host);
/* Write the first view to INSTALLED_SETTINGS_VIEW for the console. A failure leaves the earlier file. */
void settings_view_install(struct setup *s);

#endif
