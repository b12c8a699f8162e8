/* address.h - aliases, catch-alls and the postmaster (docs/addresses.md). alias_edit.h changes them.
 *
 * The name of an alias is "local@domain", "local" for every domain, or "@domain" for a catch-all, in lower case. A user
 * always wins over an alias, so callers look for the user first. Any thread. */
#ifndef ROOST_ACCOUNTS_ADDRESS_H
#define ROOST_ACCOUNTS_ADDRESS_H

#include "account.h"
#include "arena.h"
#include "map.h"

/* An entry among the accounts of an alias that has a group or a domain as a target. Earlier releases cannot find this
 * account, so they defer the mail instead of ignoring those targets. */
#define ALIAS_GUARD "needs-roost-0.4.0"
/* It replaces ALIAS_GUARD in an alias that discards mail. */
#define ALIAS_DISCARD_GUARD "needs-discarding"
#define ALIAS_DISCARD "/dev/null"

#define ADDRESS_MAX_LENGTH 320    /* bytes */
#define ADDRESS_MAX_DEPTH 8       /* aliases in one chain */
#define ADDRESS_MAX_TARGETS 20000 /* targets that one address reaches, the aliases on the way included */

/* Appended to an alias's local part, it means the alias without its outside addresses. The alias map returns that form
 * to the MTA, which forwards the other copies itself. */
#define ADDRESS_LOCAL_ONLY "=roost-local"

/* Parts of an address, borrowed from it. */
struct address {
	struct bytes local;
	struct bytes detail; /* with its '+' */
	struct bytes domain; /* without its '@' */
};
struct address address_split(struct bytes text);
/* TEXT as the name of an alias: in lower case and without its detail. A domain is spelled as in users' names. */
struct bytes address_key(const struct config *config, struct bytes text, struct arena *a);
/* ADDRESS, in A, with its local part in Unicode's case folding. It is ADDRESS itself if that would only change ASCII
 * letters. */
struct bytes address_fold_case(struct bytes address, struct arena *a);
/* Whether DOMAIN is the default domain or has a record. */
bool address_domain_is_ours(struct registry_txn *t, const struct config *config, struct bytes domain);
bool address_has_domain_records(struct registry_txn *t);
/* The account whose own address TEXT is. Without `virtdomains`, its domain is ignored. */
bool address_account(struct registry_txn *t, const struct config *config, struct bytes text, struct account *account_r);

/* An alias's record has one array of strings for each kind. */
enum target_kind {
	TARGET_ACCOUNT, /* an account id */
	TARGET_FOLDER,  /* the internal name of a shared folder */
	TARGET_ALIAS,   /* the name of another alias */
	TARGET_FORWARD, /* an outside address */
	TARGET_GROUP,   /* "GROUP-ID/NAME", so that a new group of that name inherits nothing */
	TARGET_DOMAIN,  /* the only target of the alias "@DOMAIN", which makes that an alias domain */
	TARGET_DISCARD, /* ALIAS_DISCARD */
	TARGET_KINDS,
};
/* The array's field in the record. */
const char *target_field(enum target_kind kind);
/* The value of RECORD's target number INDEX of that KIND. NULL after the last. */
const char *alias_target_at(const json_t *record, enum target_kind kind, size_t index);
/* The name in the VALUE of a TARGET_GROUP, and the record of that group, which is NULL if it was deleted. */
struct bytes target_group_name(struct bytes value);
const json_t *target_group(struct registry_txn *t, struct bytes value);

struct address_target {
	enum target_kind kind;
	const char *value;
	const char *user; /* the current name of a TARGET_ACCOUNT; else empty */
};

/* Where mail ends up: no aliases, groups, domains or deleted accounts, and each target once. Starts as { .arena = A },
 * which owns all of it. It must not move. */
struct address_targets {
	struct arena *arena;
	struct address_target *at;
	size_t count;
	bool discards; /* a TARGET_DISCARD was reached, so the mail is accepted even if COUNT is 0 */
	struct map *seen;
	struct map *folder_tags; /* by name; may be NULL */
};
void address_targets_add(struct address_targets *targets, struct address_target target);
size_t address_targets_count(const struct address_targets *targets, enum target_kind kind);

/* A folder's tag identifies it in the MTA's queue, and stays the same through a rename. An alias's record has the tags
 * in this object, by the folder's name. Without an entry there, the tag is a hash of the name. */
#define ALIAS_FOLDER_TAGS "folder_tags"
#define FOLDER_TAG_LENGTH 16
/* The tag of FOLDER in an alias's RECORD, which may be NULL. It is in A. */
const char *alias_folder_tag(const json_t *record, const char *folder, struct arena *a);
/* A tag of FOLDER, which is one of TARGETS. */
const char *address_folder_tag(struct address_targets *targets, const char *folder);
bool address_folder_has_tag(struct address_targets *targets, const char *folder, struct bytes tag);

/* The domain of which DOMAIN, as in an address_key(), is an alias. It belongs to T. Empty: there is none. */
struct bytes alias_domain_target(struct registry_txn *t, struct bytes domain);
/* The address, in A, that ADDRESS stands for because it is in an alias domain, and no user or alias has it there.
 * Otherwise the result is ADDRESS itself. */
struct bytes address_follow_domain(struct registry_txn *t, const struct config *config, struct bytes address,
                                   struct arena *a);

/* The name of the alias for KEY, part of KEY: KEY itself, else its local part, except in an alias domain. Empty: there
 * is none. */
struct bytes alias_find(struct registry_txn *t, struct bytes key);
/* The name of the catch-all of KEY's domain, part of KEY. Empty: there is none. */
struct bytes alias_find_catch_all(struct registry_txn *t, struct bytes key);
/* Add the targets of the alias NAME. False with WHY: a limit is exceeded, or an account's record is missing. An update
 * does not depend on what this reads. */
bool alias_expand(struct registry_txn *t, struct bytes name, struct address_targets *targets, struct fault *why);
/* Add the recipients of postmaster@DOMAIN: those of its alias, else the domain's administrators. Fails likewise. */
bool address_postmasters(struct registry_txn *t, struct bytes domain, struct address_targets *targets,
                         struct fault *why);
/* Whether mail to postmaster@DOMAIN reaches anybody, also as a user or through a catch-all. If not, a command should
 * print ADDRESS_POSTMASTER_HINT, a format for the domain. */
bool address_has_postmaster(struct registry_txn *t, const struct config *config, struct bytes domain);
#define ADDRESS_POSTMASTER_HINT \
	"mail to postmaster@%s is deferred until somebody receives it: roost alias add postmaster USER"

/* NAME is lent for the call. Return false to stop. */
typedef bool alias_name_fn(void *arg, struct bytes name);
/* Call FN, in order, for each alias that has the account ID as a direct target. It reads only those. */
void aliases_of_account(struct registry_txn *t, struct bytes id, alias_name_fn *fn, void *arg);
/* The same for the alias NAME as a target. */
void aliases_of_alias(struct registry_txn *t, struct bytes name, alias_name_fn *fn, void *arg);
/* The same for any target. A command of an earlier release may have deleted the alias and left its index. */
void aliases_of_target(struct registry_txn *t, enum target_kind kind, struct bytes value, alias_name_fn *fn, void *arg);
/* Append the start of the names of the ALIAS_INDEX_RECORDS of a target. */
void alias_add_index_prefix(struct buffer *key, enum target_kind kind, struct bytes value);
/* Whether an alias "LOCAL@..." exists in any domain. An update is repeated if an alias is added meanwhile. */
bool alias_has_local_part(struct registry_txn *t, struct bytes local);

#endif
