/* autoconfig.h - the documents from which mail clients configure themselves. They depend only on the site and on the
 * spelling of an address, so they cannot reveal which users exist. SITE must have a name. Pure. */
#ifndef ROOST_AUTOCONFIG_H
#define ROOST_AUTOCONFIG_H

#include "public_site.h"

#define AUTODISCOVER_MAX_REQUEST 16384

/* All parts are borrowed. */
struct autoconfig_user {
	struct bytes address, domain, login;
};

/* Thunderbird's config-v1.1.xml. DOMAIN may be empty. */
void autoconfig_write_thunderbird(const struct public_site *site, struct bytes domain, struct buffer *to);
/* A configuration profile for iOS and macOS. False: the site offers no IMAP or POP3, or no submission. */
bool autoconfig_write_apple(const struct public_site *site, const struct autoconfig_user *user, struct buffer *to);

/* Outlook's "plain old XML" ([MS-OXDSCLI]). The errors have their numbers in that protocol. */
enum autodiscover_result { AUTODISCOVER_OK, AUTODISCOVER_INVALID = 600, AUTODISCOVER_OTHER_SCHEMA = 601 };

/* Append the address that the request BODY asks about, without checking it. Other results set WHY. */
enum autodiscover_result autodiscover_read(struct bytes body, struct buffer *address, struct fault *why);
void autodiscover_write(const struct public_site *site, const struct autoconfig_user *user, struct buffer *to);
void autodiscover_write_error(enum autodiscover_result error, const char *message, struct buffer *to);

#endif
