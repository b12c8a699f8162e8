/* names.h - mailbox names: what a user sees, and the internal form that journal, directory and MUPDATE wire have.
 *
 * Internal (Cyrus's own): levels separated by '.', "user.fred.Work" is Fred's, anything else is shared; with virtual
 * domains "example.com!user.fred", but for the default domain's. A '.' within a level is '^'. Names stay in modified
 * UTF-7 (RFC 3501 section 5.1.3), but for the owner's level, which is his login in UTF-8 (names_encoding.c).
 *
 * External, with altnamespace: INBOX, Work, "Other Users/bob/x", "Shared Folders/x"; without: INBOX, INBOX/Work,
 * user/bob/x, x. The separator is '/' with unixhierarchysep, else '.'. Administrators see user/fred/Work and x. Pure.
 */
#ifndef ROOST_IMAP_NAMES_H
#define ROOST_IMAP_NAMES_H

#include "acl.h"
#include "arena.h"
#include "buffer.h"
#include "bytes.h"
#include "config.h"
#include "fault.h"

/* Longest name in either form, bytes. */
#define NAMES_MAX 480

/* What a role knows of users: the mailboxes that it has, for which a name with other capitals may stand, and groups. */
struct names_source {
	/* Append the first internal name, in byte order, that begins with PREFIX. False: there is none. Any thread. */
	bool (*first)(void *arg, struct bytes prefix, struct buffer *name);
	void *arg;
	const struct acl_groups *groups; /* lent; NULL: there are none */
};

struct names {
	bool alt, unix_sep, virt, is_admin;
	bool is_domain_admin;                   /* see names_allow_domain_admin(); never together with IS_ADMIN */
	bool keeps_user_names;                  /* see names_keep_user_names() */
	bool is_utf8;                           /* external names are UTF-8 (RFC 6855, 9051), not modified UTF-7 */
	bool crosses_domains, omits_own_domain; /* `crossdomains` and `crossdomains_onlyother` */
	char sep;
	const char *default_domain;  /* users and mailboxes of it have names without a domain; NULL: none. Lent by the
	                                configuration */
	struct bytes user;           /* as authenticated; borrowed */
	const struct config *config; /* for the names of special use; borrowed */
	const struct names_source *source; /* what users' names are looked up in; borrowed. NULL: in nothing */
	/* With IS_DOMAIN_ADMIN: whether ADMIN administers the mailboxes of OWNER, a user of the domain. NULL: yes. */
	bool (*manages)(const struct config *config, struct bytes admin, struct bytes owner);
};

struct names names_of(const struct config *config, struct bytes user, bool is_admin);
/* If N's user is one of `admins` with a domain, give N all rights in the mailboxes of that domain, except deleted ones.
 * As in Cyrus these are then called user/fred/Work and x; the domain may follow. */
void names_allow_domain_admin(struct names *n);
/* Apply `domain_admins_keep_names`, after the function above: a domain's administrator keeps the rights, but has the
 * same names as other users. It changes nothing for anybody else. */
void names_keep_user_names(struct names *n);
/* Whether N has the special names of a domain's administrator. */
bool names_use_domain_admin_form(const struct names *n);
/* Whether N's user administers the mailbox INTERNAL, which need not exist. */
bool names_administers(const struct names *n, struct bytes internal);
/* Whether INBOX is the INBOX of a user whom N's user may rename or delete, or a name that they may give to a user. A
 * domain's administrator cannot do that to their own account. */
bool names_administers_user(const struct names *n, struct bytes inbox);

/* Append the internal form of EXTERNAL (a trailing separator is dropped). What is taken is shown under a name that
 * leads back to it. False with WHY (FAULT_CLIENT), TO as before: empty or over-long, an empty level, bad modified
 * UTF-7, a character that no name may hold, the root of a namespace, or a name that would be another user's tree root
 * ("Other Users"). WHY may be NULL. */
bool names_to_internal(const struct names *n, struct bytes external, struct buffer *to, struct fault *why);
/* Append the external form of INTERNAL, as N's user sees it. */
void names_to_external(const struct names *n, struct bytes internal, struct buffer *to);
/* Remove the domain from an administrator's name for a mailbox, and return it. The default domain is returned empty. */
struct bytes names_cut_domain(const struct names *n, struct bytes *external);

/* Append USER as he is called here. With `username_tolower` that is in lower case (user_name.h), but mailboxes that
 * were stored under a name with capitals, before that key was set, are still found: of the names that mean USER the one
 * is taken under which N's source has mailboxes, first as it is written, then in lower case. */
void names_spell_user(const struct names *n, struct bytes user, struct buffer *to);
/* The same without the default domain, and a user whose INBOX is stored only under the encoded name is called by that.
 * The result names the user's mailboxes and data, not the account. */
void names_stored_user(const struct names *n, struct bytes user, struct buffer *to);
/* Put the domain of USER into its ASCII form (IDNA), unless it is no domain or his mailboxes are stored under it as it
 * is. */
void names_spell_domain(const struct names *n, struct buffer *user);
/* Spell the owner's name in INTERNAL, from START on. An encoded one is decoded, unless N's source has it so. */
void names_spell_internal(const struct names *n, struct buffer *internal, size_t start);

/* Whether N's user has a name that leads to INTERNAL. Other mailboxes must not be listed. */
bool names_is_visible(const struct names *n, struct bytes internal);
/* Whether INTERNAL is in the domain of N's user and is not deleted. Always true for an administrator. */
bool names_is_in_own_domain(const struct names *n, struct bytes internal);
/* Whether mailboxes of other domains can be visible to N's user, who is no administrator. */
bool names_cross_domains(const struct names *n);

/* Whose a recipient's ADDRESS is, "user", "user@domain", "user+folder@domain" (the domain counts with virtual domains):
 * append the user to USER, and to FOLDER the internal name of the folder, which need not be there. Levels are separated
 * as in all names, whatever the namespace. IN_LOWER_CASE: what stands before '+' is taken so. With `postuser` before
 * '+' it is a shared folder, and there is no user. What there is not, or cannot be, stays empty. With SOURCE the user
 * is spelled as names_stored_user() says. */
void names_recipient(const struct config *config, const struct names_source *source, struct bytes address,
                     bool in_lower_case, struct buffer *user, struct buffer *folder);

/* Whether USER, as authenticated, can have mailboxes: its INBOX is nobody else's, and its name is nobody else's in
 * lists of rights. False with WHY. */
bool names_check_user(const struct names *n, struct bytes user, struct fault *why);
/* The same for a user who is created or logs in: a few more names are reserved (user_name_check_unreserved()). */
bool names_check_new_user(const struct names *n, struct bytes user, struct fault *why);
/* False with WHY: INTERNAL would belong to a user with a reserved name. */
bool names_check_new_owner(const struct names *n, struct bytes internal, struct fault *why);
/* Append the internal name of USER's INBOX. */
void names_inbox(const struct names *n, struct bytes user, struct buffer *to);
/* The same as a copy in A. */
struct bytes names_inbox_in(struct arena *a, const struct names *n, struct bytes user);
/* Whether INTERNAL is USER's: his INBOX or below it. */
bool names_is_owner(const struct names *n, struct bytes internal, struct bytes user);
bool names_is_inbox(const struct names *n, struct bytes internal, struct bytes user);
/* Whether INTERNAL is the INBOX of some user, the root of all that he has. */
bool names_is_user_root(struct bytes internal);
/* The type that Cyrus, with its default settings, infers from the name of the top folder: "#calendars" and the like. */
enum mailbox_type names_type_at_cyrus(struct bytes internal);
/* The rights of N's user in INTERNAL, whose list is ACL. Only administrators have any in a deleted mailbox.
 * In one that is not for mail they can rename, delete and set rights, but neither list nor open it. */
acl_rights_t names_rights(const struct names *n, struct bytes internal, struct bytes acl);
/* The level above INTERNAL, part of it; empty above a user's INBOX and a shared root. */
struct bytes names_above(struct bytes internal);
/* The INBOX or shared root at or above INTERNAL, part of it. */
struct bytes names_top(struct bytes internal);
/* Whether A and B have the same owner, or are both shared. */
bool names_same_owner(struct bytes a, struct bytes b);
/* Append the owner of a personal mailbox as a user name; false and nothing for a shared or a deleted one. */
bool names_owner(const struct names *n, struct bytes internal, struct buffer *to);
/* Whether CHILD is below PARENT (both internal). */
bool names_is_below(struct bytes child, struct bytes parent);
/* Whether NAME is ROOT or below it (both internal). */
bool names_is_in_tree(struct bytes name, struct bytes root);
/* Append the internal name below which is what the user sees below INTERNAL. With altnamespace his folders stand beside
 * his INBOX, so there it is another one. */
void names_parent_of_children(const struct names *n, struct bytes internal, struct buffer *to);
/* The level below which the user sees INTERNAL; part of it. Empty: it is shown at the top. */
struct bytes names_shown_parent(const struct names *n, struct bytes internal);
/* Whether a personal folder is shown below "Alt Folders" with altnamespace. LEVELS are those below the INBOX. */
bool names_need_alt_prefix(struct bytes levels, char separator);
/* The levels below the INBOX of the folder that is shown as SHOWN; part of it. */
struct bytes names_skip_alt_prefix(struct bytes shown, char separator);
/* Whether INTERNAL is such a folder whose children are shown elsewhere. */
bool names_has_no_inferiors(const struct names *n, struct bytes internal);

/* A deleted mailbox is kept under another name until its time is over: user.fred.Work as
 * DELETED.user.fred.Work.67A1B2C3, with the hexadecimal time of its deletion; as Cyrus has it, but for a domain, which
 * stands behind the first level. Only administrators name and see such mailboxes, and the directory does not know them.
 *
 * Append that name for INTERNAL, deleted at TIME (seconds since 1970). What would be too long loses its end. */
void names_add_deleted(struct bytes internal, int64_t time, struct buffer *to);
/* Whether INTERNAL is the name of a deleted mailbox. Then *name_r is what it was called, part of INTERNAL, and *time_r
 * when it was deleted; either may be NULL. */
bool names_is_deleted(struct bytes internal, struct bytes *name_r, int64_t *time_r);
/* Whether it is the old copy of a mailbox that has moved to another server: a deleted one with a time in the first day
 * of 1970. Nobody restores it, and it is overdue for removal. */
bool names_is_stale(struct bytes internal, struct bytes *name_r);

/* A mailbox that comes here from another server (store/transfer/parcel.h) has a name that nobody gives and nobody sees
 * until it is all here: user.fred.Work as MOVING.user.fred.Work.000000000000002A, with its number here. The store's
 * views leave such names out.
 *
 * Append that name for INTERNAL. What would be too long loses its end. */
void names_add_moving(struct bytes internal, uint64_t mailbox, struct buffer *to);
/* Also true of a standby copy. */
bool names_is_moving(struct bytes internal);
/* A standby copy of an imported mailbox (store/changes/import.h) has this byte before its name. */
#define NAMES_STANDBY "*"
bool names_is_standby(struct bytes internal);

/* "\Sent" and the like for INTERNAL as N's user's own mailbox, by the specialuse_ keys; NULL: none. */
const char *names_special_use(const struct names *n, struct bytes internal);

/* Append the data of the NAMESPACE response (RFC 2342): three lists. */
void names_write_namespace(const struct names *n, struct buffer *to);
/* The prefixes of the three kinds as external names, without the trailing separator; "" for the top level. */
const char *names_others_prefix(const struct names *n);
const char *names_shared_prefix(const struct names *n);

/* Append the one as the other. To modified UTF-7 false, TO in part: not UTF-8, or a control. To UTF-8 what is no
 * modified UTF-7 is left as it is. */
bool names_utf8_to_mutf7(struct bytes utf8, struct buffer *to);
void names_mutf7_to_utf8(struct bytes mutf7, struct buffer *to);
/* Whether the name comes back as it is from UTF-8. Others are found where they are stored, but users make none. */
bool names_is_canonical(struct bytes mutf7);
/* Modified UTF-7 with nothing that should have been plain ASCII. */
bool names_is_mutf7(struct bytes text);

/* Whether USER is another name in modified UTF-7, as "m&APw-ller" and "r&-d" are. */
bool names_is_encoded(struct bytes user);
/* Append USER in modified UTF-7; as he is if he is in that already, or cannot be. */
void names_encode_user(struct bytes user, struct buffer *to);
/* The login that USER stands for. The result of this and the next two is the argument, or is lent by SCRATCH. */
struct bytes names_decode_user(struct bytes user, struct buffer *scratch);
/* INTERNAL, also a deleted one, with its owner's level encoded, or decoded. */
struct bytes names_encode_owner(struct bytes internal, struct buffer *scratch);
struct bytes names_decode_owner(struct bytes internal, struct buffer *scratch);
/* That level, the part of INTERNAL at *offset_r. Empty and 0 for a shared mailbox. */
struct bytes names_owner_level(struct bytes internal, size_t *offset_r);
/* As user_name_same(), where either name may be encoded. */
bool names_same_user(const struct config *config, struct bytes a, struct bytes b);

#endif
