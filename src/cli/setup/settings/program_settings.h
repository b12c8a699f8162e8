/* program_settings.h - gives Postfix, Rspamd and webmail the site's settings, and their limits for a message. */
#ifndef ROOST_CLI_PROGRAM_SETTINGS_H
#define ROOST_CLI_PROGRAM_SETTINGS_H

#include "site_settings.h"

#define POSTFIX_SITE_PATH INSTALLED_DIR "/postfix-site.settings"
#define WEBMAIL_SITE_PATH "/etc/roundcube/roost/site.inc.php"
#define POSTFIX_DELIMITER_KEY POSTFIX_KEY_PREFIX "recipient_delimiter"
#define POSTFIX_SIZE_KEY POSTFIX_KEY_PREFIX "message_size_limit"

/* The largest message that the programs of HOST accept, in bytes. */
uint64_t program_settings_max_message(struct setup *s, const char *host);
/* The bytes of attachments that fit into that in base64, beside a text. */
uint64_t program_settings_max_attachments(struct setup *s, const char *host);
/* The recipient_delimiter that the settings give to HOST. */
const char *program_settings_delimiters(struct setup *s, const char *host);
/* F has the programs' files for HOST. Add the settings to them. */
bool program_settings_add(struct setup *s, struct setup_folder *f, const char *host, struct fault *why);
/* The lines for setup_postfix_plan() from the installed folder F, which may be empty. */
bool program_settings_of_postfix(struct setup *s, const struct setup_folder *f, struct bytes *lines_r,
                                 struct fault *why);
/* Check the files that the VALUE of a parameter of Postfix names, and build the tables that need postmap. */
bool program_settings_build_tables(struct setup *s, const char *name, const char *value, struct fault *why);
/* Whether Postfix uses its parameter NAME. */
bool program_settings_check_used(struct setup *s, const char *name, struct fault *why);
/* False: Postfix has refused a value since the present trial of the settings began. */
bool program_settings_check_log(struct setup *s, struct fault *why);

#endif
