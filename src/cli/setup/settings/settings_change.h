/* settings_change.h - changes the site's settings, and applies them on all hosts. OPTIONS has only what the command
 * line sets. */
#ifndef ROOST_CLI_SETTINGS_CHANGE_H
#define ROOST_CLI_SETTINGS_CHANGE_H

#include "site_settings.h"

struct settings_request {
	struct setting_scope scope;
	/* Their values are as the operator has given them. NULL removes a setting. */
	const struct site_setting *changes;
	bool copies_files;
	bool is_files_only;
};

/* settings_request.c. These use the settings and the edits in the setup directory, and change only S->settings. */

/* Check R, and put its changes into S->settings. *FIRST_R is NULL, or the settings that all hosts must apply before. */
bool settings_request_put(struct setup *s, const struct settings_request *r, struct site_settings **first_r,
                          struct fault *why);
/* False: an edit on a host would keep a change of R from being in force there. */
bool settings_request_check_edits(struct setup *s, const struct settings_request *r, struct fault *why);
/* Whether any host has edited a key of R. */
bool settings_request_meets_edits(struct setup *s, const struct settings_request *r);
/* Print where the keys of R are now set. */
void settings_request_print(struct setup *s, const struct settings_request *r);

/* Store the files that the keys of `roost setup --backups` name, and write the settings. */
bool settings_copy_storage_files(struct setup *s, struct fault *why);

/* settings_change.c */

bool settings_change(const struct setup *options, const struct settings_request *r, struct fault *why);
/* Make the edits of this host settings. */
bool settings_adopt_own_edits(const struct setup *options, struct fault *why);
/* After a run of setup on a running site: adopt the edits on which the hosts agree, and name the others. A failure is a
 * warning. */
void settings_adopt_agreed_edits(const struct setup *options);

#endif
