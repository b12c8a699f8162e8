/* acl.h - access control lists (RFC 4314) and their form on the MUPDATE wire, "identifier TAB rights TAB ...". Pure. */
#ifndef ROOST_IMAP_ACL_H
#define ROOST_IMAP_ACL_H

#include "buffer.h"
#include "bytes.h"
#include "config.h"
#include "mailbox_type.h"

/* The standard rights as bits, in the order "lrswipkxtea" and Cyrus's own 'n'. */
enum acl_right {
	ACL_LOOKUP = 1 << 0,         /* l */
	ACL_READ = 1 << 1,           /* r */
	ACL_SEEN = 1 << 2,           /* s */
	ACL_WRITE = 1 << 3,          /* w */
	ACL_INSERT = 1 << 4,         /* i */
	ACL_POST = 1 << 5,           /* p */
	ACL_CREATE = 1 << 6,         /* k */
	ACL_DELETE_MAILBOX = 1 << 7, /* x */
	ACL_DELETE = 1 << 8,         /* t */
	ACL_EXPUNGE = 1 << 9,        /* e */
	ACL_ADMIN = 1 << 10,         /* a */
	ACL_ANNOTATE = 1 << 11,      /* n */
	ACL_ALL = (1 << 12) - 1,
	ACL_DIGITS = ((1 << 10) - 1) << 12, /* 0 to 9: stored for Cyrus's DAV; they allow nothing here */
	ACL_NEW_FOLDERS = 1 << 12,          /* 0, at an INBOX: the entry is copied to all new folders of its user */
	ACL_OWNER = ACL_LOOKUP | ACL_CREATE | ACL_DELETE_MAILBOX | ACL_ADMIN | ACL_ANNOTATE,
};
typedef uint32_t acl_rights_t;

/* ---- Letters. `deleteright` in CONFIG gives the obsolete c and d their meaning. NULL is like no such key. ---- */

/* Whether the site has chosen that meaning. */
bool acl_has_delete_right(const struct config *config);
/* Read the letters of a command. False: one of them is no right. */
bool acl_rights_parse(const struct config *config, struct bytes letters, acl_rights_t *rights_r);
/* Read those of an entry in an ACL. Unknown letters are ignored. */
acl_rights_t acl_rights_stored(const struct config *config, struct bytes letters);
/* The same for an entry of another server. Without the key its meaning is unknown, so this is the reading that allows
 * the least. */
acl_rights_t acl_rights_foreign(const struct config *config, struct bytes letters, bool is_denial);
/* Whether all servers read the same rights in an entry, whatever their `deleteright` is. */
bool acl_rights_are_unambiguous(struct bytes letters);
/* Append RIGHTS without c and d. */
void acl_rights_write(struct buffer *to, acl_rights_t rights);
/* Append them for a client, with c and d if any of their members is included (RFC 4314 section 2.1.1). */
void acl_rights_show(struct buffer *to, const struct config *config, acl_rights_t rights);

/* ---- Lists ---- */

/* Walk the entries of an ACL, without its type prefix. */
bool acl_next_with(const struct config *config, struct bytes *acl, struct bytes *identifier_r, acl_rights_t *rights_r);
/* The same for callers to which k, x, t and e do not matter. */
bool acl_next(struct bytes *acl, struct bytes *identifier_r, acl_rights_t *rights_r);
enum acl_origin { ACL_STORED_HERE, ACL_FROM_CYRUS };
/* Append the entries of ACL for a mailbox that changes servers, so that no right widens there. */
void acl_write_unambiguous(struct buffer *to, const struct config *config, struct bytes acl, enum acl_origin origin);

/* Who is a member of which group. Any thread; HAS answers at once. */
struct acl_groups {
	bool (*has)(void *arg, struct bytes group, struct bytes user);
	/* For denials: also true while USER's groups are unknown. NULL: they are always known. */
	bool (*may_have)(void *arg, struct bytes group, struct bytes user);
	/* False while the groups of USER are being looked up, which this call starts. NULL: they are always known. */
	bool (*are_known)(void *arg, struct bytes user);
	/* False if this daemon's sources certainly have no such group. NULL: every group may exist. */
	bool (*may_exist)(void *arg, struct bytes group);
	/* Append the groups for which HAS is true, each in one of its spellings and with a TAB behind it. False or
	 * NULL: they cannot be listed, so HAS must be called for each group. */
	bool (*list)(void *arg, struct bytes user, struct buffer *to);
	void *arg;
};

/* Somebody whose rights are looked for; all is borrowed. */
struct acl_user {
	struct bytes name;
	const struct config *config;     /* says whether capitals matter (user_name.h); NULL: they do */
	const struct acl_groups *groups; /* NULL: there are none */
};

/* Whether IDENTIFIER, that of an entry, is a group: "group:staff", "-group:staff". */
bool acl_is_group(struct bytes identifier);
/* Whether it is one that GROUPS, which may be NULL, cannot have. */
bool acl_is_unknown_group(const struct acl_groups *groups, struct bytes identifier);
/* Append ACL with IDENTIFIER's rights replaced (0 removes the entry); the type stays. The identifier holds no TAB. */
void acl_set(struct buffer *to, struct bytes acl, struct bytes identifier, acl_rights_t rights);
/* IDENTIFIER's own entry; 0 where it has none. */
acl_rights_t acl_get(struct bytes acl, struct bytes identifier);
/* The same for all entries that name the user or group IDENTIFIER, whatever their capitals (user_name.h): the first one
 * stays as it is written, and stands for all. */
void acl_set_for(struct buffer *to, struct bytes acl, const struct config *config, struct bytes identifier,
                 acl_rights_t rights);
acl_rights_t acl_get_for(struct bytes acl, const struct config *config, struct bytes identifier);
/* What USER may do: the rights of its own entry, of its groups and of anyone, less those of the same names with '-'
 * before them; the owner of a personal mailbox (IS_OWNER) always has ACL_OWNER, as with Cyrus, so that nobody locks
 * himself out. Nobody has rights in a mailbox that is not for mail. */
acl_rights_t acl_rights_of(struct bytes acl, const struct acl_user *user, bool is_owner);
/* Whether an entry grants rights to USER by their name or by one of their groups. That of anyone does not count. */
bool acl_has_entry_for(struct bytes acl, const struct acl_user *user);
/* Whether the groups that USER is in can change these rights. USER's own GROUPS are not asked. */
bool acl_depends_on_groups(struct bytes acl, const struct acl_user *user, bool is_owner);
/* The same as acl_rights_of() for somebody of exactly that name, who is in no group: "anyone". */
acl_rights_t acl_effective(struct bytes acl, struct bytes user, bool is_owner);
/* The ACL of a new personal mailbox: all rights for its owner. */
void acl_write_default(struct buffer *to, struct bytes owner);

#endif
