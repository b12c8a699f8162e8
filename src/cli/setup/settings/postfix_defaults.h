/* postfix_defaults.h - what Debian's installer writes into Postfix's files. Such a value is not an operator's edit. */
#ifndef ROOST_CLI_POSTFIX_DEFAULTS_H
#define ROOST_CLI_POSTFIX_DEFAULTS_H

#include "setup_private.h"

/* What setup has offered to Postfix in its last run, as lines "NAME = VALUE". */
#define POSTFIX_RECORD INSTALLED_DIR "/.setup/postfix"

/* Whether the installer of any supported release gives the parameter or service NAME this VALUE. */
bool postfix_value_is_installers(struct setup *s, const char *name, const char *value);
/* The value to which NAME returns when setup no longer sets it. NULL: it is removed. */
const char *postfix_installers_value(struct setup *s, const char *name);
/* The words of VALUE, other than WITHOUT, separated by single spaces. */
const char *postfix_words(struct setup *s, const char *value, const char *without);
/* Whether Postfix reads the same from both. NULL equals nothing. */
bool postfix_values_equal(struct setup *s, const char *a, const char *b);
/* The value of NAME in the lines "NAME = VALUE" of LIST, or NULL. */
const char *postfix_listed_value(struct setup *s, const char *list, const char *name);
/* The name of the service that a LINE of master.cf defines, such as smtp/inet. */
const char *postfix_service_name(struct setup *s, struct bytes line);

#endif
