/* site_import.h - the state and the steps of `roost import-site` (docs/reference/import.md).
 *
 * All memory is in the run's arena. Each step blocks. It reports the problems of single items and continues, and
 * returns false with WHY only if the run must stop. */
#ifndef ROOST_CLI_SITE_IMPORT_H
#define ROOST_CLI_SITE_IMPORT_H

#include "args.h"
#include "map.h"
#include "virtual_file.h"

#define SITE_MAX_FILE (256u << 20) /* bytes */

/* An array of pointers that starts as { 0 }. */
struct site_list {
	void **at;
	size_t count, capacity;
};

/* A file or a database with aliases. */
struct site_source {
	const char *id; /* the hash of its location; empty for a pipe, which a later run cannot recognize */
	bool is_sql;
	bool has_target; /* one of its targets is usable. Otherwise it may be the wrong file, and removes nothing */

	const char *label; /* for the report */
	bool ends_in_line; /* it is a file without a final line break */
	size_t mark_count; /* of earlier imports, in the kinds that site_items_find_removed() has searched */
};

/* Where an item is defined. */
struct site_origin {
	const char *place;          /* such as "FILE:LINE"; empty if no source has the item */
	struct site_source *source; /* NULL for a list of domains and for a key */
};

/* An entry of a virtual file, or a row of a query. */
struct site_entry {
	struct site_origin origin;
	const char *name;
	struct virtual_words targets;
	bool is_of_aliases;               /* it has the form of aliases(5): a name without a domain, and a colon */
	bool is_generated;                /* it has the targets that a user's forwarding has no room for */
	bool has_itself, has_lost_target; /* set by site_targets_prepare() */
};

struct site_reply {
	struct site_origin origin;
	const char *address, *subject, *text;
	uint64_t start, end; /* as in struct vacation */
};

enum site_outcome {
	SITE_ADDED,
	SITE_CHANGED,
	SITE_REMOVED,
	SITE_UNCHANGED,
	SITE_KEPT, /* Roost's value differs from the source's, and stays */
	SITE_FAILED,
	SITE_NOTE,
	SITE_OUTCOMES
};

/* Why the end of the report names something that has not failed. */
enum site_decision_kind {
	SITE_DIFFERS, /* mail ends elsewhere than at the old site */
	SITE_CHECK,   /* only the operator can know whether it is right */
};

struct postfix_table;

struct site_import {
	const struct args *args;
	const struct config *config;
	struct arena *arena;
	struct registry_remote *registry;
	bool is_dry_run, overwrites, allows_removals;

	/* The content of the sources. */
	struct site_list sources;          /* struct site_source */
	struct site_list domains, entries; /* struct site_entry; a domain has no targets */
	struct site_list replies;          /* struct site_reply */
	struct site_list keys;             /* struct site_key (site_dkim.h) */
	struct map *old_users;             /* by address_key(), if the source lists its users */
	struct postfix_settings *postfix;

	struct map *new_domains;  /* that this run adds, by normalized name */
	struct map *addresses;    /* struct entry_address (entry_address.h) */
	struct map *claimed;      /* the names of the SITE_IMPORT_RECORDS that the sources still have */
	struct map *rule_support; /* the servers' answers, for site_rules.c */
	struct map *planned; /* in a dry run, the JSON of the records that it would write, by key; "" for a removal */
	struct map *forwarders;   /* the items of the users who have an entry, by account id */
	struct map *site_domains; /* those of the old addresses that Roost serves, in lower case */
	bool is_incomplete;       /* a source seems so, and no address was imported */

	/* For the report. */
	size_t counts[SITE_OUTCOMES], compared_count;
	struct site_list failures, decisions; /* struct report_line */
	struct virtual_words outside_domains; /* to which mail is forwarded */
};

void site_list_add(struct site_import *run, struct site_list *list, void *element);
struct map *site_map_new(struct site_import *run);
/* In hexadecimal digits; empty for an empty TEXT. */
const char *site_hash(struct arena *a, struct bytes text);

/* The report lists the items, and ends with those that have failed and with the decisions. Unchanged items are only
 * counted. PLACE and the text may be empty. PLACE and SUBJECT must last as long as the run. */
void site_report_begin(struct site_import *run);
void site_report(struct site_import *run, enum site_outcome outcome, const char *place, const char *subject,
                 const char *format, ...) __attribute__((format(printf, 5, 6)));
void site_decide(struct site_import *run, enum site_decision_kind kind, const char *place, const char *subject,
                 const char *format, ...) __attribute__((format(printf, 5, 6)));
void site_report_end(struct site_import *run);
/* End the report of a run that has stopped. */
void site_report_failures(struct site_import *run);

/* Read a text file that has entries. False with WHY. */
bool site_open_file(struct site_import *run, const char *path, struct typed_text *text, struct fault *why);

/* These read a source, and change nothing. They fail if it is unreadable or empty. */
bool site_read_virtual(struct site_import *run, const char *path, struct fault *why);
bool site_read_domains(struct site_import *run, const char *path, struct fault *why);
bool site_read_users(struct site_import *run, const char *path, struct fault *why);
bool site_read_sql(struct site_import *run, const char *path, struct fault *why);
bool site_read_keys(struct site_import *run, const char *dir, struct fault *why);
/* Move the entries that declare a domain to the domains. */
void site_find_declarations(struct site_import *run);

/* These change the cluster, in this order. */
bool site_import_domains(struct site_import *run, struct fault *why);
bool site_import_keys(struct site_import *run, struct fault *why);
bool site_import_addresses(struct site_import *run, struct fault *why);
bool site_import_replies(struct site_import *run, struct fault *why);

/* Report each old address whose next message ends elsewhere than TABLE and Postfix have put it. */
bool site_prove_addresses(const struct postfix_table *table, struct fault *why);

#endif
