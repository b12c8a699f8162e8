/* source_driver.h - the kinds of sources, and complete lookups in them. A lookup blocks, and a connection belongs to
 * one thread.
 *
 * The kind of a lookup's fault is FAULT_TRANSIENT if no server has answered, and FAULT_CLIENT if the entry is unusable.
 * Any other kind means that the query has failed. */
#ifndef ROOST_SOURCES_SOURCE_DRIVER_H
#define ROOST_SOURCES_SOURCE_DRIVER_H

#include "source_entry.h"

struct source_driver {
	const char *name;        /* in the registry */
	const char *title;       /* in messages */
	const char *timeout_key; /* seconds for one request */
	const char *domain_key;  /* the source has domains if this key is set; NULL: it never has */
	config_check_fn *check;
	/* Connects only when necessary, and again after a failure. */
	void *(*open)(const struct config *config);
	void (*close)(void *connection);
	bool (*is_up)(void *connection, struct fault *why);
	/* These fill an empty ENTRY, and leave it empty if they find nothing. PASSWORD may be empty. */
	bool (*find_user)(void *connection, struct bytes name, struct bytes password, struct source_entry *entry,
	                  struct fault *why);
	bool (*find_address)(void *connection, struct bytes address, struct source_entry *entry, struct fault *why);
	/* These two may be NULL. */
	bool (*find_groups)(void *connection, struct bytes user, struct source_list *groups, struct fault *why);
	bool (*find_domain)(void *connection, struct bytes domain, struct source_entry *entry, struct fault *why);
};

extern const struct source_driver source_ldap, source_sql;

/* The driver for `account_source`. NULL: there is none, or this program was built without it. */
const struct source_driver *source_driver_of(const struct config *config);
/* Whether the source's keys are complete and well formed, and its library is installed. Makes no connection. */
bool source_check_config(const struct config *config, struct fault *why);

enum source_subject { SOURCE_ABOUT_USER, SOURCE_ABOUT_ADDRESS, SOURCE_ABOUT_DOMAIN };

struct source_query {
	enum source_subject subject;
	struct bytes name;
	struct bytes password; /* of a user; empty: none is checked */
};

/* Fill ENTRY, which is empty. The caller frees it, also after a failure. */
bool source_fetch(const struct config *config, void *connection, const struct source_query *query,
                  struct source_entry *entry, struct fault *why);
/* The user name that ADDRESS stands for, which is a part of it. */
struct bytes source_user_of(const struct config *config, struct bytes address);

#endif
