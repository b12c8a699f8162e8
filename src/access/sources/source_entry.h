/* source_entry.h - what a source has for one name, and the checks of its values. Pure.
 *
 * The functions that fail set a FAULT_CLIENT. */
#ifndef ROOST_SOURCES_SOURCE_ENTRY_H
#define ROOST_SOURCES_SOURCE_ENTRY_H

#include "config.h"

#define SOURCE_MAX_NAME 320    /* bytes of a name, an address or a display name */
#define SOURCE_MAX_KEY 240     /* bytes, before they are encoded */
#define SOURCE_MAX_VALUES 1000 /* in one list */

struct source_list {
	char **at;
	size_t count;
};

/* Starts as { 0 }, and owns its strings. */
struct source_entry {
	char *name;         /* without the default domain; NULL: no user was found */
	char *key;          /* printable ASCII; set with NAME */
	char *display_name; /* may be NULL */
	struct source_list addresses, targets;
	bool only_forwards; /* the user gets no copy of the mail for the targets */
	bool has_quota;     /* the source is configured to provide quotas */
	uint64_t quota_kb;  /* 0: no limit */
	bool is_disabled;
	bool has_expired;        /* it is disabled only by a date, according to this host's clock */
	const char *disabled_by; /* static; the LDAP attribute that is the reason, or NULL */
	bool is_password_right;
	bool is_domain;
};

void source_entry_fini(struct source_entry *e);
/* Whether anything was found. */
bool source_entry_exists(const struct source_entry *e);
/* A KEY that is not printable ASCII is stored in hexadecimal digits. */
bool source_entry_set_user(struct source_entry *e, const struct config *config, struct bytes name, struct bytes key,
                           struct fault *why);
/* An unusable TEXT is ignored. */
void source_entry_set_display_name(struct source_entry *e, struct bytes text);
/* TEXT is a number of bytes, or a size such as 2G. Empty, 0 and negative numbers mean no limit. False: it is something
 * else, and E has no quota. */
bool source_entry_set_quota(struct source_entry *e, struct bytes text);

/* Append ADDRESS, unless L has it. */
bool source_list_add(struct source_list *l, struct bytes address, struct fault *why);
/* The same for each address in TEXT. Commas and line ends separate them. */
bool source_list_add_all(struct source_list *l, struct bytes text, struct fault *why);
void source_list_fini(struct source_list *l);

/* Whether TEXT is UTF-8 without control characters, and has 1 to SOURCE_MAX_NAME bytes. */
bool source_is_name(struct bytes text);

#endif
